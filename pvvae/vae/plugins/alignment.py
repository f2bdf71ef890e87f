"""Alignment to a frozen pretrained network, of the latents (VA-VAE) or the decoder (VideoRAE)."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Annotated

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.interface import LatentFacts
from arch.ranges import Range, Share, Weight
from arch.registry import register
from pvvae.vae.plugins import (
    Decoded,
    Draws,
    Encoded,
    FeatureLossConfig,
    FrozenFeatures,
    Regularizer,
    RegularizerConfig,
)


@register(RegularizerConfig, "alignment")
@dataclass(frozen=True, kw_only=True)
class AlignmentConfig(FeatureLossConfig):
    """Match a learned projection of the latents, or of a decoder block, to pretrained features."""

    model: str = "facebook/dinov2-small"
    """Hub name or folder of an image model such as DINOv2, or of V-JEPA 2."""
    cosine_margin: Share = 0.5
    """Cosine distance between a latent and its feature that is not penalised."""
    structure_margin: Share = 0.25
    """Margin below which differences between the latents' and the features' pairwise similarities
    within a frame are not penalised."""
    block: Annotated[int, Range(0, 1_000)] | None = field(
        default=None, metadata={"omit_default": True}
    )
    """The decoder's block to align, counted from 0; null aligns the latents. The margins apply only
    to the latents."""
    weight_pooled: Weight = field(default=0.2, metadata={"omit_default": True})
    """With ``block``, the weight of the distance between the clip's mean features (VideoRAE)."""

    @property
    def reads_decoder(self) -> bool:
        return self.block is not None

    def build_loss(self, widths: Sequence[int]) -> nn.Module:
        return DecoderAlignment(self, widths[0])

    def build(self, latents: LatentFacts) -> Regularizer:
        return Alignment(self, latents)


class Alignment(Regularizer):
    def __init__(self, config: AlignmentConfig, latents: LatentFacts) -> None:
        super().__init__()
        self.config, self.stride = config, latents.stride.time
        self.features = FrozenFeatures(config.model, video=True)
        self.projection = nn.Linear(latents.channels, self.features.width, bias=False)

    def loss(self, encoded: Encoded, draws: Draws) -> Tensor:
        clips, _, groups, height, width = encoded.z.shape
        # A video model sees the whole clip, so its features do not depend on what was dropped.
        length = (encoded.x.shape[2] - 1) // self.stride + 1 if self.features.tubelet else groups
        x = encoded.x[:, :, : 1 + (length - 1) * self.stride].float()
        with torch.no_grad():
            wanted = self.features.on_grid(x, (length, height, width))[:, :, :groups]
        theirs = F.normalize(rearrange(wanted, "b d t h w -> (b t) (h w) d"), dim=2)
        z = rearrange(encoded.z, "b c t h w -> (b t) (h w) c")
        ours = F.normalize(self.projection(z).float(), dim=2)
        cosine = F.relu(1 - self.config.cosine_margin - (ours * theirs).sum(2))
        difference = ours @ ours.mT - theirs @ theirs.mT
        structure = F.relu(difference.abs() - self.config.structure_margin)

        def mean(values: Tensor, weights: Tensor) -> Tensor:
            return (values * weights).reshape(clips, -1).sum(1) / weights.reshape(clips, -1).sum(1)

        kept = encoded.kept.reshape(clips * groups, -1)
        return mean(cosine, kept) + mean(structure, kept[:, :, None] * kept[:, None])


class DecoderAlignment(nn.Module):
    """Cosine distance between decoder and pretrained features at all cells, even predicted ones."""

    def __init__(self, config: AlignmentConfig, width: int) -> None:
        super().__init__()
        self.weight_pooled = config.weight_pooled
        self.frozen = FrozenFeatures(config.model, video=True)
        self.projection = nn.Sequential(
            nn.Linear(width, 2 * width), nn.GELU(), nn.Linear(2 * width, self.frozen.width)
        )

    def forward(self, features: Sequence[Tensor], decoded: Decoded) -> Tensor:
        theirs = self.frozen.on_grid(decoded.pixels, features[0].shape[2:]).flatten(2)
        ours = self.projection(features[0].flatten(2).mT).mT.float()
        pooled = 1 - F.cosine_similarity(ours.mean(2), theirs.mean(2))
        return 1 - F.cosine_similarity(ours, theirs).mean(1) + self.weight_pooled * pooled
