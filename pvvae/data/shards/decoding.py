"""Decoding a clip from a shard's sample, which is an array, an image, a video or a ball."""

import io
from collections.abc import Callable, Sequence

import numpy as np
from numpy.typing import NDArray

from pvvae.data.shards.index import BALL, ShardIndex
from pvvae.data.video.conversion import Looked, everything
from pvvae.data.video.images import IMAGE_SUFFIXES, read_image
from pvvae.data.video.seeking import frame_times, nearest
from pvvae.data.video.video import Frames, count_frames, probe, read_frames
from pvvae.errors import ConfigError


def read_clip(
    index: ShardIndex,
    i: int,
    *,
    frames: int,
    stride: int = 1,
    fps: float | None = None,
    choose: Callable[[int], int] = lambda starts: 0,
    looked: Looked = everything,
) -> Frames:
    """``frames`` frames (T, H, W, 3) of sample ``i``, at full size.

    Args:
        stride: keep every stride-th frame.
        fps: resample to this frame rate instead, by timestamps.
        choose: picks the start, given the number of possible ones; the first by default.
        looked: returns the region that the caller needs. Pixels outside it are undefined.

    Raises:
        ConfigError: naming the sample, if it is damaged, has too few frames, or shows them more
            slowly than ``fps``.
    """
    sample = index.sample(i)
    where = index.name(i)
    data = index.read(i)

    def picked(available: int, rate: float, times: NDArray[np.float64] | None) -> Sequence[int]:
        if fps is None:
            return _strided(available, frames=frames, stride=stride, choose=choose, where=where)
        if times is None:
            times = np.arange(available) / (rate or fps)
        return timed_frames(times, frames=frames, fps=fps, choose=choose, where=where)

    if sample.extension == BALL:
        from pvvae.toy.shapes import Ball  # training on real videos never loads it

        ball = Ball.from_uniform(np.frombuffer(data, "<f8"))
        return ball.draw(np.array(picked(sample.frames, sample.fps, None)), side=sample.height)
    suffix = f".{sample.extension}"
    if suffix == ".npy":
        stored = _array(data, where)
        wanted = picked(len(stored), sample.fps, None)
        return stored[wanted[0] : wanted[-1] + 1 : stride] if fps is None else stored[list(wanted)]
    if suffix in IMAGE_SUFFIXES:
        picked(1, 0.0, None)
        return read_image(data, name=where)[None]
    times = None if fps is None else frame_times(data, name=where)
    if times is not None:
        times = times[sample.start :][: sample.frames or None]
        wanted = picked(len(times), 0.0, times)
    elif sample.frames and fps is None:
        wanted = picked(sample.frames, 0.0, None)
    else:
        facts = probe(data, name=where)
        available = sample.frames or facts.frames or count_frames(data, name=where)
        wanted = picked(available, sample.fps or facts.fps, None)
    numbers = [sample.start + frame for frame in wanted]
    return read_frames(data, numbers, name=where, looked=looked)


def read_joined(
    index: ShardIndex,
    samples: range,
    *,
    frames: int,
    stride: int,
    fps: float | None,
    choose: Callable[[int], int],
    looked: Looked = everything,
) -> Frames:
    """Like :func:`read_clip`, for consecutive ``samples`` that together hold one shot.

    Several samples must be arrays or videos that were prepared at one constant frame rate.
    """
    first = samples[0]
    if len(samples) == 1:
        return read_clip(
            index, first, frames=frames, stride=stride, fps=fps, choose=choose, looked=looked
        )
    offsets = np.append(0, np.cumsum(index.column("frames")[first : samples.stop]))
    available, where = int(offsets[-1]), index.name(first)
    wanted: Sequence[int]
    if fps is None:
        wanted = _strided(available, frames=frames, stride=stride, choose=choose, where=where)
    else:
        times = np.arange(available) / (index.sample(first).fps or fps)
        wanted = timed_frames(times, frames=frames, fps=fps, choose=choose, where=where)
    owners = np.searchsorted(offsets, wanted, side="right") - 1
    parts = []
    for owner in np.unique(owners).tolist():
        i, numbers = first + owner, np.array(wanted)[owners == owner] - offsets[owner]
        if index.column("extension")[i] == b"npy":
            parts.append(_array(index.read(i), index.name(i))[numbers])
        else:
            data = index.read(i)
            parts.append(read_frames(data, numbers.tolist(), name=index.name(i), looked=looked))
    return np.concatenate(parts)


def _strided(
    available: int, *, frames: int, stride: int, choose: Callable[[int], int], where: str
) -> range:
    """Every stride-th frame from a start that ``choose`` picks."""
    span = (frames - 1) * stride + 1
    if available < span:
        raise ConfigError(
            f"{where} has {available} frames, and {frames} at stride {stride} need {span}; "
            f"prepare the videos again with --frames {span}, or ask for shorter clips"
        )
    first = choose(available - span + 1)
    return range(first, first + span, stride)


def timed_frames(
    times: NDArray[np.float64],
    *,
    frames: int,
    fps: float,
    choose: Callable[[int], int],
    where: str,
) -> list[int]:
    """The indices of the frames nearest to ``frames`` target times that are 1 / ``fps`` apart."""
    length = (frames - 1) / fps
    # The last moment may lie half a step behind the last frame.
    starts = int(np.searchsorted(times, times[-1] + 0.5 / fps - length, side="right"))
    if not starts:
        raise ConfigError(
            f"{where} lasts {times[-1] - times[0]:.2f} s; {frames} frames at {fps:g} a second need "
            f"{length:.2f}: pack again with longer clips, or use shorter buckets"
        )
    moments = times[choose(starts)] + np.arange(frames) / fps
    found: list[int] = nearest(times, moments).tolist()
    if len(set(found)) < frames:
        raise ConfigError(f"{where} shows fewer frames a second than {fps:g}; choose a lower fps")
    return found


def _array(data: bytes, where: str) -> Frames:
    try:
        stored = np.load(io.BytesIO(data), allow_pickle=False)
    except (ValueError, OSError, EOFError) as error:
        raise ConfigError(f"{where}: not an array ({error})") from None
    if stored.dtype != np.uint8 or stored.ndim not in (3, 4) or stored.shape[-1] != 3:
        raise ConfigError(f"{where}: must be uint8 (T, H, W, 3), got {stored.dtype} {stored.shape}")
    clip: Frames = stored if stored.ndim == 4 else stored[None]
    return clip
