"""The perceptual term of Eq. 1 (L_LPIPS): LPIPS between reconstruction and clip, differentiable."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn
from torch.func import functional_call

from arch.layers.transfer import to_device
from pvvae.errors import ConfigError
from pvvae.metrics.lpips import TRUNKS, check_frames, lpips_network

_EPSILON = 1e-10
"""Added to the squared length of a feature before its root. Without it a feature of length zero has
a NaN gradient in the ``lpips`` package. Ours: real features are longer than 1, so that values agree
with the package to float32."""


class _Convolution(nn.Conv2d):
    """On a CPU, bf16 is summed in float32 and then rounded, as a GPU does it.

    torch's own bf16 takes twelve times as long on processors without instructions for it.
    """

    def _conv_forward(self, input: Tensor, weight: Tensor, bias: Tensor | None) -> Tensor:
        layout: Any = self.stride, self.padding, self.dilation, self.groups
        if not (input.is_cpu and input.dtype == torch.bfloat16):
            return F.conv2d(input, weight, bias, *layout)
        bias = None if bias is None else bias.float()
        return F.conv2d(input.float(), weight.float(), bias, *layout).bfloat16()


class Perceptual(nn.Module):
    """LPIPS of each clip, through a frozen float32 trunk.

    The paper names LPIPS (section 3.2) but no trunk; VGG16 is what its peers train with (CogVideoX,
    Open-Sora, VidTok). It stays frozen and in evaluation mode whatever its parent does.
    """

    def __init__(self, net: str = "vgg", *, file: Path | None = None, empty: bool = False) -> None:
        """Load the released weights of "vgg" or "alex", from ``file`` if one is named.

        ``empty`` loads none: a network on the meta device, for counting.

        Raises:
            ConfigError: for an unknown net, or if the weights are not the released ones.
        """
        super().__init__()
        self.network = lpips_network(net, file=file, empty=empty)
        for layer in self.network.net.modules():
            if isinstance(layer, nn.Conv2d):
                layer.__class__ = _Convolution
        self.min_side = TRUNKS[net].min_side
        self.compiled: Callable[[Tensor, Tensor, bool], Tensor] | None = None
        """A compiled :meth:`distance`, which is used wherever a gradient is wanted."""

    def train(self, mode: bool = True) -> "Perceptual":
        """Stay in evaluation mode: the heads have dropout."""
        return super().train(False)

    def forward(
        self, recon: Tensor, x: Tensor, *, frames: Tensor | None = None, bf16: bool = False
    ) -> Tensor:
        """Mean LPIPS over the frames of each clip: -> (B,), float32 under any autocast.

        Only ``recon`` receives a gradient.

        Args:
            recon, x: pixels (B, 3, T, H, W) in [-1, 1].
            frames: indices into T of the frames to compare, (F,) for all clips or (B, F) clip by
                clip; None means all. The trunk's memory, the largest of all losses, goes with F.
            bf16: run the trunk in bfloat16. Its features are still compared in float32.

        Raises:
            ConfigError: if the frames are too small for the trunk, or ``frames`` does not fit.
        """
        check_frames(recon, x, min_side=self.min_side)
        if frames is not None:
            frames = to_device(frames, x.device)
            recon, x = (_chosen(clip, frames=frames) for clip in (recon, x))
        kind = "cpu" if recon.is_meta else recon.device.type  # torch has no autocast for meta
        distance = self.compiled if self.compiled and recon.requires_grad else self.distance
        with torch.autocast(kind, enabled=False):
            return distance(recon, x, bf16)

    def distance(self, recon: Tensor, x: Tensor, bf16: bool) -> Tensor:
        """Mean LPIPS (B,) over all frames of clips that have been checked."""
        with torch.no_grad():
            target = self.directions(x, bf16=bf16)
        depths = zip(self.network.lins, self.directions(recon, bf16=bf16), target, strict=True)
        distance = torch.stack(
            [
                head.model[-1]((ours - theirs).square()).mean(dim=(1, 2, 3))  # (B F,)
                for head, ours, theirs in depths
            ]
        ).sum(dim=0)
        per_frame: Tensor = rearrange(distance, "(b f) -> b f", b=len(x))
        return per_frame.mean(dim=1)

    def directions(self, x: Tensor, *, bf16: bool = False) -> list[Tensor]:
        """Features of every frame at five depths, each (B F, channels, h, w) of length one."""
        pixels = rearrange(x, "b c f h w -> (b f) c h w").float()
        pixels = self.network.scaling_layer(pixels)
        if bf16:
            # Explicit casts instead of autocast, so that a plan on the meta device sees them.
            weights = {name: p.bfloat16() for name, p in self.network.net.named_parameters()}
            pixels = pixels.to(torch.bfloat16, memory_format=torch.channels_last)
            features = [f.float() for f in functional_call(self.network.net, weights, pixels)]
        else:
            features = self.network.net(pixels)
        return [f * (f.square().sum(dim=1, keepdim=True) + _EPSILON).rsqrt() for f in features]


def _chosen(clip: Tensor, *, frames: Tensor) -> Tensor:
    """Frames (B, C, F, H, W) of ``clip`` (B, C, T, H, W) by index, alike or clip by clip."""
    if frames.dim() == 1:
        return clip.index_select(2, frames)
    if frames.dim() != 2 or len(frames) != len(clip):
        raise ConfigError(f"frames must be (F,) or ({len(clip)}, F), got {tuple(frames.shape)}")
    picked = clip.transpose(1, 2)[torch.arange(len(clip), device=clip.device)[:, None], frames]
    return picked.transpose(1, 2)
