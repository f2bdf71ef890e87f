"""Clips (T, H, W, 3), uint8, as files to look at: STEM.mp4, STEM.gif, STEM/0000.png and so on."""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from functools import partial
from io import BytesIO
from itertools import chain
from math import inf, lcm
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.video.reformatter import VideoReformatter
from PIL import Image

from pvvae.data.video.colours import EXACT
from pvvae.data.video.conversion import tag_colours
from pvvae.data.video.images import IMAGE_SUFFIXES
from pvvae.data.video.video import (
    CRF,
    REPEATABLE,
    SAMPLE_FPS,
    SLOWEST,
    VIDEO_SUFFIXES,
    Frames,
    write_video,
)
from pvvae.errors import ConfigError
from pvvae.files import write_atomic
from pvvae.user_values import as_uint8

CONTAINERS = {
    ".mp4": "mp4", ".m4v": "mp4", ".mov": "mov", ".mkv": "matroska", ".avi": "avi", ".webm": "webm",
}  # fmt: skip
"""FFmpeg's name of the format for each ending."""
FINEST_TICK = 10**6  # ours: seconds divide by so much at most; players show no microseconds
COLUMNS = 4
"""Clips in a row; ours."""
CONTACT_SHEET = "contact_sheet.mp4"
"""File of the sheet beside the samples that it shows."""


def contact_sheet(clips: list[Frames]) -> Frames:
    """Clips (T, H, W, C) of one shape side by side, four in a row."""
    columns = min(COLUMNS, len(clips))
    rows = [clips[i : i + columns] for i in range(0, len(clips), columns)]
    blank = np.zeros_like(clips[0])
    full = [row + [blank] * (columns - len(row)) for row in rows]
    return np.concatenate([np.concatenate(row, axis=2) for row in full], axis=1)


MILLISECONDS = 1000 // SAMPLE_FPS
"""Of a frame at the default rate."""
SLOWEST_GIF, FASTEST_GIF = 0.01, 50
"""Frames a second; browsers slow down GIFs that ask for more."""


def write_mp4(stem: Path, clip: Frames, *, fps: float = SAMPLE_FPS) -> None:
    """H.264, which loses a little."""
    write_video(stem.with_name(f"{stem.name}.mp4"), clip, fps=fps)


def write_gif(stem: Path, clip: Frames, *, fps: float = SAMPLE_FPS) -> None:
    """A looping GIF. Durations are whole hundredths of a second, and vary to keep the rate."""
    write_atomic(stem.with_name(f"{stem.name}.gif"), partial(_put, _gif(list(clip), fps=fps)))


def _gif(clip: Sequence[Frames], *, fps: float) -> bytes:
    ends = np.round(np.arange(len(clip) + 1) * 100 / min(fps, FASTEST_GIF))
    first, *others = (Image.fromarray(frame) for frame in clip)
    durations, held = (10 * np.diff(ends)).astype(int).tolist(), BytesIO()
    duration = durations if others else durations[0]
    first.save(held, "gif", save_all=True, append_images=others, duration=duration, loop=0)
    return held.getvalue()


def write_frames(stem: Path, clip: Frames) -> None:
    """A folder of PNG, which lose nothing."""
    for number, frame in enumerate(clip):
        held = BytesIO()
        Image.fromarray(frame).save(held, "png")
        write_atomic(stem / f"{number:04d}.png", partial(_put, held.getvalue()))


def _put(content: bytes, path: Path) -> None:
    path.write_bytes(content)


WRITERS: dict[str, Callable[[Path, Frames], None]] = {
    "mp4": write_mp4,
    "gif": write_gif,
    "frames": write_frames,
}
"""By the name of the format; each raises a ConfigError where it cannot write."""


def write_by_ending(
    path: Path,
    frames: Iterable[Any],
    *,
    fps: float,
    times: Sequence[Fraction] | None,
    aspect: Fraction,
) -> None:
    """Do the work of :func:`pvvae.data.video.video.write_video`."""
    ending = path.suffix.lower()
    if ending in (VIDEO_SUFFIXES | IMAGE_SUFFIXES | {".npy", ".npz"}) - {*CONTAINERS, ".gif"}:
        raise ConfigError(
            f"{path}: this format is not written; name an MP4 file, or one that ends in "
            f"{', '.join(list(CONTAINERS)[1:])} or .gif"
        )
    fps = fps if isinstance(fps, Fraction) else float(fps)  # numpy's and torch's numbers too
    if not 0 <= fps < inf:
        raise ConfigError(f"{path}: fps must be a positive number, got {fps}")
    rows = (as_uint8(frame, "HW", where=f"{path}: each frame") for frame in frames)
    first = next(rows, None)
    if first is None:
        raise ConfigError(f"{path}: a video needs at least one frame, got none")
    whole = chain([first], rows)
    if ending == ".gif":
        if times is not None or aspect != 1:
            raise ConfigError(f"{path}: a GIF keeps neither times nor aspect; name an MP4 file")
        write_atomic(path, partial(_put, _gif(list(whole), fps=max(float(fps), SLOWEST_GIF))))
        return
    kind = CONTAINERS.get(ending, "mp4")
    try:
        write_atomic(
            path, partial(_encode, frames=whole, kind=kind, fps=fps, times=times, aspect=aspect)
        )
    except (OSError, av.FFmpegError) as error:
        raise ConfigError(f"{path}: cannot be written: {error.strerror or error}") from None


def _encode(
    path: Path,
    frames: Iterable[Any],
    *,
    kind: str,
    fps: float,
    times: Sequence[Fraction] | None,
    aspect: Fraction,
) -> None:
    stamps = None if times is None else _stamps(times)
    reformatter = VideoReformatter()
    options = {"movflags": "faststart"} if kind in ("mp4", "mov") else {}
    with av.open(f"file:{path}", "w", format=kind, options=options) as container:
        stream: Any = None
        for i, pixels in enumerate(frames):
            if stream is None:
                stream = _stream(container, pixels.shape, fps=fps, aspect=aspect)
                if stamps is not None:
                    stream.codec_context.time_base = stamps[0]
            rgb = av.VideoFrame.from_ndarray(np.ascontiguousarray(pixels), format="rgb24")
            coded = reformatter.reformat(rgb, format=stream.pix_fmt, interpolation=EXACT, threads=1)
            if stamps is not None:
                coded.time_base, coded.pts = stamps[0], stamps[1][i]
            container.mux(_lasting(stream.encode(coded), stamps))
        container.mux(_lasting(stream.encode(None), stamps))


def _lasting(packets: list[Any], stamps: tuple[Fraction, list[int]] | None) -> list[Any]:
    """``packets`` with how long their frames are shown; the encoder says 1 / fps of all."""
    if stamps is not None:
        for packet in packets:
            packet.duration = stamps[1][bisect_right(stamps[1], packet.pts)] - packet.pts
    return packets


def _stream(container: Any, shape: tuple[int, ...], *, fps: float, aspect: Fraction) -> Any:
    """A video stream for frames of ``shape`` (H, W, 3)."""
    rate = max(Fraction(fps).limit_denominator(1001), SLOWEST)  # 30000/1001 and its kin exactly
    codec, options = "libx264", {"x264-params": REPEATABLE}
    if container.format.name == "webm":
        codec, options = "libvpx-vp9", {"b": "0"}  # without a bit rate, the quality is constant
    stream = container.add_stream(codec, rate=rate, options={"crf": str(CRF), **options})
    stream.codec_context.thread_count = 1
    stream.height, stream.width = shape[:2]
    stream.pix_fmt = "yuv444p" if shape[0] % 2 or shape[1] % 2 else "yuv420p"
    tag_colours(stream)
    if aspect != 1:
        stream.codec_context.sample_aspect_ratio = aspect
    return stream


def _stamps(times: Sequence[Fraction]) -> tuple[Fraction, list[int]]:
    """A unit of time in seconds, and ``times`` counted in it: exactly, where it is not too fine."""
    unit = min(lcm(*(time.denominator for time in times)), FINEST_TICK)
    return Fraction(1, unit), [round(time * unit) for time in times]
