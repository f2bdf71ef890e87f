"""On random curves the verdict follows the data, and 90% intervals hold the truth.

Run this file as a program to see the rates that docs/intervals.md gives.
"""

from functools import cache

import numpy as np
import pytest

from pvvae.study.scaling.power_law import Observation, intervals, redrawn, sample_of
from pvvae.study.scaling.power_law_analysis import fall_of, forecast_at

SEEDS = (1, 2, 3, 4, 5)
BEYOND = 25
"""The forecast is for this many times the largest size."""
CLEAR = 12
"""A clear fall is this many standard deviations of one run at the smallest size."""


def between(random, low, high):
    return float(np.exp(random.uniform(np.log(low), np.log(high))))


def study(kind, seeds, number, *, fewest=3):
    """The runs of a random study, and what is true of them. The floor of every curve is 1.

    Each run has noise of its own and of its seed. Two studies in three also have the noise of the
    choice of nested subsets, which is up to 20% at the smallest size and falls with the size.
    """
    random = np.random.default_rng([number, seeds, len(kind)])
    sizes = float(random.choice([2, 4])) ** np.arange(random.integers(fewest, 8))
    sizes = np.append(sizes, BEYOND * sizes[-1])
    exponent, scale = random.uniform(0.1, 2.5), between(random, 0.3, 4)
    knee = sizes[-2] ** random.uniform(0.1, 0.45)
    excess = {"flat": 0 * sizes, "law": sizes**-exponent}
    excess["ceiling"] = 1 / (1 + (sizes / knee) ** max(exponent, 0.7))
    true = 1 + scale * excess[kind]
    own, choice = between(random, 0.002, 0.03), between(random, 0.01, 0.2) * (number % 3 > 0)
    added = random.normal(size=(seeds, len(sizes))) * np.sqrt(np.diff(sizes, prepend=0))
    noise = own * (random.normal(size=added.shape) + random.normal(size=(seeds, 1)))
    losses = true * np.exp(noise + choice * added.cumsum(axis=1) / sizes)
    runs = [
        Observation(size=float(sizes[i]), seed=seed, loss=float(loss))
        for (seed, i), loss in np.ndenumerate(losses[:, :-1])
    ]
    fall = np.log(true[0] / true[-2])
    truth = {"exponent": exponent, "floor": 1.0, "forecast": losses[:, -1].mean()}
    return runs, truth | {"fall": fall, "deviations": fall / np.hypot(own, choice)}


@cache
def clear_falls(seeds):
    """For each study with a clear fall, whether it is said to fall.

    One or two seeds hardly show their own scatter, so there a clear fall is also a halving.
    """
    drawn = [study(kind, seeds, number) for kind in ("law", "ceiling") for number in range(200)]
    least = np.log(2) if seeds < 3 else 0
    clear = [runs for runs, one in drawn if one["deviations"] > CLEAR and one["fall"] > least]
    return [fall_of(runs).is_clear for runs in clear]


@cache
def false_falls(seeds):
    return np.mean([fall_of(study("flat", seeds, number)[0]).is_clear for number in range(300)])


@cache
def coverage(kind, seeds):
    held = {}
    for number in range(150):
        runs, truth = study(kind, seeds, number, fewest=3 if kind == "law" else 6)
        ends = {"forecast": forecast_at(runs, BEYOND * max(run.size for run in runs))[1]}
        if kind == "law":
            sample = sample_of(runs)
            found = intervals(redrawn(sample, sample.law(), seed=0), fitted=sample.law())
            ends |= {"exponent": found.exponent, "floor": found.floor}
        for name, (low, high) in ends.items():
            held.setdefault(name, []).append(low <= truth[name] <= high)
    return {name: np.mean(values) for name, values in held.items()}


@pytest.mark.parametrize("seeds", SEEDS)
def test_a_clear_fall_is_never_denied(seeds):
    assert len(clear_falls(seeds)) > 80 and all(clear_falls(seeds))


@pytest.mark.parametrize("seeds", SEEDS)
def test_flat_curves_are_rarely_said_to_fall(seeds):
    assert false_falls(seeds) <= 0.07


@pytest.mark.matrix
@pytest.mark.parametrize("seeds", SEEDS[1:])
@pytest.mark.parametrize("kind", ["law", "flat", "ceiling"])
def test_ninety_per_cent_intervals_hold_in_85_per_cent_of_the_draws(kind, seeds):
    assert min(coverage(kind, seeds).values()) >= 0.85


def test_one_seed_gives_no_interval():
    runs, _ = study("law", 1, 0)
    sample = sample_of(runs)
    assert redrawn(sample, sample.law(), seed=0) is None and forecast_at(runs, 1e4)[1] is None


if __name__ == "__main__":
    for seeds in SEEDS:
        found = clear_falls(seeds)
        print(f"{seeds} seeds: {sum(found)} of {len(found)} clear falls are found;", end=" ")
        print(f"{false_falls(seeds):.1%} of flat curves are said to fall", flush=True)
        for kind in ("law", "flat", "ceiling") if seeds > 1 else ():
            print(
                "  ", kind, {name: f"{share:.0%}" for name, share in coverage(kind, seeds).items()}
            )
