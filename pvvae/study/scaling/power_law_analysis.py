"""Whether a loss falls with size, by which law, and what that law forecasts."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from statistics import fmean

import numpy as np
from numpy.typing import NDArray
from scipy.special import fdtrc

from pvvae.study.scaling.power_law import (
    HIGHEST,
    LOWEST,
    PARAMETERS,
    ConfidenceInterval,
    Intervals,
    Observation,
    PowerLaws,
    SizeSample,
    different_sizes,
    ends,
    has_enough_sizes,
    in_order,
    interval,
    intervals,
    redrawn,
    redrawn_by_seeds,
    residuals,
    sample_of,
    seed_noise,
)
from pvvae.study.scaling.solver import LEVEL, Floats
from pvvae.study.statistics.effects import Effect, paired_effect

Expected = tuple[float, ConfidenceInterval | None]
"""A value, and its 90% interval if there are several seeds."""

# --- Whether the loss falls

LARGE_FALL = 1 / 3
"""A loss that falls by this share in every seed is said to fall, however few the seeds are. Ours:
it is several times the scatter of any measure that we know."""
STRICT = 0.002
"""The significance level of the F test of a law against a constant. Ours: it is strict, since the
nested subsets of a seed are not independent."""
RARE = 0.01
"""The significance level of the test of the sizes' order, and of the test of the law's form."""
ROUNDING = 1e-24
"""Squares of relative errors of 1e-12, which is what float64 leaves of runs without noise."""


@dataclass(frozen=True, kw_only=True)
class Fall:
    """How the loss changes from the smallest size to the largest."""

    first: float
    """The mean loss at the smallest size."""
    last: float
    effect: Effect | None
    """The relative change, paired by seed; None if no seed has both sizes."""
    is_clear: bool
    """Whether the loss falls by more than chance explains."""


def fall_of(observations: Sequence[Observation]) -> Fall:
    """Test whether the loss falls, whatever the form of its curve.

    Few seeds leave any single test weak, so one of four is enough: the paired interval excludes
    zero, every seed falls by ``LARGE_FALL``, every seed falls from each size to the next, or a law
    explains far more than a constant does.
    """
    sample = sample_of(observations)
    first, last = (
        {run.seed: run.loss for run in observations if run.size == size}
        for size in sample.sizes[[0, -1]]
    )
    effect = paired_effect(last, first, relative=True)
    is_paired = effect is not None and (effect.seen or max(effect.changes) <= -LARGE_FALL)
    is_lower = sample.middle[-1] < sample.middle[0]
    return Fall(
        first=float(sample.middle[0]),
        last=float(sample.middle[-1]),
        effect=effect,
        is_clear=bool(is_lower and (is_paired or _is_ordered(sample) or _beats_constant(sample))),
    )


def _is_ordered(sample: SizeSample) -> bool:
    """Whether each seed's loss falls at every step, in an order that chance would rarely give."""
    curves = [sample.losses[np.equal(sample.seeds, seed)] for seed in set(sample.seeds)]
    orders = math.prod(math.factorial(len(curve)) for curve in curves)
    return orders >= 1 / RARE and all((np.diff(curve) < 0).all() for curve in curves)


def _beats_constant(sample: SizeSample) -> bool:
    means, weights = sample.middle, sample.weights
    flat = float(weights @ (means - np.average(means, weights=weights)) ** 2)
    left = _unexplained(sample, sample.law())
    noise, freedom = _noise(sample) if sample.is_repeated else (left, len(means) - PARAMETERS)
    return _chance(flat - left, 1, noise, freedom) < STRICT


def _unexplained(sample: SizeSample, law: PowerLaws) -> float:
    return float(sample.weights @ (sample.middle - law.at(sample.sizes)[0]) ** 2)


def _noise(sample: SizeSample) -> tuple[float, int]:
    """The weighted sum of squares between seeds, and its degrees of freedom.

    What a seed adds to all sizes alike is taken out, since it does not change the curve's form.
    """
    weights = (sample.weights * sample.middle**2 / sample.counts)[sample.where]
    seeds, which = np.unique(sample.seeds, return_inverse=True)
    shifts = np.bincount(which, weights * sample.deviations) / np.bincount(which, weights)
    squares = weights @ (sample.deviations - shifts[which]) ** 2
    return float(squares), len(sample.losses) - len(sample.sizes) - len(seeds) + 1


def _chance(squares: float, count: int, noise: float, freedom: int) -> float:
    """The p-value of an F test, from two sums of squares and their degrees of freedom."""
    if min(count, freedom) < 1:
        return 1.0
    return float(fdtrc(count, freedom, max(squares, 0) / count / max(noise / freedom, ROUNDING)))


# --- Degenerate fits and simpler models

FEWEST = PARAMETERS
"""The fewest sizes that a law is fitted to. It passes through three, so those cannot test it."""
WELL_TESTED = 5
"""The fewest sizes that must remain where a law leaves out the smallest ones. Ours."""
NO_FLOOR = 0.01
"""A fitted floor below this fraction of the lowest loss counts as zero. Ours."""
CLOSE = 0.005
"""A law that misses no size by more than this share describes them, whatever a test says. Ours."""
CLOSE_ALONE, SHARE_OF_FALL = 0.02, 0.04
"""With one seed, a law may miss a size by this share of the loss, or by this share of the whole
fall in logarithms. Ours."""


def why_degenerate(sample: SizeSample, law: PowerLaws, drawn: PowerLaws | None) -> tuple[str, ...]:
    """The reasons why a fit is no law, if any; ``drawn`` holds its bootstrap laws."""
    if law.scales[0] <= 0:
        return ("the fitted curve is flat",)
    is_open = at_edge(law.exponents).any()
    if is_open and law.exponents[0] > 1:
        return ("the loss falls in a single step",)
    if misfits(sample, law):
        worst = abs(left := residuals(sample, law)).argmax()
        size = sample.sizes[worst]
        return (f"the closest one misses the size {size:,.0f} by {abs(left[worst]):.1%}",)
    if is_open:
        return ("the loss falls evenly with each doubling, which determines no exponent",)
    if drawn is not None:
        low, high = both = np.array(interval(drawn.exponents))
        if at_edge(both).any() and low < 0.5 and high > 1:  # it may be shallow, or steep
            return ("the runs do not determine its exponent",)
    return ()


def misfits(sample: SizeSample, law: PowerLaws) -> bool:
    """Whether the law misses the sizes by more than their scatter explains."""
    worst, spare = float(abs(residuals(sample, law)).max()), len(sample.sizes) - PARAMETERS
    if sample.is_repeated and spare:
        return worst > CLOSE and _chance(_unexplained(sample, law), spare, *_noise(sample)) < RARE
    return bool(worst > max(CLOSE_ALONE, SHARE_OF_FALL * np.ptp(np.log(sample.middle))))


def has_floor(sample: SizeSample, law: PowerLaws) -> bool:
    """Whether the fitted floor is at least ``NO_FLOOR`` times the lowest mean loss."""
    return bool(law.floors[0] >= NO_FLOOR * sample.middle.min())


def at_edge(exponents: Floats) -> NDArray[np.bool_]:
    """Which exponents lie at an end of the range that is searched."""
    rounding = 1e-6  # a hundredth of what the roughest fit leaves of an exponent
    return (exponents < LOWEST + rounding) | (exponents > HIGHEST - rounding)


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
    means, weights = sample.middle, sample.counts / sample.middle**2
    average = (weights * means).sum() / weights.sum()
    rivals = (average, sample.law(floor=False).at(sample.sizes)[0], law.at(sample.sizes)[0])
    errors = [(weights * (means - expected) ** 2).sum() for expected in rivals]
    within = (sample.deviations**2).sum()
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


# --- Forecasts


def _tails(observations: Sequence[Observation]) -> list[SizeSample]:
    """The samples that a forecast averages: all sizes, all but the smallest, and so on to three.

    Real curves are rarely exact power laws, and the largest sizes say most about larger ones. So
    the samples begin with the first one that its law describes.
    """
    samples = [sample_of(observations)]
    for least in samples[0].sizes[1:]:
        larger = [run for run in observations if run.size >= least]
        if has_enough_sizes(run.size for run in larger):
            samples.append(sample_of(larger))
    first = next((i for i, one in enumerate(samples) if not misfits(one, one.law())), -1)
    return samples[first:]


def _averaged(values: Sequence[float], draws: Sequence[Floats]) -> Expected:
    """The mean of several laws' values, and the interval that holds each law's own."""
    value, held = fmean(values), [end for one in draws for end in interval(one)]
    return value, (min(value, *held), max(value, *held)) if held else None


def forecast_at(observations: Sequence[Observation], size: float, *, seed: int = 0) -> Expected:
    """The loss at ``size``, and the 90% interval of its mean over as many seeds as were run.

    Raises:
        ConfigError: with fewer than three sizes, or a loss that is not positive.
    """
    samples, place, draws = _tails(observations), np.array([size]), []
    for sample in samples:
        if (drawn := redrawn_by_seeds(sample, seed=seed)) is not None:
            nearest = abs(np.log(sample.sizes / size)).argmin()
            scatter = seed_noise(sample, seed=seed + 1)[:, nearest]
            draws.append(drawn.at(place)[:, 0] * np.exp(scatter))
    return _averaged([one.law().at(place)[0, 0] for one in samples], draws)


@dataclass(frozen=True, kw_only=True)
class Forecast:
    """The loss at the largest size, as predicted from the smaller ones."""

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
    if not has_enough_sizes(sizes[:-1]):
        return None
    *_, before, largest = sizes
    held_out = [run.loss for run in observations if run.size == largest]
    smaller = [run for run in observations if run.size < largest]
    predicted, expected = forecast_at(smaller, largest, seed=seed)
    return Forecast(
        size=largest,
        predicted=predicted,
        interval=expected,
        measured=float(np.mean(held_out)),
        repeated=float(np.mean([run.loss for run in observations if run.size == before])),
    )


# --- The size that a target loss needs

DEFAULT_TARGET = 0.9
"""The target where none is given, relative to the loss at the largest size."""
SATURATED = 0.01
"""Relative loss within which more data counts as no gain. Ours: 0.04 dB of an MSE."""
PLATEAU = 4
"""The least factor in size over which a saturated loss must stay level. Ours: two doublings."""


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
    """The smallest size from which on the mean loss stays level; None if there is none.

    Noisy means can agree by chance, so each seed's own curve must be nearly level too.
    """
    for place, size in enumerate(sample.sizes.tolist()):
        if sample.sizes[-1] < PLATEAU * size:
            break
        means, larger = sample.middle[place:], sample.where >= place
        curves = (sample.losses[larger & np.equal(sample.seeds, s)] for s in set(sample.seeds))
        spread = max(curve.max() / curve.min() for curve in curves if len(curve))
        if means.max() <= (1 + SATURATED) * means.min() and spread <= 1 + 2 * SATURATED:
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
    """The parameters' 90% intervals; None unless most sizes have several seeds."""
    by_seeds: Intervals | None
    """Intervals bootstrapped around the measured means; None where ``intervals`` is."""
    fall: Fall
    rivals: Rivals
    forecast: Forecast | None
    """None with fewer than four sizes."""
    degenerate: tuple[str, ...]
    """Why the parameters are not to be believed; empty if they are."""
    band: tuple[tuple[float, float, float], ...]
    """Size and 90% interval of the law, from the smallest size to the largest."""
    pure: bool = False
    """Whether the law shows no floor."""
    needed: Needed | None = None
    """The size for a target loss."""
    of_all_sizes: Forecast | None = None
    """The forecast with all sizes, where the law leaves out those below ``smallest``."""
    withheld: tuple[float, ...] = ()
    """The sizes that test a forecast. They are among ``observations``, but are not fitted."""

    def at(self, size: float) -> float:
        """The law's loss."""
        return float(self.floor + self.scale * (size / self.smallest) ** -self.exponent)

    @property
    def sizes(self) -> tuple[float, ...]:
        """The distinct sizes, in ascending order."""
        return tuple(sorted({run.size for run in self.observations}))

    @property
    def fitted(self) -> list[Observation]:
        """The runs that the law was fitted to."""
        larger = (run for run in self.observations if run.size >= self.smallest)
        return [run for run in larger if run.size not in self.withheld]

    @property
    def is_tested(self) -> bool:
        """Whether there are more different sizes than any law would pass through."""
        return len(different_sizes(run.size for run in self.fitted)) > PARAMETERS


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
    target: float | None = None,
    withheld: Sequence[Observation] = (),
) -> Scaling:
    """Fit a power law, and compute its intervals, tests and forecast.

    Args:
        observations: the loss of each run; lower is better.
        seed: the random seed of the bootstrap.
        target: the loss to find the size for; None is a tenth below the largest size's.
        withheld: further runs, which count for the fall of the loss but are not fitted.

    Raises:
        ConfigError: with fewer than three sizes, or a loss that is not positive.
    """
    sample = sample_of(observations)
    law = sample.law()
    drawn, pure = redrawn(sample, law, seed=seed), not has_floor(sample, law)
    return Scaling(
        observations=tuple(in_order([*observations, *withheld])),
        floor=float(law.floors[0]),
        scale=float(law.scales[0]),
        exponent=float(law.exponents[0]),
        smallest=law.smallest,
        intervals=intervals(drawn, fitted=law),
        by_seeds=intervals(redrawn_by_seeds(sample, seed=seed), fitted=law),
        fall=fall_of([*observations, *withheld]),
        rivals=against_rivals(sample, law),
        forecast=forecast_largest(observations, seed=seed),
        degenerate=why_degenerate(sample, law, drawn),
        band=_band(sample, drawn),
        pure=pure,
        withheld=tuple(sorted({run.size for run in withheld})),
        needed=size_needed(law, drawn, target or DEFAULT_TARGET * float(sample.middle[-1])),
    )


def without_smallest(found: Scaling, *, target: float | None = None) -> Scaling:
    """The law of the larger sizes, where the smallest make the fit degenerate; else ``found``.

    Very few samples often lie above a power law. As few sizes as possible are left out.
    """
    sizes = sorted({run.size for run in found.fitted}) if found.degenerate else []
    for least in sizes[1 : max(len(sizes) - WELL_TESTED + 1, 0)]:
        law = measure_scaling([run for run in found.fitted if run.size >= least], target=target)
        if law.fall.is_clear and not law.degenerate:
            law = replace(law, observations=found.observations, withheld=found.withheld)
            return replace(law, fall=found.fall, of_all_sizes=found.forecast)
    return found


def gain_of_doubling(found: Scaling, *, at_most: float = math.inf) -> Expected:
    """The share by which the loss should fall at twice the largest size, and its 90% interval.

    ``at_most`` is the most data that a run can see in its steps.
    """
    samples, largest = _tails(found.observations), found.sizes[-1]

    def gains(laws: PowerLaws) -> Floats:
        before, after = laws.at(np.array([largest, min(2 * largest, at_most)])).T
        shares: Floats = 1 - after / before
        return shares

    draws = [gains(drawn) for one in samples if (drawn := redrawn_by_seeds(one, seed=0))]
    return _averaged([gains(one.law())[0] for one in samples], draws)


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
