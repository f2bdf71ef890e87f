"""What is said of laws: the verdict and its numbers. The wording is held in test_sentences."""

import re
from dataclasses import replace

import pytest

from pvvae.study.scaling.power_law import Observation, Repetition
from pvvae.study.scaling.power_law_analysis import ExponentDifference, measure_scaling
from pvvae.study.scaling.power_law_sentences import (
    difference_sentence,
    law_sentences,
    repetition_sentence,
)
from tests.pvvae.study.scaling.flat_runs import flat
from tests.pvvae.study.simulated import SIZES, runs


def said(observed: list[Observation]) -> list[str]:
    return law_sentences("arm", measure_scaling(observed), loss="gFVD", size="unique samples")


def test_a_law_is_said_with_its_intervals_and_its_forecast() -> None:
    verdict, law, forecast = said(runs(noise=0.002))
    assert "falls" in verdict and re.search(r"exponent of 0\.\d+ \(90% interval: 0.39", verdict)
    assert "18 runs at 6 sizes" in law
    assert "predicts 1.2" in forecast


def test_a_flat_curve_is_not_said_to_fall() -> None:
    verdict, *rest = said(flat())
    assert "does not clearly fall" in verdict and "95% interval" in verdict
    assert rest == []


def test_a_curve_with_a_ceiling_falls_without_a_law() -> None:
    losses = zip((32, 128, 512, 2048, 28_800), (9.3, 8.5, 2.7, 2.0, 2.1), strict=True)
    verdict, *_ = said([Observation(size=size, seed=0, loss=loss) for size, loss in losses])
    assert "falls from 9.3 with 32 unique samples to 2.1" in verdict and "no power law" in verdict


def test_large_losses_are_written_without_exponents() -> None:
    text = " ".join(said([replace(run, loss=20_000 * run.loss) for run in runs(noise=0.002)]))
    assert "from 40,0" in text and "predicts 24," in text and "e+" not in text


def test_three_sizes_give_a_fit_that_they_cannot_test() -> None:
    verdict, _ = said(runs(noise=0.002, sizes=SIZES[::2]))
    assert "falls" in verdict and "three sizes cannot test it" in verdict
    assert "following a power law" in said(runs(noise=0.002, sizes=SIZES[:4]))[0]


def test_a_small_fall_of_three_single_runs_is_neither_claimed_nor_denied() -> None:
    (verdict,) = said(runs(sizes=SIZES[:3], seeds=1))
    assert "goes from 2 with 64" in verdict and "cannot tell that from chance" in verdict


@pytest.mark.parametrize(
    ("value", "interval", "degenerate", "words"),
    [
        (0.31, (0.28, 0.33), [], "steeper"),
        (-0.31, (-0.33, -0.28), [], "shallower"),
        (0.03, (-0.07, 0.13), [], "do not clearly differ"),
        (0.3, (0.2, 0.4), ["a", "b"], "cannot be compared"),
    ],
)
def test_differences_of_exponents(
    value: float, interval: tuple[float, float], degenerate: list[str], words: str
) -> None:
    difference = ExponentDifference(value=value, interval=interval, pairs=18)
    assert words in difference_sentence("a", "b", difference, degenerate=degenerate)


def test_one_size_says_nothing_of_repeated_data() -> None:
    found = [Repetition(size=64.0, steps=(640.0,) * 2, epochs=(80.0,) * 2)]
    assert repetition_sentence(found, size="unique samples") == ""
