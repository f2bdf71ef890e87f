"""Windows: the consecutive clips that a stored piece of video holds."""

from typing import Literal

import numpy as np
from numpy.typing import NDArray

from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sizes import unfit

Windows = Literal["all", "first"]
SURELY = 0.25
"""The fraction of a frame interval by which the last frame may come early. Ours: half of what
reading allows, since files round times, and a clip that is measured has no substitute."""
LONGEST_CLIP = 33
"""Arrays of up to this many frames were cut as clips when they were packed, and stay one clip."""


def window_lengths(
    index: ShardIndex, *, frames: int, stride: int = 1, fps: float | None = None
) -> NDArray[np.int64]:
    """For each sample, the stored frames from the start of one window to that of the next."""
    if fps is None:
        return np.full(len(index), (frames - 1) * stride + 1, np.int64)
    steps = np.maximum(index.column("fps") / fps, 1)
    lengths: NDArray[np.int64] = np.rint(frames * steps).astype(np.int64)
    return lengths


def window_counts(index: ShardIndex, lengths: NDArray[np.int64]) -> NDArray[np.int64]:
    """The number of clips in each sample; 1 if it is too short, or its length is unknown."""
    stored = index.column("frames")
    is_clip = (index.column("extension") == b"npy") & (stored <= LONGEST_CLIP)
    return np.asarray(np.where(is_clip, 1, np.maximum(stored // lengths, 1)))


def long_enough(
    index: ShardIndex, *, frames: int, stride: int = 1, fps: float | None = None
) -> NDArray[np.bool_]:
    """Whether each sample holds a clip, as far as the index knows its length and frame rate."""
    if fps is not None:
        short, slow, _ = unfit(index, frames=frames, fps=fps, late=SURELY)
        return ~(short | slow)
    stored = index.column("frames")
    fits: NDArray[np.bool_] = (stored == 0) | (stored > (frames - 1) * stride)
    return fits


def count_clips(
    index: ShardIndex,
    *,
    frames: int,
    stride: int = 1,
    fps: float | None = None,
    windows: Windows = "all",
) -> int:
    """Count the clips that the samples provide, leaving out samples that are too short."""
    lengths = window_lengths(index, frames=frames, stride=stride, fps=fps)
    fits = long_enough(index, frames=frames, stride=stride, fps=fps)
    return int((window_counts(index, lengths)[fits] if windows == "all" else fits).sum())


def numbered(counts: NDArray[np.int64]) -> NDArray[np.int64]:
    """0 .. n - 1 for each n of ``counts``, in one array."""
    return np.arange(counts.sum()) - np.repeat(np.cumsum(counts) - counts, counts)
