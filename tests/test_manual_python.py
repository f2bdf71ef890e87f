"""The Python blocks of docs/using.md run on the bundled models."""

import re

import pytest
import torch

from pvvae.autoencoder import Autoencoder
from pvvae.data.video.pixels import to_pixels
from pvvae.pretrained.box import open_box, shipped_folders
from pvvae.toy.shapes import ball_clips
from tests.launchers.conftest import toy_vae_run
from tests.support.processes import ROOT

BLOCKS = re.findall(r"```python\n(.*?)```", (ROOT / "docs/using.md").read_text(), re.DOTALL)
BOXES = [open_box(folder) for folder in shipped_folders()]
ENCODE, PREDICT, WAN, GENERATE = (
    next(block for block in BLOCKS if word in block)
    for word in (".encode(x)", ".predict(", "WanPipeline", "PVPipeline")
)


def test_no_block_is_left_out():
    assert sorted(BLOCKS) == sorted([ENCODE, PREDICT, WAN, GENERATE])


def test_a_run_predicts_from_five_frames(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    toy_vae_run(tmp_path / "runs/cnn/predictive")
    names = {"x": torch.zeros(1, 3, 9, 32, 32), "Autoencoder": Autoencoder}
    exec(PREDICT, names)
    assert names["clip"].shape == (1, 3, 17, 32, 32)


@pytest.mark.parametrize("name", [name for box in BOXES for name in box.vaes])
def test_a_bundled_vae_reconstructs_float32_pixels(name):
    ramp = torch.linspace(-0.5, 0.5, 64).expand(1, 3, 5, 64, 64)
    if name.startswith("balls"):  # they know nothing else
        ramp = to_pixels(ball_clips(1, seed=0))
    names = {"x": ramp}
    exec(ENCODE.replace('"vae"', f'"box:{name}"'), names)
    assert names["x"].shape == ramp.shape
    assert (names["x"] - ramp).abs().mean() < ramp.abs().mean()


@pytest.mark.parametrize("name", [name for box in BOXES for name in box.lattes])
def test_a_bundled_generator_makes_videos(name):
    block = GENERATE.replace('"generator"', f'"box:{name}"')
    names = {}
    exec(block.replace("seed=0", "seed=0, num_inference_steps=1"), names)
    one, two = names["videos"]
    assert one.ndim == 4 and one.shape[-1] == 3
    assert 0 <= one.min() < one.max() <= 1
    assert (one != two).any()


def test_a_bundled_vae_goes_into_a_pipeline_of_diffusers(tmp_path, monkeypatch):
    from pvvae.diffusers import AutoencoderPV
    from tests.pvvae.diffusers import tiny_pipelines

    monkeypatch.setattr(tiny_pipelines, "CHANNELS", 64)
    vae, parts = (
        AutoencoderPV.from_pretrained("box:lapped_cnn"),
        tiny_pipelines.parts("WanPipeline"),
    )
    tiny_pipelines.diffusers.WanPipeline(vae=vae, **parts).save_pretrained(tmp_path / "pipeline")
    monkeypatch.chdir(tmp_path)
    names = {"parts": parts}  # diffusers needs accelerate to load the transformer
    exec(WAN.replace('("vae")', '("box:lapped_cnn"), **parts'), names)
    assert tiny_pipelines.frames(names["pipeline"]).shape == (1, 5, 3, 32, 64)
