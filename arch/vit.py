"""The Transformer backbone: patches of 4 x 16 x 16 pixels, 12 + 12 blocks, 1.2B parameters.

Source: "Video Generation with Predictive Latents", section 5 and Table 7: a plain Transformer over
4 x 16 x 16 patches, encoder and decoder of 12 layers each, 16 heads of 128, pixel-shuffle output.
The paper does not say how the first frame becomes a group, nor whether attention is causal; both
choices here are ours, and ``attention`` offers the two readings of the second.

The keys ``spatial_window`` and ``head`` are our additions, and the backbone ``vit_plus`` has both.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Literal

import torch
from einops import rearrange
from torch import Tensor, nn

from arch.interface import (
    Backbone,
    BackboneConfig,
    LatentFacts,
    Posterior,
    Stride,
    Tap,
    WithBottleneck,
)
from arch.latents import INITIAL_LOGVAR, repeat_first
from arch.layers.attention import Call, explained
from arch.layers.cell_head import BlendedSquares, CellMixer, join_groups, repeat_first_rows
from arch.layers.cosines import PatchCosines
from arch.layers.streaming import Past, Stream, check_chunk
from arch.layers.token_group import TokenGroup, check_heads
from arch.layers.trunk import SelfAttention, TransformerStack, TrunkConfig, linear
from arch.ranges import Cells, Depth, Pixels
from arch.registry import register

COSINES_LOGVAR = -7.0
"""Initial log-variance with ``patch_values: cosines``. Our choice: posterior noise (42 dB) then
costs less than dropping the coefficients that do not fit into the latent (35 dB with 48 of 768)."""


@register(BackboneConfig, "vit")
@dataclass(frozen=True, kw_only=True)
class ViTConfig(WithBottleneck, BackboneConfig, TrunkConfig):
    """The Transformer VAE: patch embedding, pre-norm blocks, a linear map, and the reverse."""

    patch: tuple[Cells, Cells, Cells]
    """Patch size as [frames, height, width], which is also the compression factor; height and width
    must be equal."""

    encoder_blocks: Depth
    """Transformer blocks of the encoder."""

    decoder_blocks: Depth
    """Transformer blocks of the decoder."""

    patch_values: Literal["cosines"] | None = None
    """Representation of a patch at the network's input and output: ``cosines`` uses the ``width``
    strongest coefficients of its cosine transform, and null uses raw pixels, as in the paper. With
    cosines a fresh network rebuilds a clip already, as well as its latent's channels can hold it,
    and training goes on from there."""

    spatial_window: Pixels | tuple[Pixels, Pixels] | None = field(
        default=None, metadata={"omit_default": True}
    )
    """Side in pixels, or [height, width], of the window that a token attends to; null is the whole
    frame, as in the paper. If it is no larger than the training crops, no frame needs tiles."""

    head: Literal["linear", "cells"] = field(default="linear", metadata={"omit_default": True})
    """The decoder's last layers: ``linear`` is the paper's pixel shuffle, and ``cells`` is our head
    without seams."""

    def __post_init__(self) -> None:
        """Check that patches are square, in addition to the checks of :class:`TrunkConfig`.

        Raises:
            ValueError: naming the key.
        """
        super().__post_init__()
        if self.patch[1] != self.patch[2]:
            raise ValueError(f"patch: height and width must be equal, got {self.patch}")
        if self.spatial_window is not None:
            _in_tokens(self.spatial_window, patch=self.patch[1])
        if self.head == "cells" and self.patch_values is not None:
            raise ValueError("head: cells paints pixels, and no cosines; set patch_values to null")
        most = min(self.width - 1, 3 * _pixels(self.patch))
        if self.patch_values == "cosines" and self.latent_channels > most:
            raise ValueError(
                f"latent_channels: at most {most} with patch_values: cosines, width: {self.width} "
                f"and patch: {self.patch}, got {self.latent_channels}"
            )

    @classmethod
    def keys_for_latent(cls, latent: LatentFacts, plain: Mapping[str, Any]) -> dict[str, Any]:
        time, space = latent.stride
        return super().keys_for_latent(latent, plain) | {"patch": [time, space, space]}

    def portable(self) -> ViTConfig:
        return replace(self, attention_backend="auto")

    def with_windows(self, size: tuple[int, int]) -> ViTConfig:
        return replace(self, spatial_window=size)

    def can_start_from(self, source: BackboneConfig, *, same_latents: bool) -> bool:
        """A trained Transformer can get another head, and other windows if its encoder trains."""
        is_same_kind = source.name == self.name or {source.name, self.name} == {"vit", "vit_plus"}
        free = dict.fromkeys(
            ["attention_backend", "head", *["spatial_window"] * (not same_latents)]
        )
        return is_same_kind and vars(source) | free == vars(self) | free

    def build(self) -> ViT:
        return ViT(self)


@register(BackboneConfig, "vit_plus")
@dataclass(frozen=True, kw_only=True)
class ViTPlusConfig(ViTConfig):
    """Our design: the Transformer with attention in spatial windows, and a head without seams."""

    spatial_window: Pixels | tuple[Pixels, Pixels] | None = field()
    """Side in pixels, or [height, width], of the window that a token attends to."""

    head: Literal["linear", "cells"] = "cells"
    """The decoder's last layers, as for ``vit``."""


class ViT(Backbone):
    """A Transformer VAE whose tokens each cover one spatial patch of a group of frames.

    Source: section 5. The first frame is repeated on input and its group is averaged on output, so
    it shares the patch embedding and the head with all other frames. An image is then a static
    clip, and image pretraining trains every weight.
    """

    attends_globally = True

    def __init__(self, config: ViTConfig, *, encoder: Any = None) -> None:
        """Build the VAE. A custom ``encoder`` replaces the paper's, and must have a ``trunk``."""
        super().__init__()
        self.stride = Stride(time=config.patch[0], space=config.patch[1])
        self.latent_channels = config.latent_channels
        self.causal = config.attention == "block_causal"
        self.heads = config.heads
        self.head_dim = config.width // config.heads
        self.backend = config.attention_backend
        self.encoder: Encoder = encoder or Encoder(config)
        self.decoder: Decoder = Decoder(config)
        if config.spatial_window is not None:
            self.use_windows(config.spatial_window)

    @property
    def head(self) -> nn.Module:  # type: ignore[override]
        return self.decoder.head

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The Transformer blocks."""
        return (*self.encoder.trunk.blocks, *self.decoder.trunk.blocks)

    def hidden_taps(self) -> tuple[Tap, ...]:
        trunk = self.decoder.trunk

        def on_grid(tokens: Tensor, grid: Sequence[int]) -> Tensor:
            t, h, w = grid
            whole = trunk.sequence.gather(tokens, dim=1, length=t * h * w)
            return rearrange(whole, "b (t h w) d -> b d t h w", t=t, h=h)

        return tuple(Tap(block, self.heads * self.head_dim, on_grid) for block in trunk.blocks)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        """Posterior of every group; full attention hides the tokens of unobserved groups."""
        self.latent_frames(x.shape[2])
        self.check_size(*x.shape[3:])
        return Posterior.from_moments(self.encoder(x, None if self.causal else observed))

    def decode(self, z: Tensor) -> Tensor:
        out: Tensor = self.decoder(z)
        return out

    def encode_packed(
        self, clips: Sequence[Tensor], observed: Sequence[Tensor] | None = None
    ) -> list[Posterior]:
        """Encode clips of several lengths and resolutions in one pass.

        Their tokens are packed into one sequence without padding, and no clip attends to another.
        Every layer runs once on that sequence. Attention does too if its kernel supports packing
        (flash-attn, xformers, flex); torch's SDPA runs clip by clip.

        Args:
            clips: pixels (B, 3, T, H, W) each; clips of one tensor are of one size.
            observed: for each tensor, the number (B,) of leading groups that may be attended to.
        """
        for x in clips:
            self.latent_frames(x.shape[2])
            self.check_size(*x.shape[3:])
        return [Posterior.from_moments(m) for m in self.encoder.packed(clips, observed)]

    def decode_packed(self, latents: Sequence[Tensor]) -> list[Tensor]:
        """Decode latents (B, c, t, h, w) of several sizes in one pass."""
        return self.decoder.packed(latents)

    def look_back(self, frames: int) -> None:
        groups = 1 + (frames - 1) // self.stride.time
        for module in self.modules():
            if isinstance(module, TransformerStack | SelfAttention):
                module.window = min(groups, module.window or groups)

    def use_windows(self, size: int | tuple[int, int]) -> None:
        h, w = _in_tokens(size, patch=self.stride.space)
        self.spatial_window = h * self.stride.space, w * self.stride.space
        for module in self.modules():
            if isinstance(module, TransformerStack):
                module.spatial_window = h, w

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str:
        return explained(self.backend, Call.on(device, dtype, self.head_dim, learns=True))

    def check_sharing(self, processes: int) -> None:
        check_heads(self.heads, processes)

    def share(self, sequence: TokenGroup) -> None:
        """Sequence parallelism: embedding and head see all tokens, the blocks only a shard."""
        super().share(sequence)
        for module in self.modules():
            if isinstance(module, TransformerStack | SelfAttention):
                module.sequence = sequence


class Encoder(Stream, nn.Module):
    """(B, 3, T, H, W) -> moments (B, 2c, t, h, w)."""

    def __init__(self, config: ViTConfig) -> None:
        super().__init__()
        self.patch = config.patch
        self.cosines = _cosines(config)
        self.embed = linear(_values(config), config.width)
        self.trunk = TransformerStack(
            config, blocks=config.encoder_blocks, has_norm=self.cosines is None
        )
        self.moments = linear(config.width, 2 * config.latent_channels)
        nn.init.constant_(self.moments.bias[config.latent_channels :], INITIAL_LOGVAR)
        if self.cosines is not None:
            _pass_on(self.embed)
            nn.init.eye_(self.moments.weight[: config.latent_channels])
            nn.init.constant_(self.moments.bias[config.latent_channels :], COSINES_LOGVAR)
        self.bottleneck = config.build_bottleneck(config.latent_channels)

    def forward(self, x: Tensor, observed: Tensor | None = None) -> Tensor:
        return self._moments(self.trunk(self._embed(x, first=True), observed))

    def packed(
        self, clips: Sequence[Tensor], observed: Sequence[Tensor] | None = None
    ) -> list[Tensor]:
        """Encode batches of clips of different sizes to posterior moments, in one pass."""
        tokens = self.trunk.packed([self._embed(x, first=True) for x in clips], observed)
        return [self._moments(part) for part in tokens]

    def stream(self, x: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        check_chunk(x.shape[2], stride=self.patch[0], first=past is None)
        tokens, past = self.trunk.stream(self._embed(x, first=past is None), past)
        return self._moments(tokens), past

    def _embed(self, x: Tensor, *, first: bool) -> Tensor:
        r, p, q = self.patch
        x = repeat_first(x, r - 1) if first else x  # the first group becomes p_t equal frames
        patches = rearrange(x, "b c (t r) (h p) (w q) -> b t h w (r p q c)", r=r, p=p, q=q)
        tokens: Tensor = self.embed(patches if self.cosines is None else self.cosines(patches))
        return tokens

    def _moments(self, tokens: Tensor) -> Tensor:
        moments: Tensor = self.bottleneck(rearrange(self.moments(tokens), "b t h w c -> b c t h w"))
        return moments


class Decoder(Stream, nn.Module):
    """(B, c, t, h, w) -> pixels (B, 3, T, H, W)."""

    def __init__(self, config: ViTConfig) -> None:
        super().__init__()
        self.embed = linear(config.latent_channels, config.width)
        cosines = _cosines(config)
        self.trunk = TransformerStack(
            config, blocks=config.decoder_blocks, has_norm=cosines is None
        )
        self.head: PixelShuffle | BlendedSquares
        if config.head == "cells":
            self.cells = cells = CellMixer(config.width, patch=config.patch[1])
            self.head = BlendedSquares(cells.channels, frames=config.patch[0], side=cells.side)
        else:
            self.head = PixelShuffle(config.width, patch=config.patch, cosines=cosines)
        if cosines is not None:
            _pass_on(self.embed)

    def forward(self, z: Tensor) -> Tensor:
        out: Tensor = self.head(self._for_head(self.trunk(self._embed(z), None)))
        return out

    def packed(self, latents: Sequence[Tensor]) -> list[Tensor]:
        """Decode batches of latents of different sizes to pixels, in one pass."""
        tokens = self.trunk.packed([self._embed(z) for z in latents])
        return [self.head(self._for_head(part)) for part in tokens]

    def stream(self, z: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        first = past is None
        tokens, past = self.trunk.stream(self._embed(z), past)
        return self.head(self._for_head(tokens), first=first), past

    def _for_head(self, tokens: Tensor) -> Tensor:
        out: Tensor = self.cells(tokens) if isinstance(self.head, BlendedSquares) else tokens
        return out

    def _embed(self, z: Tensor) -> Tensor:
        tokens: Tensor = self.embed(rearrange(z, "b c t h w -> b t h w c"))
        return tokens


class PixelShuffle(nn.Module):
    """The head: tokens (B, t, h, w, D) -> pixels (B, 3, 1 + (t - 1) * p_t, H, W), linearly.

    The frames of the first group are averaged into the first frame. Their weights start equal and
    get equal gradients from images, so a network trained only on images decodes a static clip.
    Keeping just one of the frames would leave the rest of the head untrained.
    """

    def __init__(
        self, width: int, *, patch: tuple[int, int, int], cosines: PatchCosines | None = None
    ) -> None:
        super().__init__()
        self.patch = patch
        self.cosines = cosines
        self.linear = linear(width, 3 * _pixels(patch) if cosines is None else len(cosines.back))
        if cosines is None:
            repeat_first_rows(self.linear.weight, times=patch[0])
        else:
            _pass_on(self.linear, has_constant=False)

    def forward(self, tokens: Tensor, *, first: bool = True) -> Tensor:
        """Map tokens to pixels. ``first`` says whether this chunk is the start of the clip."""
        r, p, q = self.patch
        patches = self.linear(tokens)
        patches = patches if self.cosines is None else self.cosines.inverse(patches)
        x = rearrange(patches, "b t h w (r p q c) -> b c t r (h p) (w q)", r=r, p=p, q=q)
        return join_groups(x, first=first)


def _in_tokens(window: int | tuple[int, int], *, patch: int) -> tuple[int, int]:
    """The height and width of a window in tokens; ValueError unless they are whole numbers."""
    height, width = (window, window) if isinstance(window, int) else window
    if height % patch or width % patch or min(height, width) < patch:
        raise ValueError(f"spatial_window: must be a multiple of the patch, {patch}, got {window}")
    return height // patch, width // patch


def _cosines(config: ViTConfig) -> PatchCosines | None:
    """The cosine transform of patches, or None if the network works on pixels."""
    if config.patch_values is None:
        return None
    return PatchCosines(config.patch, coefficients=_values(config))


def _values(config: ViTConfig) -> int:
    """Number of input values per patch."""
    pixels = 3 * _pixels(config.patch)
    return pixels if config.patch_values is None else min(config.width, pixels)


@torch.no_grad()
def _pass_on(layer: nn.Linear, *, has_constant: bool = True) -> None:
    """Initialize a layer as the identity, except for the tokens' last channel.

    That channel is a constant which keeps a token's mean square at 1 or more. Otherwise the blocks'
    norms would amplify near-zero tokens, such as flat grey patches, into noise.
    """
    if layer.weight.is_meta:
        return
    nn.init.eye_(layer.weight)
    if has_constant:
        layer.weight[-1] = 0.0
        layer.bias[-1] = layer.out_features**0.5
    else:
        layer.weight[:, -1] = 0.0


def _pixels(patch: tuple[int, int, int]) -> int:
    return patch[0] * patch[1] * patch[2]
