"""The scaling law over one size: its observations, its fit and its bootstrap."""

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

# --- The scaling law L(D) = E + A (D / D0)^-β, fitted by variable projection.
# The one exponent is searched over a grid and then ever closer around its best point, for a
# thousand redrawn samples at once. Residuals are relative: a loss is weighted by one over its mean.


LOWEST, HIGHEST = 0.02, 1.2
"""Exponents that are looked at: below, a law is a logarithm or a constant; data laws of published
work lie between 0.05 and 1 (Hoffmann et al. 0.28; Besiroglu et al., arXiv 2404.10102, 0.37)."""
SPACING = 0.02
"""Ours: between exponents of the grid; the profile of six sizes is far wider."""
CLOSER = np.linspace(-1.0, 1.0, 9)
"""Grid of a round around its best exponent, in spacings: the next spacing is a quarter."""
EXACT, ROUGH = 14, 4
"""Rounds: to 1e-10 of an exponent for a fit, to 1e-4 for one of a thousand redrawn ones."""


@dataclass(frozen=True, kw_only=True)
class PowerLaws:
    """Any number of laws, each of the same sizes."""

    floors: Floats
    """E (B,), in the unit of the loss."""
    scales: Floats
    """A (B,), in the unit of the loss: what the smallest size has above the floor."""
    exponents: Floats
    """β (B,)."""
    smallest: float
    """D0."""

    def at(self, sizes: Floats) -> Floats:
        """Losses (B, n) at ``sizes`` (n,)."""
        powers = (sizes / self.smallest) ** -self.exponents[:, None]
        return self.floors[:, None] + self.scales[:, None] * powers


def fit(
    losses: Floats, *, sizes: Floats, weights: Floats, floor: bool = True, rounds: int = EXACT
) -> PowerLaws:
    """The law of every row of losses.

    Args:
        losses: (B, n), all positive.
        sizes: (n,), rising.
        weights: (n,), of squared residuals: number of runs over the squared mean loss.
        floor: whether the law may have one; without, E = 0.
        rounds: how often the grid is made closer.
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


# --- The observations that a scaling law is fitted to.

PARAMETERS = 3
"""Number of parameters of a law: E, A, β."""


@dataclass(frozen=True, kw_only=True)
class Observation:
    """One run."""

    size: float
    """Unique samples, or parameters."""
    seed: int
    loss: float


@dataclass(frozen=True, kw_only=True)
class SizeSample:
    """Runs as arrays, sorted by size and seed."""

    sizes: Floats
    """(n,), rising."""
    where: NDArray[np.int64]
    """(N,): index of each run's size."""
    losses: Floats
    """(N,)."""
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
        """Losses (B, N) to means (B, n) over the runs of each size."""
        means: Floats = losses @ (np.eye(len(self.sizes))[self.where] / self.counts)
        return means

    def laws(self, losses: Floats, *, rounds: int = EXACT, floor: bool = True) -> PowerLaws:
        """The law of every row (B, N), weighted as what was measured."""
        floor = floor and not self.pure
        return fit(
            self.means(losses), sizes=self.sizes, weights=self.weights, floor=floor, rounds=rounds
        )

    def law(self, *, floor: bool = True) -> PowerLaws:
        """The one law of what was measured."""
        return self.laws(self.losses[None], floor=floor)


def in_order(observations: Sequence[Observation]) -> list[Observation]:
    """By size, then by seed."""
    return sorted(observations, key=lambda run: (run.size, run.seed))


def sample_of(observations: Sequence[Observation]) -> SizeSample:
    """Runs as arrays.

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
    """How often what was learned from was seen, by size."""

    size: float
    steps: tuple[float, float]
    """Fewest and most."""
    epochs: tuple[float, float]


def grouped(cells: Sequence[Condition], answer: Answer) -> Mapping[str, tuple[Observation, ...]]:
    """Observations by value of the answer's factor, of sound outcomes with a size and a value.

    One factor more than that sets sizes; a study of others is refused when it is read.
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
    """Steps and epochs of every size, where runs say so: repeated data is not more data."""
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


# --- Bootstrap of scaling laws over runs.
# Where every size has several seeds, the seed is the independent unit: each seed's deviations from
# the mean curve get one random weight for all sizes, and the law is fitted anew. Otherwise relative
# residuals of single runs are drawn again, which cannot show what a seed does to all sizes alike.
# Both are widened by Student's quantile over the normal one, as the spread of few runs is a guess.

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
