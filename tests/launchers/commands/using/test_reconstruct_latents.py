"""A latent file keeps its video's shape, and one that cannot be decoded gets a line."""

import json
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import pytest
import torch
from safetensors import safe_open
from safetensors.torch import save_file

from launchers import cli, memory_budget
from pvvae.autoencoder import Autoencoder
from pvvae.autoencoder.latent_file import KEY
from pvvae.data.video.encoders import FASTEST
from pvvae.data.video.timeline import read_timeline
from pvvae.data.video.video import iterate_video, write_video
from pvvae.errors import ConfigError
from tests.launchers.squares import moving_squares

DECODE = ("reconstruct", "z.safetensors", "out.mp4", "--run", "vae")


@pytest.fixture(autouse=True)
def _project(tmp_path, vae_run, monkeypatch):
    monkeypatch.chdir(tmp_path)


def encode(aspect=Fraction(1)):
    write_video("in.mp4", moving_squares(5, 64, 64), fps=10, aspect=aspect)
    assert cli.main(["reconstruct", "in.mp4", "z.safetensors", "--run", "vae"]) == 0


def rewrite(**changes):
    with safe_open("z.safetensors", "pt") as file:
        record, latents = json.loads(file.metadata()[KEY]), file.get_tensor("latents").clone()
    save_file({"latents": latents}, "z.safetensors", {KEY: json.dumps(record | changes)})
    return record


@pytest.mark.parametrize("aspect", [Fraction(16, 9), Fraction(8, 9), Fraction(1)])
def test_pixels_keep_their_number_and_shape(aspect):
    encode(aspect)
    assert Autoencoder.from_run("vae").load_latents("z.safetensors").latents.shape[3:] == (4, 4)
    assert ("aspect" in rewrite()) == (aspect != 1)  # so that release 0.8.0 reads the others
    assert cli.main(DECODE) == 0
    assert next(iterate_video("out.mp4", squared=False)).shape == (64, 64, 3)
    assert read_timeline(Path("out.mp4")).aspect == aspect


@pytest.mark.parametrize(
    ("changes", "line"),
    [
        ({"fps": 1e300}, "records 1e+300 frames a second"),
        ({"aspect": [1, 0]}, "no pixel has the aspect"),
        ({"aspect": [10**30, 1]}, "no pixel has the aspect"),
    ],
)
def test_an_impossible_record_gets_a_line(changes, line, told):
    encode()
    rewrite(**changes)
    assert told(*DECODE).startswith(f"z.safetensors: {line}")


def test_every_frame_rate_is_written_or_refused():
    for ending in ("mp4", "mkv", "avi", "webm"):
        write_video(f"a.{ending}", moving_squares(2, 16, 16), fps=FASTEST - 1 / 997)
        with pytest.raises(ConfigError, match="fps must be at most"):
            write_video(f"a.{ending}", moving_squares(2, 16, 16), fps=1e300)


def test_frames_that_do_not_fit_into_memory_are_refused_at_once(told, monkeypatch):
    encode()
    vae = Autoencoder.from_run("vae")
    huge = {"latents": torch.zeros(1, 4, 5, 500, 500), "shape": (17, 8000, 8000)}
    vae.save_latents(replace(vae.load_latents("z.safetensors"), **huge), "z.safetensors")
    monkeypatch.setattr(memory_budget, "room", lambda budget: 2**33)
    assert "17 frames of 8,000 x 8,000 pixels needs at least 24.3 GiB" in told(*DECODE)


def test_progress_moves_with_every_tile():
    vae, seen = Autoencoder.from_run("vae"), []
    vae.enable_tiling(32, 0)
    coder = replace(vae.video_coder(), reached=seen.append)
    coder.decode(coder.encode(moving_squares(7, 32, 64), 5, False))
    assert seen == [2.5, 5, 5, 6, 7, 7] * 2
