"""Samples that are known to be too short, too slow or too small for what is asked of them."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError
from pvvae.run.progress import say

BLOCK = 2**12
"""Samples in each block of a :class:`Selection`. Ours: a look-up then scans 512 bytes."""


class Selection:
    """A set of sample numbers at one bit per sample, which finds its k-th member quickly."""

    def __init__(self, chosen: NDArray[np.bool_]) -> None:
        """Build the set from a boolean mask over all samples."""
        self._bits = np.packbits(chosen)
        starts = np.arange(0, len(chosen), BLOCK)
        self._ends = np.cumsum(np.add.reduceat(chosen, starts, dtype=np.int64))

    def __len__(self) -> int:
        return int(self._ends[-1])

    def __getitem__(self, k: int) -> int:
        """The number of the ``k``-th selected sample, counting from 0."""
        block = int(np.searchsorted(self._ends, k, side="right"))
        before = int(self._ends[block - 1]) if block else 0
        first = block * BLOCK
        here = np.unpackbits(self._bits[first // 8 : (first + BLOCK) // 8])
        return first + int(np.flatnonzero(here)[k - before])

    def has(self, numbers: NDArray[np.int64]) -> NDArray[np.bool_]:
        """Whether each of ``numbers`` is chosen."""
        found: NDArray[np.bool_] = (self._bits[numbers >> 3] >> (7 - (numbers & 7))) & 1 == 1
        return found

    def numbers(self) -> NDArray[np.int64]:
        """The numbers of all selected samples, in increasing order."""
        return np.flatnonzero(np.unpackbits(self._bits)).astype(np.int64, copy=False)


BoolArray = NDArray[np.bool_]
LATE = 0.5
"""How far a frame may be from its target time, as a fraction of the target frame interval."""


class Unfit(NamedTuple):
    """For each sample, why it may not give a clip at some frame rate."""

    short: BoolArray
    """It is too short."""
    slow: BoolArray
    """Its frame rate is lower, so some frames would be repeated."""
    unknown: BoolArray
    """The index does not say its rate, which is found when it is read."""


def unfit(index: ShardIndex, *, frames: int, fps: float, late: float = LATE) -> Unfit:
    """Which samples cannot give ``frames`` frames at ``fps``, as far as the index knows.

    Args:
        index: the samples.
        frames: frames per clip.
        fps: the clip's frame rate.
        late: the tolerance. Less than ``LATE`` also rejects samples whose fit depends on rounding.
    """
    stored, rate, steps = index.column("frames"), index.column("fps"), frames - 1
    # Arrays that say no rate are read as if they had this one.
    unknown = (rate == 0) & (stored > 1) & (index.column("extension") != b"npy")
    rate = np.where(rate > 0, rate, fps)
    known = ~unknown & (stored > 0)
    return Unfit(
        short=known & ((stored - 1) / rate + late / fps < steps / fps),
        slow=known & (steps > 0) & (steps * rate / fps <= steps - late),
        unknown=unknown,
    )


def require_size(index: ShardIndex, *, frames: int, height: int, width: int) -> None:
    """Refuse an index with samples that are known to be too small.

    Raises:
        ConfigError: naming the first, how many there are, and what would help.
    """
    for name, least, short in _lacking(index, frames=frames, height=height, width=width):
        values = index.column(name)
        first = index.sample(int(short[0]))
        advice = f"pack again with --{'frames' if name == 'frames' else 'short-side'} {least}"
        images = int((values[short] == 1).sum()) if name == "frames" else 0
        if images == len(index):
            advice = (
                "all are single images; if they are the frames of videos, prepare them again with "
                "--frame-folders,"
            )
        elif images:
            advice = (
                f"{images} of them are images, which are no part of longer clips: pack the "
                "frames of videos with --frame-folders, or the videos alone (--only videos)"
            )
        raise ConfigError(
            f"{index.where}: {len(short)} of {len(index)} samples have too few {_kind(name)}: "
            f"{first.key} ({first.source}) has {values[short[0]]}, {least} are needed; "
            f"{advice} or ask for smaller clips"
        )


def fitting(
    index: ShardIndex,
    *,
    frames: int,
    height: int,
    width: int,
    fps: float | None = None,
    late: float = LATE,
) -> Selection | None:
    """The samples not known to be too short, slow or small; None if that is all of them.

    Says how many are left out, and why.

    Args:
        index: the samples.
        frames: frames per clip.
        height: frame height in pixels.
        width: frame width in pixels.
        fps: frames a second, if clips are taken by their times.
        late: the tolerance of :func:`unfit`.

    Raises:
        ConfigError: if none is left, saying what would help.
    """
    fits = np.ones(len(index), np.bool_)
    reasons = []
    for name, least, short in _lacking(index, frames=frames, height=height, width=width):
        fits[short] = False
        reasons.append(f"{len(short)} have fewer than {least} {_kind(name)}")
    if not fits.any():
        require_size(index, frames=frames, height=height, width=width)
    wanted = f"{frames} frames"
    if fps is not None:
        wanted += f" at {fps:g} a second"
        brief, slow, _ = unfit(index, frames=frames, fps=fps, late=late)
        fits &= ~(brief | slow)
        lasts = f"last less than {(frames - 1) / fps:.2f} s"
        for lacking, what in ((brief, lasts), (slow, "show fewer frames a second")):
            if lacking.any():
                reasons.append(f"{lacking.sum()} {what}")
    if not reasons:
        return None
    wanted += f" of {width} x {height} (width x height)"
    if not fits.any():
        raise ConfigError(
            f"{index.where}: none of {len(index)} samples has {wanted}: {', '.join(reasons)}; "
            "pack again with longer clips, or ask for fewer frames, a lower rate or smaller clips"
        )
    say(
        f"{index.where}: {len(fits) - fits.sum()} of {len(index)} samples are left out where "
        f"{wanted} are needed: {', '.join(reasons)}"
    )
    return Selection(fits)


def _lacking(
    index: ShardIndex, *, frames: int, height: int, width: int
) -> Iterator[tuple[str, int, NDArray[np.int64]]]:
    """Yield each dimension in which samples are too small, its minimum, and those samples."""
    for name, least in (("frames", frames), ("height", height), ("width", width)):
        if index.least(name) >= least:
            continue
        values = index.column(name)
        short = np.flatnonzero((values > 0) & (values < least))
        if len(short):
            yield name, least, short


def _kind(name: str) -> str:
    return "frames" if name == "frames" else f"pixels of {name}"
