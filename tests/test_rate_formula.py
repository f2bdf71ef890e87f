"""The fit of a learning rate's formula finds the exponents that were planted in sweeps."""

import itertools
from dataclasses import replace

import numpy as np
import pytest

from pvvae.study.outcomes import RateChoice
from tools.fit_rate_formula import best_rate, fit

GRID = tuple(1e-4 * 2.0**power for power in range(12))
SETTINGS = list(itertools.product((32, 128), (2, 8, 32), (300, 4800)))
EXPONENTS = (-0.8, 0.4, -0.3)


def planted(setting):
    return 2.0 * float(np.prod(np.power(setting, EXPONENTS)))


def sweep_around(best):
    scores = tuple(24 - float(np.log(rate / best)) ** 2 for rate in GRID)
    rate = GRID[int(np.argmax(scores))]
    return RateChoice(rate=rate, measure="psnr", steps=1, rates=GRID, scores=scores)


def test_a_best_rate_lies_between_those_of_the_grid():
    assert best_rate(sweep_around(2e-3)) == pytest.approx(2e-3)


def test_the_best_rate_beside_a_diverged_run_is_one_that_was_tried():
    choice = sweep_around(2e-3)
    scores = tuple(
        s if r <= choice.rate else None for r, s in zip(GRID, choice.scores, strict=True)
    )
    assert best_rate(replace(choice, scores=scores)) == 1.6e-3


def test_the_formula_reaches_beyond_its_settings():
    formula = fit({setting: best_rate(sweep_around(planted(setting))) for setting in SETTINGS})
    assert formula.exponents == pytest.approx(EXPONENTS)
    assert formula.rate((2048, 128, 50_000)) == pytest.approx(planted((2048, 128, 50_000)))


def test_the_intervals_cover_the_planted_exponents_at_their_level():
    noise = np.random.default_rng(0)
    fits = [fit({s: planted(s) * noise.lognormal(0, 0.3) for s in SETTINGS}) for _ in range(400)]
    covered = [np.abs(np.subtract(one.exponents, EXPONENTS)) <= one.reaches for one in fits]
    assert np.mean(covered) == pytest.approx(0.95, abs=0.02)
