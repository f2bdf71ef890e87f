"""Equivariance (EQ-VAE): scaled and rotated latents decode to the scaled and rotated clip."""

from dataclasses import dataclass
from typing import Annotated

import torch
import torch.nn.functional as F
from torch import Tensor

from arch.interface import LatentFacts
from arch.ranges import Range, Share
from arch.registry import register
from pvvae.vae.plugins.interface import DecoderInput, Draws, Grid, Regularizer, RegularizerConfig


@register(RegularizerConfig, "scale_equivariance")
@dataclass(frozen=True, kw_only=True)
class ScaleEquivarianceConfig(RegularizerConfig):
    """Shrink and rotate latents and target alike, with one draw for each step (EQ-VAE)."""

    probability: Share = 0.5
    """Share of the steps that are transformed."""
    min_scale: Annotated[float, Range(0.0, 1.0, above=True)] = 0.25
    """The scale is uniform between this and 1; sizes are rounded down to whole latent cells."""
    rotate: bool = True
    """Also rotate by 90, 180 or 270 degrees."""

    def build(self, latents: LatentFacts) -> Regularizer:
        return ScaleEquivariance(self, latents.stride.space)

    def smallest(self, grid: Grid) -> Grid:
        height, width = (_scaled(side, self.min_scale) for side in (grid.height, grid.width))
        return grid._replace(height=height, width=width)


class ScaleEquivariance(Regularizer):
    def __init__(self, config: ScaleEquivarianceConfig, stride: int) -> None:
        super().__init__()
        self.config, self.stride = config, stride

    def transform(self, inputs: DecoderInput, draws: Draws) -> DecoderInput:
        config = self.config
        chance, size, angle = torch.rand(3, generator=draws.per_step()).tolist()
        if inputs.z.is_meta or chance >= config.probability:  # a plan must fit the full size
            return inputs
        scale = config.min_scale + size * (1 - config.min_scale)
        height, width = (_scaled(side, scale) for side in inputs.z.shape[3:])
        turns = 1 + int(3 * angle) if config.rotate else 0

        def warp(x: Tensor, unit: int = 1) -> Tensor:
            small = F.interpolate(x.flatten(1, 2), (height * unit, width * unit), mode="bilinear")
            return small.reshape(*x.shape[:3], *small.shape[2:]).rot90(turns, (3, 4)).contiguous()

        z, target, kept, known = inputs
        return DecoderInput(warp(z), warp(target, self.stride), warp(kept), warp(known))


def _scaled(cells: int, scale: float) -> int:
    return max(1, int(cells * scale))
