"""The scaling law L(D) = E + A (D / D0)^-β over one size D: observations, fit and bootstrap.

The fit uses variable projection. It searches the exponent on ever finer grids, for a thousand
bootstrap samples at once. Residuals are relative, and each size is weighted by how little its seeds
scatter, since the choice of a few videos makes small sizes much noisier than large ones.

The seed is the bootstrap's independent unit: its deviations from the mean curve get one random
weight for all sizes, and the law is fitted again. The deviations are widened by Student's quantile
over the normal one, as the spread of few seeds is uncertain. One seed gives no interval.
"""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from statistics import fmean

import numpy as np
from numpy.typing import NDArray
from scipy.special import ndtri, softmax, stdtrit

from pvvae import seeding
from pvvae.errors import ConfigError
from pvvae.study.cells import Condition
from pvvae.study.outcomes import Outcome, size_of
from pvvae.study.scaling.solver import LEVEL, Floats
from pvvae.study.spec.entries import Answer

# --- The fit


LOWEST, HIGHEST = 0.02, 4.02
"""Range of exponents to search. Ours: below it a law is a logarithm or a constant, and above it a
step. A small network that memorises few clips has exponents well above 1."""
SPACING = 0.1
"""Step of the first grid of exponents. Ours: with six sizes, the minimum is far wider."""
CLOSER = np.linspace(-1.0, 1.0, 9)
"""Offsets from the best exponent that the next round tries, in units of the current spacing."""
EXACT, ROUGH = 15, 5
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
        weights: (n,), of squared residuals.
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
    targets = losses[:, None]
    scales = (powers * targets) @ weights / (powers**2 @ weights)
    floors = np.zeros_like(scales)
    if floor:
        shares = weights / weights.sum()
        mean, middle = targets @ shares, powers @ shares
        centred = powers - middle[..., None]
        slopes = np.maximum((centred * targets) @ shares / (centred**2 @ shares), 0.0)
        # Where the best floor would be negative, the best law has none.
        floors = np.maximum(mean - slopes * middle, 0.0)
        scales = np.where(floors > 0, slopes, scales)
    left = targets - floors[..., None] - scales[..., None] * powers
    return floors, scales, left**2 @ weights


# --- Observations

PARAMETERS = 3
"""Number of parameters of a law: E, A, β."""
APART = 1.2
"""The factor by which two sizes must differ to count as different. Ours."""
DECAYS = (0.5, 1.0, 2.0)
"""Exponents with which the variance between seeds may fall over the size. Ours: that of a mean over
D videos falls with 1."""
LASTING = np.geomspace(1e-3, 1.0, 10)
"""Shares of the smallest size's variance that may remain however large the size is. Ours."""


def different_sizes(seen: Iterable[float]) -> list[float]:
    """The amounts that count as different sizes, in ascending order."""
    found: list[float] = []
    for size in sorted(seen):
        if not found or size >= APART * found[-1]:
            found.append(size)
    return found


def has_enough_sizes(seen: Iterable[float]) -> bool:
    """Whether a law can be fitted to runs that have seen these amounts of data."""
    return len(different_sizes(seen)) >= PARAMETERS


@dataclass(frozen=True, kw_only=True)
class Observation:
    """The size, seed and loss of one run: a data point for the fit."""

    size: float
    """The amount of data that it has seen, or its parameters."""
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
    def deviations(self) -> Floats:
        """The relative deviation (N,) of each run from the mean of its size."""
        deviations: Floats = self.losses / self.middle[self.where] - 1.0
        return deviations

    @property
    def is_repeated(self) -> bool:
        """Whether most sizes have several seeds, which intervals need."""
        return bool(np.median(self.counts) >= 2)

    @cached_property
    def scatter(self) -> Floats:
        """The relative variance (n,) of one run at each size; zero where the seeds show none.

        A few seeds say little about one size. So the variances are smoothed: they are the average
        of curves that fall with the size, each weighted by its likelihood.
        """
        squares, spare = np.bincount(self.where, self.deviations**2), self.counts - 1.0
        if not (self.is_repeated and squares.sum() > 0):
            return np.zeros(len(self.sizes))
        falling = (self.sizes / self.sizes[0]) ** -np.array(DECAYS)[:, None, None]
        shapes = (LASTING[:, None] + (1 - LASTING[:, None]) * falling).reshape(-1, len(self.sizes))
        curves = shapes * (squares / shapes).sum(axis=1, keepdims=True) / spare.sum()
        smoothed: Floats = np.exp(softmax(-0.5 * np.log(curves) @ spare) @ np.log(curves))
        return smoothed

    @property
    def weights(self) -> Floats:
        """Weight of each size (n,): one over the variance of its mean, up to a common factor."""
        scatter = self.scatter / self.scatter.max() if self.scatter.any() else 1.0
        weights: Floats = self.counts / self.middle**2 / scatter
        return weights

    def means(self, losses: Floats) -> Floats:
        """Average the losses (B, N) over the runs of each size, giving (B, n)."""
        means: Floats = losses @ (np.eye(len(self.sizes))[self.where] / self.counts)
        return means

    def laws(self, losses: Floats, *, rounds: int = EXACT, floor: bool = True) -> PowerLaws:
        """Fit a law to each row of ``losses`` (B, N), with the weights of the measured runs."""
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
    if not has_enough_sizes(sizes):
        count = len(different_sizes(sizes))
        raise ConfigError(f"a scaling law needs at least {PARAMETERS} sizes, got {count}")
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


def seen_size(cell: Condition, x: str) -> float | None:
    """The amount that the runs of a row have seen, as a mean over its seeds; None if unknown."""
    sizes = [size for outcome in cell.sound if (size := size_of(outcome, x)) is not None]
    return fmean(sizes) if sizes else None


def most_seen(cells: Sequence[Condition], x: str) -> float:
    """The most of ``x`` that a run could see, if all runs take the same steps; else infinite."""
    runs = [outcome for cell in cells for outcome in cell.sound]
    if x not in ("videos", "unique_samples") or len({run.data.get("steps") for run in runs}) != 1:
        return math.inf
    return max(map(most_drawn, runs))


def most_drawn(outcome: Outcome) -> float:
    """The number of clips that a run drew in all its steps; infinite if it is not recorded."""
    if not {"epochs", "unique_samples"} <= outcome.data.keys():
        return math.inf
    return float(round(outcome.data["unique_samples"] * max(outcome.data["epochs"], 1.0)))


def grouped(cells: Sequence[Condition], answer: Answer) -> Mapping[str, tuple[Observation, ...]]:
    """The observations of each scaling curve, from valid outcomes that have a size and a loss.

    Rows that have seen the same amount give one observation for each seed, which is their mean. At
    most one factor besides ``answer.by`` may vary; ``read_study`` refuses any other study.
    """
    groups: dict[str, dict[tuple[float, int], list[float]]] = {}
    for cell in cells:
        name, size = answer.curve_of(cell.arm), seen_size(cell, answer.x)
        if name is None or size is None:
            continue
        for outcome in cell.sound:
            if math.isfinite(loss := outcome.values.get(answer.y, math.nan)):
                groups.setdefault(name, {}).setdefault((size, outcome.seed), []).append(loss)
    return {
        name: tuple(
            Observation(size=size, seed=seed, loss=fmean(losses))
            for (size, seed), losses in runs.items()
        )
        for name, runs in groups.items()
    }


def repetitions(cells: Sequence[Condition], x: str) -> list[Repetition]:
    """The steps and epochs at each size, where recorded, since repeated data is not more data."""
    found: dict[float, list[Outcome]] = {}
    for cell in cells:
        for outcome in cell.sound:
            size = seen_size(cell, x)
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
    """Fit ``num`` bootstrap laws around ``law``; None unless most sizes have several seeds.

    The same seed gives the same draws for any sample of the same shape, which pairs two samples.
    """
    return _redrawn(sample, law.at(sample.sizes)[0], seed=seed, num=num)


def redrawn_by_seeds(sample: SizeSample, *, seed: int, num: int = DRAWS) -> PowerLaws | None:
    """As :func:`redrawn`, but around the measured means instead of a law."""
    return _redrawn(sample, sample.middle, seed=seed, num=num)


def _redrawn(sample: SizeSample, means: Floats, *, seed: int, num: int) -> PowerLaws | None:
    if not sample.is_repeated:
        return None
    losses = means * np.exp(seed_noise(sample, seed=seed, num=num))
    return sample.laws(losses[:, sample.where], rounds=ROUGH)


def seed_noise(sample: SizeSample, *, seed: int, num: int = DRAWS) -> Floats:
    """Logarithms (num, n) of factors by which each size's mean could differ with other seeds."""
    seeds, which = np.unique(sample.seeds or range(len(sample.losses)), return_inverse=True)
    random, counts = seeding.numpy_generator(seed, "scaling by seeds"), sample.counts
    weights = random.standard_normal((num, len(seeds)))
    noise = sample.means(weights[:, which] * sample.deviations)
    noise *= np.sqrt(counts / np.maximum(counts - 1.0, 1.0))
    # A size with a single run shows no scatter of its own, so it takes that of its neighbours.
    noise += (counts == 1) * np.sqrt(sample.scatter) * random.standard_normal(noise.shape)
    return noise * _student(len(seeds) - 1)


def residuals(sample: SizeSample, law: PowerLaws) -> Floats:
    """By how much (n,) the mean of each size lies above the law, as a share of the law."""
    left: Floats = sample.middle / law.at(sample.sizes)[0] - 1.0
    return left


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
