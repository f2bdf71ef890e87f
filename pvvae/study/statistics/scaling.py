"""Testing whether a loss falls with size, and by which law."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from pvvae.study.statistics.data_needed import DEFAULT_TARGET, Needed, size_needed
from pvvae.study.statistics.forecast import Forecast, forecast_largest
from pvvae.study.statistics.model_selection import (
    FEWEST,
    Rivals,
    against_rivals,
    has_floor,
    reasons,
)
from pvvae.study.statistics.observations import Observation, SizeSample, in_order, sample_of
from pvvae.study.statistics.power_law import PowerLaws
from pvvae.study.statistics.scaling_law_bootstrap import (
    ConfidenceInterval,
    Intervals,
    ends,
    interval,
    intervals,
    redrawn,
    redrawn_by_seeds,
)

LINE = 41
"""Ours: points of a band, smooth on a page."""


@dataclass(frozen=True, kw_only=True)
class Scaling:
    """Everything that is said of one arm."""

    observations: tuple[Observation, ...]
    floor: float
    scale: float
    exponent: float
    smallest: float
    """D0."""
    intervals: Intervals | None
    """None with no more runs than parameters."""
    by_seeds: Intervals | None
    """Drawn around the measured means, not the law; None where a size has one seed."""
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
        """All, rising."""
        return tuple(sorted({run.size for run in self.observations}))


@dataclass(frozen=True, kw_only=True)
class ExponentDifference:
    """How much steeper one arm falls than another."""

    value: float
    interval: ConfidenceInterval | None
    """90%; None with too few runs."""
    pairs: int
    """Sizes and seeds that both arms have."""


def measure_scaling(
    observations: Sequence[Observation],
    *,
    seed: int = 0,
    allow_pure: bool = False,
    target: float | None = None,
) -> Scaling:
    """Fit the law and everything that is said with it.

    Args:
        observations: one a run, of a loss (lower is better).
        seed: of the draws.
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
        degenerate=reasons(sample, law, drawn),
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
    """How much steeper ``other`` falls than ``one``.

    Of sizes and seeds that both have. The residuals of a pair are drawn together, so that what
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
    line = np.geomspace(sample.sizes[0], sample.sizes[-1], LINE)
    low, high = ends(drawn.at(line))
    return tuple(zip(line.tolist(), low.tolist(), high.tolist(), strict=True))
