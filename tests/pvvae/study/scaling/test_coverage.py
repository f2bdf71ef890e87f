"""Intervals keep their coverage in simulated studies whose runs depend on each other by seed."""

import numpy as np
import pytest

from pvvae.lab.predictors.analysis import RatedRun, predictor
from pvvae.study.scaling.power_law import Observation, intervals, redrawn, sample_of
from pvvae.study.statistics import effects
from pvvae.study.statistics.correlation import relation
from tests.pvvae.study.simulated import EXPONENT, FLOOR, SCALE, SIZES, law


def coverage(ends, truth: float) -> float:
    return float(np.mean([low <= truth <= high for low, high in ends]))


def clustered(*shape: int) -> np.ndarray:
    """Noise (..., seeds, runs), four fifths of whose variance the runs of a seed share."""
    random = np.random.default_rng(0)
    return random.normal(size=(*shape[:-1], 1)) + 0.5 * random.normal(size=shape)


@pytest.mark.parametrize("seeds", [2, 3, 5])
def test_an_effect_over_several_sizes_covers_95_per_cent(seeds, monkeypatch):
    monkeypatch.setattr(effects, "mean_interval", lambda *_, **__: None)  # slow, and not tested
    by_seed, by_pair = [], []
    for study in clustered(2000, seeds, 5):
        arm = {(seed, str(size)): 1 + noise for (seed, size), noise in np.ndenumerate(study)}
        by_seed.append(effects.paired_effect(arm, dict.fromkeys(arm, 0.0), relative=False).interval)
        by_pair.append(effects.mean_with_interval(1 + study.flatten())[1])
    assert coverage(by_seed, 1) == pytest.approx(0.95, abs=0.015)
    assert coverage(by_pair, 1) < 0.7


def test_many_pairs_of_one_seed_have_no_interval():
    arm = {(0, "small"): 1.0, (0, "medium"): 1.1, (0, "large"): 1.2}
    assert effects.paired_effect(arm, dict.fromkeys(arm, 2.0), relative=True).interval is None


@pytest.mark.parametrize("seeds", [2, 3, 5])
def test_a_correlation_covers_zero_where_each_seed_has_a_slope_of_its_own(seeds):
    x, units = np.tile(np.linspace(-1, 1, 8), seeds), np.repeat(range(seeds), 8)
    found = [relation(x, x * s.flatten(), units=units) for s in clustered(300, seeds, 8)]
    # Correlations of such seeds are far from normal, which costs some points of coverage.
    assert coverage([one.pearson.interval for one in found], 0) > 0.88
    assert coverage([(one.band[0][0], one.band[1][0]) for one in found], 0) > 0.92


def test_a_study_that_reuses_anothers_runs_narrows_no_interval():
    x, y = clustered(2, 3, 6)
    runs = [
        RatedRun(study=name, arm=str(at[1]), seed=at[0], quality=9 + y[at], numbers={"x": x[at]})
        for name in "ab"
        for at in np.ndindex(x.shape)
    ]
    once, twice = (predictor(some, "x").pearson for some in (runs[: x.size], runs))
    assert twice.interval == pytest.approx(once.interval)


def test_a_scaling_law_covers_90_per_cent_where_a_seed_shifts_all_sizes():
    found = []
    for number, study in enumerate(clustered(150, 3, len(SIZES))):
        runs = [
            Observation(size=SIZES[i], seed=seed, loss=law(SIZES[i]) * (1 + 0.02 * noise))
            for (seed, i), noise in np.ndenumerate(study)
        ]
        sample = sample_of(runs)
        found.append(intervals(redrawn(sample, sample.law(), seed=number, num=100)))
    for name, truth in {"floor": FLOOR, "scale": SCALE, "exponent": EXPONENT}.items():
        ends = [getattr(one, name) for one in found]
        assert coverage(ends, truth) == pytest.approx(0.9, abs=0.05)
