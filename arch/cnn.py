"""The convolutional backbone: causal 3D convolutions, by default 4 x in time and 16 x in space.

Source: "Video Generation with Predictive Latents", section 3.1: "two stages of spatiotemporal
downsampling", then "two additional spatial downsampling operations", and a decoder "symmetric to
the encoder"; 661M parameters (Table 1). The paper gives no widths; ours were chosen to give its
parameter count with a narrow finest level, which dominates time and memory. The averaging and
duplicating shortcuts around the resamplers follow DC-AE. Per-frame attention in the middle blocks
follows Wan and SSVAE.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import takewhile
from typing import Any, Literal

import torch
import torch.nn.functional as F
from einops import rearrange, reduce, repeat
from torch import Tensor, nn

from arch import ranges
from arch.interface import (
    Backbone,
    BackboneConfig,
    LatentFacts,
    Posterior,
    Stride,
    Tap,
    WithBottleneck,
)
from arch.latents import INITIAL_LOGVAR
from arch.layers.attention import attention
from arch.layers.causal_conv import CausalConv3d, CausalUpsampleConv3d, without_first
from arch.layers.devices import eager_on_cpu
from arch.layers.linear import Linear, faster_linear
from arch.layers.parameters import fused
from arch.layers.rms_norm import ChannelRMSNorm
from arch.layers.streaming import Past, Stream, by_group, check_chunk, part, through
from arch.ranges import Cells, Channels, Extra
from arch.registry import register

# --- Downsampling and upsampling with a parameter-free shortcut
# Source: DC-AE's averages and duplicates around the resamplers, here padded by repeating the first
# frame.

Factor = tuple[int, int, int]
"""Resampling along (time, height, width)."""
LARGE = 2**18
"""Input elements from which a CPU averages by matmul. Ours: below it, both ways take a few ms."""


class Downsample(Stream, nn.Module):
    """Strided convolution that changes the width, plus an average over the merged cells."""

    def __init__(self, fine: int, coarse: int, *, factor: Factor, order: str) -> None:
        super().__init__()
        self.factor, self.channels, self.order = factor, coarse, order
        self.conv = CausalConv3d(fine, coarse, stride=factor)

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(x) + self._average(x, first=True)
        return out

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        out, kept = self.conv.stream(x, past)
        return out + self._average(x, first=past is None), kept

    def _average(self, x: Tensor, *, first: bool) -> Tensor:
        """Merge cells into channels, then average channels down to the coarse width.

        The first frame is repeated. Zero padding would halve the first latent's shortcut, and give
        it different statistics from the others.
        """
        r, p, q = self.factor
        if first and r > 1:  # joined channels-last, so that the gradient is too
            frames = x.movedim(1, -1)
            x = torch.cat([*[frames[:, :1]] * (r - 1), frames], dim=1).movedim(-1, 1)
        matrix = self.channels * x.shape[1] * cells_of(self.factor)
        if eager_on_cpu(x) and not x.requires_grad and x.numel() >= max(LARGE, matrix):
            return self._average_by_product(x)
        cells = rearrange(x, f"b c (t r) (h p) (w q) -> b t h w (c {self.order})", r=r, p=p, q=q)
        mean = rearrange(cells, "b t h w (c g) -> b t h w c g", c=self.channels).mean(dim=-1)
        return rearrange(mean, "b t h w c -> b c t h w")

    def _average_by_product(self, x: Tensor) -> Tensor:
        """Average by a matrix product, for large inputs at inference: CPUs interleave slowly."""
        r, p, q = self.factor
        tokens = rearrange(x, "b c (t r) (h p) (w q) -> b t h w (r p q c)", r=r, p=p, q=q)
        merged = tokens.shape[-1]
        sources = torch.arange(merged, device=x.device)
        sources = rearrange(sources, f"(r p q c) -> (c {self.order})", r=r, p=p, q=q)
        matrix = x.new_zeros(self.channels, merged)
        matrix.scatter_(1, sources.view(self.channels, -1), self.channels / merged)
        return faster_linear(tokens, matrix).movedim(-1, 1)


class Upsample(Stream, nn.Module):
    """Nearest-neighbour doubling and a convolution, plus a shortcut of duplicated channels."""

    def __init__(self, coarse: int, fine: int, *, factor: Factor, order: str) -> None:
        super().__init__()
        self.factor, self.order = factor, order
        self.copies = fine * cells_of(factor) // coarse
        self.conv = CausalUpsampleConv3d(coarse, fine, time=factor[0] == 2)

    def forward(self, x: Tensor) -> Tensor:
        """Upsample a clip. If time doubles, the first frame is dropped: 1 + n become 1 + 2n."""
        out: Tensor = self.conv(x) + without_first(self._duplicate(x), self.factor[0] - 1)
        return out

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        out, kept = self.conv.stream(x, past)
        dropped = self.factor[0] - 1 if past is None else 0
        return out + self._duplicate(x)[:, :, dropped:], kept

    def _duplicate(self, x: Tensor) -> Tensor:
        """The upsampling shortcut: repeat the channels, then move them into space and time."""
        r, p, q = self.factor
        cells = repeat(x, "b c t h w -> b t h w (c n)", n=self.copies)
        fine = rearrange(cells, f"b t h w (c {self.order}) -> b (t r) (h p) (w q) c", r=r, p=p, q=q)
        return rearrange(fine, "b t h w c -> b c t h w")


def cells_of(factor: Factor) -> int:
    """How many fine cells one coarse cell covers."""
    return factor[0] * factor[1] * factor[2]


# --- The backbone

TIME_STRIDES, SPACE_STRIDES = (4, 8), (8, 16, 32)

PER_RESOLUTION = ("encoder_channels", "decoder_channels", "encoder_blocks", "decoder_blocks")
"""The keys that have an entry for each resolution."""

SHORTCUT_ORDERS = ("p q r", "q p r", "p q r", "q p r", "p q r")
"""Order in which each shortcut moves cells into channels (r: time, p: height, q: width).

Our choice. Adjacent channels are averaged, so only the first axis is preserved. Height and width
alternate: if the widths double, the shortcuts alone carry a 4 x 4 grid of each latent cell. Other
VAEs put time first, which preserves the two halves in time; images have no such information.
"""


@register(BackboneConfig, "cnn")
@dataclass(frozen=True, kw_only=True)
class CNNConfig(WithBottleneck, BackboneConfig):
    """The paper's CNN: stages that halve space and time, then only space (section 3.1)."""

    encoder_channels: tuple[Channels, ...]
    """Feature width of the encoder at each resolution, finest first."""

    decoder_channels: tuple[Channels, ...]
    """Feature width of the decoder at each resolution, finest first."""

    encoder_blocks: tuple[Extra, ...]
    """Residual blocks of the encoder at each resolution, finest first."""

    decoder_blocks: tuple[Extra, ...]
    """Residual blocks of the decoder at each resolution, finest first."""

    encoder_attentions: Extra
    """Number of attention layers at the encoder's two middle blocks: 0, 1 (between the blocks) or 2
    (between and after them)."""

    decoder_attentions: Extra
    """Number of attention layers at the decoder's two middle blocks: 0, 1 (between the blocks) or 2
    (between and after them)."""

    head_dim: Channels
    """Channels per attention head; flash attention kernels support at most 256."""

    single_frame_taps: Literal["last", "all"] = "last"
    """Which temporal slices of a causal 3D kernel receive gradients when the input is a single
    frame, as in image training: only the last slice, or all of them. Runs that the first release
    began continue with ``all``."""

    shortcut_channels: Channels | None = None
    """How many of the latent channels have shortcuts to the coarsest features; null is all. It
    must stay the same when ``init`` is widened."""

    stride: tuple[Cells, Cells] = field(default=(4, 16), metadata={"omit_default": True})
    """Compression in time (4 or 8) and in space (8, 16 or 32, with 4, 5 or 6 resolutions)."""

    def __post_init__(self) -> None:
        """Check the stride, and that the widths divide as shortcuts and attention heads require.

        Raises:
            ValueError: naming the key.
        """
        ranges.check(self)
        levels = _levels(Stride(*self.stride))
        for key in PER_RESOLUTION:
            if (entries := len(vars(self)[key])) != levels:
                raise ValueError(
                    f"{key}: must have {levels} entries, one for each resolution of stride "
                    f"{list(self.stride)}, got {entries}"
                )
        latents = self.shortcut_channels or self.latent_channels
        if latents > self.latent_channels:
            raise ValueError(f"shortcut_channels: at most {self.latent_channels}, got {latents}")
        self._check_widths("encoder_channels", self.encoder_channels, 2 * latents)
        self._check_widths("decoder_channels", self.decoder_channels, latents)

    def _check_widths(self, key: str, widths: tuple[int, ...], latents: int) -> None:
        for fine, coarse, factor in zip(widths, widths[1:], self.transitions, strict=False):
            if fine * cells_of(factor) % coarse:
                cells = cells_of(factor)
                raise ValueError(f"{key}: {coarse} must divide {cells} x {fine} (its shortcut)")
        for divisor, what in ((latents, "latent channels"), (self.head_dim, "head_dim")):
            if widths[-1] % divisor:
                raise ValueError(f"{key}: the last must be a multiple of {divisor} ({what})")

    @property
    def transitions(self) -> tuple[Factor, ...]:
        """The downsampling factors between resolutions. Time is halved first (section 3.1)."""
        time, space = (int(math.log2(one)) for one in self.stride)
        return ((2, 2, 2),) * time + ((1, 2, 2),) * (space - time)

    @classmethod
    def keys_for_latent(cls, latent: LatentFacts, plain: Mapping[str, Any]) -> dict[str, Any]:
        """Config keys for another latent shape, which drop or repeat the coarsest resolution.

        Heads and shortcuts become the widest that divide the new coarsest widths.
        """
        levels = _levels(latent.stride)
        keys = super().keys_for_latent(latent, plain) | {"stride": list(latent.stride)}
        keys |= {key: [*plain[key], *plain[key][-1:] * levels][:levels] for key in PER_RESOLUTION}
        encoder, decoder = keys["encoder_channels"][-1], keys["decoder_channels"][-1]
        keys["head_dim"] = math.gcd(plain["head_dim"], encoder, decoder)
        most = min(latent.channels, plain.get("shortcut_channels") or latent.channels)
        fitting = (n for n in range(most, 0, -1) if encoder % (2 * n) == decoder % n == 0)
        shortcuts = next(fitting, most)
        return keys | {"shortcut_channels": None if shortcuts == latent.channels else shortcuts}

    def portable(self) -> CNNConfig:
        return replace(self, single_frame_taps="last")  # it changes gradients only

    def narrowed(self, source: BackboneConfig) -> CNNConfig:
        assert isinstance(source, CNNConfig)
        channels, shortcuts = source.latent_channels, source.shortcut_channels
        if self.shortcut_channels != (shortcuts or channels):
            raise ValueError(
                f"has {channels} latent channels; to widen it, set "
                f"backbone.shortcut_channels={shortcuts or channels}"
            )
        return replace(self, latent_channels=channels, shortcut_channels=shortcuts)

    def build(self) -> CNN:
        return CNN(self)


class CNN(Backbone):
    """Temporally causal encoder and decoder; an image is a clip of one frame.

    At inference, the resolutions that have more frames than the latents take most of the memory,
    and run one group at a time. The others, which hold most of the weights, run on the whole clip.
    For 4 clips of 17 x 256 x 256 in float32, peak activation memory is 3.3 GiB instead of 5.5.
    """

    causal = True

    def __init__(self, config: CNNConfig) -> None:
        super().__init__()
        self.stride = Stride(*config.stride)
        self.latent_channels = config.latent_channels
        self.encoder: Encoder = Encoder(config)
        self.decoder: Decoder = Decoder(config)
        for layer in self.modules():
            if isinstance(layer, CausalConv3d | CausalUpsampleConv3d):
                layer.all_taps_learn = config.single_frame_taps == "all"

    @property
    def head(self) -> nn.Module:  # type: ignore[override]
        return self.decoder.head

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """All layers between the first and last convolutions, except the decoder's last norm."""
        layers = [*self.encoder.layers, *self.decoder.layers]
        return tuple(layer for layer in layers if isinstance(layer, SEGMENTS))

    def hidden_taps(self) -> tuple[Tap, ...]:
        """The residual and attention blocks at the resolution of the latents."""
        coarse = takewhile(lambda layer: not isinstance(layer, Upsample), self.decoder.layers)
        return tuple(Tap(layer, self.decoder.enter.out_channels) for layer in coarse)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        """Posterior of every group. ``observed`` is ignored, since no group sees a later one."""
        self.latent_frames(x.shape[2])
        self.check_size(*x.shape[3:])
        return Posterior.from_moments(self.encoder(x))

    def decode(self, z: Tensor) -> Tensor:
        out: Tensor = self.decoder(z)
        return out


class Encoder(Stream, nn.Module):
    """(B, 3, T, H, W) -> moments (B, 2c, t, h, w).

    A shortcut adds channel averages of the last features to the moments, as in DC-AE and
    HunyuanVideo-1.5. The final norm discards amplitudes, which carry much of the information at
    initialization: the best linear map to 4 x 16 x 16 pixels scores 20.7 dB before the norm,
    16.9 dB after it and 12.7 dB after the convolution (on random moving textures).
    """

    whole_clips = False
    """Whether evaluation mode takes a clip at once, as it must under ZeRO, and not by group."""

    def __init__(self, config: CNNConfig) -> None:
        super().__init__()
        widths, self.time_stride = config.encoder_channels, config.stride[0]
        layers: list[nn.Module] = [CausalConv3d(3, widths[0])]
        for level, blocks in enumerate(config.encoder_blocks):
            if level > 0:
                factor = config.transitions[level - 1]
                layers.append(
                    Downsample(
                        widths[level - 1],
                        widths[level],
                        factor=factor,
                        order=SHORTCUT_ORDERS[level - 1],
                    )
                )
            layers += [ResBlock(widths[level]) for _ in range(blocks)]
        layers += _middle(widths[-1], config.encoder_attentions, config.head_dim)
        moments = 2 * config.latent_channels
        self.shortcuts = config.shortcut_channels or config.latent_channels
        self.layers = nn.Sequential(*layers)
        self.fine = 1 + max(i for i, layer in enumerate(layers) if _changes_time(layer))
        self.out = nn.Sequential(
            ChannelRMSNorm(widths[-1]), nn.SiLU(), CausalConv3d(widths[-1], moments)
        )
        self.moments = CausalConv3d(moments, moments, kernel=1)
        assert self.moments.bias is not None
        nn.init.zeros_(self.moments.weight[config.latent_channels :])
        nn.init.constant_(self.moments.bias[config.latent_channels :], INITIAL_LOGVAR)
        self.bottleneck = config.build_bottleneck(config.latent_channels)

    def forward(self, x: Tensor) -> Tensor:
        x = x.contiguous(memory_format=torch.channels_last_3d)
        if self.training or self.whole_clips or torch.is_grad_enabled():
            x = self.layers(x)
        else:
            layers = list(self.layers)
            x = by_group(layers[: self.fine], x, stride=self.time_stride)
            for layer in layers[self.fine :]:
                x = layer(x)
        out: Tensor = self.bottleneck(self.moments(self.out(x) + self._average(x)))
        return out

    def stream(self, x: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        check_chunk(x.shape[2], stride=self.time_stride, first=past is None)
        x = x.contiguous(memory_format=torch.channels_last_3d)
        x, layers = through(self.layers, x, part(past, 0))
        y, out = through(self.out, x, part(past, 1))
        moments: Tensor = self.bottleneck(self.moments(y + self._average(x)))
        return moments, (layers, out)

    def _average(self, x: Tensor) -> Tensor:
        x = reduce(x, "b (c g) t h w -> b c t h w", "mean", c=2 * self.shortcuts)
        if rest := self.moments.in_channels // 2 - self.shortcuts:
            x = torch.cat([F.pad(half, (0,) * 7 + (rest,)) for half in x.chunk(2, dim=1)], dim=1)
        return x


class Decoder(Stream, nn.Module):
    """(B, c, t, h, w) -> pixels (B, 3, T, H, W). A shortcut repeats the latent's channels."""

    whole_clips = False
    """Whether evaluation mode takes a clip at once, as it must under ZeRO, and not by group."""

    def __init__(self, config: CNNConfig) -> None:
        super().__init__()
        widths, c = config.decoder_channels, config.latent_channels
        self.mix = CausalConv3d(c, c, kernel=1)
        self.enter = CausalConv3d(c, widths[-1])
        self.shortcuts = config.shortcut_channels
        self.copies = widths[-1] // (self.shortcuts or c)
        layers = _middle(widths[-1], config.decoder_attentions, config.head_dim)
        for level in reversed(range(len(widths))):
            layers += [ResBlock(widths[level]) for _ in range(config.decoder_blocks[level])]
            if level > 0:
                factor = config.transitions[level - 1]
                layers.append(
                    Upsample(
                        widths[level],
                        widths[level - 1],
                        factor=factor,
                        order=SHORTCUT_ORDERS[level - 1],
                    )
                )
        layers += [ChannelRMSNorm(widths[0]), nn.SiLU()]
        self.layers = nn.Sequential(*layers)
        self.fine = min(i for i, layer in enumerate(layers) if _changes_time(layer))
        self.head = CausalConv3d(widths[0], 3)

    def forward(self, z: Tensor) -> Tensor:
        z = z.contiguous(memory_format=torch.channels_last_3d)
        z = self.mix(z)
        x = self.enter(z) + self._copied(z)
        if self.training or self.whole_clips or torch.is_grad_enabled():
            out: Tensor = self.head(self.layers(x))
            return out
        layers = [*self.layers, self.head]
        for layer in layers[: self.fine]:
            x = layer(x)
        return by_group(layers[self.fine :], x, stride=1)

    def stream(self, z: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        z = z.contiguous(memory_format=torch.channels_last_3d)
        z = self.mix(z)
        x, enter = self.enter.stream(z, part(past, 0))
        x = x + self._copied(z)
        x, layers = through(self.layers, x, part(past, 1))
        x, head = self.head.stream(x, part(past, 2))
        return x, (enter, layers, head)

    def _copied(self, z: Tensor) -> Tensor:
        z = z if self.shortcuts is None else z[:, : self.shortcuts]
        return repeat(z, "b c t h w -> b (c n) t h w", n=self.copies)


def _middle(channels: int, attentions: int, head_dim: int) -> list[nn.Module]:
    """Two residual blocks, the first ``attentions`` of them followed by an attention."""
    layers: list[nn.Module] = []
    for index in range(2):
        layers.append(ResBlock(channels))
        if index < attentions:
            layers.append(FrameAttention(channels, head_dim=head_dim))
    return layers


class ResBlock(Stream, nn.Module):
    """Norm, SiLU, convolution, twice, added to the input. Starts as the identity."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.norm1 = ChannelRMSNorm(channels)
        self.conv1 = CausalConv3d(channels, channels)
        self.norm2 = ChannelRMSNorm(channels)
        self.conv2 = CausalConv3d(channels, channels)
        nn.init.zeros_(self.conv2.weight)

    def forward(self, x: Tensor) -> Tensor:
        inner = self.conv1(F.silu(self.norm1(x)))
        out: Tensor = x + self.conv2(F.silu(self.norm2(inner)))
        return out

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        inner, one = self.conv1.stream(F.silu(self.norm1(x)), part(past, 0))
        out, two = self.conv2.stream(F.silu(self.norm2(inner)), part(past, 1))
        return x + out, (one, two)


class FrameAttention(nn.Module):
    """Self-attention within each frame, added to the input. Starts as the identity."""

    def __init__(self, channels: int, *, head_dim: int) -> None:
        super().__init__()
        self.head_dim = head_dim
        self.norm = ChannelRMSNorm(channels)
        self.qkv = fused(Linear(channels, 3 * channels), parts=3)
        self.out = Linear(channels, channels)
        nn.init.zeros_(self.out.weight)
        nn.init.zeros_(self.out.bias)

    def forward(self, x: Tensor) -> Tensor:
        b, _, t, h, w = x.shape
        qkv = self.qkv(rearrange(self.norm(x), "b c t h w -> (b t) (h w) c"))
        split = "n hw (three heads d) -> three n heads hw d"
        q, k, v = rearrange(qkv, split, three=3, d=self.head_dim).unbind()
        mixed = rearrange(attention(q, k, v), "n heads hw d -> n hw (heads d)")
        update: Tensor = self.out(mixed)
        return x + rearrange(update, "(b t) (h w) c -> b c t h w", b=b, t=t, h=h, w=w)


def _changes_time(layer: nn.Module) -> bool:
    return isinstance(layer, Downsample | Upsample) and layer.factor[0] > 1


SEGMENTS = (ResBlock, FrameAttention, Downsample, Upsample)
"""Layers worth checkpointing: they store several times their input for the backward pass."""


def _levels(stride: Stride) -> int:
    """The number of resolutions; raises ValueError for a stride that the CNN does not have."""
    if stride.time not in TIME_STRIDES or stride.space not in SPACE_STRIDES:
        raise ValueError(
            "stride: the CNN compresses time by 4 or 8, and space by 8, 16 or 32; "
            f"got {stride.time} and {stride.space}"
        )
    return 1 + int(math.log2(stride.space))
