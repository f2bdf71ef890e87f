"""Frames of 8 bits to pixels in [-1, 1] and back."""

import hashlib
from collections.abc import Iterable

import numpy as np
import torch
from einops import rearrange
from numpy.typing import NDArray
from torch import Tensor

from pvvae.data.video.video import Frames


def clip_digest(clip: Frames) -> str:
    """sha256 of pixels (T, H, W, 3), uint8, in this order; the shape is not in it."""
    return hashlib.sha256(np.ascontiguousarray(clip).data).hexdigest()


def set_digest(clips: Iterable[str]) -> str:
    """One for the digests of all clips, whatever their order."""
    return hashlib.sha256("".join(sorted(clips)).encode()).hexdigest()


def to_pixels(clips: Tensor | NDArray[np.uint8]) -> Tensor:
    """uint8 (B, T, H, W, 3), or one clip without B, to float32 (B, 3, T, H, W) in [-1, 1]."""
    clips = torch.as_tensor(clips)
    clips = rearrange(clips if clips.ndim == 5 else clips[None], "b t h w c -> b c t h w")
    return _scaled(torch.empty(clips.shape, device=clips.device).copy_(clips))


def to_uint8(x: Tensor) -> NDArray[np.uint8]:
    """Pixels (B, 3, T, H, W) to uint8 (B, T, H, W, 3), rounded and clamped: inverts to_pixels."""
    scaled = x.detach().float().add(1.0).mul_(127.5).round_().clamp_(0, 255).to(torch.uint8)
    return rearrange(scaled, "b c t h w -> b t h w c").contiguous().cpu().numpy()


def in_8_bits(x: Tensor) -> Tensor:
    """Pixels in [-1, 1] as a video holds them: to_pixels of to_uint8, without leaving the device.

    What is measured of a reconstruction is measured of this, so that a clip in memory and the same
    clip in a file have the same PSNR, SSIM and LPIPS. NaN stays NaN, for metrics to refuse.
    """
    levels = x.detach().float().add(1.0).mul(127.5).round().clamp(0, 255)
    return _scaled(levels)


def _scaled(levels: Tensor) -> Tensor:
    """Levels of 8 bits to [-1, 1], in place."""
    # CUDA multiplies by the inverse of a number, which rounds otherwise; by a tensor it divides.
    return levels.div_(levels.new_full((), 127.5) if levels.is_cuda else 127.5).sub_(1.0)
