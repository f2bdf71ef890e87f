"""Points of the first frame as pixels with an answer."""

from pathlib import Path

import pytest
import torch

from pvvae.lab.clips import AnalysedClips, ClipQuestion
from pvvae.lab.probes.tracking import TrackingTask

TASK = TrackingTask()


@pytest.fixture(scope="module")
def clips(scenes: Path) -> AnalysedClips:
    asked = ClipQuestion(where=scenes, num=10, frames=9, height=32, width=32, seed=0)
    return AnalysedClips(asked)


@pytest.fixture(scope="module")
def truth(clips: AnalysedClips) -> torch.Tensor:
    return TASK.truth(clips, 0, clips.frames(0))


def test_the_truth_has_no_error_and_a_pixel_of_32_is_eight_of_256(truth: torch.Tensor) -> None:
    assert TASK.errors(truth, truth).tolist() == [0.0, 1.0, 1.0, 1.0, 1.0]
    off = truth.clone()
    off[0] += 0.75
    distance, auc, delta, *_ = TASK.errors(off, truth).tolist()
    assert distance == pytest.approx(6.0)
    assert auc == pytest.approx(0.4)
    assert delta == pytest.approx(0.4)  # within 8 and 16


def test_a_point_goes_first_where_the_flow_takes_it(
    clips: AnalysedClips, truth: torch.Tensor
) -> None:
    known = truth[2, 0].isfinite()
    assert 50 < known.sum() <= 256
    flow = torch.from_numpy(clips.flow(0, clips.frames(0))[0])[known]
    off = (truth[:2, 0, known].T - flow).norm(dim=1)
    assert off.median() < 0.05  # a point is not in the middle of its pixel
    assert (off < 0.5).float().mean() > 0.9


def test_only_pixels_with_a_point_are_learned_from(truth: torch.Tensor) -> None:
    answer = truth[None].nan_to_num(3.0)
    other = truth[None].nan_to_num(-5.0)
    assert TASK.loss(answer, truth[None]) == TASK.loss(other, truth[None])
    assert TASK.loss(answer, truth[None]) < 2e-3
    assert TASK.loss(answer + 1.0, truth[None]) > 1.0


def test_a_clip_without_a_visible_point_has_no_scores() -> None:
    truth = torch.full((3, 4, 8, 8), torch.nan)
    truth[:, :, 2, 2] = 0.0
    assert TASK.errors(torch.zeros(3, 4, 8, 8), truth).isnan().all()
