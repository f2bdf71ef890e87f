"""Frames and numbers in users' own Python are converted correctly, or refused in one line."""

import av
import numpy as np
import pytest
import torch
from PIL import Image

from pvvae.autoencoder import Autoencoder
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import probe, read_video, write_video
from pvvae.errors import ConfigError
from pvvae.evaluate.futures import predicted

RED = np.full((5, 32, 48, 3), (200, 40, 40), np.uint8)
READABLE = {
    "float32": RED.astype(np.float32) / 255,
    "float16": (RED / 255).astype(np.float16),
    "tensor": torch.tensor(RED / 255, requires_grad=True),
    "int64": RED.astype(np.int64),
    "images": [Image.fromarray(frame) for frame in RED],
    "reversed view": RED[..., ::-1].copy()[..., ::-1],
}
UNREADABLE = {
    "channels first": RED.transpose(0, 3, 1, 2),
    "signed": RED / 127.5 - 1,
    "overshooting": RED / 190,
    "16 bits": RED.astype(np.uint16) * 257,
    "alpha": np.concatenate([RED, RED[..., :1]], axis=-1),
    "grey": RED[..., 0],
    "mask": RED > 100,
    "not finite": RED * np.nan,
}


@pytest.mark.parametrize("kind", READABLE)
def test_other_frames_keep_their_colours(kind, tmp_path):
    assert np.array_equal(to_uint8(to_pixels(READABLE[kind]))[0], RED)
    write_video(tmp_path / "a.mp4", READABLE[kind], fps=25)
    np.testing.assert_allclose(read_video(tmp_path / "a.mp4"), RED, atol=2)


@pytest.mark.parametrize("kind", UNREADABLE)
def test_ambiguous_frames_are_refused(kind, tmp_path):
    with pytest.raises(ConfigError, match=r"uint8.*\(T, H, W, 3\)"):
        to_pixels(UNREADABLE[kind])
    with pytest.raises(ConfigError, match=r"uint8.*\(H, W, 3\)"):
        write_video(tmp_path / "a.mp4", UNREADABLE[kind], fps=25)
    assert not list(tmp_path.iterdir())


def test_levels_in_floats_and_gradients_pass_through_to_pixels():
    assert torch.equal(to_pixels(RED.astype(np.float32)), to_pixels(RED))
    assert to_pixels(READABLE["tensor"]).requires_grad
    with pytest.raises(ConfigError, match=r"\(B, 3, T, H, W\)"):
        to_uint8(to_pixels(RED).transpose(1, 2))


@pytest.mark.parametrize("ending", ["mp4", "MOV", "mkv", "avi", "webm", "gif"])
def test_the_format_matches_the_ending(ending, tmp_path):
    path = tmp_path / f"a.{ending}"
    write_video(path, RED, fps=np.float32(29.97))
    with av.open(path) as container:
        assert {"mkv": "matroska"}.get(ending, ending.lower()) in container.format.name
    if ending != "gif":
        np.testing.assert_allclose(read_video(path), RED, atol=2)
        assert probe(path).fps == pytest.approx(29.97, abs=0.01)


@pytest.mark.parametrize(("name", "fps"), [("a.png", 8), ("a.wmv", 8), ("a.mp4", -1)])
def test_other_formats_and_rates_are_refused(name, fps, tmp_path):
    with pytest.raises(ConfigError, match=r"MP4|fps"):
        write_video(tmp_path / name, RED, fps=fps)


def test_a_vae_has_the_limits_of_the_commands():
    vae, x = Autoencoder.from_pretrained("box:balls"), to_pixels(RED[:, :, :32])
    with pytest.raises(ConfigError, match="num_frames: must be at most 1,000,000"):
        vae.predict(x, 4 * 10**9 + 1)
    with pytest.raises(ConfigError, match=r"pixels must be in \[-1, 1\]"):
        vae.encode((x + 1) * 127.5)
    for observed in (0, 3, 9):
        with pytest.raises(ConfigError, match=r"^observed: "):
            predicted(vae.vae, RED, observed=observed)


def test_the_trial_of_tiles_cuts_no_gradient_under_autocast():
    vae = Autoencoder.from_pretrained("box:balls")
    vae.enable_tiling()
    with torch.autocast("cpu", torch.bfloat16):
        loss = vae(to_pixels(RED)).sample.square().mean()
    loss.backward()
    assert all(weight.grad is not None for weight in vae.backbone.parameters())
