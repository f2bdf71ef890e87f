"""The largest batch that fits is found by halves, and memory is held against the plan."""

import pytest

from launchers.gpu_checks.training import StageSteps, figures, largest, smaller, steps_of
from stages import program
from tests.support.processes import ROOT


def _steps(batch: int, *, peak: int = 0) -> StageSteps:
    return StageSteps(batch=batch, seconds=0.5, share=0.4, peak=peak, planned=100 * 2**30)


def test_a_batch_is_halved_until_it_fits() -> None:
    tried = []

    def attempt(divisor: int) -> StageSteps | None:
        tried.append(divisor)
        return _steps(16 // divisor) if divisor >= 4 else None

    assert largest(attempt) == (4, _steps(4))
    assert tried == [1, 2, 4]
    lines = [figure.line for figure in figures("cnn", 4, _steps(4))]
    assert lines[0] == "cnn, batch 4 (the largest that fits, of 16): 0.5 s a step"


def test_memory_away_from_the_plan_by_more_than_a_tenth_is_wrong() -> None:
    for peak, right in ((95, True), (89, False), (111, False)):
        *_, away = figures("vit", 1, _steps(4, peak=peak * 2**30))
        assert away.right is right


def test_a_config_is_cut_to_one_shape_and_a_part_of_its_clips() -> None:
    for name in ("tiny/cnn/predictive", "tiny/cnn/latte"):
        _, config = program.load(ROOT / f"configs/{name}.yaml", [])
        half = smaller(config, 2)
        if name.endswith("latte"):
            assert (config.batch, half.batch) == (16, 8)
        else:
            assert [bucket.batch for bucket in half.data.buckets] == [1]
            assert len(config.data.buckets) == 3
        assert smaller(config, 32) is None


@pytest.mark.matrix
def test_a_stage_takes_real_steps_in_a_trial() -> None:
    first, share, *_ = steps_of("tiny/cnn/latte", "denoiser.depth=2")
    assert first.line.startswith("tiny/cnn/latte, batch 4 (the config's):")
    assert share.line.startswith("tiny/cnn/latte, of a matrix product's FLOP/s:")
