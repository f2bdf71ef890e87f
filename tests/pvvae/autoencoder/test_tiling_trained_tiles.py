"""A Transformer gets tiles of the size of its training crops."""

import warnings
from dataclasses import replace
from pathlib import Path

import pytest
import torch

from pvvae.autoencoder import Autoencoder
from pvvae.autoencoder.tiling import (
    TiledBackbone,
    Tiling,
    chosen_tile,
    trained_tiling,
    trial_pattern,
    with_tile_key,
)
from pvvae.data.prepare.sample_videos import BUNNY
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import read_video
from pvvae.errors import ConfigError
from pvvae.pretrained.runs import load_vae

SIZES = ((64, 64), (64, 128), (96, 48))
WIDE = torch.rand(2, 3, 5, 32, 112, generator=torch.Generator().manual_seed(0)) * 2 - 1


def vit() -> Autoencoder:
    return Autoencoder.from_pretrained("box:vit", torch_dtype=torch.float32).requires_grad_(False)


@pytest.mark.parametrize(
    ("frame", "tiling"),
    [
        ((64, 128), None),
        ((90, 40), None),
        ((720, 1280), Tiling(size=64, width=128, overlap=16)),
        ((32, 1280), Tiling(size=64, width=128, overlap=16)),
        ((1280, 48), Tiling(size=96, width=48, overlap=8)),
        ((96, 128), Tiling(size=64, width=128, overlap=16)),  # each side was seen, but not both
    ],
)
def test_the_tile_is_the_training_size_that_covers_most_of_the_frame(frame, tiling):
    assert trained_tiling(vit().backbone, SIZES, frame) == tiling


def test_a_cnn_needs_no_tiles():
    cnn = Autoencoder.from_pretrained("box:cnn")
    assert cnn.config.trained_sizes == ((64, 64),)
    assert trained_tiling(cnn.backbone, SIZES, (720, 1280)) is None


def test_enable_tiling_takes_the_training_size_and_says_so(capsys):
    model = vit()
    model.enable_tiling(64, 16)
    wider = WIDE[:1].repeat(1, 1, 1, 1, 3)
    expected = model(wider).sample
    model.enable_tiling()
    assert "tiles of 64x64 that overlap by 16" in capsys.readouterr().err
    assert torch.equal(model(wider).sample, expected)
    model.enable_tiling(overlap=128)  # this fitted the former default of 32 cells
    assert model._tiling_for(64, 512) == Tiling(size=64, overlap=32)


@pytest.mark.parametrize(
    ("name", "frame", "is_tiled"),
    [
        ("vit", (128, 128), False),
        ("vit", (64, 320), True),
        ("lapped_vit", (128, 256), False),
        ("balls", (64, 64), True),  # it cannot reconstruct the trial pattern at all
    ],
)
def test_default_tiles_are_used_only_where_they_help(name, frame, is_tiled):
    model = Autoencoder.from_pretrained(f"box:{name}").requires_grad_(False)
    model.disable_tiling()
    z = model.encode(trial_pattern(1, frame)).latent_dist.mean
    whole = model.decode(z).sample
    model.enable_tiling()
    assert torch.equal(model.decode(z).sample, whole) != is_tiled


def test_frames_that_are_too_large_are_cut_into_tiles_unless_those_are_turned_off():
    model, tiled, whole = vit(), vit(), vit()
    tiled.enable_tiling(64, 16)
    whole.disable_tiling()
    with warnings.catch_warnings(action="error"):
        wider = WIDE[:1].repeat(1, 1, 1, 1, 3)
        assert torch.equal(model(wider).sample, tiled(wider).sample)
        assert not torch.equal(model(wider).sample, whole(wider).sample)
        assert torch.equal(model(WIDE[..., :64]).sample, whole(WIDE[..., :64]).sample)


def psnr(model, x):
    return float(10 * torch.log10(4 / (model(x).sample.clamp(-1, 1) - x).square().mean()))


@pytest.fixture(scope="module")
def strip():
    return to_pixels(read_video(BUNNY.path(), frames=5)[:, 200:264, :512].copy())


def test_windows_beyond_the_training_crops_get_tiles(tmp_path, strip):
    whole = vit()
    whole.enable_windows(512)
    whole.save_pretrained(tmp_path)
    opened = Autoencoder.from_pretrained(tmp_path).requires_grad_(False)
    assert psnr(opened, strip) == psnr(vit(), strip) > psnr(whole, strip) + 2
    assert chosen_tile(opened.backbone, str(tmp_path), "auto", (64, 512)) == "trained"
    opened.backbone.use_windows(64)
    assert chosen_tile(opened.backbone, str(tmp_path), "auto", (64, 512)) is None


def test_an_export_without_sizes_gets_the_tiles_that_a_trial_finds(tmp_path, strip):
    model = vit()
    Autoencoder(model.vae, replace(model.config, trained_sizes=())).save_pretrained(tmp_path)
    opened = Autoencoder.from_pretrained(tmp_path).requires_grad_(False)
    assert psnr(opened, strip) > psnr(model, strip) - 0.5
    assert psnr(opened, strip[..., :64]) == psnr(model, strip[..., :64])
    assert chosen_tile(opened.backbone, str(tmp_path), "auto", (64, 512)) == 128
    model.disable_tiling()
    assert psnr(opened, strip) > psnr(model, strip) + 2
    with pytest.raises(ConfigError, match=r"^tile: this Transformer does not record"):
        with_tile_key(model.vae, str(tmp_path), "trained", frame=(32, 112))


def test_a_stage_s_key_chooses_the_tiles(capsys):
    vae = load_vae(Path("box:vit"))
    assert with_tile_key(vae, "box:vit", None, frame=(64, 64)) is vae
    assert with_tile_key(vae, "box:vit", "trained", frame=(64, 64)) is vae
    assert capsys.readouterr().err == ""
    assert with_tile_key(vae, "box:vit", None, frame=(32, 112)) is vae
    assert with_tile_key(vae, "box:vit", "auto", frame=(64, 64)) is vae
    assert isinstance(
        with_tile_key(vae, "box:vit", "auto", frame=(176, 320)).backbone, TiledBackbone
    )
    tiled = with_tile_key(vae, "box:vit", "trained", frame=(32, 112))
    assert isinstance(tiled.backbone, TiledBackbone)
    model = vit()
    model.enable_tiling(64, 16)
    torch.testing.assert_close(tiled(WIDE)[0], model(WIDE).sample)
    predicted = model.predict(WIDE[:, :, :1], 5).sample
    torch.testing.assert_close(tiled(WIDE, 1)[0], predicted)
    each = tiled(WIDE, torch.tensor([1, 0]))[0]
    torch.testing.assert_close(each[0], predicted[0], rtol=1e-4, atol=1e-4)
    with pytest.raises(ConfigError, match=r"^tile: .*multiple of 8, got 60"):
        with_tile_key(vae, "box:vit", 60, frame=(32, 112))
