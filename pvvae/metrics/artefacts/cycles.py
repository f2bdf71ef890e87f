"""Cycles in a series with one row for each frame."""

from dataclasses import dataclass

import numpy as np
from scipy.special import fdtrc

from pvvae.metrics.artefacts.periods import Floats

LONGEST_CYCLE = 16
"""Longest period in frames that is tried, unless the VAE's groups are longer."""
CHANCE = 3e-4
"""Largest p-value of a cycle."""


@dataclass(frozen=True, kw_only=True)
class Cycle:
    """The mean course of a series over one period."""

    means: Floats
    """(period, C) value at each position, without trend and mean."""

    @property
    def period(self) -> int:
        """Frames of one cycle."""
        return len(self.means)

    @property
    def range(self) -> float:
        """Highest minus lowest position, in the channel where that is largest."""
        return float(np.ptp(self.means, axis=0).max())

    def share_in(self, series: Floats) -> float:
        """The multiple of this cycle that another series (N, C) contains."""
        other = cycle_at(series, self.period).means
        return float((other * self.means).sum() / (np.square(self.means).sum() + 1e-12))


def cycle_at(series: Floats, period: int) -> Cycle:
    """The cycle of this period in ``series`` (N, C), which must cover it at least once."""
    frames = np.arange(len(series))
    # Frames one period apart differ only by the trend.
    slope = (
        (series[period:] - series[:-period]).mean(axis=0) / period if len(series) > period else 0
    )
    level = series - frames[:, None] * slope
    means = np.stack([level[position::period].mean(axis=0) for position in range(period)])
    return Cycle(means=means - means.mean(axis=0))


def find_cycle(series: Floats, *, group: int, noise: float) -> Cycle | None:
    """The clearest cycle in ``series`` (N, C), if it is significant.

    The test is an analysis of variance of the changes between frames, which a slow drift does not
    disturb. ``noise`` is the standard deviation below which a change counts as exact.
    """
    changes = np.diff(series, axis=0)
    count = len(changes)
    periods = [
        p for p in sorted({*range(2, LONGEST_CYCLE + 1), group}) if 2 <= p <= len(series) // 2
    ]
    if not periods:
        return None
    total, between, rest = float(np.square(changes).sum()), {}, {}
    for period in periods:
        positions = np.arange(count) % period
        sums = np.stack([np.bincount(positions, column) for column in changes.T])
        counts = np.bincount(positions)
        explained = np.square(sums).sum(axis=0) / counts
        recurs = counts > 1  # a change that occurs only once is no evidence of a cycle
        trend = np.square(sums[:, recurs].sum(axis=1)).sum() / counts[recurs].sum()
        between[period], rest[period] = explained[recurs].sum() - trend, total - explained.sum()

    def within(period: int) -> float:
        return max(float(rest[period]), 0.0) + count * noise**2

    best = min(periods, key=lambda p: count * np.log(within(p)) + 1.5 * p * np.log(count))
    best = next(p for p in periods if best % p == 0 and rest[p] - rest[best] <= 0.15 * total)
    ratio = between[best] / (best - 1) / (within(best) / (count - best))
    # The VAE's own group is the one period that was expected beforehand.
    chance = CHANCE * (10 if best == group else 1)
    return cycle_at(series, best) if fdtrc(best - 1, count - best, ratio) < chance else None
