import itertools

import numpy as np
import pytest

from pvvae.study.scaling.joint_law import LawPoint, TrainingLaw, fit_training_law
from pvvae.study.scaling.joint_law_analysis import misfit_of

SIZES, TOKENS, VIDEOS = (7e5, 1.2e6, 2.8e6), (1e5, 2e5, 4e5, 8e5), (3, 10, 30, 90, 270)
TRUTH = TrainingLaw((0.3, 0.2, 0.3, 0.05, 0.5, 0.45, 0.55, 0.3, 0.1), (2.8e6, 8e5, 270))


def points(noise, seed=0, seeds=2):
    """Runs of a seed share luck where they share videos, and where they share initial weights."""
    random, found = np.random.default_rng(seed), []
    for seed in range(seeds):
        luck = dict(zip((*SIZES, *VIDEOS), random.normal(size=8), strict=True))
        for n, v in itertools.product(SIZES, VIDEOS):
            run = luck[v] + 0.5 * luck[n] + 0.5 * random.normal()
            for t in TOKENS:
                loss = TRUTH.loss(n, t, v) * np.exp(noise * (run + 0.3 * random.normal()))
                found.append(LawPoint(parameters=n, tokens=t, videos=v, seed=seed, loss=loss))
    return found


def test_exact_runs_give_the_law_back():
    fitted = fit_training_law(points(0.0))
    assert fitted.law.values == pytest.approx(TRUTH.values, rel=1e-3)
    assert fitted.error < 1e-5


def test_the_best_tokens_are_where_the_loss_turns():
    tokens = np.geomspace(1e4, 1e10, 20_000)
    for videos in (3, 300):
        turn = tokens[TRUTH.loss(1e6, tokens, videos).argmin()]
        assert TRUTH.best_tokens(1e6, videos) == pytest.approx(turn, rel=1e-3)


def test_one_seed_gives_no_interval():
    found = fit_training_law(points(0.01, seeds=1)).positive(lambda law: law["beta"])
    assert (found.low, found.high) == (0, np.inf)


@pytest.mark.matrix
def test_intervals_hold_the_truth_when_runs_share_their_luck():
    asked = {name: (lambda law, name=name: law[name]) for name in ("alpha", "beta", "gamma")}
    asked["forecast"] = lambda law: law.loss(6.3e6, 8e5, 810)
    fits = [fit_training_law(points(0.005, seed)) for seed in range(150)]
    held = {
        name: np.mean([(e := fit.estimate(of)).low <= of(TRUTH) <= e.high for fit in fits])
        for name, of in asked.items()
    }
    assert all(0.85 <= share <= 0.95 for share in held.values()), held
    assert np.mean([misfit_of(fit).is_seen for fit in fits]) <= 0.05
    assert not any(fit.diverged for fit in fits)
