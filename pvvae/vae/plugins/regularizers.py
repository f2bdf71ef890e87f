"""The shipped regularizers that need no pretrained network."""

from dataclasses import dataclass
from typing import Annotated, Literal

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor

from arch.interface import LatentFacts
from arch.ranges import Positive, Range, Share
from arch.registry import register
from pvvae.vae.plugins.interface import (
    DecoderInput,
    Draws,
    Encoded,
    Grid,
    LatentLossConfig,
    Regularizer,
    RegularizerConfig,
)

# --- Latent noise (l-DeTok, RAE)

NOISE_SCALES = {"interpolate": 3.0, "add": 0.8}


@register(RegularizerConfig, "latent_noise")
@dataclass(frozen=True, kw_only=True)
class LatentNoiseConfig(RegularizerConfig):
    """Decode noisy latents, with a noise level u ~ U(0, 1) for each clip. Pads stay clean."""

    mode: Literal["interpolate", "add"] = "interpolate"
    """How noise is applied to the latent z, at a uniformly random level u: interpolate gives (1 -
    u) z + u noise, as in l-DeTok, and add gives z + u noise, as in RAE."""
    scale: Positive | None = None
    """Standard deviation of the noise; null is 3.0 to interpolate and 0.8 to add."""

    def build(self, latents: LatentFacts) -> Regularizer:
        return LatentNoise(self)


class LatentNoise(Regularizer):
    def __init__(self, config: LatentNoiseConfig) -> None:
        super().__init__()
        self.adds = config.mode == "add"
        self.scale = config.scale or NOISE_SCALES[config.mode]

    def transform(self, inputs: DecoderInput, draws: Draws) -> DecoderInput:
        z = inputs.z
        level = draws.named("level").uniform(1, 1, 1, 1, device=z.device) * inputs.kept
        noise = self.scale * draws.normal(*z.shape[1:], device=z.device)
        return inputs._replace(z=z + level * (noise if self.adds else noise - z))


# --- Local correlation (SSVAE)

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
    """SSVAE's local correlation loss, standardised per clip so that batching has no effect."""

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


# --- Scale equivariance (EQ-VAE)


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
