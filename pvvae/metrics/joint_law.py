"""The joint scaling law L(N, D) = E + A N^-alpha + B D^-beta, over model size N and data D.

It is fitted by a Huber loss on the logarithm of L, as in Hoffmann et al. (arXiv 2203.15556) and its
replication by Besiroglu et al. (arXiv 2404.10102).
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import ArrayLike
from scipy.special import ndtr, stdtrit

from pvvae.metrics.power_sums import Floats, PowerSum

HUBER = 1e-3
"""Residual of the logarithm beyond which the loss is linear, as in both papers."""
LEVEL = 0.9
JOINT_GRID = np.geomspace(0.03, 2.0, 12)
"""Exponents that are tried for a start. Ours."""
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
    """The law of more than ``PARAMETERS`` runs; all values are positive."""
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
