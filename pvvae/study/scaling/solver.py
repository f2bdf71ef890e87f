"""Fitting a sum of powers, which is the form of every scaling law here.

With its exponents fixed, such a law is linear in its scales, so those are solved for at a whole
grid of exponents at once (variable projection; Golub and Pereyra, 1973). The best points of the
grid can then be refined under a robust loss.
"""

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Literal

import numpy as np
from numpy.typing import NDArray
from scipy.optimize import least_squares

Floats = NDArray[np.float64]
Rows = NDArray[np.bool_]

LEVEL = 0.9
"""Confidence level of every interval of a scaling law; 90% is customary for them."""
LARGEST_EXPONENT = 3.0
"""The upper bound on fitted exponents. Ours: published exponents are below 1."""
STARTS = 4
"""The number of best grid points from which the optimiser is started. Ours."""
DIVERGED, DEVIATIONS = 0.1, 6.0
"""A run has diverged if the logarithm of its loss exceeds the law's by both this much and this many
robust standard deviations. Ours."""
NORMAL_MAD = 0.6745
RIDGE = 1e-14
"""Keeps the normal equations solvable where two terms are equal."""


def best_scales(terms: Floats, losses: Floats) -> tuple[Floats, Floats]:
    """Non-negative least squares, for a batch of problems with few terms.

    Args:
        terms: (..., K, n) values of K terms at n runs.
        losses: (..., n); the leading axes broadcast. Weigh runs by multiplying both.

    Returns:
        The scales (..., K), and the sum of squared residuals (...).
    """
    count, shape = terms.shape[-2], np.broadcast_shapes(terms.shape[:-2], losses.shape[:-1])
    best, lowest = np.zeros((*shape, count)), np.full(shape, np.inf)
    for size in range(1, count + 1):
        for active in map(list, itertools.combinations(range(count), size)):
            some = terms[..., active, :]
            gram = np.einsum("...in,...jn->...ij", some, some) * (1 + RIDGE * np.eye(size))
            scales = _solve(gram, np.einsum("...in,...n->...i", some, losses))
            left = losses - np.einsum("...i,...in->...n", scales, some)
            cost = np.einsum("...n,...n->...", left, left)
            better = (cost < lowest) & (scales >= 0).all(axis=-1)
            np.copyto(best, scales @ np.eye(count)[active], where=better[..., None])
            np.copyto(lowest, cost, where=better)
    return best, lowest


def _solve(gram: Floats, right: Floats) -> Floats:
    if gram.shape[-1] == 1:
        return right / gram[..., 0]
    solution: Floats = np.einsum("...ij,...j->...i", np.linalg.inv(gram), right)
    return solution


@dataclass(frozen=True, kw_only=True)
class PowerSum:
    """The problem of fitting log L, where L = sum over k of scale k times exp(logs k . exponents).

    A law's values are its K scales followed by its J exponents. None is negative.
    """

    logs: Floats
    """(n, K, J): what multiplies each exponent in the logarithm of each term, at each run."""
    losses: Floats
    """The measured losses (n,), scaled to be near 1."""
    penalty: Literal["huber", "soft_l1"]
    knee: float
    """Residual beyond which the penalty is linear."""

    def of(self, rows: Rows) -> PowerSum:
        """The same problem for some of the runs."""
        return replace(self, logs=self.logs[rows], losses=self.losses[rows])

    def residuals(self, values: Floats) -> Floats:
        """(n,) logarithms of the law's losses over the measured ones."""
        scales, terms = self._parts(values)
        found: Floats = np.log(terms @ scales / self.losses)
        return found

    def jacobian(self, values: Floats) -> Floats:
        """(n, K + J) derivatives of the residuals."""
        scales, terms = self._parts(values)
        slopes = np.einsum("nk,nkj->nj", terms * scales, self.logs)
        found: Floats = np.hstack([terms, slopes]) / (terms @ scales)[:, None]
        return found

    def refined(self, start: Floats) -> tuple[float, Floats]:
        """The penalty and the values at the minimum near ``start``."""
        _, terms, exponents = self.logs.shape
        bounds = (0, [np.inf] * terms + [LARGEST_EXPONENT] * exponents)
        if self.penalty == "huber":  # which converges slowly far from the minimum
            start = replace(self, penalty="soft_l1", knee=10 * self.knee).refined(start)[1]
        found = least_squares(
            self.residuals, start, self.jacobian, bounds, loss=self.penalty, f_scale=self.knee
        )
        return found.cost, found.x

    def fit(self, grid: Sequence[Iterable[float]]) -> tuple[Floats, Rows]:
        """The best values, and the runs that they are fitted to: all that have not diverged.

        ``grid`` has the values of each exponent that are tried for a start.
        """
        values = self._search(grid)
        residuals = self.residuals(values)
        # A robust fit passes through as many runs as it has values, so those show no scatter.
        scatter = np.sort(abs(residuals))[len(values) :]
        deviation = np.median(scatter) / NORMAL_MAD if len(scatter) else np.inf
        kept: Rows = -residuals <= max(DIVERGED, DEVIATIONS * float(deviation))
        return values if kept.all() else self.of(kept)._search(grid), kept

    def _search(self, grid: Sequence[Iterable[float]]) -> Floats:
        tried = np.array(list(itertools.product(*grid)))
        terms = np.exp(np.einsum("nkj,gj->gkn", self.logs, tried)) / self.losses
        scales, costs = best_scales(terms, np.ones_like(self.losses))
        starts = np.hstack([np.maximum(scales, 1e-4), tried])[costs.argsort(kind="stable")[:STARTS]]
        return min(map(self.refined, starts), key=lambda found: found[0])[1]

    def _parts(self, values: Floats) -> tuple[Floats, Floats]:
        count = self.logs.shape[1]
        return values[:count], np.exp(self.logs @ values[count:])
