"""Frames of 8 bits to pixels in [-1, 1] and back."""

import hashlib
from collections.abc import Iterable

import numpy as np
import torch
from einops import rearrange
from numpy.typing import NDArray
from torch import Tensor

from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError


def clip_digest(clip: Frames) -> str:
    """sha256 of pixels (T, H, W, 3), uint8, in this order; the shape is not in it."""
    return hashlib.sha256(np.ascontiguousarray(clip).data).hexdigest()


def set_digest(clips: Iterable[str]) -> str:
    """One digest of all clips' digests, whatever their order."""
    return hashlib.sha256("".join(sorted(clips)).encode()).hexdigest()


def to_pixels(clips: Tensor | NDArray[np.uint8]) -> Tensor:
    """uint8 (B, T, H, W, 3), or one clip without B, to float32 (B, 3, T, H, W) in [-1, 1].

    It also takes floats in [0, 1], levels of 8 bits in other types, and lists of PIL images.

    Raises:
        ConfigError: for another range or layout.
    """
    is_usual = str(getattr(clips, "dtype", "")).endswith("uint8") and clips.ndim in (4, 5)
    if not (is_usual and clips.shape[-1] == 3):
        clips = _levels(clips)
    elif isinstance(clips, np.ndarray) and min(clips.strides) < 0:  # as after [..., ::-1]
        clips = clips.copy()
    clips = torch.as_tensor(clips)
    clips = rearrange(clips if clips.ndim == 5 else clips[None], "b t h w c -> b c t h w")
    return _scaled(torch.empty(clips.shape, device=clips.device).copy_(clips))


def _levels(clips: object) -> Tensor:
    """Convert frames to floats in [0, 255]. A tensor keeps its device and its gradient."""
    from pvvae.user_values import as_array, levels_per_unit  # training has only uint8

    array = as_array(clips)
    axes = "BTHW" if array.ndim > 4 else "THW"
    factor = levels_per_unit(array, axes, where="to_pixels: frames", float_levels=True)
    levels = clips if isinstance(clips, Tensor) else torch.from_numpy(array.astype(np.float32))
    return levels.float() * factor


def to_uint8(x: Tensor) -> NDArray[np.uint8]:
    """Pixels (B, 3, T, H, W) to uint8 (B, T, H, W, 3), rounded and clamped: inverts to_pixels."""
    x = torch.as_tensor(x)
    if x.ndim != 5 or x.shape[1] > 4 or not x.is_floating_point():
        raise ConfigError(
            f"to_uint8: takes floats (B, 3, T, H, W) in [-1, 1], got {x.dtype} {tuple(x.shape)}"
        )
    scaled = x.detach().float().add(1.0).mul_(127.5).round_().clamp_(0, 255).to(torch.uint8)
    return rearrange(scaled, "b c t h w -> b t h w c").contiguous().cpu().numpy()


def in_8_bits(x: Tensor) -> Tensor:
    """Quantise pixels in [-1, 1] to 8 bits, like to_uint8 then to_pixels, but on their device.

    Reconstructions are scored after this rounding, so that a clip in memory and the same clip in a
    file have the same PSNR, SSIM and LPIPS. NaN stays NaN, for metrics to refuse.
    """
    levels = x.detach().float().add(1.0).mul(127.5).round().clamp(0, 255)
    return _scaled(levels)


def _scaled(levels: Tensor) -> Tensor:
    """Rescale values from [0, 255] to [-1, 1], in place."""
    # CUDA multiplies by the inverse of a number, which rounds otherwise; by a tensor it divides.
    return levels.div_(levels.new_full((), 127.5) if levels.is_cuda else 127.5).sub_(1.0)
