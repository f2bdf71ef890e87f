"""What a scaling curve says about collecting data: the size for a target loss, and saturation."""

import math
from dataclasses import dataclass

import numpy as np

from pvvae.study.statistics.observations import SizeSample
from pvvae.study.statistics.power_law import Floats, PowerLaws
from pvvae.study.statistics.scaling_law_bootstrap import LEVEL, ConfidenceInterval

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
    """90%."""


def size_needed(law: PowerLaws, drawn: PowerLaws | None, target: float) -> Needed:
    """Invert a law, and its bootstrap draws if there are any."""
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
