"""Stages warn of frames that are too large for a Transformer, and take tiles if asked to."""

import numpy as np
import pytest
import torch

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.prepare.pack import pack
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import write_video
from stages import extract_latents
from tests.launchers.squares import FPS, moving_squares

pytestmark = pytest.mark.usefixtures("group")
WARNING = "exceed this Transformer's training crops of 64x64"


@pytest.mark.parametrize("tile", [None, "trained"])
def test_latents_are_those_of_the_autoencoder(tile, tmp_path_factory, tmp_path, capsys):
    videos, shards = tmp_path_factory.mktemp("videos"), tmp_path_factory.mktemp("shards")
    write_video(videos / "wide.mp4", moving_squares(5, 16, 112), fps=FPS)
    pack(videos, shards / "train", frames=5, short_side=16, shards=1)
    shape = {"frames": 5, "height": 16, "width": 112}
    keys = {"run": str(tmp_path), "train": str(shards / "train"), "num": 1, "windows": "first"}
    extract_latents.run(extract_latents.Config(vae="box:vit", tile=tile, **keys, **shape))
    assert capsys.readouterr().err.count(WARNING) == (tile is None)
    assert ("tile:" in (tmp_path / "config.yaml").read_text()) == (tile is not None)
    vae = Autoencoder.from_pretrained("box:vit", torch_dtype=torch.float32)
    vae.enable_tiling(64, 16) if tile else vae.disable_tiling()
    x = to_pixels(held_out_clips(shards / "train", limit=1, **shape)[0].frames)
    expected = vae.encode(x).latent_dist.mean[0]
    found = LatentDataset(tmp_path / "train")[0][0].float()
    torch.testing.assert_close(found, expected, atol=2e-3, rtol=2e-3)


def test_samples_are_decoded_in_tiles_if_asked(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    words = ["sample", "--run", "box:vit_latte", "--num", "1", "--steps", "1"]
    words += ["--height", "16", "--width", "112"]
    assert cli.main(words) == 0
    assert WARNING in capsys.readouterr().err
    assert cli.main([*words, "--tile", "trained"]) == 0
    assert WARNING not in capsys.readouterr().err
    one, other = map(np.load, tmp_path.rglob("000000.npy"))
    assert one.shape == other.shape
    assert not np.array_equal(one, other)
