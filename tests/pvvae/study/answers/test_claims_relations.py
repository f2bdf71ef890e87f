"""Figure 5a's relation: its direction, runs and interval. The wording is held in test_sentences."""

import math
from collections.abc import Callable

import pytest

from launchers.studies.request import read
from pvvae.study.analysis import Analysis, analyse
from pvvae.study.answers.claims import Related, is_seen
from pvvae.study.outcomes import Outcome
from pvvae.study.pages import plots
from tests.support.tiny import CONFIGS

RATIOS = ("0%", "25%", "50%", "75%", "100%")


def analysed(quality: Callable[[int, int], float], *, arms: int = 5) -> Analysis:
    """Answer the shipped study, with ``quality`` of arm and seed as gFVD."""
    study = read(CONFIGS / "studies/figure5a.yaml", (), seeds=None, only=None).study
    outcomes = [
        Outcome(
            arm={"ratio": ratio},
            seed=seed,
            values={
                "predicted": 0.01 * (number + 1) + 0.001 * seed,
                "repeated": 1.0,
                "gfvd": quality(number, seed),
            },
        )
        for number, ratio in enumerate(RATIOS[:arms])
        for seed in (0, 1)
    ]
    return analyse(study, outcomes)


def related(quality: Callable[[int, int], float], *, arms: int = 5) -> Related:
    analysis = analysed(quality, arms=arms)
    assert analysis.related is not None
    assert analysis.related.sentence == analysis.sentences[0]
    return analysis.related


@pytest.mark.parametrize("slope", [3.0, -3.0])
def test_runs_on_a_line_are_a_relation(slope: float) -> None:
    found = related(lambda arm, seed: 100.0 + slope * (10 * arm + seed)).found
    assert found is not None and is_seen(found)
    assert (found.runs, found.slope > 0) == (10, slope > 0)
    sign = math.copysign(1.0, slope)
    for one in (found.pearson, found.spearman):
        assert (one.value, *(one.interval or ())) == pytest.approx((sign,) * 3, abs=5e-3)


def test_a_correlation_whose_interval_holds_zero_is_not_seen() -> None:
    found = related(lambda arm, seed: 100.0 + (arm % 2)).found
    assert found is not None and not is_seen(found)


def test_three_runs_off_a_line_tell_no_relation() -> None:
    found = related(
        lambda arm, seed: 100.0 + (0.0, 5.0, 6.0, math.nan)[2 * arm + seed], arms=2
    ).found
    assert found is not None and found.runs == 3 and not is_seen(found)


def test_two_runs_are_too_few() -> None:
    answer = related(lambda arm, seed: float(seed), arms=1)
    assert answer.found is None and len(answer.runs) == 2


def test_a_run_that_ended_in_no_number_is_left_out_and_named() -> None:
    def quality(arm: int, seed: int) -> float:
        return math.nan if (arm, seed) == (2, 1) else 100.0 + 10 * arm + seed

    answer = related(quality)
    assert answer.found is not None and answer.found.runs == 9
    assert "50%, seed 1" in answer.sentence


def test_the_fitted_line_is_drawn_straight_over_a_wide_range(monkeypatch) -> None:
    monkeypatch.setattr(plots, "finished", lambda axes, *_, **__: axes)
    (axes,) = plots.relation_plots(analysed(lambda arm, seed: 10.0 + 100 * arm + seed))
    assert (axes.get_xscale(), axes.get_yscale()) == ("linear", "linear")
