"""The page on scaling with balls has the figures of its stored outcomes and forecasts."""

import json

import numpy as np
import pytest
import torch
from scipy import stats

from arch.latents import Stride
from arch.vit import PixelShuffle
from pvvae.study.outcomes import read_outcomes
from tests.support.processes import ROOT
from tools.linear_head_floor import least_mse

FOLDER = ROOT / "docs/results/scaling-balls"
PAGE = (FOLDER / "README.md").read_text().replace("−", "-")
OUTCOMES = sorted(read_outcomes(FOLDER), key=lambda outcome: outcome.seed)
NETWORKS = {"cnn": "CNN", "vit": "Transformer", "causal": "With causal attention"}
FITTED, WITHHELD = (32, 128, 512, 2048), 8192


def by_seed(network, clips, measure):
    arm = {"backbone": network, "videos": f"{clips} videos"}
    values = [outcome.values[measure] for outcome in OUTCOMES if outcome.arm == arm]
    assert len(values) == 3
    return np.array(values)


@pytest.mark.parametrize("clips", [*FITTED, WITHHELD])
def test_the_table_has_the_stored_means(clips):
    columns = [*(by_seed(one, clips, "psnr") for one in NETWORKS), by_seed("cnn", clips, "pca")]
    assert f"| {clips:,} | {' | '.join(f'{one.mean():.2f}' for one in columns)} |" in PAGE


@pytest.mark.parametrize("clips", [32, WITHHELD])
def test_the_gap_is_paired_by_seed(clips):
    gap = by_seed("vit", clips, "psnr") - by_seed("cnn", clips, "psnr")
    low, high = stats.ttest_1samp(gap, 0).confidence_interval()
    assert f"by {gap.mean():.1f} dB [{low:.1f}, {high:.1f}] with {clips:,}" in PAGE


@pytest.mark.parametrize("network", NETWORKS)
def test_the_positive_control_holds_in_every_seed(network):
    assert (by_seed(network, 32, "mse") > by_seed(network, 2048, "mse")).all()


@pytest.mark.parametrize("network", NETWORKS)
def test_a_forecast_is_the_stored_one_and_saw_no_withheld_run(network):
    stored = json.loads((FOLDER / f"forecast-{network}-mse-8192-videos.json").read_text())
    losses = np.concatenate([by_seed(network, clips, "mse") for clips in FITTED])
    assert [run["loss"] for run in stored["fitted"]] == list(losses)
    forecast = "{value:.5f} [{low:.5f}, {high:.5f}]".format(**stored["loss"])
    measured = by_seed(network, WITHHELD, "mse").mean()
    errors = np.array([stored["loss"]["value"], losses[-3:].mean()]) / measured - 1
    cells = "{} | {} | {:.5f} | {:.1%} | {:.1%}".format(
        NETWORKS[network], forecast, measured, *errors
    )
    assert f"| {cells} |" in PAGE and abs(errors[0]) < 0.03


def test_the_floor_lies_between_the_cnn_and_the_transformers():
    stored = json.loads((FOLDER / "floor.json").read_text())
    mse = {run.partition("-")[0]: value for run, value in stored["mse"].items()}
    assert mse["cnn"] < stored["floor"] < min(mse["vit"], mse["causal"])
    assert all(f"{value:.4f}" in PAGE for value in (stored["floor"], *mse.values()))


@torch.no_grad()
def test_a_linear_heads_own_clips_have_no_floor_until_the_width_is_smaller():
    torch.manual_seed(0)
    clips = PixelShuffle(6, patch=(2, 4, 4))(torch.randn(16, 3, 2, 2, 6))
    patch = Stride(time=2, space=4)
    assert least_mse(clips, patch, width=6) == pytest.approx(0, abs=1e-9)
    assert least_mse(clips, patch, width=5) > 0.01 * clips.var()
