"""How sharply a clip's path through the latent space turns."""

from dataclasses import dataclass

import torch.nn.functional as F
from einops import rearrange
from torch import Tensor

from arch.registry import register
from pvvae.metrics.plugins import MetricConfig, ScoredClip


@register(MetricConfig, "latent_curvature")
@dataclass(frozen=True, kw_only=True)
class LatentCurvatureConfig(MetricConfig):
    """The mean angle between successive steps from one latent frame to the next.

    A straight path has 0 degrees, and independent frames have 120. A step of length zero has 90.
    """

    label = "Latent curvature"
    unit = "degrees"
    better = "lower"
    needs = ("latents",)
    min_frames = 3

    def measure(self, clip: ScoredClip) -> Tensor:
        steps = rearrange(clip.latents, "b c t h w -> b t (c h w)").diff(dim=1)
        if steps.shape[1] < 2:
            raise ValueError("an angle needs three latent frames; use longer clips")
        cosines = F.cosine_similarity(steps[:, :-1], steps[:, 1:], dim=2)
        return cosines.clamp(-1, 1).acos().rad2deg().mean(dim=1)
