"""Local correlation regularization (SSVAE): neighbouring latents should be alike."""

from dataclasses import dataclass
from typing import Annotated

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor

from arch.interface import LatentFacts
from arch.ranges import Range, Share
from arch.registry import register
from pvvae.vae.plugins.interface import (
    Draws,
    Encoded,
    Grid,
    LatentLossConfig,
    Regularizer,
    RegularizerConfig,
)

EPSILON = 1e-6


@register(RegularizerConfig, "local_correlation")
@dataclass(frozen=True, kw_only=True)
class LocalCorrelationConfig(LatentLossConfig):
    """Raise the mean Pearson correlation of the latents within small windows (SSVAE)."""

    threshold: Share = 0.75
    """The loss is zero above this correlation."""
    window: Annotated[int, Range(2, 64)] = 2
    """Side length, in latent positions, of the windows in which correlation is measured; they span
    space and, after the first latent frame, time."""

    def build(self, latents: LatentFacts) -> Regularizer:
        return LocalCorrelation(self)

    def check(self, grid: Grid) -> None:
        if max(grid.height, grid.width) <= self.window:
            # Standardised cells sum to zero, so those of a whole frame cannot all be alike.
            raise ValueError(
                "one window covers the whole frame; use frames larger than "
                f"{self.window * grid.stride.space} pixels"
            )


class LocalCorrelation(Regularizer):
    """Channels are standardised per clip, so that the loss does not depend on the batching."""

    def __init__(self, config: LocalCorrelationConfig) -> None:
        super().__init__()
        self.config = config

    def loss(self, encoded: Encoded, draws: Draws) -> Tensor:
        z, kept = encoded.mean.float(), encoded.kept
        with torch.no_grad():
            share = kept / kept.sum((2, 3, 4), keepdim=True)
            mean = (z * share).sum((2, 3, 4), keepdim=True)
            std = ((z - mean).square() * share).sum((2, 3, 4), keepdim=True).sqrt()
        z = (z - mean) / (std + EPSILON)
        unit = F.normalize(z - z.mean(1, keepdim=True), dim=1, eps=EPSILON) * kept
        sums, pairs = self._pair_sums(unit), self._pair_sums(kept)
        parts = (pairs > 0).sum(1)
        correlation = (sums / pairs.clamp(min=1)).sum(1) / parts.clamp(min=1)
        return F.relu(self.config.threshold - correlation) * (parts > 0)

    def _pair_sums(self, cells: Tensor) -> Tensor:
        """Sums (B, 2) of dot products within windows: of the first group, and of the others."""
        n = self.config.window
        groups, height, width = cells.shape[2:]
        # Zeros before the first group give it windows of its own.
        cells = F.pad(cells, (0, -width % n, 0, -height % n, n - 1, (1 - groups) % n))
        windows = rearrange(cells, "b c (t i) (h j) (w k) -> b t (c h w) (i j k)", i=n, j=n, k=n)
        sums = (windows.sum(3).square() - windows.square().sum(3)).sum(2)
        return torch.stack([sums[:, 0], sums[:, 1:].sum(1)], dim=1)
