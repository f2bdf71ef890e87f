"""Pixel losses beyond Eq. 1: a log error that follows PSNR, and ViTok-v2's DINO perceptual loss."""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from arch.interface import DEFAULT_MODEL, FrozenFeatures
from arch.ranges import Length, Positive, Weight
from arch.registry import register
from pvvae.vae.plugins.interface import Draws, PixelLossConfig


@register(PixelLossConfig, "log_error")
@dataclass(frozen=True, kw_only=True)
class LogErrorConfig(PixelLossConfig):
    """Mean of log(1 + MSE / floor) over frames, so that a few hard frames do not dominate."""

    weight: Weight = 0.15
    """Factor on this loss. Ours: at 25 dB it pulls like the MSE at weight 10."""
    floor: Positive = 0.002
    """Constant in the per-frame loss log(1 + MSE / ``floor``); below this MSE, a frame's weight
    stops growing. Ours: 33 dB, for pixels in [-1, 1]."""

    def build(self) -> nn.Module:
        return LogError(self.floor)


class LogError(nn.Module):
    def __init__(self, floor: float) -> None:
        super().__init__()
        self.floor = floor

    def forward(self, recon: Tensor, target: Tensor, draws: Draws) -> Tensor:
        # Dividing after the sum leaves one pass over the pixels for the backward pass.
        errors = F.mse_loss(recon, target, reduction="none").sum((3, 4)).sum(1)
        errors = errors / recon[0, :, 0].numel()
        return torch.log1p(errors / self.floor).mean(1)


@register(PixelLossConfig, "dino")
@dataclass(frozen=True, kw_only=True)
class DinoConfig(PixelLossConfig):
    """Mean squared difference of unit-length tokens, over all layers of a frozen network."""

    weight: Weight = 250.0
    """Factor on this loss. Published recipes use 250 to 500 beside an L1 loss."""
    model: str = DEFAULT_MODEL
    """Hub name or folder of a vision Transformer."""
    frames: Length | None = None
    """Number of random frames of each clip that are compared; null is all."""

    def build(self) -> nn.Module:
        return DinoLoss(self)


class DinoLoss(nn.Module):
    def __init__(self, config: DinoConfig) -> None:
        super().__init__()
        self.frames = config.frames
        self.features = FrozenFeatures(config.model)

    def forward(self, recon: Tensor, target: Tensor, draws: Draws) -> Tensor:
        clips, _, frames, *size = target.shape
        rows, columns = (max(1, round(side / self.features.patch)) for side in size)
        chosen = draws.uniform(frames, device=target.device).argsort(1)[:, : self.frames]
        clip = torch.arange(clips, device=target.device)[:, None]

        def tokens(x: Tensor) -> list[Tensor]:
            images = x.transpose(1, 2)[clip, chosen].flatten(0, 1)
            return [F.normalize(t, dim=2) for t in self.features.layers(images, rows, columns)]

        pairs = zip(tokens(target.detach()), tokens(recon), strict=True)
        return torch.stack([(a - b).square().reshape(clips, -1).mean(1) for a, b in pairs]).mean(0)
