"""Clips as files: reading ``.npy`` arrays, and writing videos, GIFs and folders of images."""

from functools import partial
from io import BytesIO
from pathlib import Path

import numpy as np
from PIL import Image

from pvvae.config.reading import MISTAKES
from pvvae.data.video.video import (
    SAMPLE_FPS,
    Frames,
    write_video,
)
from pvvae.errors import ConfigError
from pvvae.files import write_atomic
from pvvae.outages import waiting

# --- Reading arrays

NPY = ".npy"
"""The suffix of clips stored as uint8 arrays (T, H, W, 3), which unlike videos are lossless."""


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


@waiting
def _mapped(path: Path) -> Frames:
    try:
        array: Frames = np.lib.format.open_memmap(path, mode="r")
    except FileNotFoundError:
        raise ConfigError(f"{path}: no such file") from None
    except (*MISTAKES, OSError, EOFError) as error:
        raise ConfigError(f"{path}: not an array ({error})") from None
    return array


# --- Writing clips for viewing

SHEET_COLUMNS = 4
"""The number of clips in each row of a contact sheet; our choice."""
CONTACT_SHEET = "contact_sheet.mp4"
"""The file name of the video that shows samples in a grid, saved beside them."""


def contact_sheet(clips: list[Frames]) -> Frames:
    """Clips (T, H, W, C) of one shape side by side, four in a row."""
    columns = min(SHEET_COLUMNS, len(clips))
    rows = [clips[i : i + columns] for i in range(0, len(clips), columns)]
    blank = np.zeros_like(clips[0])
    full = [row + [blank] * (columns - len(row)) for row in rows]
    return np.concatenate([np.concatenate(row, axis=2) for row in full], axis=1)


def write_mp4(stem: Path, clip: Frames, *, fps: float = SAMPLE_FPS) -> None:
    """Write ``STEM.mp4`` in H.264, which is lossy."""
    write_video(stem.with_name(f"{stem.name}.mp4"), clip, fps=fps)


def write_gif(stem: Path, clip: Frames, *, fps: float = SAMPLE_FPS) -> None:
    """A looping GIF. Durations are whole hundredths of a second, and vary to keep the rate."""
    write_video(stem.with_name(f"{stem.name}.gif"), clip, fps=fps)


def write_frames(stem: Path, clip: Frames) -> None:
    """Write lossless frames as ``STEM/0000.png`` and so on."""
    for number, frame in enumerate(clip):
        held = BytesIO()
        Image.fromarray(frame).save(held, "png")
        write_atomic(stem / f"{number:04d}.png", partial(_put, held.getvalue()))


def _put(content: bytes, path: Path) -> None:
    path.write_bytes(content)
