"""A mask that also pads random latent cells, whose pixels the encoder has seen (SSVAE)."""

from dataclasses import dataclass

from arch.ranges import Share
from arch.registry import register
from pvvae.model import LatentMask
from pvvae.vae.plugins import Draws, Grid, MaskingConfig
from pvvae.vae.plugins.masking import FutureConfig


@register(MaskingConfig, "padded_cells")
@dataclass(frozen=True, kw_only=True)
class PaddedCells(FutureConfig):
    """The paper's mask, and in half of the clips a uniform share of the other cells."""

    max_ratio: Share = 0.75

    def draw(self, grid: Grid, draws: Draws) -> LatentMask:
        ratio = self.max_ratio * (2 * draws.named("ratio").uniform(1, 1, 1) - 1)
        chance = draws.named("cells").uniform(*grid[:3])
        kept = chance >= ratio
        kept[:, 0] |= chance[:, 0] == chance[:, 0].amax((1, 2), keepdim=True)
        return super().draw(grid, draws)._replace(kept=kept)
