"""The scaling law L(D) = E + A (D / D0)^-β over one size D: observations, fit and bootstrap.

The fit uses variable projection. It searches the exponent on ever finer grids, for a thousand
bootstrap samples at once. Residuals are relative: a loss is weighted by one over its mean.

Where every size has several seeds, the seed is the bootstrap's independent unit: its deviations
from the mean curve get one random weight for all sizes, and the law is fitted again. Otherwise the
relative residuals of single runs are resampled, which misses what a seed does to all sizes alike.
Both are widened by Student's quantile over the normal one, as the spread of few runs is uncertain.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray
from scipy.special import ndtri, stdtrit

from pvvae import seeding
from pvvae.errors import ConfigError
from pvvae.workflows.study.cells import Condition
from pvvae.workflows.study.outcomes import Outcome, size_of
from pvvae.workflows.study.scaling.solver import LEVEL, Floats, best_scales
from pvvae.workflows.study.spec.entries import Answer

# --- The fit


LOWEST, HIGHEST = 0.02, 1.2
"""Range of exponents to search: below, a law is a logarithm or a constant; data laws of published
work lie between 0.05 and 1 (Hoffmann et al. 0.28; Besiroglu et al., arXiv 2404.10102, 0.37)."""
SPACING = 0.02
"""Step of the first grid of exponents. Ours: with six sizes, the minimum is far wider."""
CLOSER = np.linspace(-1.0, 1.0, 9)
"""Offsets from the best exponent that the next round tries, in units of the current spacing."""
EXACT, ROUGH = 14, 4
"""Rounds of refinement: they give the exponent to 1e-10 in a fit, and to 1e-4 in a bootstrap."""


@dataclass(frozen=True, kw_only=True)
class PowerLaws:
    """A batch of B power laws that were fitted at the same sizes."""

    floors: Floats
    """E (B,), in the unit of the loss."""
    scales: Floats
    """The scales A (B,): the loss above the floor at the smallest size."""
    exponents: Floats
    """β (B,)."""
    smallest: float
    """The smallest fitted size, D0, by which sizes are divided."""

    def at(self, sizes: Floats) -> Floats:
        """Losses (B, n) at ``sizes`` (n,)."""
        powers = (sizes / self.smallest) ** -self.exponents[:, None]
        return self.floors[:, None] + self.scales[:, None] * powers


def fit(
    losses: Floats, *, sizes: Floats, weights: Floats, floor: bool = True, rounds: int = EXACT
) -> PowerLaws:
    """Fit one law to each row of ``losses``.

    Args:
        losses: (B, n), all positive.
        sizes: (n,), rising.
        weights: (n,), of squared residuals: number of runs over the squared mean loss.
        floor: whether to fit the floor E; otherwise it is 0.
        rounds: how often the grid is refined.
    """
    logs = np.log(sizes / sizes[0])
    grid = np.linspace(LOWEST, HIGHEST, round((HIGHEST - LOWEST) / SPACING) + 1)
    tried = grid[None]
    spacing = SPACING
    for _ in range(rounds + 1):
        found = _project(losses, weights, np.exp(-tried[..., None] * logs), floor=floor)
        best = found[2].argmin(axis=1)[:, None]
        exponents = np.take_along_axis(np.broadcast_to(tried, found[2].shape), best, axis=1)
        tried = np.clip(exponents + spacing * CLOSER, LOWEST, HIGHEST)
        spacing /= 4
    floors, scales = (np.take_along_axis(values, best, axis=1)[:, 0] for values in found[:2])
    return PowerLaws(
        floors=floors, scales=scales, exponents=exponents[:, 0], smallest=float(sizes[0])
    )


def _project(
    losses: Floats, weights: Floats, powers: Floats, *, floor: bool
) -> tuple[Floats, Floats, Floats]:
    """The best E, A and weighted sum of squares, each (B, K), for powers (B or 1, K, n)."""
    terms = np.stack([np.ones_like(powers), powers] if floor else [powers], axis=-2)
    scales, costs = best_scales(terms * np.sqrt(weights), losses[:, None] * np.sqrt(weights))
    return scales[..., 0] * floor, scales[..., -1], costs


# --- Observations

PARAMETERS = 3
"""Number of parameters of a law: E, A, β."""


@dataclass(frozen=True, kw_only=True)
class Observation:
    """The size, seed and loss of one run: a data point for the fit."""

    size: float
    """Unique samples, or parameters."""
    seed: int
    loss: float


@dataclass(frozen=True, kw_only=True)
class SizeSample:
    """The sizes and losses of N runs at n distinct sizes, as arrays sorted by size and seed."""

    sizes: Floats
    """The distinct sizes (n,), in ascending order."""
    where: NDArray[np.int64]
    """(N,): index of each run's size."""
    losses: Floats
    """(N,): the loss of each run."""
    seeds: tuple[int, ...] = ()
    """The seed of each run."""
    pure: bool = False
    """Whether its laws are pure power laws, without a floor."""

    @property
    def counts(self) -> Floats:
        """Number of runs of each size (n,)."""
        counts: Floats = np.bincount(self.where).astype(np.float64)
        return counts

    @property
    def middle(self) -> Floats:
        """Mean over the runs of each size, (n,)."""
        middle: Floats = self.means(self.losses[None])[0]
        return middle

    @property
    def weights(self) -> Floats:
        """Weight of each size (n,): every run's relative residual counts once."""
        weights: Floats = self.counts / self.middle**2
        return weights

    def means(self, losses: Floats) -> Floats:
        """Average the losses (B, N) over the runs of each size, giving (B, n)."""
        means: Floats = losses @ (np.eye(len(self.sizes))[self.where] / self.counts)
        return means

    def laws(self, losses: Floats, *, rounds: int = EXACT, floor: bool = True) -> PowerLaws:
        """Fit a law to each row of ``losses`` (B, N), with the weights of the measured runs."""
        floor = floor and not self.pure
        return fit(
            self.means(losses), sizes=self.sizes, weights=self.weights, floor=floor, rounds=rounds
        )

    def law(self, *, floor: bool = True) -> PowerLaws:
        """Fit the law to the measured losses."""
        return self.laws(self.losses[None], floor=floor)


def in_order(observations: Sequence[Observation]) -> list[Observation]:
    """Sort the runs by size, then by seed."""
    return sorted(observations, key=lambda run: (run.size, run.seed))


def sample_of(observations: Sequence[Observation]) -> SizeSample:
    """Collect the runs' sizes and losses into the arrays that the fit takes.

    Raises:
        ConfigError: with fewer than three sizes, or a loss that is not positive.
    """
    ordered = in_order(observations)
    sizes, where = np.unique([run.size for run in ordered], return_inverse=True)
    losses = np.array([run.loss for run in ordered], dtype=np.float64)
    if len(sizes) < PARAMETERS:
        raise ConfigError(f"a scaling law needs at least {PARAMETERS} sizes, got {len(sizes)}")
    if not losses.min() > 0:
        raise ConfigError(f"a scaling law needs losses above zero, got {losses.min():g}")
    return SizeSample(
        sizes=sizes.astype(np.float64),
        where=where.astype(np.int64),
        losses=losses,
        seeds=tuple(run.seed for run in ordered),
    )


@dataclass(frozen=True, kw_only=True)
class Repetition:
    """The range of steps and of epochs among the runs of one size."""

    size: float
    steps: tuple[float, float]
    """The minimum and maximum number of steps."""
    epochs: tuple[float, float]


def grouped(cells: Sequence[Condition], answer: Answer) -> Mapping[str, tuple[Observation, ...]]:
    """The observations of each scaling curve, from valid outcomes that have a size and a loss.

    At most one factor besides ``answer.by`` may vary; ``read_study`` refuses any other study.
    """
    groups: dict[str, list[Observation]] = {}
    for cell in cells:
        name = answer.curve_of(cell.arm)
        if name is None:
            continue
        for outcome in cell.sound:
            size, loss = size_of(outcome, answer.x), outcome.values.get(answer.y, math.nan)
            if size is not None and math.isfinite(loss):
                found = Observation(size=size, seed=outcome.seed, loss=loss)
                groups.setdefault(name, []).append(found)
    return {name: tuple(found) for name, found in groups.items()}


def repetitions(cells: Sequence[Condition], x: str) -> list[Repetition]:
    """The steps and epochs at each size, where recorded, since repeated data is not more data."""
    found: dict[float, list[Outcome]] = {}
    for cell in cells:
        for outcome in cell.sound:
            size = size_of(outcome, x)
            if size is not None and {"steps", "epochs"} <= outcome.data.keys():
                found.setdefault(size, []).append(outcome)
    return [
        Repetition(
            size=size,
            steps=_ends([outcome.data["steps"] for outcome in outcomes]),
            epochs=_ends([outcome.data["epochs"] for outcome in outcomes]),
        )
        for size, outcomes in sorted(found.items())
    ]


def _ends(values: Sequence[float]) -> tuple[float, float]:
    return min(values), max(values)


# --- The bootstrap

DRAWS = 1000
"""Number of bootstrap samples. Ours: 50 of them lie beyond each end of a 90% interval."""

ConfidenceInterval = tuple[float, float]


@dataclass(frozen=True, kw_only=True)
class Intervals:
    """The 90% confidence intervals of a law's parameters."""

    floor: ConfidenceInterval
    scale: ConfidenceInterval
    exponent: ConfidenceInterval


def redrawn(sample: SizeSample, law: PowerLaws, *, seed: int, num: int = DRAWS) -> PowerLaws | None:
    """Fit ``num`` bootstrap laws; None if there are no more runs than parameters.

    The same seed gives the same draws for any sample of the same shape, which pairs two samples.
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
    """Bootstrap around the measured means instead of the law; None if a size has only one run."""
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
    """The confidence intervals of the parameters of bootstrap laws; None without such laws.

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
