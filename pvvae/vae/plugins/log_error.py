"""A pixel loss that follows PSNR: the logarithm of each frame's squared error."""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from arch.ranges import Positive, Weight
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
