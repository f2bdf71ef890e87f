"""Converting or refusing the frames and numbers that users pass to the public functions."""

import os
from numbers import Integral
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from arch.ranges import declared
from pvvae.errors import ConfigError, quoted

if TYPE_CHECKING:
    from torch import Tensor

ROUNDING = 0.5 / 255
"""The tolerance for floats outside [0, 1], within which they still round to a valid 8-bit value."""
BRIGHT = 16
"""Floats above this are assumed to be on the 0-255 scale. No usual normalisation comes near it."""


def whole_number(key: str, value: Any, allowed: Any) -> int:
    """Return ``value`` as an int, checked against ``allowed``, a type from ``arch.ranges``.

    Raises:
        ConfigError: naming ``key``.
    """
    if isinstance(value, bool) or not isinstance(value, Integral):
        raise ConfigError(f"{key}: must be a whole number, got {quoted(value)}")
    if (number := int(value)) not in declared(allowed):
        raise ConfigError(f"{key}: must be {declared(allowed).wanted(number)}, got {number}")
    return number


def check_frames(frames: int, height: int, width: int, *, where: str) -> None:
    """Refuse frames without pixels, and more of them than this machine could hold as floats."""
    what = f"{where}: {frames:,} frames of {width:,} x {height:,} pixels"
    if not height * width:
        raise ConfigError(f"{what} are empty; give frames with pixels")
    if 12 * frames * height * width > os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"):
        raise ConfigError(f"{what} do not fit into memory; ask for fewer or smaller ones")


def as_array(frames: Any) -> NDArray[Any]:
    """An array, a tensor, a PIL image, or nested lists of them, as one array."""
    if isinstance(frames, list | tuple):
        parts = [as_array(part) for part in frames]
        if len({part.shape for part in parts}) != 1:
            raise ConfigError("frames: a clip needs one or more frames, all of the same size")
        return np.stack(parts)
    if hasattr(frames, "detach"):  # writing a video does not import torch
        frames = (frames.float() if frames.is_floating_point() else frames).detach().cpu()
    elif getattr(frames, "mode", None) in ("1", "L", "P", "CMYK", "YCbCr", "HSV"):
        frames = frames.convert("RGB")
    return np.asarray(frames)


def as_uint8(frames: Any, axes: str, *, where: str) -> NDArray[np.uint8]:
    """Convert RGB frames in 0-255 or [0, 1] to uint8. ``axes``, such as THW, precede the channels.

    Raises:
        ConfigError: for any other dtype, range or layout; the message begins with ``where``.
    """
    array = as_array(frames)
    # One dark frame does not show whether its floats are levels, so only whole clips may have them.
    factor = levels_per_unit(array, axes, where=where, float_levels="T" in axes)
    if array.dtype == np.uint8:
        return array
    return np.asarray(np.rint(array.astype(np.float32) * factor).clip(0, 255), np.uint8)


def levels_per_unit(array: NDArray[Any], axes: str, *, where: str, float_levels: bool) -> int:
    """The factor that scales ``array`` to 0-255, either 255 or 1. Raises like :func:`as_uint8`."""
    wanted = f"{where} must be uint8, or floats in [0, 1], of the shape ({', '.join(axes)}, 3)"
    if array.ndim != len(axes) + 1 or array.shape[-1] != 3 or array.dtype.kind not in "uif":
        raise ConfigError(f"{wanted}; got {array.dtype} {array.shape}")
    if array.dtype == np.uint8 or not array.size:
        return 1
    low, high, is_float = float(array.min()), float(array.max()), array.dtype.kind == "f"
    if is_float and low >= -ROUNDING and high <= 1 + ROUNDING:
        return 255
    if float_levels or not is_float:
        is_filtered = is_float and BRIGHT < high < 255 + 4 * BRIGHT and low > -4 * BRIGHT
        if is_filtered or (low >= 0 and high <= 255 and not (array % 1).any()):
            return 1
    raise ConfigError(
        f"{wanted}; got {array.dtype} from {low:.4g} to {high:.4g}. Scale or clamp the values; "
        "to_uint8 converts a VAE's pixels"
    )


def check_pixel_range(x: Tensor, *, where: str) -> None:
    """Refuse a float tensor that seems to be on the 0-255 scale, since a VAE expects [-1, 1]."""
    import torch

    is_traced = torch.compiler.is_compiling() or x.is_meta or type(x) is not torch.Tensor
    if is_traced or (x.is_cuda and torch.cuda.is_current_stream_capturing()):
        return  # there are no values to read
    if x.is_floating_point() and x.numel() and (high := float(x.detach().max())) > BRIGHT:
        raise ConfigError(
            f"{where}: pixels must be in [-1, 1], got values up to {high:.4g}; convert levels "
            "with x / 127.5 - 1"
        )
