"""Fitting scaling laws over several quantities.

``JointLaw``, which ``pvvae.runs.fit_scaling_law`` returns, is L = E + A N^-alpha + B D^-beta over
model size N and data D. It is fitted by a Huber loss on the logarithm of L, as in Hoffmann et al.
(arXiv 2203.15556) and its replication by Besiroglu et al. (arXiv 2404.10102).

``TrainingLaw``, which studies fit, is L = E + A n^-alpha + B t^-beta + C n^kappa t^delta v^-gamma,
where n, t and v are the parameters, tokens seen and distinct videos over their largest fitted
values. The first three terms are the law of Hoffmann et al., for data that never repeats. The last
one is ours: the gap between held-out and training loss, which more videos close, and more
parameters and steps open.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import compress
from typing import Any

import numpy as np
from numpy.typing import ArrayLike
from scipy.special import ndtr, stdtrit

from pvvae.study.scaling.solver import LEVEL, Floats, PowerSum

# --- The law over model size and data

HUBER = 1e-3
"""Residual of the logarithm beyond which the loss is linear, as in both papers."""
JOINT_GRID = np.geomspace(0.03, 2.0, 12)
"""The grid of exponents that is searched to initialise the fit. Ours."""
PARAMETERS = 5
WEAKEST = 1e-7
"""Singular value, relative to the largest, below which the runs do not determine a direction."""


@dataclass(frozen=True, kw_only=True)
class JointLaw:
    """L = ``floor`` + ``a`` size^-``alpha`` + ``b`` data^-``beta``."""

    floor: float
    a: float
    alpha: float
    b: float
    beta: float
    intervals: Mapping[str, tuple[float, float]]
    """90% intervals of ``floor``, ``alpha`` and ``beta``; infinite where the runs do not determine
    them. With a single model size, ``a`` and ``alpha`` are 0, and the floor includes that term."""
    diverged: tuple[int, ...] = ()
    """Rows, counted from 0, whose loss is so far above the law that they were left out."""
    exponents: tuple[str, ...] = ("alpha", "beta")
    """The exponents that were fitted."""

    @property
    def identified(self) -> bool:
        """Whether the runs show that the loss falls with data, and with size if that varies."""
        return all(self.intervals[name][0] > 0 for name in self.exponents)

    def predict(self, size: ArrayLike, data: ArrayLike) -> Any:
        """The loss for numbers, or for arrays that broadcast."""
        sizes, amounts = (np.asarray(values, dtype=np.float64) for values in (size, data))
        loss = self.floor + self.a * sizes**-self.alpha + self.b * amounts**-self.beta
        return float(loss) if loss.ndim == 0 else loss


def fit_joint_law(
    sizes: Floats, amounts: Floats, losses: Floats, runs: Sequence[Hashable] | None = None
) -> JointLaw:
    """Fit the law to more rows than it has parameters; all values must be positive.

    With a single size, the law has no term for the size. ``runs`` names the run of each row, if
    rows can share one; otherwise all rows are taken to be independent.
    """
    # In units of their geometric means, all parameters are near 1.
    logs = np.log([sizes, amounts, losses])
    units = logs.mean(axis=1)
    n, d, target = logs - units[:, None]
    axes = {"alpha": n, "beta": d} if np.ptp(sizes) else {"beta": d}
    powers = np.zeros((len(n), 1 + len(axes), len(axes)))
    for term, axis in enumerate(axes.values()):
        powers[:, 1 + term, term] = -axis
    problem = PowerSum(logs=powers, losses=np.exp(target), penalty="huber", knee=HUBER)
    values, kept = problem.fit([JOINT_GRID] * len(axes))
    reach = _reach(problem.jacobian(values)[kept], problem.residuals(values)[kept])
    if runs is not None and len(set(runs)) < len(runs):
        reach = np.maximum(reach, _reach_over_runs(problem.of(kept), values, compress(runs, kept)))
    names = ("floor", *("a", "b")[-len(axes) :], *axes)
    fitted = {"a": 0.0, "alpha": 0.0} | dict(zip(names, values.tolist(), strict=True))
    half = {"alpha": math.inf} | dict(zip(names, reach.tolist(), strict=True))
    unit = math.exp(units[2])
    return JointLaw(
        floor=unit * fitted["floor"],
        a=unit * fitted["a"] * math.exp(fitted["alpha"] * units[0]),
        alpha=fitted["alpha"],
        b=unit * fitted["b"] * math.exp(fitted["beta"] * units[1]),
        beta=fitted["beta"],
        intervals={
            name: (scale * max(fitted[name] - half[name], 0), scale * (fitted[name] + half[name]))
            for name, scale in {"floor": unit, "alpha": 1.0, "beta": 1.0}.items()
        },
        diverged=tuple(np.flatnonzero(~kept).tolist()),
        exponents=tuple(axes),
    )


def _reach_over_runs(problem: PowerSum, values: Floats, runs: Iterable[Hashable]) -> Floats:
    """Half-widths of the intervals, from a jackknife that leaves out whole runs.

    They are infinite if the law is not determined without one of the runs.
    """
    numbers: dict[Hashable, int] = {}
    which = np.array([numbers.setdefault(run, len(numbers)) for run in runs])
    rests = [problem.of(which != number) for number in numbers.values()]
    if not all(_is_determined(rest.jacobian(values)) for rest in rests):
        return np.full(len(values), np.inf)
    found = [rest.refined(values)[1] for rest in rests]
    freedom = len(found) - 1
    reach: Floats = stdtrit(freedom, (1 + LEVEL) / 2) * np.sqrt(freedom * np.var(found, axis=0))
    return reach


def _is_determined(jacobian: Floats) -> bool:
    rows, columns = jacobian.shape
    return rows >= columns and bool(np.linalg.cond(jacobian) < 1 / WEAKEST)


def _reach(jacobian: Floats, residuals: Floats) -> Floats:
    """Half-widths of the intervals, from the asymptotic variance of Huber's estimate."""
    freedom = len(residuals) - jacobian.shape[1]
    if freedom < 1 or not _is_determined(jacobian):
        return np.full(jacobian.shape[1], np.inf)
    _, singular, directions = np.linalg.svd(jacobian, full_matrices=False)
    deviation = max(math.sqrt(residuals @ residuals / freedom), 1e-12)
    # E[psi^2] / E[psi']^2 under normal noise: 1 for least squares, pi / 2 for absolute errors.
    k = HUBER / deviation
    inside, density = 2 * ndtr(k) - 1, math.exp(-k * k / 2) / math.sqrt(2 * math.pi)
    inflation = (inside - 2 * k * density + k * k * (1 - inside)) / inside**2
    errors = deviation * np.sqrt(inflation * np.square(directions / singular[:, None]).sum(axis=0))
    reach: Floats = stdtrit(freedom, (1 + LEVEL) / 2) * errors
    return reach


# --- The law over parameters, tokens and videos

SCALES = ("E", "A", "B", "C")
EXPONENTS = ("alpha", "beta", "gamma", "delta", "kappa")
TRAINING_GRID = (*[(0.1, 0.3, 0.6, 1.2)] * 3, (0.05, 0.3, 0.8), (0.05, 0.4))
"""The values of each exponent that are searched to initialise the fit. Ours."""
OUTLIER = 0.03
"""Relative error beyond which a run's influence stops growing. Ours: twice that between seeds."""


@dataclass(frozen=True, kw_only=True)
class LawPoint:
    """One finished run."""

    parameters: float
    tokens: float
    videos: float
    seed: int
    loss: float
    steps: int = 0
    """Its length, if known; the tokens of one length may differ between seeds."""


@dataclass(frozen=True)
class Estimate:
    """A value with its 90% interval, which is infinite if the runs give none."""

    value: float
    low: float
    high: float


@dataclass(frozen=True)
class TrainingLaw:
    """A scaling law over parameters, tokens and videos, given by ``SCALES`` and ``EXPONENTS``."""

    values: tuple[float, ...]
    largest: tuple[float, float, float]
    """The largest fitted parameter, token and video counts, which normalise the law's inputs."""

    def __getitem__(self, name: str) -> float:
        return self.values[(*SCALES, *EXPONENTS).index(name)]

    def loss(self, parameters: ArrayLike, tokens: ArrayLike, videos: ArrayLike) -> Any:
        """The loss, for numbers or arrays that broadcast."""
        terms = np.exp(_powers(self._logs(parameters, tokens, videos)) @ self.values[4:])
        return terms @ self.values[:4]

    def best_tokens(self, parameters: ArrayLike, videos: ArrayLike) -> Any:
        """The tokens after which the loss rises again; vast if it never does."""
        n, _, v = self._logs(parameters, self.largest[1], videos)
        beta, delta, tiny = self["beta"], self["delta"], 1e-300
        gap = math.log(delta * self["C"] + tiny) + self["kappa"] * n - self["gamma"] * v
        t = (math.log(beta * self["B"] + tiny) - gap) / (beta + delta + tiny)
        return self.largest[1] * np.exp(np.clip(t, -50, 50))

    def variances(self, runs: Floats) -> dict[str, float]:
        """Relative variances of the values, if they were fitted to runs with (n, 3) amounts."""
        jacobian = _problem(self._logs(*runs.T), np.ones(len(runs))).jacobian(np.array(self.values))
        information = jacobian.T @ jacobian + 1e-9 * np.eye(len(self.values))
        return dict(zip((*SCALES, *EXPONENTS), np.diag(np.linalg.inv(information)), strict=True))

    def _logs(self, *amounts: ArrayLike) -> Floats:
        logs = [np.log(np.divide(x, unit)) for x, unit in zip(amounts, self.largest, strict=True)]
        return np.stack(np.broadcast_arrays(*logs))


@dataclass(frozen=True, kw_only=True)
class FittedLaw:
    """A law, and the laws of the jackknife that give its intervals."""

    law: TrainingLaw
    points: tuple[LawPoint, ...]
    left_out: tuple[tuple[TrainingLaw, ...], ...]
    """For each way of grouping the runs, the law without each group. Empty with one seed."""
    diverged: tuple[LawPoint, ...] = ()
    """Runs so far above the law that they are not among ``points``."""

    @property
    def error(self) -> float:
        """Root mean square of the relative errors at the fitted runs."""
        misses = [p.loss / self.law.loss(p.parameters, p.tokens, p.videos) - 1 for p in self.points]
        return float(np.sqrt(np.mean(np.square(misses))))

    def estimate(self, of: Callable[[TrainingLaw], float], *, noise: float = 0.0) -> Estimate:
        """Estimate a function of the law; the standard deviation ``noise`` widens the interval."""
        value = float(of(self.law))
        if not self.left_out:
            return Estimate(value, -math.inf, math.inf)
        # The variances of the groupings are added, which errs on the wide side.
        parts = sum((len(laws) - 1) * np.var([of(law) for law in laws]) for laws in self.left_out)
        freedom = max(map(len, self.left_out)) - 1
        reach = float(stdtrit(freedom, (1 + LEVEL) / 2)) * math.sqrt(parts + noise**2)
        return Estimate(value, value - reach, value + reach)

    def positive(self, of: Callable[[TrainingLaw], float], *, noise: float = 0.0) -> Estimate:
        """As :meth:`estimate`, with an interval and a ``noise`` that are relative."""
        found = self.estimate(lambda law: math.log(of(law)), noise=noise)
        with np.errstate(over="ignore"):
            return Estimate(*np.exp([found.value, found.low, found.high]).tolist())


def fit_training_law(points: Sequence[LawPoint]) -> FittedLaw:
    """Fit the law to runs with positive losses.

    Runs are not independent: those of a seed share their videos at each number of videos, and their
    initial weights at each size. So the jackknife leaves out such groups as a whole.
    """
    amounts = np.array([(p.parameters, p.tokens, p.videos) for p in points]).T
    parameters, tokens, videos = amounts.max(axis=1).tolist()
    logs = np.log(amounts / amounts.max(axis=1, keepdims=True))
    unit = min(p.loss for p in points)
    losses = np.array([p.loss for p in points]) / unit

    def law(values: Floats) -> TrainingLaw:
        scaled = np.concatenate([unit * values[:4], values[4:]])
        return TrainingLaw(tuple(scaled.tolist()), (parameters, tokens, videos))

    best, sound = _problem(logs, losses).fit(TRAINING_GRID)
    problem = _problem(logs, losses).of(sound)
    diverged, points = tuple(compress(points, ~sound)), tuple(compress(points, sound))

    def without_each(groups: Sequence[object]) -> tuple[TrainingLaw, ...]:
        kept = (np.array([g != group for g in groups]) for group in dict.fromkeys(groups))
        return tuple(law(problem.of(rows).refined(best)[1]) for rows in kept)

    groupings = ([(p.seed, p.videos) for p in points], [(p.seed, p.parameters) for p in points])
    repeated = len({p.seed for p in points}) > 1
    left_out = tuple(map(without_each, groupings)) if repeated else ()
    return FittedLaw(law=law(best), points=points, left_out=left_out, diverged=diverged)


def _problem(logs: Floats, losses: Floats) -> PowerSum:
    return PowerSum(logs=_powers(logs), losses=losses, penalty="soft_l1", knee=OUTLIER)


def _powers(logs: Floats) -> Floats:
    """(..., 4, 5) factors of the exponents in each term, at (3, ...) logarithms of n, t and v."""
    n, t, v = logs
    found = np.zeros((*n.shape, len(SCALES), len(EXPONENTS)))
    found[..., 1, 0], found[..., 2, 1] = -n, -t
    found[..., 3, 2:] = np.stack([-v, t, n], axis=-1)
    return found
