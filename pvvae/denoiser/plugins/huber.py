"""The Huber loss of the velocity, which counts large errors less than the squared error does."""

from dataclasses import dataclass

import torch.nn.functional as F
from torch import Tensor

from arch.ranges import Positive
from arch.registry import register
from pvvae.denoiser.plugins.interface import LossTermConfig, Prediction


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
