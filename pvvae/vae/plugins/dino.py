"""The DINO perceptual loss, as used by ViTok-v2."""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from arch.interface import DEFAULT_MODEL, FrozenFeatures
from arch.ranges import Length, Weight
from arch.registry import register
from pvvae.vae.plugins.interface import Draws, PixelLossConfig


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
