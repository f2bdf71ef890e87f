"""The denoiser's optional loss terms: the Huber loss, and REPA (Yu et al. 2024)."""

from collections.abc import Sequence
from dataclasses import dataclass

import torch.nn.functional as F
from torch import Tensor, nn

from arch.interface import FrozenFeatures
from arch.ranges import Channels, Positive, Weight
from arch.registry import register
from pvvae.denoiser.plugins.interface import FeatureTermConfig, LossTermConfig, Prediction


@register(LossTermConfig, "huber")
@dataclass(frozen=True, kw_only=True)
class HuberConfig(LossTermConfig):
    """The squared error of the velocity up to ``delta``, and linear beyond it."""

    delta: Positive = 1.0
    """Error at which the loss becomes linear. Ours: the deviation of the normalised latents."""

    def loss(self, prediction: Prediction) -> Tensor:
        velocity, target = prediction.velocity, prediction.target
        halves = F.huber_loss(velocity, target, reduction="none", delta=self.delta)
        return 2 * prediction.mean(halves)


@register(LossTermConfig, "repa")
@dataclass(frozen=True, kw_only=True)
class RepaConfig(FeatureTermConfig):
    """The cosine distance between a projection of a block and features of the clean pixels."""

    needs_pixels = True

    weight: Weight = 0.5
    """Factor on this loss; the default is REPA's."""
    model: str = "facebook/dinov2-small"
    """Hub name or folder of an image model such as DINOv2, or of V-JEPA 2."""
    hidden: Channels | None = None
    """Width of the projection's two hidden layers; null is twice the denoiser's, up to REPA's
    2,048."""

    def build_loss(self, widths: Sequence[int]) -> nn.Module:
        return Repa(self, widths[0])


class Repa(nn.Module):
    def __init__(self, config: RepaConfig, width: int) -> None:
        super().__init__()
        self.frozen = FrozenFeatures(config.model, video=True)
        hidden = config.hidden or min(2 * width, 2048)
        self.projection = nn.Sequential(
            *(nn.Linear(width, hidden), nn.SiLU(), nn.Linear(hidden, hidden), nn.SiLU()),
            nn.Linear(hidden, self.frozen.width),
        )

    def forward(self, features: Sequence[Tensor], prediction: Prediction) -> Tensor:
        assert prediction.pixels is not None
        wanted = self.frozen.on_grid(prediction.pixels, features[0].shape[2:])
        projected = self.projection(features[0].movedim(1, -1)).movedim(-1, 1).float()
        return prediction.mean(1 - F.cosine_similarity(projected, wanted)[:, None])
