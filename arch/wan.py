"""Trainable versions of Wan's VAEs: the layers of diffusers, a whole clip in one pass.

Source: Wan 2.1 and 2.2 (Apache-2.0), as ``AutoencoderKLWan`` of diffusers 0.42, whose parameter
names are kept. diffusers encodes four frames and decodes one group at a time, and caches earlier
frames in Python lists. A whole clip can pass at once, because convolutions are causal, norms and
attention stay within a frame, and :class:`Resample` handles the three places that treat the first
frame specially. The results agree within rounding (tests/arch/test_wan.py). We omit the final clamp
to [-1, 1], which would block gradients. At inference, long clips still go in chunks to save memory.
"""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from einops import rearrange
from torch import Tensor, nn

from arch import ranges
from arch.interface import Backbone, BackboneConfig, Posterior, Stride
from arch.interop.packages import class_of_diffusers, wan_parts
from arch.interop.wan_file import authors_name
from arch.interop.weights import check_fits, read_arguments, read_network, write_folder
from arch.ranges import Cells, Channels, Depth
from arch.registry import register

CLASS = "AutoencoderKLWan"
WHOLE_GROUPS = 5
"""Most latent frames that inference passes at once: 17 frames, as in training. At 81 x 480 x 832,
one tensor of Wan2.1's encoder would have more than 2^31 elements."""

Cache = defaultdict[int, Tensor | None]
"""The frames that each layer keeps from earlier chunks, by the layer's position."""


@register(BackboneConfig, "wan")
@dataclass(frozen=True, kw_only=True)
class WanConfig(BackboneConfig):
    """The dimensions of a Wan VAE. Those of Wan2.1 and Wan2.2 are in configs/finetune."""

    encoder_width: Channels
    """Feature width of the encoder at the finest level (``base_dim``)."""

    decoder_width: Channels
    """Feature width of the decoder at the finest level (``decoder_base_dim``)."""

    multipliers: tuple[Channels, ...]
    """Factor of the width at each level, finest first (``dim_mult``)."""

    blocks: Depth
    """Residual blocks per encoder level (``num_res_blocks``); the decoder has one more per
    level."""

    time: tuple[bool, ...]
    """For each downsampling between levels, whether it also halves the number of frames
    (``temperal_downsample``)."""

    shortcuts: bool
    """Whether each level has a residual shortcut that averages when downsampling and duplicates
    when upsampling, as in Wan 2.2 (``is_residual``)."""

    patch: Cells
    """Edge of the square of pixels that is folded into channels first: 2 in 2.2, 1 in 2.1."""

    def __post_init__(self) -> None:
        """Check the value ranges, and that ``time`` has one entry per downsampling step.

        Raises:
            ValueError: naming the key.
        """
        steps = len(self.multipliers) - 1
        if len(self.time) != steps:
            raise ValueError(
                f"time: must have {steps} entries for {steps + 1} multipliers, got {len(self.time)}"
            )
        ranges.check(self)

    @property
    def stride(self) -> Stride:
        """The total compression in time and space, from downsampling and patching."""
        levels = len(self.multipliers) - 1
        return Stride(time=2 ** sum(self.time), space=self.patch * 2**levels)

    def build(self) -> Wan:
        return Wan(self)

    def check_pretrained(self, folder: Path) -> None:
        """Check that the VAE in a diffusers folder has the dimensions of this config.

        Raises:
            ValueError: naming the first that differs, or what is wrong with its config.
        """
        made = read_arguments(folder, class_of_diffusers(CLASS))
        # Wan2.1's folder names one width for both.
        made["decoder_base_dim"] = made["decoder_base_dim"] or made["base_dim"]
        for key, wanted in self.arguments().items():
            if key.startswith("latents_") or _plain(made[key]) == _plain(wanted):
                continue
            raise ValueError(f"{folder}: its {key} is {made[key]!r}, but backbone says {wanted!r}")

    def pretrained(self, folder: Path) -> dict[str, Tensor]:
        """The weights in a folder of diffusers.

        Raises:
            ValueError: as :meth:`check_pretrained`, or for what is wrong with the weights.
        """
        self.check_pretrained(folder)
        weights = read_network(folder, class_of_diffusers(CLASS))
        return {_ours(name): value for name, value in weights.items()}

    def export(self, folder: Path, weights: Mapping[str, Tensor]) -> None:
        """Write a diffusers model folder, with no latent normalisation (mean 0, deviation 1)."""
        self._check_plain()
        names = {_ours(name): name for name in self._on_meta().state_dict()}
        theirs = {names[name]: value for name, value in weights.items()}
        write_folder(folder, class_of_diffusers(CLASS), self.arguments(), theirs)

    def _check_plain(self) -> None:
        """Refuse to export a plugin that overrides encoding or decoding, which Wan's code lacks."""
        with torch.device("meta"):
            own = self.build().overridden_coding()
        if own:
            raise ValueError(f"{self.name} has its own {own[0]}; use --format pretrained")

    def narrowed(self, source: BackboneConfig) -> BackboneConfig:
        if isinstance(source, WanConfig):
            self._check_version(shortcuts=source.shortcuts)
        return super().narrowed(source)

    def from_single_file(self, tensors: Mapping[str, Tensor], *, where: Path) -> dict[str, Tensor]:
        nested = any(name.count("upsamples") > 1 for name in tensors)
        self._check_version(shortcuts=nested, where=f"{where}: ")
        names = self._authors_names()
        if odd := sorted(set(names.values()) ^ set(tensors)):
            fault = "has an unexpected" if odd[0] in tensors else "lacks"
            raise ValueError(f"{where}: it {fault} {odd[0]}; name a whole VAE of backbone's size")
        theirs = {name: tensors[authors] for name, authors in names.items()}
        check_fits(theirs, self._on_meta(), where=where)
        return {_ours(name): value.float() for name, value in theirs.items()}

    def to_single_file(self, weights: Mapping[str, Tensor]) -> dict[str, Tensor]:
        self._check_plain()
        return {new: weights[_ours(old)].contiguous() for old, new in self._authors_names().items()}

    def _check_version(self, *, shortcuts: bool, where: str = "") -> None:
        if shortcuts != self.shortcuts:
            found, wanted = ("2.2", "2.1") if shortcuts else ("2.1", "2.2")
            raise ValueError(
                f"{where}is a VAE of Wan{found}, but backbone is Wan{wanted}'s; name weights of "
                f"Wan{wanted}, or use configs/finetune/wan{found}"
            )

    def _authors_names(self) -> dict[str, str]:
        names = self._on_meta().state_dict()
        return {n: authors_name(n, blocks=self.blocks, nested=self.shortcuts) for n in names}

    def arguments(self) -> dict[str, Any]:
        """Arguments of diffusers' class for this network."""
        channels = 3 * self.patch**2
        return {
            "base_dim": self.encoder_width,
            "decoder_base_dim": self.decoder_width,
            "z_dim": self.latent_channels,
            "dim_mult": list(self.multipliers),
            "num_res_blocks": self.blocks,
            "attn_scales": [],
            "temperal_downsample": list(self.time),  # diffusers spells it so
            "dropout": 0.0,
            "latents_mean": [0.0] * self.latent_channels,
            "latents_std": [1.0] * self.latent_channels,
            "is_residual": self.shortcuts,
            "in_channels": channels,
            "out_channels": channels,
            "patch_size": self.patch if self.patch > 1 else None,
            "scale_factor_temporal": self.stride.time,
            "scale_factor_spatial": self.stride.space,
        }

    def _on_meta(self) -> Any:
        with torch.device("meta"):
            return class_of_diffusers(CLASS)(**self.arguments())


class Wan(Backbone):
    """Encoder and decoder of an ``AutoencoderKLWan``."""

    causal = True

    whole_clips = False
    """Whether evaluation mode takes a clip at once, as it must under ZeRO, and not by group."""

    def __init__(self, config: WanConfig) -> None:
        super().__init__()
        self.stride, self.latent_channels = config.stride, config.latent_channels
        network = class_of_diffusers(CLASS)(**config.arguments())
        _pass_whole(network)
        self.encoder: Encoder = Encoder(network, patch=config.patch)
        self.decoder: Decoder = Decoder(network, patch=config.patch)

    @property
    def head(self) -> nn.Module:  # type: ignore[override]
        return self.decoder.coder.conv_out  # type: ignore[no-any-return]

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """Residual blocks, attentions and resamplings."""
        parts = wan_parts()
        kinds = (parts.WanResidualBlock, parts.WanAttentionBlock, Resample)
        return tuple(module for module in self.modules() if isinstance(module, kinds))

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        """Posterior of every group. ``observed`` is ignored, since the encoder is causal."""
        groups = self.latent_frames(x.shape[2])
        self.check_size(*x.shape[3:])
        return Posterior.from_moments(self._run(self.encoder, x, groups, stride=self.stride.time))

    def decode(self, z: Tensor) -> Tensor:
        return self._run(self.decoder, z, z.shape[2], stride=1)

    def _run(self, coder: nn.Module, x: Tensor, groups: int, *, stride: int) -> Tensor:
        """Run the encoder or decoder on a whole clip, or by group for long clips at inference."""
        recorded = torch.is_grad_enabled() or torch.compiler.is_compiling()
        if recorded or self.training or self.whole_clips or groups <= WHOLE_GROUPS:
            out: Tensor = coder(x)
            return out
        cache: Cache = defaultdict(lambda: None)
        chunks = x[:, :, :1], *torch.split(x[:, :, 1:], stride, dim=2)
        return torch.cat([coder(chunk, cache) for chunk in chunks], dim=2)


class Encoder(nn.Module):
    """(B, 3, T, H, W) -> moments (B, 2c, t, h, w)."""

    def __init__(self, network: Any, *, patch: int) -> None:
        super().__init__()
        self.patch = patch
        self.coder, self.quant_conv = network.encoder, network.quant_conv

    def forward(self, x: Tensor, cache: Cache | None = None) -> Tensor:
        p = self.patch
        x = rearrange(x, "b c t (h p) (w q) -> b (c q p) t h w", p=p, q=p)
        x = x.contiguous(memory_format=torch.channels_last_3d)
        moments: Tensor = self.quant_conv(self.coder(x, feat_cache=cache, feat_idx=[0]))
        return moments


class Decoder(nn.Module):
    """(B, c, t, h, w) -> pixels (B, 3, T, H, W)."""

    def __init__(self, network: Any, *, patch: int) -> None:
        super().__init__()
        self.coder, self.post_quant_conv = network.decoder, network.post_quant_conv
        self.coder.conv_out = Head(self.coder.conv_out, patch=patch)

    def forward(self, z: Tensor, cache: Cache | None = None) -> Tensor:
        z = self.post_quant_conv(z.contiguous(memory_format=torch.channels_last_3d))
        # At the start of a clip, the shortcuts drop the copies of the first frame.
        out: Tensor = self.coder(z, feat_cache=cache, feat_idx=[0], first_chunk=not cache)
        return out


class Head(nn.Module):
    """The decoder's last convolution, followed by a pixel shuffle that undoes the patching."""

    def __init__(self, conv: nn.Module, *, patch: int) -> None:
        super().__init__()
        self.conv, self.patch = conv, patch

    def forward(self, x: Tensor, before: Tensor | None = None) -> Tensor:
        p = self.patch
        y: Tensor = self.conv(x, before)
        return rearrange(y, "b (c q p) t h w -> b c t (h p) (w q)", p=p, q=p)


class Resample(nn.Module):
    """``WanResample`` for a whole clip, or for its next chunk.

    Temporal resampling passes the first frame on unchanged, and in upsampling the others do not see
    it. An image therefore does not need ``time_conv``. Its output is added with weight zero,
    because ZeRO waits for every trained parameter's gradient.
    """

    def __init__(self, theirs: Any) -> None:
        super().__init__()
        self.mode: str = theirs.mode
        self.resample: nn.Sequential = theirs.resample
        if self.mode.startswith("upsample"):  # theirs goes through fp32, and only copies
            self.resample[0] = nn.Upsample(scale_factor=(2.0, 2.0), mode="nearest-exact")
        if self.mode.endswith("3d"):
            self.time_conv: nn.Module = theirs.time_conv

    def forward(
        self, x: Tensor, feat_cache: Cache | None = None, feat_idx: list[int] | None = None
    ) -> Tensor:
        """Halve or double (B, C, T, H, W). The other arguments are diffusers' cache for chunks."""
        if self.mode == "upsample3d":
            x = self._doubled(x, self._before(x, feat_cache, feat_idx))
        batch = len(x)
        x = self.resample(rearrange(x, "b c t h w -> (b t) c h w"))
        x = rearrange(x, "(b t) c h w -> b c t h w", b=batch)
        if self.mode == "downsample3d":
            x = self._halved(x, self._before(x, feat_cache, feat_idx))
        return x

    def _before(self, x: Tensor, cache: Cache | None, position: list[int] | None) -> Tensor | None:
        """Return the cached frames before this chunk (None at first), and cache the last two."""
        if cache is None or position is None:
            return None
        before = cache[position[0]]
        if before is not None:
            kept = torch.cat([before, x[:, :, -2:]], dim=2)[:, :, -2:]
        elif self.mode == "upsample3d":
            kept = torch.zeros_like(x)  # later frames do not see the first
        else:
            kept = x
        cache[position[0]] = kept
        position[0] += 1
        return before

    def _doubled(self, x: Tensor, before: Tensor | None) -> Tensor:
        """1 + n frames -> 1 + 2n; a later chunk of n frames -> 2n."""
        unfold = "b (two c) t h w -> b c (t two) h w"
        if before is not None:
            out: Tensor = self.time_conv(x, before)
            return rearrange(out, unfold, two=2)
        if x.shape[2] == 1:
            return x + self._nothing(x)
        later = self.time_conv(x[:, :, 1:])  # pads two frames of zeros in front
        return torch.cat([x[:, :, :1], rearrange(later, unfold, two=2)], dim=2)

    def _halved(self, x: Tensor, before: Tensor | None) -> Tensor:
        """1 + 2n frames -> 1 + n; a later chunk of 2n frames -> n."""
        if before is not None:
            out: Tensor = self.time_conv(torch.cat([before[:, :, -1:], x], dim=2))
            return out
        if x.shape[2] == 1:
            return x + self._nothing(x)
        return torch.cat([x[:, :, :1], self.time_conv(x)], dim=2)

    def _nothing(self, x: Tensor) -> Tensor:
        """A scalar zero computed by calling ``time_conv``, so that ZeRO 3 gathers its weights."""
        taps = x[:, :, :, :1, :1].expand(-1, -1, 3, -1, -1)
        out: Tensor = self.time_conv(taps)
        return 0.0 * out.sum()


def _pass_whole(network: Any) -> None:
    """Put a :class:`Resample` in the place of every ``WanResample``, with its weights."""
    kind = wan_parts().WanResample
    for module in list(network.modules()):
        for name, child in list(module.named_children()):
            if isinstance(child, kind):
                setattr(module, name, Resample(child))


def _ours(name: str) -> str:
    """Name in :class:`Wan` of a parameter of diffusers' class."""
    name = name.replace("decoder.conv_out.", "decoder.conv_out.conv.")
    side, _, rest = name.partition(".")
    if side in ("encoder", "decoder"):
        return f"{side}.coder.{rest}"
    return {"quant_conv": "encoder", "post_quant_conv": "decoder"}[side] + f".{name}"


def _plain(value: Any) -> Any:
    return list(value) if isinstance(value, list | tuple) else value
