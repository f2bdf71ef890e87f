"""The tube denoiser through the stages: fitted, resumed, sampled, evaluated and shown."""

import json
from pathlib import Path

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.video.video import write_video
from pvvae.denoiser.generator import open_generator
from pvvae.errors import ConfigError
from pvvae.evaluate.nearest_clips import read_nearest
from pvvae.report.runs.page import report_page
from pvvae.run.folder import read_config
from tests.releases.record import interrupt
from tests.stages.flat_project import COLOURS, clips, pack, sample, train

pytestmark = pytest.mark.usefixtures("project")
SMALL = ("latents=runs/latents", "run=runs/tube", "batch=4", "denoiser.width=16")


def train_tube(config, *words):
    train(str(SHIPPED_CONFIGS / "tube" / config), *SMALL, *words)


def test_it_learns_its_classes_and_the_page_opens_with_the_copies(capsys):
    sizes = ("denoiser.memory=16", "denoiser.memory_terms=2", "denoiser.num_classes=2")
    sizes += ("time_shift=48", "sampler.time_shift=48")  # the recipe's shift of 4, at this size
    train_tube(
        "cpu", *sizes, "steps=120", "history=0.15", "optimizer.lr=0.02", "optimizer.warmup=5"
    )
    denoiser = read_config(Path("runs/tube"))["denoiser"]
    assert (denoiser["latent_channels"], denoiser["groups"]) == (64, 3)
    red = sample("--classes", "red", "--guidance", 1.2, "--num", 2, run="runs/tube")
    assert np.abs(red.mean(axis=(1, 2, 3)) - COLOURS["red"]).max() < 30
    assert sample("--frames", 21, "--width", 48, "--num", 1, run="runs/tube", out="long").shape == (
        (1, 21, 32, 48, 3)
    )
    with pytest.raises(ConfigError, match="generates 9 frames at once; for 13, roll it out"):
        train("generate", "latte=runs/tube", "frames=13", "run=runs/refused")

    train("generate", "latte=runs/tube", "nearest=data")
    labels = json.loads(Path("runs/made/labels.json").read_text())
    assert [one.source.partition("/")[0] for one in read_nearest(Path("runs/made"))] == labels
    page = report_page(Path("runs"))
    assert page.index("nearest training clip") < page.index("</section>")


def test_a_resumed_run_keeps_its_fit_and_its_average():
    words = (
        "steps=4",
        "loop={log_every: 1, checkpoint_every: 2}",
        "loop.keep_last=2",
        "denoiser.depth=1",
    )
    train_tube("continuation", *words)
    whole = open_generator("runs/tube")
    weights = whole.denoiser().state_dict()
    weighted = torch.tensor(json.loads(Path("runs/latents/train/stats.json").read_text())["std"])
    assert (weighted / whole.scale.deviation).square().mean() == pytest.approx(1.0)
    assert not torch.allclose(weighted, whole.scale.deviation)
    assert weights["transport.encode.weight"].any()
    interrupt(Path("runs/tube"))
    train_tube("continuation", *words)
    resumed = open_generator("runs/tube")
    torch.testing.assert_close(resumed.denoiser().state_dict(), weights, rtol=0, atol=0)
    train("generate", "latte=runs/tube", "first=data", "known=1")
    assert clips(Path("runs/made")).std() > 0


def test_extraction_draws_seeded_crops_whose_camera_moves():
    picture = np.random.default_rng(0).integers(256, size=(8, 16, 3), dtype=np.uint8)
    still = np.broadcast_to(picture.repeat(4, 0).repeat(4, 1), (9, 32, 64, 3))
    write_video(Path("wide/still.mp4"), still.copy(), fps=25)
    pack(out="still", videos="wide")

    def latents(run, *words):
        train("latents", f"run=runs/{run}", "train=still", "crops=6", *words)
        return load_file(f"runs/{run}/train/00000.safetensors")["mean"].float()

    fixed, moving = latents("fixed"), latents("moving", "camera_motion=1")
    assert len(moving) == 6 and not torch.equal(fixed[0], fixed[1])
    assert moving.diff(dim=2).abs().mean() > 10 * fixed.diff(dim=2).abs().mean()
    assert torch.equal(latents("again", "camera_motion=1", "batch=4"), moving)
    assert not torch.equal(latents("other", "camera_motion=1", "seed=1"), moving)
    assert json.loads(Path("runs/moving/train/stats.json").read_text())["unique"] == 1
