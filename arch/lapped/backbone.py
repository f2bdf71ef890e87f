"""Encoder and decoder of the lapped backbones: the linear path, with blocks at each level.

They are ours, not the paper's; they share its latent shape, t4 s16. The CNN and the Transformer
differ in the blocks of the coarsest level, which holds most parameters at full size.
"""

from dataclasses import dataclass, replace
from typing import Annotated

import torch
from torch import Tensor, nn

from arch import ranges
from arch.interface import Backbone, BackboneConfig, Posterior
from arch.lapped.blocks import ConvBlock, TransformerBranch, zero_linear
from arch.lapped.predictor import HISTORY, Predictor
from arch.lapped.transform import (
    AXES,
    PATCH,
    PATCH_SIZE,
    STRIDE,
    Overlap,
    Projection,
    constant,
    deblock,
    fit_transform,
    whitening,
)
from arch.layers.attention import Call, explained
from arch.layers.patches import from_patches, merge, to_patches, unmerge
from arch.layers.streaming import Past, Stream, check_chunk, part, through
from arch.layers.token_group import TokenGroup, check_heads
from arch.layers.trunk import SelfAttention, TransformerBlock, TransformerStack, TrunkConfig
from arch.ranges import Channels, Depth, Range
from arch.registry import register

Blocks = Annotated[int, Range(0, 1000)]
INITIAL_NOISE = 0.02
"""Initial standard deviation of the posterior before whitening: far below the fit's error."""
FINE_RATE = 4.0
"""Relative learning rate of the narrow blocks at the finest level. At the rate that suits them,
most gates of the wider blocks would close for good."""
PIXEL_GAIN = 1 / 32
"""The input scale that replaces whitening for raw pixels, which are strongly correlated."""


@register(BackboneConfig, "lapped_cnn")
@dataclass(frozen=True, kw_only=True)
class LappedCNNConfig(BackboneConfig):
    """A lapped transform fitted to the training clips, with causal convolutional blocks; t4 s16."""

    channels: tuple[Channels, Channels, Channels]
    """Feature width at the three levels, whose tokens cover 4, 8 and 16 pixels a side; the first is
    at most 192, and each later one at most four times the one before."""
    encoder_blocks: tuple[Blocks, Blocks, Blocks]
    """Blocks of the encoder at each level, finest first."""
    decoder_blocks: tuple[Blocks, Blocks, Blocks]
    """Blocks of the decoder at each level, finest first."""
    predictor_blocks: Depth
    """Number of extra decoder blocks, at the middle level, that update only the latent frames to be
    predicted."""
    expansion: Annotated[int, Range(1, 100)]
    """Ratio of a convolutional block's hidden width to its channels."""
    warp: bool = True
    """Whether the decoder moves predicted frames by optical flow. Without it, as in the paper, the
    predictor's blocks have to draw all motion from the latents."""

    def __post_init__(self) -> None:
        ranges.check(self)
        limits = PATCH_SIZE, 4 * self.channels[0], 4 * self.channels[1]
        for level, (channels, limit) in enumerate(zip(self.channels, limits, strict=True)):
            if channels > limit:
                raise ValueError(
                    f"channels[{level}]: at most {limit}, the size of its input, got {channels}"
                )
        if self.latent_channels > self.channels[2]:
            raise ValueError(
                f"latent_channels: at most channels[2] = {self.channels[2]}, "
                f"got {self.latent_channels}"
            )

    def gains(self) -> list[Tensor]:
        """The per-channel whitening factors of each level."""
        return [whitening(channels, level=level) for level, channels in enumerate(self.channels)]

    def level_blocks(self, level: int, count: int) -> nn.Sequential:
        """Newly initialized blocks for one level."""
        gain, rate = self.gains()[level], FINE_RATE if level == 0 else 1.0
        return nn.Sequential(
            *(
                ConvBlock(gain, expansion=self.expansion, temporal=level > 0, rate=rate)
                for _ in range(count)
            )
        )

    def build(self) -> Lapped:
        return Lapped(self, trunk=None)


@register(BackboneConfig, "lapped_vit")
@dataclass(frozen=True, kw_only=True)
class LappedViTConfig(LappedCNNConfig, TrunkConfig):
    """As lapped_cnn, with the Transformer blocks of vit on the tokens of 4 x 16 x 16 pixels."""

    def __post_init__(self) -> None:
        LappedCNNConfig.__post_init__(self)
        TrunkConfig.__post_init__(self)

    def portable(self) -> LappedViTConfig:
        return replace(self, attention_backend="auto")

    def level_blocks(self, level: int, count: int) -> nn.Sequential:
        if level < 2 or count == 0:
            return super().level_blocks(level, count)
        return nn.Sequential(TransformerBranch(self.gains()[level], config=self, blocks=count))

    def build(self) -> Lapped:
        return Lapped(self, trunk=self)


class Lapped(Backbone):
    """A VAE initialised as a fitted lapped transform, which is trained with all other weights."""

    stride = STRIDE
    starts_from_data = True
    needs_tiles = False  # its linear path, which is local, carries most of the picture

    def __init__(self, config: LappedCNNConfig, *, trunk: TrunkConfig | None) -> None:
        super().__init__()
        self.latent_channels = config.latent_channels
        self.channels = config.channels
        self.trunk_config = trunk
        self.attends_globally = trunk is not None
        self.causal = trunk is None or trunk.attention == "block_causal"
        self.encoder: Encoder = Encoder(config)
        self.decoder: Decoder = Decoder(config)

    @property
    def head(self) -> nn.Module:  # type: ignore[override]
        return self.decoder.head

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The convolutional and Transformer blocks."""
        return tuple(m for m in self.modules() if isinstance(m, ConvBlock | TransformerBlock))

    def fitted_weights(self, clips: list[Tensor]) -> dict[str, Tensor]:
        fit = fit_transform(clips, channels=self.channels)
        e, d = self.encoder, self.decoder
        forward = (e.embed, e.to_middle, e.to_coarse, *e.overlaps)
        inverse = (d.head, d.to_fine, d.to_middle, *list(d.overlaps)[::-1])
        matrices: dict[nn.Module, Tensor] = {}
        for there, back, matrix in zip(forward, inverse, fit.levels + fit.overlaps, strict=True):
            matrices |= {there: matrix, back: matrix.T}
        return {
            f"{name}.weight": matrices[layer] / layer.scale
            for name, layer in self.named_modules()
            if layer in matrices
        }

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        self.latent_frames(x.shape[2])
        self.check_size(*x.shape[3:])
        return Posterior.from_moments(self.encoder(x, observed))

    def decode(self, z: Tensor) -> Tensor:
        out: Tensor = self.decoder(z)
        return out

    def decode_padded(self, z: Tensor, observed: int | Tensor) -> Tensor:
        if {"decode"} == {"decode", "decode_padded"} & set(self.overridden_coding()):
            return self.decode(z)  # a plugin's own must not be bypassed
        out: Tensor = self.decoder(z, observed)
        return out

    def look_back(self, frames: int) -> None:
        groups = 1 + (frames - 1) // self.stride.time
        for module in self.modules():
            if isinstance(module, TransformerStack | SelfAttention):
                module.window = min(groups, module.window or groups)

    def check_sharing(self, processes: int) -> None:
        if self.trunk_config is None:
            super().check_sharing(processes)
        else:
            check_heads(self.trunk_config.heads, processes)

    def share(self, sequence: TokenGroup) -> None:
        """Sequence parallelism: Transformer blocks see a shard of the tokens, other layers all."""
        super().share(sequence)
        for module in self.modules():
            if isinstance(module, TransformerStack | SelfAttention):
                module.sequence = sequence

    def attention_used(self, device: torch.device, dtype: torch.dtype) -> str | None:
        if (trunk := self.trunk_config) is None:
            return None
        call = Call.on(device, dtype, trunk.width // trunk.heads, learns=True)
        return explained(trunk.attention_backend, call)


class Encoder(Stream, nn.Module):
    """(B, 3, T, H, W) -> moments (B, 2c, t, h, w)."""

    gain: Tensor

    def __init__(self, config: LappedCNNConfig) -> None:
        super().__init__()
        fine, middle, coarse = config.gains()
        latent = coarse[: config.latent_channels]
        self.register_buffer("gain", constant(latent), persistent=False)
        self.embed = Projection(fine.new_full((PATCH_SIZE,), PIXEL_GAIN), len(fine))
        self.fine = config.level_blocks(0, config.encoder_blocks[0])
        self.to_middle = Projection(fine.repeat(4), len(middle))
        self.middle = config.level_blocks(1, config.encoder_blocks[1])
        self.overlaps = nn.Sequential(*(Overlap(middle, axis=axis) for axis in AXES))
        self.to_coarse = Projection(middle.repeat(4), len(coarse))
        self.coarse = config.level_blocks(2, config.encoder_blocks[2])
        self.mean = Projection(coarse, config.latent_channels)
        self.logvar = zero_linear(config.latent_channels, config.latent_channels)
        self.logvar.bias.data.copy_(2 * torch.log(INITIAL_NOISE * latent))

    def forward(self, x: Tensor, observed: Tensor | None = None) -> Tensor:
        x = self.fine(self.embed(to_patches(x, PATCH)))
        x = self.middle(self.to_middle(merge(x)))
        x = self.to_coarse(merge(self.overlaps(x)))
        for block in self.coarse:
            x = block(x, observed) if isinstance(block, TransformerBranch) else block(x)
        return self._moments(x)

    def stream(self, x: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        check_chunk(x.shape[2], stride=STRIDE.time, first=past is None)
        x = self.fine(self.embed(to_patches(x, PATCH, first=past is None)))
        x, middle = through(self.middle, self.to_middle(merge(x)), part(past, 0))
        x, coarse = through(self.coarse, self.to_coarse(merge(self.overlaps(x))), part(past, 1))
        return self._moments(x), (middle, coarse)

    def _moments(self, x: Tensor) -> Tensor:
        mean = self.mean(x) * self.gain.to(x.dtype)
        # Bounded inputs: an outlier in the mean must not be exponentiated into the noise.
        logvar = self.logvar(torch.tanh(mean) / len(self.gain) ** 0.5)
        return torch.cat([mean, logvar], dim=-1).permute(0, 4, 1, 2, 3)


class Decoder(Stream, nn.Module):
    """(B, c, t, h, w) -> pixels (B, 3, T, H, W)."""

    gain: Tensor

    def __init__(self, config: LappedCNNConfig) -> None:
        super().__init__()
        fine, middle, coarse = config.gains()
        latent = coarse[: config.latent_channels]
        self.register_buffer("gain", constant(latent), persistent=False)
        self.embed = Projection(latent, len(coarse))
        self.coarse = config.level_blocks(2, config.decoder_blocks[2])
        self.convolutional = all(isinstance(block, ConvBlock) for block in self.coarse)
        self.to_middle = Projection(coarse, 4 * len(middle))
        self.overlaps = nn.Sequential(*(Overlap(middle, axis=axis) for axis in AXES[::-1]))
        self.middle = config.level_blocks(1, config.decoder_blocks[1])
        self.predictor = Predictor(
            middle,
            latent_channels=config.latent_channels,
            blocks=config.predictor_blocks,
            expansion=config.expansion,
            warp=config.warp,
        )
        self.to_fine = Projection(middle, 4 * len(fine))
        self.fine = config.level_blocks(0, config.decoder_blocks[0])
        self.head = Head(fine, PATCH_SIZE)

    def forward(self, z: Tensor, observed: int | Tensor | None = None) -> Tensor:
        """Decode latents to pixels, predicting the groups from index ``observed`` on."""
        z = z.permute(0, 2, 3, 4, 1).contiguous()
        if observed is None or (isinstance(observed, int) and observed == z.shape[1]):
            return self._reconstructed(z, training=observed is not None)
        batch, groups = z.shape[:2]
        group = torch.arange(groups, device=z.device)
        count = observed if isinstance(observed, int) else observed[:, None]
        ahead = (group + 1 - count).clamp(min=0).expand(batch, groups)
        if isinstance(observed, int) and observed == 1 and self.convolutional:
            # Every group repeats the first, and convolutions give equal groups equal features.
            x = self._features(z[:, :1]).expand(-1, groups, -1, -1, -1)
        else:
            x = self._features(z[torch.arange(batch, device=z.device)[:, None], group - ahead])
        if isinstance(observed, int):
            tokens = torch.cat([x[:, :observed], self.predictor(x, z, ahead, observed)], dim=1)
            tokens = unmerge(self.to_fine(tokens))
            seen, rest = torch.split(tokens, [observed, groups - observed], dim=1)
            tokens, known = torch.cat([self.fine(seen), rest], dim=1), observed
        else:
            padded = ahead[:, :, None, None, None] > 0
            tokens = unmerge(self.to_fine(torch.where(padded, self.predictor(x, z, ahead), x)))
            tokens, known = torch.where(padded, tokens, self.fine(tokens)), 1
        frames, alike = 1 + (known - 1) * PATCH.time, isinstance(observed, int)
        return self.predictor.complete(self.head(tokens), x, ahead, known=frames, alike=alike)

    def _reconstructed(self, z: Tensor, *, training: bool) -> Tensor:
        """Decode without padded groups.

        ZeRO needs every parameter in every process's graph, in the same order. So in ``training``
        the predictor also runs on one cell, and its output, which is zero, is added.
        """
        x = self._features(z)
        cell, zero = x[:1, :1, :2, :2], z.new_zeros(1, 1)
        if training:
            x = x + self.predictor(cell, z[:1, :1, :1, :1], zero).sum()
        out: Tensor = self.head(self.fine(unmerge(self.to_fine(x))))
        if training and self.predictor.motion is not None:
            still = z.new_zeros(1, HISTORY, 3, STRIDE.space, STRIDE.space)
            out = out + self.predictor.motion(still, cell, zero.float()).sum().to(out.dtype)
        return out

    def stream(self, z: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        x = self.embed(z.permute(0, 2, 3, 4, 1) / self.gain.to(z.dtype))
        x, coarse = through(self.coarse, x, part(past, 0))
        x, middle = through(self.middle, self.overlaps(unmerge(self.to_middle(x))), part(past, 1))
        return self.head(self.fine(unmerge(self.to_fine(x))), first=past is None), (coarse, middle)

    def _features(self, z: Tensor) -> Tensor:
        x = self.coarse(self.embed(z / self.gain.to(z.dtype)))
        out: Tensor = self.middle(self.overlaps(unmerge(self.to_middle(x))))
        return out


class Head(Projection):
    """Tokens of the finest level -> pixels."""

    def forward(self, x: Tensor, *, first: bool = True) -> Tensor:
        return deblock(from_patches(super().forward(x), PATCH, first=first))
