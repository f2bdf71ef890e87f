"""Clips stored as ``.npy`` arrays: uint8 (T, H, W, 3)."""

from pathlib import Path

import numpy as np

from pvvae.config.reading import MISTAKES
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError

NPY = ".npy"
"""A clip as it was computed: uint8 (T, H, W, 3). It loses nothing, unlike any video file."""


def read_array(path: Path) -> Frames:
    """The clip in a file, memory-mapped: only the frames that are used are read.

    Raises:
        ConfigError: if the file is missing or damaged, or holds another type or shape.
    """
    clip = _mapped(path)
    if not _is_clip(clip):
        nans = int(np.isnan(clip).sum()) if clip.dtype.kind == "f" else 0
        raise ConfigError(
            f"{path}: a clip is uint8 (T, H, W, 3), got {clip.dtype} {clip.shape}"
            + (f" with {nans} NaN" if nans else "")
        )
    return clip


def holds_clip(path: Path) -> bool:
    """Whether a ``.npy`` file holds a clip, and not actions, depth or features."""
    try:
        return _is_clip(_mapped(path))
    except ConfigError:
        return False


def _is_clip(array: Frames) -> bool:
    return array.dtype == np.uint8 and array.ndim == 4 and array.shape[-1] == 3 and array.size > 0


def _mapped(path: Path) -> Frames:
    try:
        array: Frames = np.lib.format.open_memmap(path, mode="r")
    except FileNotFoundError:
        raise ConfigError(f"{path}: no such file") from None
    except (*MISTAKES, OSError, EOFError) as error:
        raise ConfigError(f"{path}: not an array ({error})") from None
    return array
