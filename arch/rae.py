"""A VAE on a frozen pretrained encoder, which is also called a representation autoencoder (RAE).

A small trained projector maps the encoder's features to latents, and the decoder is that of the
paper's Transformer. The layout follows the variant of VideoRAE that keeps a grid of latents.
"""

import functools
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.interface import BackboneConfig
from arch.interop.features import FrozenFeatures, revision_of
from arch.latents import INITIAL_LOGVAR
from arch.layers.token_group import check_heads
from arch.layers.trunk import TransformerStack, linear
from arch.ranges import Channels, Range
from arch.registry import register
from arch.vit import ViT, ViTConfig


@register(BackboneConfig, "rae")
@dataclass(frozen=True, kw_only=True)
class RAEConfig(ViTConfig):
    """A frozen encoder, a projector of ``encoder_blocks`` blocks, and the Transformer's decoder."""

    model: str
    """Hub name or folder of the frozen encoder: V-JEPA 2, or an image model such as DINOv2."""

    revision: str | None = None
    """The commit of the hub's model, or the digest of the folder's weights; null finds it out. Runs
    and exports store this in place of the frozen weights."""

    feature_blocks: tuple[Annotated[int, Range(0, 1_000)], ...] | None = None
    """The frozen blocks, counted from 0, whose normalised outputs are averaged; null takes every
    second one after the first quarter, as VideoRAE does."""

    projector_width: Channels
    """Largest width of the projector, which is never wider than the decoder and has heads of the
    same size."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.patch_values is not None:
            raise ValueError("patch_values: the frozen encoder takes pixels; set it to null")
        if Path(self.model).is_dir():  # so that a run or an export finds it from any folder
            object.__setattr__(self, "model", str(Path(self.model).absolute()))
        object.__setattr__(self, "revision", revision_of(self.model, self.revision))

    @property
    def projector(self) -> RAEConfig:
        """This config with the width and the heads of the projector's blocks."""
        head = self.width // self.heads
        heads = max(1, min(self.heads, self.projector_width // head))
        return replace(self, width=heads * head, heads=heads)

    def build(self) -> RAE:
        return RAE(self)


class RAE(ViT):
    """The paper's Transformer, with :class:`Projector` as its encoder."""

    needs_tiles = True  # windows do not reach the frozen encoder

    def __init__(self, config: RAEConfig) -> None:
        projector = Projector(config)
        super().__init__(config, encoder=projector)
        self.causal = self.causal and not projector.features.tubelet
        self._projector_heads = config.projector.heads

    def check_sharing(self, processes: int) -> None:
        super().check_sharing(processes)
        check_heads(self._projector_heads, processes)


class Projector(nn.Module):
    """(B, 3, T, H, W) -> moments (B, 2c, t, h, w), through the frozen features."""

    def __init__(self, config: RAEConfig) -> None:
        super().__init__()
        self.patch, channels = config.patch, config.latent_channels
        self.features = _frozen(config.model, config.revision, torch.get_default_device())
        depth, width = self.features.depth, config.projector.width
        self.chosen = config.feature_blocks or tuple(range(max(depth - 2, 0), depth // 4 - 1, -2))
        if max(self.chosen) >= depth:
            raise ValueError(
                f"feature_blocks: {config.model} has the blocks 0 to {depth - 1}, got "
                f"{max(self.chosen)}; name some of those, or set it to null"
            )
        self.embed = linear(self.features.per_group(self.patch[0]) * self.features.width, width)
        self.trunk = TransformerStack(config.projector, blocks=config.encoder_blocks)
        self.moments = linear(width, 2 * channels)
        nn.init.constant_(self.moments.bias[channels:], INITIAL_LOGVAR)
        self.bottleneck = config.build_bottleneck(channels)

    def forward(self, x: Tensor, observed: Tensor | None = None) -> Tensor:
        features = self._observed_features(x, observed)
        # Models differ widely in the scale of their features.
        features = F.layer_norm(features, features.shape[-1:]).to(x.dtype)
        tokens = self.embed(rearrange(features, "b t n h w d -> b t h w (n d)"))
        moments = self.moments(self.trunk(tokens, observed))
        out: Tensor = self.bottleneck(rearrange(moments, "b t h w c -> b c t h w"))
        return out

    def _observed_features(self, x: Tensor, observed: Tensor | None) -> Tensor:
        """Features (B, t, n, h, w, D), of which the observed ones depend on no later frame."""
        time, space, _ = self.patch
        rows, columns = x.shape[3] // space, x.shape[4] // space
        encode = functools.partial(
            self.features.groups, stride=time, rows=rows, columns=columns, blocks=self.chosen
        )
        if observed is None or not self.features.tubelet or x.is_meta:
            return encode(x)
        # A video model attends to all frames that it is given, so each clip is cut first.
        groups, clips = 1 + (x.shape[2] - 1) // time, []
        for clip, seen in zip(x, observed.tolist(), strict=True):
            known = encode(clip[None, :, : 1 + (seen - 1) * time])
            clips.append(F.pad(known, (0, 0) * 4 + (0, groups - seen)))
        return torch.cat(clips)


@functools.lru_cache(maxsize=2)
def _frozen(model: str, revision: str | None, device: torch.device) -> FrozenFeatures:
    """Load the frozen encoder once per process. ``device`` caches meta-device copies separately."""
    with torch.random.fork_rng(devices=[]):  # or the VAE's weights would depend on the cache
        return FrozenFeatures(model, video=True, revision=revision)
