"""Bootstrap of scaling laws over runs.

Where every size has several seeds, the seed is the independent unit: each seed's deviations from
the mean curve get one random weight for all sizes, and the law is fitted anew. Otherwise relative
residuals of single runs are drawn again, which cannot show what a seed does to all sizes alike.
Both are widened by Student's quantile over the normal one, as the spread of few runs is a guess.
"""

from dataclasses import dataclass

import numpy as np
from scipy.special import ndtri, stdtrit

from pvvae import seeding
from pvvae.study.statistics.observations import PARAMETERS, SizeSample
from pvvae.study.statistics.power_law import ROUGH, Floats, PowerLaws

LEVEL = 0.9
"""Confidence level of every interval of a law, as laws are commonly given."""
DRAWS = 1000
"""Ours: beyond each end of a 90% interval lie 50 of them."""

ConfidenceInterval = tuple[float, float]


@dataclass(frozen=True, kw_only=True)
class Intervals:
    """90%, of the parameters of a law."""

    floor: ConfidenceInterval
    scale: ConfidenceInterval
    exponent: ConfidenceInterval


def redrawn(sample: SizeSample, law: PowerLaws, *, seed: int, num: int = DRAWS) -> PowerLaws | None:
    """Laws (num) of residuals drawn again; None where none are left to judge their spread by.

    The same seed draws the same runs of another sample of as many.
    """
    left = residuals(sample, law)
    if left is None:
        return None
    expected = law.at(sample.sizes)[0][sample.where]
    if sample.counts.min() >= 2:
        return sample.laws(expected * _seed_noise(sample, seed=seed, num=num), rounds=ROUGH)
    draws = seeding.numpy_generator(seed, "scaling").integers(0, len(left), (num, len(left)))
    return sample.laws(expected * (1.0 + left[draws]), rounds=ROUGH)


def _seed_noise(sample: SizeSample, *, seed: int, num: int) -> Floats:
    """Factors (num, N) by which the mean of each run's size could differ with other seeds."""
    seeds, which = np.unique(sample.seeds or range(len(sample.losses)), return_inverse=True)
    weights = seeding.numpy_generator(seed, "scaling by seeds").standard_normal((num, len(seeds)))
    deviations = sample.losses / sample.middle[sample.where] - 1.0
    counts = sample.counts
    widening = np.sqrt(counts / (counts - 1.0)) * _student(len(seeds) - 1)
    factors: Floats = np.exp(sample.means(weights[:, which] * deviations) * widening)
    return factors[:, sample.where]


def residuals(sample: SizeSample, law: PowerLaws) -> Floats | None:
    """Relative residuals (N,), centred and widened; None with no more runs than parameters."""
    num = len(sample.losses)
    if num <= PARAMETERS:
        return None
    left = sample.losses / law.at(sample.sizes)[0][sample.where] - 1.0
    fitted: float = np.sqrt(num / (num - PARAMETERS))
    widened: Floats = (left - left.mean()) * fitted * _student(num - PARAMETERS)
    return widened


def redrawn_by_seeds(sample: SizeSample, *, seed: int) -> PowerLaws | None:
    """Laws (DRAWS) drawn around the measured means, not a law; None where a size has one run."""
    counts = sample.counts
    if counts.min() < 2:
        return None
    means = sample.middle[sample.where]
    return sample.laws(means * _seed_noise(sample, seed=seed, num=DRAWS), rounds=ROUGH)


def interval(values: Floats) -> ConfidenceInterval:
    """The middle 90% of draws (B,)."""
    low, high = ends(values)
    return float(low), float(high)


def ends(values: Floats) -> Floats:
    """Both ends (2, ...) of the middle 90% of draws (B, ...)."""
    found: Floats = np.quantile(values, [(1.0 - LEVEL) / 2.0, (1.0 + LEVEL) / 2.0], axis=0)
    return found


def intervals(laws: PowerLaws | None, *, fitted: PowerLaws | None = None) -> Intervals | None:
    """Intervals of the parameters of redrawn laws; None if there are none.

    They are extended to hold the ``fitted`` law: at a bound of the fit, nearly all draws can fall
    on one side of it.
    """
    if laws is None:
        return None

    def of(name: str) -> ConfidenceInterval:
        held = [*interval(getattr(laws, name)), *getattr(fitted, name, ())]
        return float(min(held)), float(max(held))

    return Intervals(floor=of("floors"), scale=of("scales"), exponent=of("exponents"))


def _student(freedom: int) -> float:
    end = (1.0 + LEVEL) / 2.0
    return float(stdtrit(freedom, end) / ndtri(end))
