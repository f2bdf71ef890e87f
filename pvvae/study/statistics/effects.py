"""The effect of a factor on a measure, over runs paired by seed.

Both runs of a pair share data order, initial weights and samples as far as their seed decides
them, so their difference varies less than either. Intervals are Student's, of the mean over seeds:
of normal differences they cover the truth in 95% of studies, with two seeds as with ten. The
percentile bootstrap is too narrow here. Of three values its 95% interval goes from the smallest to
the largest, which all lie on one side of the truth in a quarter of studies: it covers 75%, of two
values 50%, of ten still no more than 89%. It is given beside. What Student's interval assumes, that
differences are normal, three of them cannot show; and though all three agree, a sign test says no
more than p = 0.25.

The independent unit is the seed. Pairs that share one, such as several data sizes or checkpoints
of one run, are averaged first and count once.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray
from scipy.special import gammaln, nctdtrinc, stdtrit

from pvvae.metrics.intervals import LEVEL, ConfidenceInterval, mean_interval

Floats = NDArray[np.float64]
Pair = int | tuple[int, str]
"""What two runs have in common: a seed, or a seed and a value of another factor."""
POWER = 0.8
"""Probability with which a study finds the effect that it reports as detectable; the usual one."""


@dataclass(frozen=True, kw_only=True)
class Effect:
    """The change in a measure between two arms, estimated from paired runs."""

    relative: bool
    """Whether changes are shares of the other arm's value; else differences in its unit."""
    change: float
    """The mean change over seeds; if relative, the geometric mean of the ratios minus 1."""
    interval: ConfidenceInterval | None
    """Student's 95% confidence interval of the change; None with one seed."""
    bootstrap: ConfidenceInterval | None
    """The 95% bootstrap interval over seeds, which is too narrow when there are few."""
    standardised: float | None
    """Mean over deviation of the paired changes (of logarithms, if relative), corrected for few
    seeds (Hedges, 1981); None with fewer than three, or where all seeds change alike."""
    pairs: tuple[Pair, ...]
    """The key of each pair of runs, in ascending order."""
    changes: tuple[float, ...]
    """Change of each pair, in their order."""

    @property
    def seeds(self) -> int:
        """Number of independent units."""
        return len({_seed(pair) for pair in self.pairs})

    @property
    def agreeing(self) -> int:
        """Pairs that change in the direction of the mean."""
        return sum(np.sign(change) == np.sign(self.change) for change in self.changes)

    @property
    def seen(self) -> bool:
        """Whether the effect is significant, that is, its interval does not contain zero."""
        if self.interval is None or not all(map(math.isfinite, self.interval)):
            return False
        return not self.interval[0] <= 0 <= self.interval[1]

    @property
    def detectable(self) -> float | None:
        """The smallest true change that these seeds would show with probability ``POWER``.

        It takes the measured spread for the true one. None without an interval.
        """
        if self.interval is None or not all(map(math.isfinite, self.interval)):
            return None
        if self.relative and self.interval[0] <= -1:
            return None
        low, high = map(math.log1p, self.interval) if self.relative else self.interval
        freedom = self.seeds - 1
        quantile = stdtrit(freedom, (1 + LEVEL) / 2)
        error = (high - low) / 2 / quantile
        return _change(float(error * nctdtrinc(freedom, 1 - POWER, quantile)), self.relative)


def paired_effect[P: (int, tuple[int, str])](
    arm: Mapping[P, float], against: Mapping[P, float], *, relative: bool
) -> Effect | None:
    """The mean change from ``against`` to ``arm``; None if they have no pair of runs in common.

    Args:
        arm: value by seed, or by seed and another factor's value.
        against: the same for the reference arm.
        relative: whether to average the logarithms of ratios; all values must then be positive.
    """
    pairs = sorted(arm.keys() & against.keys())
    if not pairs:
        return None
    after, before = (np.array([values[pair] for pair in pairs]) for values in (arm, against))
    steps = np.log(after / before) if relative else after - before
    seeds = np.array([_seed(pair) for pair in pairs])
    units = np.array([steps[seeds == seed].mean() for seed in np.unique(seeds)])
    return Effect(
        relative=relative,
        change=_change(float(units.mean()), relative),
        interval=_changes(mean_with_interval(units)[1], relative),
        bootstrap=_changes(mean_interval(units, seed=0), relative),
        standardised=_standardised(units),
        pairs=tuple(pairs),
        changes=tuple(_change(float(step), relative) for step in steps),
    )


def _seed(pair: Pair) -> int:
    return pair[0] if isinstance(pair, tuple) else pair


def mean_with_interval(values: Floats) -> tuple[float, ConfidenceInterval | None]:
    """Mean of values (n,), and its 95% interval; None with one value."""
    mean = float(values.mean())
    if len(values) < 2:
        return mean, None
    if (values == values[0]).all():  # rounding in the mean would leave a tiny spread
        return float(values[0]), (float(values[0]), float(values[0]))
    reach = float(student_reach(values))
    return mean, (mean - reach, mean + reach)


def student_reach(values: Floats) -> Floats:
    """Half the width of Student's 95% interval of the mean, over the last axis (..., n)."""
    num = values.shape[-1]
    quantile = stdtrit(num - 1, (1 + LEVEL) / 2)
    reach: Floats = quantile * values.std(axis=-1, ddof=1) / np.sqrt(num)
    return reach


def _standardised(steps: Floats) -> float | None:
    freedom = len(steps) - 1
    if freedom < 2:
        return None
    deviation = float(steps.std(ddof=1))
    if deviation <= 1e-12 * float(np.abs(steps).max()):  # what rounding leaves of equal steps
        return None
    logs = gammaln(freedom / 2) - gammaln((freedom - 1) / 2) - 0.5 * np.log(freedom / 2)
    return float(np.exp(logs) * steps.mean() / deviation)


def _change(step: float, relative: bool) -> float:
    return float(np.expm1(step)) if relative else step


def _changes(steps: ConfidenceInterval | None, relative: bool) -> ConfidenceInterval | None:
    return None if steps is None else (_change(steps[0], relative), _change(steps[1], relative))
