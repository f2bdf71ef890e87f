"""The fit of a learning rate's formula finds the exponents that were planted in sweeps."""

import itertools
from pathlib import Path

import numpy as np
import pytest
import torch
import yaml

from pvvae.denoiser.rectified_flow import flow_loss, interpolate, velocity
from pvvae.denoiser.trainer import VALIDATION_TIMES
from pvvae.study.outcomes import read_outcomes
from tools.fit_rate_formula import fit, sweeps

STORED = Path(__file__).parents[1] / "docs/results/rate-formula"
SETTINGS = list(itertools.product((32, 128), (2, 8, 32), (300, 4800)))
EXPONENTS = (-0.8, 0.4, -0.3)


def planted(setting):
    return 2.0 * float(np.prod(np.power(setting, EXPONENTS)))


def simulated(noise=0.0, seed=0, curvature=0.1):
    """Five rates for each setting, whose middle is only near the best one."""
    draw, swept = np.random.default_rng(seed), {}
    for setting in SETTINGS:
        best, height = planted(setting), draw.uniform(20, 24)
        rates = 2.0 ** (round(np.log2(best)) + np.arange(-2, 3))
        scores = height - curvature * np.log(rates / best) ** 2 + draw.normal(0, noise, len(rates))
        swept[setting] = dict(zip(rates, scores, strict=True))
    return swept


def test_the_formula_reaches_beyond_its_settings():
    formula = fit(simulated())
    assert formula.exponents == pytest.approx(EXPONENTS)
    assert formula.cost_of_doubling == pytest.approx(0.1 * np.log(2) ** 2)
    assert formula.rate((2048, 128, 50_000)) == pytest.approx(planted((2048, 128, 50_000)))


def test_the_intervals_cover_the_planted_exponents_at_their_level():
    fits = [fit(simulated(0.05, seed)) for seed in range(400)]
    covered = [np.abs(np.subtract(one.exponents, EXPONENTS)) <= one.reaches for one in fits]
    assert np.mean(covered) == pytest.approx(0.95, abs=0.02)
    assert np.mean([one.scatter for one in fits]) == pytest.approx(0.05, rel=0.05)


def test_scores_without_a_top_give_no_formula():
    with pytest.raises(ValueError, match="no top"):
        fit(simulated(curvature=-0.1))


def test_the_page_has_the_formula_of_the_stored_sweeps():
    formula = fit(sweeps(STORED)["Muon"])
    powers = zip(formula.exponents, formula.reaches, strict=True)
    cells = [f"{one:.2f} [{one - reach:.2f}, {one + reach:.2f}]" for one, reach in powers]
    row = f"| Muon | {formula.at_centre:.3g} | {' | '.join(cells)} |"
    assert row.replace("-", "\N{MINUS SIGN}") in (STORED / "README.md").read_text()


@pytest.mark.parametrize(
    ("name", "setting"),
    [("transformer", (192, 8, 9600)), ("cnn", (128, 16, 1500)), ("latte", (96, 48, 2000))],
)
def test_the_formula_is_tested_at_its_own_rates(name, setting):
    rows = yaml.safe_load((STORED / name / "study.yaml").read_text())["factors"]["rate"]
    (sets,) = rows["Formula"].values()
    rate = fit(sweeps(STORED)["Muon"]).rate(setting)
    assert sets["optimizer.lr"] == pytest.approx(rate, rel=5e-3)


def test_the_page_has_what_the_formula_costs_latte():
    outcomes = read_outcomes(STORED / "latte")
    formula, auto = (
        np.mean([one.values["flow"] for one in outcomes if one.arm["rate"] == row])
        for row in ("Formula", "Width alone")
    )
    text = (STORED / "README.md").read_text()
    assert f"{formula:.3f}, against {auto:.3f}" in text
    assert f"{formula / auto - 1:.1%} higher" in text


def test_the_page_has_the_flow_loss_of_the_trivial_predictor():
    time = torch.tensor(VALIDATION_TIMES)
    x, noise = torch.randn(2, len(time), 1_000_000, generator=torch.Generator().manual_seed(0))
    noisy = interpolate(x, noise, time)
    factors = (noisy * velocity(x, noise)).mean(1, True) / noisy.square().mean(1, True)
    loss = flow_loss(factors * noisy, x, noise).mean()
    assert f"Its loss of {loss:.2f} " in (STORED / "README.md").read_text()
