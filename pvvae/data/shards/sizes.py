"""Samples that are known to be too short, too slow or too small for what is asked of them."""

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.rates import LATE, unfit
from pvvae.data.shards.selection import Selection
from pvvae.errors import ConfigError
from pvvae.run.progress_bar import say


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
    """The samples that are not known to lack something; None if that is all of them.

    Says how many are left out, and why.

    Args:
        index: of the samples.
        frames: of a clip.
        height: of a clip.
        width: of a clip.
        fps: frames a second, if clips are taken by their times.
        late: part of a step by which the last frame may then come early (``unfit``).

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
    """Columns in which samples have too little, what is needed there, and their numbers."""
    for name, least in (("frames", frames), ("height", height), ("width", width)):
        if index.least(name) >= least:
            continue
        values = index.column(name)
        short = np.flatnonzero((values > 0) & (values < least))
        if len(short):
            yield name, least, short


def _kind(name: str) -> str:
    return "frames" if name == "frames" else f"pixels of {name}"
