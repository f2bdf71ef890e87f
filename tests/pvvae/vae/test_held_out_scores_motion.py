"""Validation's score of the motion that the prediction explains."""

import pytest
import torch
import torch.nn.functional as F

from pvvae.evaluate.futures import predicted_flow_errors, predicted_motion
from pvvae.run.run import Run, RunConfig
from pvvae.vae.held_out_scores import (
    EXPLAINED,
    FROZEN,
    FROZEN_TRACKED,
    TRACKED,
    motion_line,
    motion_sums,
    with_motion_explained,
)


def pan(speed, *, frames=17, side=32):
    """A clip (1, 3, T, H, W) of a smooth texture that moves by ``speed`` pixels a frame."""
    coarse = torch.rand(1, 3, 8, 32, generator=torch.Generator().manual_seed(0)) * 2 - 1
    picture = F.interpolate(coarse, scale_factor=4, mode="bilinear")[:, :, :side]
    starts = [48 + speed * t for t in range(frames)]
    return torch.stack([picture[..., start : start + side] for start in starts], dim=2)


def scored(*pairs, seen=9):
    rows = [motion_sums(predicted, x, seen=seen) for predicted, x in pairs]
    return with_motion_explained({k: sum(row[k] for row in rows) / len(rows) for k in rows[0]})


def test_true_motion_scores_one_a_frozen_frame_zero_and_the_opposite_motion_less():
    ones, zeros = {EXPLAINED: 1.0, TRACKED: 1.0}, {FROZEN: 0.0, FROZEN_TRACKED: 0.0}
    assert scored((pan(1), pan(1))) == ones | zeros
    assert scored((pan(1)[:, :, [8] * 17], pan(1)))[TRACKED] == pytest.approx(0, abs=1e-3)
    assert scored((pan(0), pan(1)))[EXPLAINED] == pytest.approx(0, abs=1e-3)
    assert scored((pan(-1), pan(1)))[EXPLAINED] < -0.5


def test_clips_are_pooled_as_in_the_evaluation_so_still_ones_do_not_count():
    pairs = [(pan(1), pan(1)), (pan(0), pan(-1)), (pan(1), pan(0))]
    rows = [predicted_flow_errors(*pair, seen=9) for pair in pairs]
    expected = predicted_motion(rows, seed=0)[EXPLAINED].value
    assert scored(*pairs)[EXPLAINED] == pytest.approx(expected) == scored(*pairs[:2])[EXPLAINED]
    assert 0.3 < expected < 0.7
    tracked = predicted_motion(rows, seed=0)[TRACKED].value
    assert scored(*pairs)[TRACKED] == pytest.approx(tracked) == scored(*pairs[:2])[TRACKED]


def test_still_short_tiny_and_broken_clips_end_no_run():
    assert scored((pan(1), pan(0))) == {}
    assert scored((pan(1, frames=13), pan(1, frames=13))) == {}
    for side in (1, 8):
        assert scored((pan(1, side=side), pan(1, side=side))).get(EXPLAINED, 1.0) == 1.0
    for name in (EXPLAINED, TRACKED):
        assert scored((pan(1) * torch.nan, pan(1)))[name] == pytest.approx(0, abs=1e-3)


def test_the_line_has_step_zero_from_the_log_or_says_once_why_there_is_no_score(tmp_path):
    Run(RunConfig(run=str(tmp_path)), stage="predictive").log(
        0, "held_out", {EXPLAINED: -0.12}, times={}
    )
    assert motion_line({"psnr": 23.94, EXPLAINED: 0.41}, run=tmp_path, step=4000, withheld=8) == (
        "validation at step 4,000: PSNR 23.9 dB, and the prediction explains 0.41 of the motion "
        "(step 0: -0.12, frozen frame: 0)"
    )
    both = {"psnr": 23.94, EXPLAINED: 0.09, TRACKED: 0.6}
    assert motion_line(both, run=tmp_path, step=4000, withheld=8).endswith(
        "explains 0.60 of the moving points' displacement (frozen frame: 0)"
    )
    assert motion_line({}, run=tmp_path, step=0, withheld=8).endswith("held-out clips")
    assert motion_line({}, run=tmp_path, step=0, withheld=4).endswith("held_out.frames leaves 4")
    assert motion_line({}, run=tmp_path, step=100, withheld=8) is None
