"""Alignment of latents to a frozen pretrained network: the VF loss of VA-VAE."""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.interface import LatentFacts
from arch.ranges import Share
from arch.registry import register
from pvvae.vae.plugins.features import DEFAULT_MODEL, FrozenFeatures
from pvvae.vae.plugins.interface import (
    Draws,
    Encoded,
    LatentLossConfig,
    Regularizer,
    RegularizerConfig,
)


@register(RegularizerConfig, "alignment")
@dataclass(frozen=True, kw_only=True)
class AlignmentConfig(LatentLossConfig):
    """Match a learned projection of each group to the features of its last frame (VA-VAE)."""

    model: str = DEFAULT_MODEL
    """Hub name or folder of a vision Transformer."""
    cosine_margin: Share = 0.5
    """Cosine distance between a latent and its feature that is not penalised."""
    structure_margin: Share = 0.25
    """Margin below which differences between the latents' and the features' pairwise similarities
    within a frame are not penalised."""

    def build(self, latents: LatentFacts) -> Regularizer:
        return Alignment(self, latents)


class Alignment(Regularizer):
    def __init__(self, config: AlignmentConfig, latents: LatentFacts) -> None:
        super().__init__()
        self.config, self.stride = config, latents.stride.time
        self.features = FrozenFeatures(config.model)
        self.projection = nn.Linear(latents.channels, self.features.width, bias=False)

    def loss(self, encoded: Encoded, draws: Draws) -> Tensor:
        clips, _, groups, height, width = encoded.z.shape
        frames = encoded.x[:, :, :: self.stride][:, :, :groups].transpose(1, 2).flatten(0, 1)
        with torch.no_grad():
            theirs = F.normalize(self.features.patches(frames, height, width), dim=2)
        z = rearrange(encoded.z, "b c t h w -> (b t) (h w) c")
        ours = F.normalize(self.projection(z).float(), dim=2)
        cosine = F.relu(1 - self.config.cosine_margin - (ours * theirs).sum(2))
        difference = ours @ ours.mT - theirs @ theirs.mT
        structure = F.relu(difference.abs() - self.config.structure_margin)

        def mean(values: Tensor, weights: Tensor) -> Tensor:
            return (values * weights).reshape(clips, -1).sum(1) / weights.reshape(clips, -1).sum(1)

        kept = encoded.kept.reshape(clips * groups, -1)
        return mean(cosine, kept) + mean(structure, kept[:, :, None] * kept[:, None])
