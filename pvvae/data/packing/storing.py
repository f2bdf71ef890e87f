"""Storage formats of packed clips: arrays, the original file, or re-encoded video."""

import io
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import numpy as np

from pvvae.data.packing.alike import look
from pvvae.data.packing.cutting import Cutting
from pvvae.data.packing.encoding import ShotFile
from pvvae.data.shards.tars import sealed
from pvvae.data.video.clip_files import read_array
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError

LONGEST = 300
"""Frames of a video that is encoded anew. Ours: all of it is read to take a clip from it, and at
256 rows that is a megabyte or two."""


class Stored(NamedTuple):
    """One sample of a tar: the bytes of a clip, or of a file with several."""

    extension: str
    data: bytes | Path
    """A path is that of a file to be copied. Empty if it was stored before."""
    height: int
    width: int
    shots: tuple[tuple[int, int], ...]
    """First frame in the source, and number of frames, of each clip in it."""


def stored(cutting: Cutting, *, again: bool = False) -> Iterator[Stored]:
    """All samples of a source, in the order of its frames.

    Args:
        cutting: of the source.
        again: whether its file was stored already, whole, for another part of it.

    Raises:
        ConfigError: if it cannot be read to its end.
    """
    try:
        if cutting.settings.store == "file" and cutting.source.is_array:
            yield from _array_shots(cutting)
        elif cutting.settings.store == "file":
            yield from _files(cutting, again=again)
        elif cutting.settings.store == "video" and not cutting.source.is_image:
            yield from _videos(cutting)
        else:
            yield from _arrays(cutting)
    except OSError as error:
        raise ConfigError(
            f"{cutting.source.path}: cannot be read: {error.strerror or error}"
        ) from None


def _arrays(cutting: Cutting) -> Iterator[Stored]:
    for start, clip in cutting.clips():
        yield _as_array(clip, start)


def _array_shots(cutting: Cutting) -> Iterator[Stored]:
    """Each shot at its own size. An array in a tar is read whole, so shots cannot share one."""
    frames = read_array(cutting.source.path)[cutting.source.start :]
    for start, length in cutting.shots():
        yield _as_array(np.ascontiguousarray(frames[start : start + length]), start)


def _as_array(clip: Frames, start: int) -> Stored:
    file = io.BytesIO()
    np.save(file, clip, allow_pickle=False)
    frames, height, width, _ = clip.shape
    return Stored("npy", file.getvalue(), height, width, ((start, frames),))


def _files(cutting: Cutting, *, again: bool) -> Iterator[Stored]:
    shots = cutting.shots()
    if shots:
        data = b"" if again else cutting.source.file()
        extension = cutting.source.suffix[1:]
        yield Stored(extension, data, cutting.height, cutting.width, tuple(shots))


def _videos(cutting: Cutting) -> Iterator[Stored]:
    """Every shot, in pieces; a piece that is too short for a clip is left out."""
    settings, begin = cutting.settings, 0
    file: ShotFile | None = None
    most = max(LONGEST, settings.span)

    def ended() -> Iterator[Stored]:
        if file is not None:
            data = sealed(file.close()) if settings.fast_decode else file.close()
            if file.frames >= settings.frames:
                yield Stored("mp4", data, file.height, file.width, ((begin, file.frames),))

    kept, last = 0, -1
    for at, frame, begins in cutting.kept():
        if begins or (file is not None and file.frames == most):
            yield from ended()
            file, kept = None, 0
        if file is None and at == last:
            continue  # it ended the piece before, and is still shown
        last = at
        if kept % settings.stride == 0:
            cutting.flaws.add(frame)
            small = cutting.resized(frame)
            if file is None:
                begin = at
                cutting.looks.append(look(small))
                rate = settings.stored_rate(cutting.fps)
                file = ShotFile(
                    fps=rate,
                    group=settings.group,
                    quality=settings.quality,
                    fast_decode=bool(settings.fast_decode),
                )
            file.add(small)
        kept += 1
    yield from ended()
    cutting.end()
