"""Stages cut frames that are too large for a Transformer into tiles, unless told not to."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.metadata import tile_of_latents
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.prepare.pack import pack
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import write_video
from stages import extract_latents
from tests.launchers.squares import FPS, moving_squares
from tests.stages.flat_project import clips, train

pytestmark = pytest.mark.usefixtures("group")


@pytest.mark.parametrize("tile", [None, "trained", "default"])
def test_latents_are_those_of_the_autoencoder(tile, tmp_path_factory, tmp_path):
    videos, shards = tmp_path_factory.mktemp("videos"), tmp_path_factory.mktemp("shards")
    write_video(videos / "wide.mp4", moving_squares(5, 16, 272), fps=FPS)
    pack(videos, shards / "train", frames=5, short_side=16, shards=1)
    shape = {"frames": 5, "height": 16, "width": 272}
    keys = {"run": str(tmp_path), "train": str(shards / "train"), "num": 1, "windows": "first"}
    keys |= {} if tile == "default" else {"tile": tile}
    extract_latents.run(extract_latents.Config(vae="box:vit", **keys, **shape))
    assert tile_of_latents(tmp_path) == (tile and "trained")
    vae = Autoencoder.from_pretrained("box:vit", torch_dtype=torch.float32)
    vae.enable_tiling(64, 16) if tile else vae.disable_tiling()
    x = to_pixels(held_out_clips(shards / "train", limit=1, **shape)[0].frames)
    expected = vae.encode(x).latent_dist.mean[0]
    found = LatentDataset(tmp_path / "train")[0][0].float()
    torch.testing.assert_close(found, expected, atol=2e-3, rtol=2e-3)


def test_samples_that_are_too_large_are_decoded_in_tiles(tmp_path, monkeypatch):
    def sampled(out, *more):
        words = ["sample", "--run", "box:vit_latte", "--num", "1", "--steps", "1", "--out", out]
        assert cli.main([*words, "--height", "16", "--width", "272", *more]) == 0
        return np.load(next(Path(out).rglob("000000.npy")))

    monkeypatch.chdir(tmp_path)
    usual = sampled("usual")
    assert np.array_equal(usual, sampled("tiled", "--tile", "trained"))
    assert not np.array_equal(usual, sampled("whole", "--tile", "272"))


@pytest.mark.usefixtures("project")
@pytest.mark.parametrize("tile", ["auto", "null"])
def test_a_generator_decodes_as_its_latents_were_encoded(tile):
    def generated(name, *words):
        train("generate", f"run={name}", "latte=wide", "num=1", *words)
        return clips(Path(name))

    write_video(Path("wide_videos/wide.mp4"), moving_squares(9, 16, 272), fps=FPS)
    pack("wide_videos", "shards", frames=9, short_side=16, shards=1)
    shape = "height=16", "width=272"
    train("latents", "run=z", "vae=box:vit", "train=shards", *shape, f"tile={tile}")
    network = "denoiser.latent_channels=24", "denoiser.num_classes=0"
    train("latte", "run=wide", "latents=z", "history=0", *network)
    shutil.rmtree("z")
    is_tiled = np.array_equal(generated("usual"), generated("tiled", "tile=trained"))
    assert is_tiled == (tile == "auto")
