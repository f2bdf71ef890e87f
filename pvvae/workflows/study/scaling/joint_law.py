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
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import compress
from typing import Any

import numpy as np
from numpy.typing import ArrayLike
from scipy.special import ndtr, stdtrit

from pvvae.workflows.study.scaling.solver import LEVEL, Floats, PowerSum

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
    """90% intervals of ``floor``, ``alpha`` and ``beta``, for independent runs; infinite where the
    runs do not determine them."""
    diverged: tuple[int, ...] = ()
    """Rows, counted from 0, whose loss is so far above the law that they were left out."""

    @property
    def identified(self) -> bool:
        """Whether the runs show that the loss falls with each of size and data."""
        return all(self.intervals[name][0] > 0 for name in ("alpha", "beta"))

    def predict(self, size: ArrayLike, data: ArrayLike) -> Any:
        """The loss for numbers, or for arrays that broadcast."""
        sizes, amounts = (np.asarray(values, dtype=np.float64) for values in (size, data))
        loss = self.floor + self.a * sizes**-self.alpha + self.b * amounts**-self.beta
        return float(loss) if loss.ndim == 0 else loss


def fit_joint_law(sizes: Floats, amounts: Floats, losses: Floats) -> JointLaw:
    """Fit the law to more than ``PARAMETERS`` runs; all values must be positive."""
    # In units of their geometric means, all parameters are near 1.
    logs = np.log([sizes, amounts, losses])
    units = logs.mean(axis=1)
    n, d, target = logs - units[:, None]
    powers = np.zeros((len(n), 3, 2))
    powers[:, 1, 0], powers[:, 2, 1] = -n, -d
    problem = PowerSum(logs=powers, losses=np.exp(target), penalty="huber", knee=HUBER)
    p, kept = problem.fit([JOINT_GRID, JOINT_GRID])
    reach, unit = _reach(problem.jacobian(p)[kept], problem.residuals(p)[kept]), math.exp(units[2])
    named = {"floor": (0, unit), "alpha": (3, 1.0), "beta": (4, 1.0)}
    return JointLaw(
        floor=float(unit * p[0]),
        a=float(unit * p[1] * math.exp(p[3] * units[0])),
        alpha=float(p[3]),
        b=float(unit * p[2] * math.exp(p[4] * units[1])),
        beta=float(p[4]),
        intervals={
            name: (float(scale * max(p[i] - reach[i], 0)), float(scale * (p[i] + reach[i])))
            for name, (i, scale) in named.items()
        },
        diverged=tuple(np.flatnonzero(~kept).tolist()),
    )


def _reach(jacobian: Floats, residuals: Floats) -> Floats:
    """Half-widths of the intervals, from the asymptotic variance of Huber's estimate."""
    _, singular, directions = np.linalg.svd(jacobian, full_matrices=False)
    if singular[-1] < WEAKEST * singular[0]:
        return np.full(PARAMETERS, np.inf)
    freedom = len(residuals) - PARAMETERS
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
