"""Seams, error on moving pixels, and a run's verdict, on inputs whose values are known."""

import pytest
import torch

from pvvae.evaluate.futures import moving_errors
from pvvae.evaluate.reconstruction import column_steps
from pvvae.metrics.closing_line import verdict
from pvvae.metrics.motion import pooled_ratio


def test_a_ramp_has_no_seam_and_a_staircase_has_nothing_else():
    ramp = torch.arange(32.0)
    assert column_steps(ramp, stride=16).tolist() == [1, 1]
    assert column_steps(ramp // 16, stride=16).tolist() == pytest.approx([1, 1 / 31])
    assert pooled_ratio(column_steps(ramp, stride=32)[None], seed=0) is None


def test_only_moving_pixels_of_the_next_four_frames_count():
    x = torch.zeros(1, 3, 9, 16, 16)
    for frame in range(9):
        x[:, :, frame, 8, frame] = 1
    ours, repeated, *blurred = moving_errors(torch.full_like(x, 0.5), x, observed=3).tolist()
    assert (ours, repeated) == (4 * 2 * 3 * 0.25, 4 * 2 * 3)
    assert min(blurred) < 0.51 * repeated


def test_one_reference_is_chosen_for_all_clips():
    assert pooled_ratio(torch.tensor([[1.0, 1, 3], [1, 9, 1]]), seed=0).value == 0.5


def test_a_run_says_on_which_side_of_baseline_and_start_it_ends():
    start = {"kind": "held_out", "step": 0, "psnr": 20.0}
    end = start | {"step": 5, "psnr": 21.0, "pca_psnr": 23.5}
    assert verdict([start, end]) == (
        "held-out PSNR is 21.00 dB, 2.50 dB BELOW the PCA baseline and 1.00 dB above its own start"
    )
    assert verdict([start, start | {"step": 5, "psnr": 19.0}]).endswith("BELOW its own start")
    level = start | {"step": 5, "psnr": start["psnr"] - 0.001}
    assert verdict([start, level]).endswith("equal to its own start")
    assert verdict([start]) == verdict([]) == ""
