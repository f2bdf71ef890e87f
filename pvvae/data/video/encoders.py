"""Encoding frames into a video or a GIF, in the format that the file's ending names."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from io import BytesIO
from itertools import chain
from math import inf, lcm
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.video.reformatter import VideoReformatter
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.video.conversion import coded_frame, tag_colours
from pvvae.errors import ConfigError
from pvvae.files import write_atomic
from pvvae.outages import PASSING
from pvvae.user_values import as_uint8

CONTAINERS = {
    ".mp4": "mp4", ".m4v": "mp4", ".mov": "mov", ".mkv": "matroska", ".avi": "avi", ".webm": "webm",
}  # fmt: skip
"""FFmpeg's name of the format for each ending."""
FINEST_TICK = 10**6  # ours: seconds divide by so much at most; players show no microseconds
CRF = 18  # ours: x264's customary "visually lossless"; written videos are looked at, never measured
REPEATABLE = "rc-lookahead=0:bframes=0:mbtree=0:scenecut=0:weightp=0"
"""Options that disable x264's lookahead, which with one thread makes it deterministic. With
lookahead or threads, its output sometimes varies (seen on x264 165 at widths such as 390)."""
SLOWEST = Fraction(1, 1001)  # frames a second; ours: rates are rounded to such fractions
FASTEST = FINEST_TICK  # frames a second; as such a fraction, it still fits FFmpeg's 32 bits
SLOWEST_GIF, FASTEST_GIF = 0.01, 50
"""The lowest and highest frame rates of a GIF. Browsers slow down faster ones."""


def write_by_ending(
    path: Path,
    frames: Iterable[Any],
    *,
    fps: float,
    times: Sequence[Fraction] | None,
    aspect: Fraction,
    readable: Iterable[str],
) -> None:
    """Do the work of ``write_video``. ``readable`` are the endings of all known video formats."""
    ending = path.suffix.lower()
    if ending in {*readable, *Image.registered_extensions(), ".npy", ".npz"} - {
        *CONTAINERS,
        ".gif",
    }:
        raise ConfigError(
            f"{path}: this format is not written; name an MP4 file, or one that ends in "
            f"{', '.join(list(CONTAINERS)[1:])} or .gif"
        )
    fps = fps if isinstance(fps, Fraction) else float(fps)  # numpy's and torch's numbers too
    if not 0 <= fps < inf:
        raise ConfigError(f"{path}: fps must be a positive number, got {fps}")

    def checked() -> Iterator[Any]:
        return (as_uint8(frame, "HW", where=f"{path}: each frame") for frame in frames)

    rows = checked()
    first = next(rows, None)
    if first is None:
        raise ConfigError(f"{path}: a video needs at least one frame, got none")
    whole = chain([first], rows)
    if ending == ".gif":
        if times is not None or aspect != 1:
            raise ConfigError(f"{path}: a GIF keeps neither times nor aspect; name an MP4 file")
        gif = _gif(list(whole), fps=max(float(fps), SLOWEST_GIF))
        write_atomic(path, lambda file: file.write_bytes(gif), repeatable=True)
        return
    if fps > FASTEST:
        raise ConfigError(f"{path}: fps must be at most {FASTEST:,}, got {float(fps):g}")
    kind = CONTAINERS.get(ending, "mp4")
    # These can be encoded again after an outage.
    is_held = isinstance(frames, list | tuple) or hasattr(frames, "shape")

    def write(file: Path) -> None:
        try:
            _encode(
                file,
                checked() if is_held else whole,
                kind=kind,
                fps=fps,
                times=times,
                aspect=aspect,
            )
        except av.FFmpegError as error:
            if error.errno in PASSING:  # in writing, it is never the sign of a damaged video
                raise OSError(error.errno, error.strerror) from None
            raise

    try:
        write_atomic(path, write, repeatable=is_held)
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
            coded = coded_frame(pixels, stream, reformatter)
            if stamps is not None:
                coded.time_base, coded.pts = stamps[0], stamps[1][i]
            container.mux(_lasting(stream.encode(coded), stamps))
        container.mux(_lasting(stream.encode(None), stamps))


def _lasting(packets: list[Any], stamps: tuple[Fraction, list[int]] | None) -> list[Any]:
    """Set each packet's duration from the timestamps, since the encoder always gives 1 / fps."""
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
    stream.cctx.height, stream.cctx.width = shape[:2]
    stream.cctx.pix_fmt = "yuv444p" if shape[0] % 2 or shape[1] % 2 else "yuv420p"
    tag_colours(stream)
    if aspect != 1:
        stream.codec_context.sample_aspect_ratio = aspect
    return stream


def _stamps(times: Sequence[Fraction]) -> tuple[Fraction, list[int]]:
    """A time base in seconds, and ``times`` in its ticks, which are exact unless too fine."""
    unit = min(lcm(*(time.denominator for time in times)), FINEST_TICK)
    return Fraction(1, unit), [round(time * unit) for time in times]


def _gif(clip: Sequence[NDArray[np.uint8]], *, fps: float) -> bytes:
    ends = np.round(np.arange(len(clip) + 1) * 100 / min(fps, FASTEST_GIF))
    first, *others = (Image.fromarray(frame) for frame in clip)
    durations, held = (10 * np.diff(ends)).astype(int).tolist(), BytesIO()
    duration = durations if others else durations[0]
    first.save(held, "gif", save_all=True, append_images=others, duration=duration, loop=0)
    return held.getvalue()
