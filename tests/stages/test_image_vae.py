"""Latte trains on the latents of a diffusers image VAE, frame by frame, as in its own paper."""

import json
import re

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL

from launchers import cli
from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import read_video
from pvvae.report.runs.comparison import comparison
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.short import run_stage

pytestmark = pytest.mark.usefixtures("group")


@pytest.fixture(scope="module")
def runs(shards, tmp_path_factory):
    """All stages after the VAE's, on a small random ``AutoencoderKL`` in the folder ``vae``."""
    runs = tmp_path_factory.mktemp("image_vae")
    torch.manual_seed(0)
    AutoencoderKL(
        block_out_channels=(8,) * 4,
        down_block_types=("DownEncoderBlock2D",) * 4,
        up_block_types=("UpDecoderBlock2D",) * 4,
        norm_num_groups=4,
    ).save_pretrained(runs / "vae")
    vae = f"vae={json.dumps({'name': 'sd-vae', 'weights': str(runs / 'vae')})}"
    with small_i3d():
        run_stage("extract_latents", shards, runs, vae)
        run_stage("latte", shards, runs, "denoiser.latent_channels=null", "steps=2", "history=0.5")
        run_stage("generate", shards, runs, "vae=null", "num=4", "sampler.steps=1")
        run_stage("evaluate_generation", shards, runs)
        run_stage("evaluate_reconstruction", shards, runs, vae, "predictor=null")
    return runs


def test_the_latents_are_those_that_diffusers_gives_each_frame(runs, shards):
    clip = held_out_clips(shards / "held_out", frames=17, height=32, width=32)[0]
    frames = to_pixels(clip.frames)[0].transpose(0, 1)
    with torch.no_grad():
        theirs = AutoencoderKL.from_pretrained(runs / "vae").encode(frames).latent_dist.mean
    ours = LatentDataset(runs / "extract_latents/held_out")[0][0]
    torch.testing.assert_close(ours.float(), theirs.transpose(0, 1), rtol=1e-3, atol=1e-3)


def test_samples_are_decoded_and_evaluated(runs):
    assert np.load(runs / "generate/clips/000003.npy").shape == (17, 32, 32, 3)
    results = json.loads((runs / "evaluate_generation/results.json").read_text())
    assert results["metrics"]["fvd"]["value"] > 0


def test_pvvae_sample_finds_the_image_vae(runs, tmp_path):
    options = ["--num", "1", "--steps", "1", "--out", str(tmp_path / "out")]
    assert cli.main(["sample", "--run", str(runs / "latte"), *options]) == 0
    assert len(read_video(next((tmp_path / "out").glob("*.mp4")))) == 17


def test_a_comparison_states_each_compression(runs, tmp_path):
    results = runs / "evaluate_reconstruction/results.json"
    other = tmp_path / "other.json"
    other.write_text(json.dumps(json.loads(results.read_text()) | {"latent": "t4s16c32"}))
    text = comparison([results, other])
    (row,) = (line for line in text.splitlines() if line.startswith("Compression"))
    assert re.findall(r"\d+", row) == ["48", "96"]
    assert "t1s8c4" in text and "t4s16c32" in text
