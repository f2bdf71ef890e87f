"""Video and image files to and from uint8 frames (H, W, 3), through PyAV and Pillow.

A file is read as it is meant to be seen: turned and mirrored as it says, with square pixels.
Damage that can be seen is refused (``decoding.py``): a decoder hides it where it can, repeats
blocks, drops frames, stops early. PyAV because it is maintained and brings its own FFmpeg; decord
is abandoned and torchvision has dropped video.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from functools import partial
from itertools import chain, cycle, islice, pairwise
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae.data.video.conversion import Conversion, Looked, everything, is_square, sample_aspect
from pvvae.data.video.corrections import deinterlaced, with_neighbours
from pvvae.data.video.decoding import (
    ANY,
    UNDECODED,
    counts_frames,
    decoded,
    has_leading,
    has_side_alpha,
    listed_packets,
    opened,
    source_name,
)
from pvvae.data.video.seeking import (
    Keep,
    first_frames,
    frames_from,
    lists_frames,
    near_frames,
    sought,
    whole_frame,
)
from pvvae.errors import ConfigError

Frames = NDArray[np.uint8]
"""(T, H, W, 3) for a clip, (H, W, 3) for one frame."""

VIDEO_SUFFIXES = frozenset(
    {
        *(".mp4", ".m4v", ".mov", ".3gp", ".3g2", ".webm", ".mkv", ".avi", ".wmv", ".asf", ".flv"),
        *(".mpg", ".mpeg", ".vob", ".ts", ".mts", ".m2ts", ".ogv", ".mxf"),
    }
)

SAMPLE_FPS = 8
"""Frames a second of sample videos: Latte's."""
PREPARED = re.compile(
    rb"(?s).{4}ftypisom.{,64}mdat.{,64}x264 .{,900} bframes=0 weightp=0 .{,64} scenecut=0 "
)
"""How a prepared video begins: x264 notes its settings in its first packet. Its header tells all
that decoding needs, so FFmpeg need not decode a frame in order to open it."""


@dataclass(frozen=True, kw_only=True)
class VideoInfo:
    """What a container says about its video stream, before anything is decoded."""

    frames: int | None
    """Number of frames that decoding gives. None where the container does not know it, only guesses
    (AVI, MPEG, Matroska), or was cut so that its first frames may not be decodable."""

    fps: float
    height: int
    """The stored height in pixels, before any rotation."""
    width: int


def probe(source: Path | str | bytes, *, name: str | None = None) -> VideoInfo:
    """Read a video's frame count, frame rate and size from its header.

    Raises:
        ConfigError: if the file is missing or is no video.
    """
    with opened(source, name) as (container, stream):
        # The header's count is of what is stored; an edit list may show less.
        known = listed_packets(stream) if counts_frames(container) and stream.frames else None
        if known is not None and has_leading(container, stream):
            known = None
        fps = float(stream.average_rate or stream.guessed_rate or 0)
        return VideoInfo(frames=known, fps=fps, height=stream.cctx.height, width=stream.cctx.width)


def iterate_video(
    source: Path | str | bytes,
    *,
    name: str | None = None,
    start: int = 0,
    stride: int = 1,
    squared: bool = True,
) -> Iterator[Frames]:
    """Frames (H, W, 3) one at a time, in constant memory: ``start``, ``start + stride``, ...

    Decoding begins at the key frame before ``start`` where that gives the same frames. Those that
    are passed over are never converted to RGB. A display matrix (turns of
    phones, mirrors of front cameras) is applied; should the size change on the way, later frames
    are brought to the first size.

    Args:
        source: a path, or the bytes of a file.
        name: what to call ``source`` in errors, for bytes.
        start: the first frame, counted in the order of showing.
        stride: yield every stride-th frame.
        squared: whether pixels that are not square (DVDs, DV) are resampled to square ones.

    Raises:
        ConfigError: naming the file and the reason, if it is missing, truncated, or damaged. The
            end is only judged once it is reached.
    """
    turns = cycle([True] + [False] * (stride - 1))
    frames = iterate_wanted(source, lambda: next(turns), name=name, start=start, squared=squared)
    return (frame for frame in frames if frame is not None)


def iterate_wanted(
    source: Path | str | bytes,
    wanted: Callable[[], bool],
    *,
    name: str | None = None,
    start: int = 0,
    squared: bool = True,
) -> Iterator[Frames | None]:
    """Like :func:`iterate_video`, but yield None for each frame at which ``wanted()`` is false.

    Raises:
        ConfigError: as :func:`iterate_video`.
    """
    for first in dict.fromkeys((start, max(start - 1, 0), 0)):
        with opened(source, name) as (container, stream):
            aspect = sample_aspect(stream) if squared else Fraction(1)
            declared = _declared_size(container, stream)
            coming = frames_from(container, stream, source, first)
            if coming is None:
                continue
            if (opening := next(coming, None)) is None:
                return
            if opening.interlaced_frame and first == start > 0:
                continue  # deinterlacing needs the frame before
            is_known = not first or declared == (opening.height, opening.width)
            size = (opening.height, opening.width) if is_known else _first_size(source, name)
            convert = Conversion(aspect, size)
            for window in islice(with_neighbours(chain([opening], coming)), start - first, None):
                yield convert(deinterlaced(*window)) if wanted() else None
            return


def _declared_size(container: Any, stream: Any) -> tuple[int, int] | None:
    """The first frame's size where the header gives it reliably. Decoding overwrites it."""
    return (stream.cctx.height, stream.cctx.width) if counts_frames(container) else None


def _first_size(source: Path | str | bytes, name: str | None) -> tuple[int, int] | None:
    """Stored rows and columns of the first frame; None if it is damaged, which a seek survives."""
    with suppress(ConfigError), opened(source, name) as (container, stream):
        for frame in decoded(container, stream, source):
            return frame.height, frame.width
    return None


def read_video(
    source: Path | str | bytes,
    *,
    name: str | None = None,
    start: int = 0,
    frames: int | None = None,
    stride: int = 1,
) -> Frames:
    """Clip (T, H, W, 3): all frames, or ``frames`` of them from ``start`` on.

    Raises:
        ConfigError: as :func:`iterate_video`, and if there are fewer frames than asked for.
    """
    clip = list(islice(iterate_video(source, name=name, start=start, stride=stride), frames))
    if not clip or (frames is not None and len(clip) < frames):
        wanted = 1 if frames is None else frames
        raise ConfigError(
            f"{source_name(source, name)}: {wanted} frames from frame {start} at stride {stride} "
            f"were asked for, it has {len(clip)}"
        )
    return np.stack(clip)


def read_frames(
    source: bytes, wanted: Sequence[int], *, name: str | None = None, looked: Looked = everything
) -> Frames:
    """Decode selected frames to (T, H, W, 3), starting at the key frame before them.

    Args:
        source: the bytes of a file.
        wanted: the frame indices, in increasing order.
        name: what to call ``source`` in errors.
        looked: returns the region that the caller needs; other pixels are undefined. If it is a
            ``PlanarCrop`` that can take all frames, the result is its ``out``.

    Raises:
        ConfigError: as :func:`read_video`.
    """
    from pvvae.data.video.planar import PlanarCrop  # training on arrays never loads it

    ways: list[Callable[..., list[Any] | None]]
    ways = [near_frames, sought] if wanted[0] else [partial(first_frames, source=source)]
    crop = looked if isinstance(looked, PlanarCrop) else None
    is_prepared = bool(crop and PREPARED.match(source))
    while ways:
        with opened(source, name, options=UNDECODED if is_prepared else ANY) as (container, stream):
            if ways[0] is near_frames and not lists_frames(container, stream):
                ways.pop(0)
            if has_side_alpha(stream):
                break
            aspect, declared = sample_aspect(stream), _declared_size(container, stream)
            keep: Keep = whole_frame
            if crop and is_square(aspect):
                write = partial(crop.write, is_prepared=is_prepared)
                keep = partial(_unless_written, write, declared or _first_size(source, name))
            found = ways.pop(0)(container, stream, wanted, keep=keep)
            if found is None:
                continue
            if crop and all(frame is None for frame in found):
                return crop.out
            if any(frame is None or frame.interlaced_frame for frame in found):
                break
            is_declared = declared == (found[0].height, found[0].width)
            size = None if is_declared or not wanted[0] else _first_size(source, name)
            return Conversion(aspect, size).clip(found, looked)
    first = wanted[0]
    steps = {later - now for now, later in pairwise(wanted)} or {1}
    if len(steps) == 1:
        return read_video(source, name=name, start=first, frames=len(wanted), stride=steps.pop())
    whole = read_video(source, name=name, start=first, frames=wanted[-1] - first + 1)
    return whole[[frame - first for frame in wanted]]


def _unless_written(
    write: Callable[[Any, int], bool], size: tuple[int, int] | None, frame: Any, place: int
) -> Any:
    """Try to ``write`` a frame of the video's ``size``; return None on success, else the frame."""
    return None if (frame.height, frame.width) == size and write(frame, place) else frame


def count_frames(source: Path | str | bytes, *, name: str | None = None) -> int:
    """Number of frames, by decoding all of them: the only count that is true of every format.

    Raises:
        ConfigError: as :func:`iterate_video`.
    """
    with opened(source, name) as (container, stream):
        return sum(1 for _ in decoded(container, stream, source))


def write_video(
    path: Path | str,
    frames: Iterable[Any],
    *,
    fps: float,
    times: Sequence[Fraction] | None = None,
    aspect: Fraction = Fraction(1),
) -> None:
    """Write ``frames`` in the format that the file's ending names; all of it or nothing.

    Every browser plays sizes that are even. Odd ones have no 4:2:0 in H.264 and keep all colours
    (4:4:4), which FFmpeg's players and Chrome play.

    Args:
        path: replaced if it is there. The endings .mp4, .m4v, .mov, .mkv and .avi get H.264, .webm
            gets VP9, and .gif a GIF. An ending that names no video or image format gets an MP4.
        frames: PIL images, or arrays or tensors (H, W, 3) of uint8 or of floats in [0, 1].
        fps: frames a second.
        times: seconds at which each is shown, then the end of the last; None is a constant rate.
        aspect: width of a pixel by its height.

    Raises:
        ConfigError: for other frames or endings, no frame, or a file that cannot be written.
    """
    from pvvae.data.video.encoders import write_by_ending  # training writes no videos

    write_by_ending(
        Path(path), frames, fps=fps, times=times, aspect=aspect, readable=VIDEO_SUFFIXES
    )
