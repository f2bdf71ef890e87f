"""The scaling law L(D) = E + A (D / D0)^-β, fitted by variable projection.

The one exponent is searched over a grid and then ever closer around its best point, for a thousand
redrawn samples at once. Residuals are relative: a loss is weighted by one over its mean.
"""

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from pvvae.metrics.power_sums import best_scales

Floats = NDArray[np.float64]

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
