"""Whether a loss falls with size, by which law, and what that law forecasts."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from pvvae import seeding
from pvvae.workflows.study.scaling.power_law import (
    DRAWS,
    HIGHEST,
    LOWEST,
    PARAMETERS,
    ConfidenceInterval,
    Intervals,
    Observation,
    PowerLaws,
    SizeSample,
    ends,
    in_order,
    interval,
    intervals,
    redrawn,
    redrawn_by_seeds,
    residuals,
    sample_of,
)
from pvvae.workflows.study.scaling.solver import LEVEL, Floats

# --- Degenerate fits and simpler models

FEWEST = 5
"""The fewest sizes that identify a law. Ours: with fewer, three parameters only fit the noise."""
NO_FLOOR = 0.01
"""A fitted floor below this fraction of the lowest loss counts as zero. Ours."""


def why_degenerate(sample: SizeSample, law: PowerLaws, drawn: PowerLaws | None) -> tuple[str, ...]:
    """The reasons why a fit is degenerate, if any; ``drawn`` holds its bootstrap laws."""
    found = []
    if len(sample.sizes) < FEWEST:
        found.append(f"{len(sample.sizes)} sizes, fewer than {FEWEST}")
    if law.scales[0] <= 0:
        found.append("the loss does not fall (A = 0)")
    else:
        found += _of_exponent(law, drawn)
        if not sample.pure and not has_floor(sample, law):
            found.append("no floor shows (E ≈ 0)")
    rises = _rises(sample)
    if rises:
        found.append(f"the loss rises from {' and from '.join(rises)}")
    return tuple(found)


def has_floor(sample: SizeSample, law: PowerLaws) -> bool:
    """Whether the fitted floor is at least ``NO_FLOOR`` times the lowest mean loss."""
    return bool(law.floors[0] >= NO_FLOOR * sample.middle.min())


def _of_exponent(law: PowerLaws, drawn: PowerLaws | None) -> list[str]:
    if _at_edge(law.exponents).any():
        return [f"β = {law.exponents[0]:g} lies at the edge of what was looked at"]
    if drawn is not None and _at_edge(np.array(interval(drawn.exponents))).any():
        return ["the interval of β reaches the edge of what was looked at"]
    return []


def _at_edge(exponents: Floats) -> NDArray[np.bool_]:
    rounding = 1e-6  # a hundredth of what the roughest fit leaves of an exponent
    return (exponents < LOWEST + rounding) | (exponents > HIGHEST - rounding)


def _rises(sample: SizeSample) -> list[str]:
    """Steps to a larger size at which the loss rises by more than two standard errors."""
    means, counts = sample.middle, sample.counts
    spare = len(sample.losses) - len(means)
    squares = ((sample.losses / means[sample.where] - 1.0) ** 2).sum()
    variance = squares / spare if spare else 0.0  # with one seed for each size, any rise counts
    errors = np.sqrt(variance * (1.0 / counts[:-1] + 1.0 / counts[1:]))
    risen = np.flatnonzero(means[1:] > means[:-1] * (1.0 + 2.0 * errors))
    return [f"{sample.sizes[i]:,.0f} to {sample.sizes[i + 1]:,.0f}" for i in risen]


UNDECIDED = 2.0
"""A smaller difference in AIC decides nothing (Burnham and Anderson, 2002, section 2.6)."""
ROUNDING = 1e-24
"""Squares of relative errors of 1e-12, which is what float64 leaves of runs without noise."""


@dataclass(frozen=True, kw_only=True)
class Rivals:
    """Differences in Akaike's information criterion (AIC) between a law and simpler models."""

    constant: float | None
    """AIC of a constant less that of the better of both laws: positive where the loss changes with
    size. None with too few runs to tell."""
    no_floor: float | None
    """AIC of the law without a floor less that of the law: positive where there is one."""


def against_rivals(sample: SizeSample, law: PowerLaws) -> Rivals:
    """Compare a law by AIC with a constant, and with a law that has no floor.

    The criterion is corrected for few runs (Hurvich and Tsai, 1989), and counts the standard
    deviation of the noise as a parameter.
    """
    means, weights = sample.middle, sample.weights
    average = (weights * means).sum() / weights.sum()
    rivals = (average, sample.law(floor=False).at(sample.sizes)[0], law.at(sample.sizes)[0])
    errors = [(weights * (means - expected) ** 2).sum() for expected in rivals]
    within = ((sample.losses / means[sample.where] - 1.0) ** 2).sum()
    constant, no_floor, whole = (
        _criterion(float(within + error), num=len(sample.losses), parameters=count)
        for count, error in enumerate(errors, start=2)
    )
    laws = [value for value in (no_floor, whole) if value is not None]
    return Rivals(
        constant=None if constant is None or not laws else constant - min(laws),
        no_floor=None if no_floor is None or whole is None else no_floor - whole,
    )


def _criterion(squares: float, *, num: int, parameters: int) -> float | None:
    spare = num - parameters - 1
    if spare <= 0:
        return None
    noise = num * float(np.log(max(squares / num, ROUNDING)))
    return noise + 2.0 * parameters * (1.0 + (parameters + 1.0) / spare)


# --- The forecast of the largest size


@dataclass(frozen=True, kw_only=True)
class Forecast:
    """The loss at the largest size, as predicted by a law fitted to the smaller ones."""

    size: float
    predicted: float
    interval: ConfidenceInterval | None
    """The 90% prediction interval for the mean of as many seeds as were measured."""
    measured: float
    repeated: float
    """The loss at the second largest size, which is the forecast if more data does not help."""

    @property
    def error(self) -> float:
        """The forecast's error, relative to the measured loss."""
        return self.predicted / self.measured - 1.0


def forecast_largest(observations: Sequence[Observation], *, seed: int) -> Forecast | None:
    """Predict the largest size's loss from the other sizes; None with fewer than four sizes."""
    sizes = sorted({run.size for run in observations})
    if len(sizes) <= PARAMETERS:
        return None
    *_, before, largest = sizes
    held_out = [run.loss for run in observations if run.size == largest]
    sample = sample_of([run for run in observations if run.size < largest])
    law = sample.law()
    drawn = redrawn(sample, law, seed=seed)
    left = residuals(sample, law)
    expected = None
    if drawn is not None and left is not None:
        random = seeding.numpy_generator(seed, "forecast")
        noise = random.choice(left, (DRAWS, len(held_out))).mean(axis=1)
        expected = interval(drawn.at(np.array([largest]))[:, 0] * (1.0 + noise))
    return Forecast(
        size=largest,
        predicted=float(law.at(np.array([largest]))[0, 0]),
        interval=expected,
        measured=float(np.mean(held_out)),
        repeated=float(np.mean([run.loss for run in observations if run.size == before])),
    )


# --- The size that a target loss needs

DEFAULT_TARGET = 0.9
"""The target where none is given, relative to the loss at the largest size."""
SATURATED = 0.01
"""Relative loss within which more data counts as no gain. Ours: 0.04 dB of an MSE."""


@dataclass(frozen=True, kw_only=True)
class Needed:
    """The size at which a law reaches ``target``; infinite where that is below its floor."""

    target: float
    size: float
    interval: ConfidenceInterval | None
    """The 90% confidence interval of ``size``."""


def size_needed(law: PowerLaws, drawn: PowerLaws | None, target: float) -> Needed:
    """The size at which a law reaches the loss ``target``, with a bootstrap interval if any."""
    size, interval = float(_sizes(law, target)[0]), None
    if drawn is not None:
        tails = [(1 - LEVEL) / 2, (1 + LEVEL) / 2]
        low, high = np.quantile(_sizes(drawn, target), tails, method="nearest").tolist()
        interval = min(low, size), max(high, size)
    return Needed(target=target, size=size, interval=interval)


def _sizes(laws: PowerLaws, target: float) -> Floats:
    excess = target - laws.floors
    with np.errstate(all="ignore"):
        sizes = laws.smallest * (laws.scales / excess) ** (1 / laws.exponents)
    return np.where(excess > 0, sizes, math.inf)


def saturated_from(sample: SizeSample) -> float | None:
    """The smallest size whose mean loss no larger size beats clearly; None if only the largest."""
    means = sample.middle
    for place, size in enumerate(sample.sizes[:-1].tolist()):
        if means[place:].max() <= (1 + SATURATED) * means[place:].min():
            return float(size)
    return None


# --- The whole analysis

BAND_POINTS = 41
"""Number of points in a confidence band. Ours: enough to look smooth on a page."""


@dataclass(frozen=True, kw_only=True)
class Scaling:
    """The fitted law of one scaling curve, with its intervals, tests and forecast."""

    observations: tuple[Observation, ...]
    floor: float
    scale: float
    exponent: float
    smallest: float
    """The smallest fitted size, D0, by which sizes are divided."""
    intervals: Intervals | None
    """The parameters' 90% intervals; None unless there are more runs than parameters."""
    by_seeds: Intervals | None
    """Intervals bootstrapped around the measured means; None if a size has only one seed."""
    rivals: Rivals
    forecast: Forecast | None
    """None with fewer than four sizes."""
    degenerate: tuple[str, ...]
    """Why the parameters are not to be believed; empty if they are."""
    band: tuple[tuple[float, float, float], ...]
    """Size and 90% interval of the law, from the smallest size to the largest."""
    pure: bool = False
    """Whether the law was fitted without a floor."""
    needed: Needed | None = None
    """The size for a target loss."""
    of_all_sizes: Forecast | None = None
    """The forecast with all sizes, where the law leaves out those below ``smallest``."""

    def at(self, size: float) -> float:
        """The law's loss."""
        return float(self.floor + self.scale * (size / self.smallest) ** -self.exponent)

    @property
    def sizes(self) -> tuple[float, ...]:
        """The distinct sizes, in ascending order."""
        return tuple(sorted({run.size for run in self.observations}))


@dataclass(frozen=True, kw_only=True)
class ExponentDifference:
    """The difference between the scaling exponents of two arms."""

    value: float
    interval: ConfidenceInterval | None
    """The 90% confidence interval; None with too few runs."""
    pairs: int
    """The number of (size, seed) pairs that both arms have."""


def measure_scaling(
    observations: Sequence[Observation],
    *,
    seed: int = 0,
    allow_pure: bool = False,
    target: float | None = None,
) -> Scaling:
    """Fit a power law, and compute its intervals, tests and forecast.

    Args:
        observations: the loss of each run; lower is better.
        seed: the random seed of the bootstrap.
        allow_pure: where no floor shows, fit a pure power law instead of calling the fit
            degenerate.
        target: the loss to find the size for; None is a tenth below the largest size's.

    Raises:
        ConfigError: with fewer than three sizes, or a loss that is not positive.
    """
    sample = sample_of(observations)
    law = sample.law()
    rivals = against_rivals(sample, law)
    if allow_pure and not has_floor(sample, law):
        sample = replace(sample, pure=True)
        law = sample.law()
    drawn = redrawn(sample, law, seed=seed)
    return Scaling(
        observations=tuple(in_order(observations)),
        floor=float(law.floors[0]),
        scale=float(law.scales[0]),
        exponent=float(law.exponents[0]),
        smallest=law.smallest,
        intervals=intervals(drawn, fitted=law),
        by_seeds=intervals(redrawn_by_seeds(sample, seed=seed), fitted=law),
        rivals=rivals,
        forecast=forecast_largest(observations, seed=seed),
        degenerate=why_degenerate(sample, law, drawn),
        band=_band(sample, drawn),
        pure=sample.pure,
        needed=size_needed(law, drawn, target or DEFAULT_TARGET * float(sample.middle[-1])),
    )


def without_smallest(found: Scaling, *, target: float | None = None) -> Scaling:
    """The law of the larger sizes, where the smallest make the fit degenerate; else ``found``.

    Very few samples often lie above a power law. As few sizes as possible are left out.
    """
    if found.degenerate:
        for least in found.sizes[1 : max(len(found.sizes) - FEWEST + 1, 0)]:
            larger = [run for run in found.observations if run.size >= least]
            law = measure_scaling(larger, allow_pure=True, target=target)
            if not law.degenerate:
                return replace(law, observations=found.observations, of_all_sizes=found.forecast)
    return found


def gain_of_doubling(found: Scaling) -> tuple[float, ConfidenceInterval | None]:
    """The share by which the law's loss falls at twice the largest size, and its 90% interval."""
    runs = [run for run in found.observations if run.size >= found.smallest]
    sample, largest = replace(sample_of(runs), pure=found.pure), found.sizes[-1]
    gain = 1 - found.at(2 * largest) / found.at(largest)
    if (drawn := redrawn(sample, sample.law(), seed=0)) is None:
        return gain, None
    before, after = drawn.at(np.array([largest, 2 * largest])).T
    low, high = interval(1 - after / before)
    return gain, (min(low, gain), max(high, gain))


def difference_of_exponents(
    one: Sequence[Observation], other: Sequence[Observation], *, seed: int = 0
) -> ExponentDifference:
    """The scaling exponent of ``other`` minus that of ``one``, with its bootstrap interval.

    Only shared sizes and seeds are used. The residuals of a pair are drawn together, so that what
    moves both alike does not count.

    Raises:
        ConfigError: if they share fewer than three sizes.
    """
    common = {(run.size, run.seed) for run in one} & {(run.size, run.seed) for run in other}
    samples = [sample_of([r for r in runs if (r.size, r.seed) in common]) for runs in (one, other)]
    laws = [sample.law() for sample in samples]
    drawn = [redrawn(s, law, seed=seed) for s, law in zip(samples, laws, strict=True)]
    before, after = drawn
    return ExponentDifference(
        value=float(laws[1].exponents[0] - laws[0].exponents[0]),
        interval=interval(after.exponents - before.exponents) if before and after else None,
        pairs=len(common),
    )


def _band(sample: SizeSample, drawn: PowerLaws | None) -> tuple[tuple[float, float, float], ...]:
    if drawn is None:
        return ()
    line = np.geomspace(sample.sizes[0], sample.sizes[-1], BAND_POINTS)
    low, high = ends(drawn.at(line))
    return tuple(zip(line.tolist(), low.tolist(), high.tolist(), strict=True))
