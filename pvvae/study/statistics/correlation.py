"""Correlation coefficients, with 95% jackknife intervals over independent units such as seeds.

For a mean, this is exactly Student's interval. A percentile bootstrap of so few is far too narrow.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import scipy  # which imports scipy.stats when it is first used, since that takes a second
from scipy.special import nctdtrinc, ndtri, stdtrit

from pvvae.study.statistics.effects import POWER, Floats, student_reach


def leave_one_out(units: Sequence[int]) -> Floats:
    """Jackknife weights (1 + distinct units, n): all ones, then a row that omits each unit."""
    kept = np.unique(units)[:, None] != np.asarray(units)
    return np.concatenate([np.ones((1, len(units))), kept])


def jackknife_reach(values: Floats) -> Floats:
    """Half the interval's width, from the statistic under each row of :func:`leave_one_out`.

    NaN with a single unit, or if the statistic has no value without one of the units.
    """
    rest = np.moveaxis(values[1:], 0, -1)
    if rest.shape[-1] < 2:
        return np.full(values.shape[1:], np.nan)
    with np.errstate(invalid="ignore"):
        reach: Floats = (rest.shape[-1] - 1) * student_reach(rest)
    return reach


XY = tuple[Floats, Floats]
LEVEL = 0.95
"""Confidence level of the intervals."""
FEWEST = 3
"""Fewest runs: two points always lie on a line."""


@dataclass(frozen=True, kw_only=True)
class Estimate:
    """A statistic over runs (NaN where it has no value) and its 95% interval over seeds."""

    value: float
    interval: tuple[float, float] | None


@dataclass(frozen=True, kw_only=True)
class Relation:
    """The correlation and regression line between two measures of the same runs."""

    runs: int
    pearson: Estimate
    spearman: Estimate
    chance: float
    """The p-value of Pearson's correlation, for independent normal measures (Student's t)."""
    detectable: float | None
    """The weakest true correlation that these runs would show with probability ``POWER``."""
    slope: float
    intercept: float
    band: tuple[Floats, Floats]
    """95% interval of the line at ``places``, lower and upper ends (m,); without one, the line."""
    places: Floats
    """The x values (m,) at which the line is evaluated, from the smallest x to the largest."""

    @property
    def line(self) -> Floats:
        """The line at ``places`` (m,)."""
        return self.intercept + self.slope * self.places


def relation(
    x: Sequence[float], y: Sequence[float], *, units: Sequence[int] | None = None, seed: int = 0
) -> Relation | None:
    """Correlate and regress y (n,) on x (n,); None with under three runs, or if one is constant.

    Args:
        units: the seed of each run; runs that share one count once in the intervals. None if all
            runs are independent.
        seed: has no effect, since nothing is drawn.
    """
    across, up = np.asarray(x, dtype=np.float64), np.asarray(y, dtype=np.float64)
    if len(across) < FEWEST or not np.ptp(across) or not np.ptp(up):
        return None
    parts = [(across[n : n + 1], up[n : n + 1]) for n in range(len(across))]
    counts = leave_one_out(range(len(parts)) if units is None else units)
    places = np.linspace(across.min(), across.max(), 32)
    slopes, intercepts = _lines(across, up, counts)
    with np.errstate(invalid="ignore"):
        lines = intercepts[:, None] + slopes[:, None] * places
    reach = np.nan_to_num(jackknife_reach(lines))
    low, high = lines[0] - reach, lines[0] + reach
    pearson = correlation(parts, counts)
    return Relation(
        runs=len(parts),
        pearson=pearson,
        detectable=_detectable(pearson, runs=len(parts), units=len(counts) - 1),
        spearman=correlation(ranked(parts), counts),
        chance=float(scipy.stats.pearsonr(across, up).pvalue),
        slope=float(slopes[0]),
        intercept=float(intercepts[0]),
        band=(low, high),
        places=places,
    )


def _detectable(found: Estimate, *, runs: int, units: int) -> float | None:
    """The weakest correlation that both the interval and the p-value would detect (Fisher's z)."""
    if found.interval is None or runs <= FEWEST:
        return None
    low, high = np.arctanh(np.clip(found.interval, -1 + 1e-12, 1 - 1e-12))
    quantile = stdtrit(units - 1, (1 + LEVEL) / 2)
    over_units = (high - low) / 2 / quantile * nctdtrinc(units - 1, 1 - POWER, quantile)
    over_runs = (ndtri((1 + LEVEL) / 2) + ndtri(POWER)) / math.sqrt(runs - 3)
    return math.tanh(max(over_units, over_runs))


def _lines(x: Floats, y: Floats, counts: Floats) -> tuple[Floats, Floats]:
    """Least squares under each row of weights: slopes and intercepts."""
    n = counts.sum(axis=1)
    with np.errstate(invalid="ignore", divide="ignore"):
        middle, level = counts @ x / n, counts @ y / n
        slopes = (counts @ (x * y) / n - middle * level) / (counts @ (x * x) / n - middle**2)
    return slopes, level - slopes * middle


def correlation(parts: Sequence[XY], counts: Floats) -> Estimate:
    """Pearson's correlation over the runs of all parts, and its interval over units.

    Args:
        parts: x (n,) and y (n,) of each.
        counts: weights of the parts, as ``leave_one_out`` gives them.
    """
    middle = [np.concatenate(each).mean() for each in zip(*parts, strict=True)]
    centred = [(x - middle[0], y - middle[1]) for x, y in parts]
    sums = [(len(x), x.sum(), y.sum(), x @ x, x @ y, y @ y) for x, y in centred]
    n, x, y, xx, xy, yy = (counts @ np.array(sums)).T
    with np.errstate(invalid="ignore", divide="ignore"):
        values = (xy - x * y / n) / np.sqrt((xx - x * x / n) * (yy - y * y / n))
    # Fisher's z is closer to normal, and keeps the interval within [-1, 1].
    ends = estimated(np.arctanh(values.clip(-1 + 1e-12, 1 - 1e-12))).interval
    if ends is None or n.min() < FEWEST:
        return Estimate(value=float(values[0]), interval=None)
    return Estimate(value=float(values[0]), interval=(math.tanh(ends[0]), math.tanh(ends[1])))


def ranked(parts: Sequence[XY]) -> list[XY]:
    """Replace x and y by their ranks over all parts; ties get their mean rank."""
    ends = np.cumsum([len(x) for x, _ in parts])[:-1]
    x, y = (
        np.split(scipy.stats.rankdata(np.concatenate(each).round(12)), ends)
        for each in zip(*parts, strict=True)
    )
    return list(zip(x, y, strict=True))


def estimated(values: Floats) -> Estimate:
    """A statistic and its interval, from its values under the rows of ``leave_one_out``."""
    value, reach = float(values[0]), float(jackknife_reach(values))
    known = math.isfinite(value + reach)
    return Estimate(value=value, interval=(value - reach, value + reach) if known else None)
