"""The number, times and shape of a video's frames, as its container lists them."""

import io
from collections.abc import Iterator
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import islice, pairwise
from pathlib import Path
from typing import BinaryIO

from pvvae.data.video.conversion import display_matrix, is_square, is_transposed, sample_aspect
from pvvae.data.video.decoding import ANY, UNDECODED, as_file, decoded, is_mp4, opened, source_name
from pvvae.data.video.seeking import lists_frames, told_frames
from pvvae.data.video.video import iterate_video
from pvvae.errors import ConfigError

# --- Facts from the container

AS_STORED = b"".join(
    number.to_bytes(4, "big") for number in (1 << 16, 0, 0, 0, 1 << 16, 0, 0, 0, 1 << 30)
)
"""The matrix of a picture that is neither turned nor mirrored (ISO 14496-12, section 6.2.2)."""


@dataclass(frozen=True, kw_only=True)
class Listing:
    """A video's length and size from its container, exactly as decoding would find them."""

    frames: int
    fps: float
    height: int
    """The displayed height in pixels, after any rotation."""
    width: int
    key_every: int
    """The longest key frame interval, in frames."""
    is_listed: bool
    """Whether the file has a frame index. If not, it was read to its end to count the frames."""


def read_listing(source: Path | str | bytes, *, name: str | None = None) -> Listing | None:
    """Read a video's length and size from its container, decoding one frame if the size needs it.

    Returns None if the frames can be counted only by decoding them all (``seeking.told_frames``).

    Raises:
        ConfigError: if it is no video, or cut short.
    """
    found = _told(source, name)
    if found is None or found.height:
        return found
    height, width, _ = next(iterate_video(source, name=name)).shape
    return replace(found, height=height, width=width)


def read_list(file: BinaryIO, *, name: str) -> Listing | None:
    """Read an MP4's length and size from its frame index, which needs little of the file.

    Height and width are 0 where only a decoded frame tells them. None for other files, and where
    :func:`read_listing` gives none.

    Raises:
        ConfigError: if it is no video, or cut short.
    """
    return _told(file, name) if is_mp4(file) else None


def _told(source: Path | str | bytes | BinaryIO, name: str | None) -> Listing | None:
    """A listing whose height and width are 0 if the container does not tell them."""
    with opened(source, name, options=UNDECODED if is_mp4(source) else ANY) as (container, stream):
        told = told_frames(container, stream)
        fps = float(stream.average_rate or stream.guessed_rate or 0)
        height, width = stream.cctx.height, stream.cctx.width
        is_listed = lists_frames(container, stream)
        # FFmpeg leaves the size of MPEG-4's own codec to the decoder.
        is_plain = is_listed and height > 0 and is_square(sample_aspect(stream))
    if told is None:
        return None
    if not (is_plain and _is_seen_at(source, height=height, width=width)):
        height = width = 0
    frames, apart = told
    return Listing(
        frames=frames, fps=fps, height=height, width=width, key_every=apart, is_listed=is_listed
    )


def _is_seen_at(source: Path | str | bytes | BinaryIO, *, height: int, width: int) -> bool:
    """Whether an MP4 asks for its pictures to be shown as they are stored, at this size."""
    with as_file(source) as file:
        headers = list(_headers(file, 0, file.seek(0, io.SEEK_END)))
    size = b"".join((side << 16).to_bytes(4, "big") for side in (width, height))
    return all(AS_STORED in header for header in headers) and any(
        AS_STORED + size in header for header in headers
    )


def _headers(file: BinaryIO, at: int, end: int) -> Iterator[bytes]:
    """Yield the MP4 movie and track headers in a byte range, which hold the display matrices."""
    while at < end:
        file.seek(at)
        head = file.read(16)
        length, kind, begin = int.from_bytes(head[:4], "big"), head[4:8], at + 8
        if length == 1:  # a 64-bit length follows
            length, begin = int.from_bytes(head[8:], "big"), at + 16
        length = length or end - at  # 0: to the end
        if kind in (b"moov", b"trak"):
            yield from _headers(file, begin, at + length)
        elif kind in (b"mvhd", b"tkhd"):
            file.seek(at)
            yield file.read(min(length, end - at))  # it may claim more than there is
        at += max(length, 8)


# --- Timestamps and pixel aspect ratio

USUAL_RATE = Fraction(25)  # ours: where a file names no rate, as raw streams do not


@dataclass(frozen=True, kw_only=True)
class Timeline:
    """The timestamps and the upright pixel shape of a video, which a copy should keep."""

    frames: int
    rate: Fraction
    """Frames a second, on average where they vary."""
    times: tuple[Fraction, ...] | None
    """Seconds from the first frame to each, and to the end of the last: one more than frames. None
    where frames come at a constant rate, or nothing usable says when."""
    timed: bool
    """Whether the file says when its frames are shown."""
    aspect: Fraction
    """The pixel aspect ratio (width over height)."""

    def untimed(self, video: Path) -> str:
        """The warning that a video without usable timestamps is written at a constant rate."""
        return (
            f"{video}: its timestamps are missing or out of order, so it is "
            f"written at {float(self.rate):g} frames a second"
        )


def read_timeline(source: Path | str | bytes, *, frames: int | None = None) -> Timeline:
    """Find a video's timestamps and pixel shape by decoding it, or its first ``frames`` frames.

    Raises:
        ConfigError: if it cannot be read to there, or has no frame.
    """
    with opened(source, None) as (container, stream):
        marks: list[tuple[int | None, int]] = []
        aspect = sample_aspect(stream)
        for frame in islice(decoded(container, stream, source), frames):
            if not marks and is_transposed(display_matrix(frame)):
                aspect = 1 / aspect
            marks.append((frame.pts, frame.duration or 0))
        rate = Fraction(stream.average_rate or stream.guessed_rate or USUAL_RATE)
        tick = Fraction(stream.time_base)
    if not marks:
        raise ConfigError(f"{source_name(source, None)}: has no frame")
    times = _times(marks, tick, rate)
    return Timeline(
        frames=len(marks),
        rate=rate,
        times=None if times is None or _is_constant(times, tick, rate) else times,
        timed=times is not None,
        aspect=aspect,
    )


def _times(
    marks: list[tuple[int | None, int]], tick: Fraction, rate: Fraction
) -> tuple[Fraction, ...] | None:
    """Seconds from the first frame; None if a frame has no time, or they do not increase."""
    stamps = [stamp for stamp, _ in marks if stamp is not None]
    if len(stamps) < len(marks) or any(later <= now for now, later in pairwise(stamps)):
        return None
    times = [(stamp - stamps[0]) * tick for stamp in stamps]
    last = marks[-1][1] * tick
    return (*times, times[-1] + (last if last > 0 else 1 / rate))


def _is_constant(times: tuple[Fraction, ...], tick: Fraction, rate: Fraction) -> bool:
    """Whether each frame begins within a tick of its place at a constant rate."""
    return all(abs(time - i / rate) <= tick for i, time in enumerate(times[:-1]))
