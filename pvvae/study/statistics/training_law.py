"""The loss of a training run over its parameters N, tokens seen T and distinct videos V.

    L = E + A n^-alpha + B t^-beta + C n^kappa t^delta v^-gamma

where n, t and v are N, T and V over their largest fitted values. The first three terms are the law
of Hoffmann et al. (arXiv 2203.15556), for data that never repeats. The last one is ours: the gap
between held-out and training loss, which more videos close, and more parameters and steps open.
"""

import itertools
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray
from scipy.optimize import least_squares, nnls
from scipy.special import stdtrit

from pvvae.metrics.joint_law import LARGEST_EXPONENT, LEVEL

Floats = NDArray[np.float64]
SCALES = ("E", "A", "B", "C")
EXPONENTS = ("alpha", "beta", "gamma", "delta", "kappa")
GRID = (*[(0.1, 0.3, 0.6, 1.2)] * 3, (0.05, 0.3, 0.8), (0.05, 0.4))
"""Values of each exponent that are tried for a start. Ours."""
STARTS = 4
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


@dataclass(frozen=True)
class Estimate:
    """A value with its 90% interval, which is infinite if the runs give none."""

    value: float
    low: float
    high: float


@dataclass(frozen=True)
class TrainingLaw:
    """One set of values of ``SCALES`` and ``EXPONENTS``."""

    values: tuple[float, ...]
    largest: tuple[float, float, float]
    """The units of parameters, tokens and videos."""

    def __getitem__(self, name: str) -> float:
        return self.values[(*SCALES, *EXPONENTS).index(name)]

    def loss(self, parameters: ArrayLike, tokens: ArrayLike, videos: ArrayLike) -> Any:
        """The loss, for numbers or arrays that broadcast."""
        terms = _terms(np.array(self.values[4:]), self._logs(parameters, tokens, videos))
        return terms @ self.values[:4]

    def best_tokens(self, parameters: ArrayLike, videos: ArrayLike) -> Any:
        """The tokens after which the loss rises again; vast if it never does."""
        n, _, v = self._logs(parameters, self.largest[1], videos)
        beta, delta, tiny = self["beta"], self["delta"], 1e-300
        gap = math.log(delta * self["C"] + tiny) + self["kappa"] * n - self["gamma"] * v
        t = (math.log(beta * self["B"] + tiny) - gap) / (beta + delta + tiny)
        return self.largest[1] * np.exp(np.clip(t, -50, 50))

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

    @property
    def error(self) -> float:
        """Root mean square of the relative errors at the fitted runs."""
        misses = [p.loss / self.law.loss(p.parameters, p.tokens, p.videos) - 1 for p in self.points]
        return float(np.sqrt(np.mean(np.square(misses))))

    def estimate(self, of: Callable[[TrainingLaw], float], *, noise: float = 0.0) -> Estimate:
        """Any function of the law. ``noise`` is a deviation that the interval covers too."""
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

    starts = sorted(
        (_start(np.array(e), logs, losses) for e in itertools.product(*GRID)), key=_cost
    )
    best = min((_refined(start, logs, losses) for _, start in starts[:STARTS]), key=_cost)[1]

    def without_each(groups: Sequence[object]) -> tuple[TrainingLaw, ...]:
        kept = (np.array([g != group for g in groups]) for group in dict.fromkeys(groups))
        return tuple(law(_refined(best, logs[:, rows], losses[rows])[1]) for rows in kept)

    groupings = ([(p.seed, p.videos) for p in points], [(p.seed, p.parameters) for p in points])
    repeated = len({p.seed for p in points}) > 1
    left_out = tuple(map(without_each, groupings)) if repeated else ()
    return FittedLaw(law=law(best), points=tuple(points), left_out=left_out)


def _cost(fit: tuple[float, Floats]) -> float:
    return fit[0]


def _terms(exponents: Floats, logs: Floats) -> Floats:
    """(..., 4) terms of the law without their scales, at (3, ...) logarithms of n, t and v."""
    (alpha, beta, gamma, delta, kappa), (n, t, v) = exponents, logs
    powers = [0 * n, -alpha * n, -beta * t, kappa * n + delta * t - gamma * v]
    terms: Floats = np.exp(np.stack(powers, axis=-1))
    return terms


def _start(exponents: Floats, logs: Floats, losses: Floats) -> tuple[float, Floats]:
    """With fixed exponents the law is linear: its relative error, and all its values."""
    scales, error = nnls(_terms(exponents, logs) / losses[:, None], np.ones_like(losses))
    return error, np.concatenate([np.maximum(scales, 1e-4), exponents])


def _refined(start: Floats, logs: Floats, losses: Floats) -> tuple[float, Floats]:
    n, t, v = logs

    def residuals(values: Floats) -> Floats:
        found: Floats = np.log(_terms(values[4:], logs) @ values[:4] / losses)
        return found

    def jacobian(values: Floats) -> Floats:
        terms = _terms(values[4:], logs)
        _, size, length, gap = (terms * values[:4]).T
        slopes = np.column_stack([terms, -n * size, -t * length, -v * gap, t * gap, n * gap])
        found: Floats = slopes / (terms @ values[:4])[:, None]
        return found

    bounds = (0, [np.inf] * len(SCALES) + [LARGEST_EXPONENT] * len(EXPONENTS))
    fit = least_squares(residuals, start, jacobian, bounds, loss="soft_l1", f_scale=OUTLIER)
    return fit.cost, fit.x
