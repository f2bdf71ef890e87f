"""Quick facts about each source without decoding it: content key and length."""

import hashlib
import json
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import av
import numpy as np

from pvvae.config.reading import file_digest
from pvvae.data.prepare.cutting import too_short
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Check, Source, read_for_sure, reason_of
from pvvae.data.prepare.workers import work_off
from pvvae.data.shards.tars import Extent, digest_of_ends, read_extent
from pvvae.data.video.clip_files import read_array
from pvvae.data.video.decoding import from_first_key, opened
from pvvae.data.video.images import check_image, frames_in_folder
from pvvae.data.video.seeking import EVEN, uneven_times
from pvvae.data.video.timeline import read_listing
from pvvae.data.video.video import probe
from pvvae.errors import ConfigError
from pvvae.outages import waited
from pvvae.run.progress import tracked

# --- Content keys and exact duplicates


def content_key(source: Source) -> str:
    """A digest of a small part of the content, so that terabytes need not be read.

    A source that cannot be read has its name for content.
    """

    def parts() -> Iterable[tuple[Path, Extent | None]]:
        if source.member:
            yield source.path, source.member.extent
        else:
            yield from ((path, None) for path in _files(source))

    return digest_of_ends(parts(), name=source.name, frames=(source.start, source.stop))


def same_content(sources: Sequence[Source], keys: dict[str, str]) -> list[tuple[str, ...]]:
    """Groups of the names of byte-identical sources, in the order of ``sources``.

    Args:
        sources: the sources to compare.
        keys: the content key of each source, by name.
    """
    found: dict[str, list[str]] = {}
    counts: dict[str, int] = {}
    for key in keys.values():
        counts[key] = counts.get(key, 0) + 1
    for source in sources:
        if counts[keys[source.name]] > 1:
            found.setdefault(_whole(source), []).append(source.name)
    return [tuple(names) for names in found.values() if len(names) > 1]


def _whole(source: Source) -> str:
    digest = hashlib.sha256(json.dumps([source.start, source.stop]).encode())
    try:
        if source.member:
            digest.update(read_extent(source.path, source.member.extent))
        else:
            for path in _files(source):
                digest.update(bytes.fromhex(file_digest(path)))
    except OSError:
        return source.name
    return digest.hexdigest()


def _files(source: Source) -> Iterable[Path]:
    return frames_in_folder(source.path) if source.is_folder else [source.path]


# --- Reading headers

SourcesFrom = tuple[int, Sequence[Source]]
"""A job: the index of its first source in the full list, and its sources."""
AT_ONCE = 64
"""Sources in one job of a worker process. Ours: they take some tenths of a second."""

DIGITS = 16
"""Hex digits of a content key. Ours: with 64 bits, one in 370,000 data sets of ten million sources
has a collision, and colliding sources are told apart by a number."""

BEYOND = 1.0
"""If a listed segment ends this many seconds past its file, the file counts as already trimmed.
Copies of Kinetics have such files, named only by video ID. Ours: tables round by less."""
LONGER = 1.5
"""The largest length of a trimmed file relative to its segment. Ours: Kinetics' validation clips on
Academic Torrents last 12 seconds instead of 10."""


@dataclass(frozen=True)
class Header:
    """The facts about a source that are available without decoding it."""

    source: Source
    """The source, with times converted from seconds to frames and any listing filled in."""
    content: str
    """The content key: a digest that is equal for sources with equal content."""
    clips: int
    """A guess at the clips that it will give."""
    frames: int
    """A guess at its length."""
    reason: str = ""
    """Why it cannot give any clip; empty if it may."""
    size: tuple[int, int] = (0, 0)
    """Rows and columns of a video's frames or an image, as stored."""
    fps: float = 0.0
    """The frame rate; 0 for images, arrays and folders."""


def read_headers(
    sources: Sequence[Source],
    settings: PackSettings,
    *,
    processes: int,
    check: Check = "frames",
) -> list[Header]:
    """Read all sources' headers in order, with ``processes`` workers (0 uses this process).

    Where ``check`` is "headers", sources get their listings.
    """
    jobs = header_jobs(sources)
    helpers = min(processes, len(jobs) - 1)  # a single job is done before a process has begun
    work = partial(read_job, settings, check)
    done = work_off(jobs, work, processes=helpers)
    placed = (pair for (start, _), headers in done for pair in enumerate(headers, start))
    found = dict(tracked(placed, "reading headers", total=len(sources)))
    return [found[place] for place in range(len(sources))]


def header_jobs(sources: Sequence[Source]) -> list[SourcesFrom]:
    """Divide the sources into jobs for the worker processes."""
    return [(start, sources[start : start + AT_ONCE]) for start in range(0, len(sources), AT_ONCE)]


def read_job(
    settings: PackSettings, check: Check, job: SourcesFrom, at: Callable[[int], None]
) -> list[Header]:
    """Read the headers of one job's sources; the worker function for ``work_off``."""
    return [_header(source, settings, check) for source in job[1]]


def _header(source: Source, settings: PackSettings, check: Check) -> Header:
    read = partial(read_for_sure, source, partial(_read_header, source, settings, check))
    try:
        return waited(read, source.path)
    except (ConfigError, OSError) as error:
        return Header(replace(source, seconds=None), _key(source), 0, 0, reason_of(error, source))


def _read_header(source: Source, settings: PackSettings, check: Check) -> Header:
    if source.is_image:
        size = check_image(source.file(), name=str(source.path))
        return Header(source, _key(source), 1, 1, size=size)
    if settings.store == "file" and source.is_folder:
        raise ConfigError("is a folder of frames, not a file; use --store frames or video")
    if check == "headers" and source.is_video_file:
        source = replace(source, listing=read_listing(source.file(), name=str(source.path)))
    known = _probe(source)
    if source.seconds is not None:
        source = _in_frames(source, source.seconds, known)
    elif source.may_be_cut and source.stop is not None:
        beyond = BEYOND * known.fps
        if _is_trimmed(known.frames, source.start, source.stop, beyond=beyond):
            source = replace(source, start=0, stop=None)
    stop = known.frames if source.stop is None else min(source.stop, known.frames)
    frames = max(stop - source.start, 0)
    span = settings.reach(known.fps)
    if known.is_certain and frames < span:
        return Header(source, _key(source), 0, frames, too_short(frames, span))
    clips = 1 if settings.store == "file" else max(frames // span, 1)
    clips = min(clips, settings.max_clips_per_video or clips)
    return Header(source, _key(source), clips, frames, size=known.size, fps=known.fps)


def _in_frames(source: Source, seconds: tuple[float, float | None], known: _Length) -> Source:
    """Convert a part's seconds to frames. A file that is already trimmed to it is used whole."""
    if not source.is_video_file:
        raise ConfigError(
            "has no frame rate, so times do not apply; give start_frame and end_frame"
        )
    start, end = seconds
    length = known.frames / known.fps if known.fps and not source.is_part else 0.0
    if end is not None and _is_trimmed(length, start, end, beyond=BEYOND):
        return replace(source, seconds=None)
    # Others than MP4 would have to be read to their end to tell.
    times = uneven_times(source.file(), name=str(source.path)) if known.is_certain else None

    def frame_at(moment: float) -> int:
        if times is None:
            return round(moment * known.fps)
        return int(np.searchsorted(times - times[0], moment - EVEN))

    stop = None if end is None else frame_at(end)
    return replace(source, start=frame_at(start), stop=stop, seconds=None)


def _is_trimmed(length: float, start: float, end: float, *, beyond: float) -> bool:
    """Whether a file of this length is already trimmed to the segment ``start`` to ``end``.

    Either it ends long before ``end``, or it is much nearer to the part's length than to ``end``.
    """
    if not 0 < length < LONGER * (end - start):
        return False
    return end - length > min(beyond, 2 * abs(length - (end - start)))


def _key(source: Source) -> str:
    return content_key(source)[:DIGITS]


class _Length(NamedTuple):
    """A source's frame count, frame rate and frame size, according to its container."""

    frames: int
    fps: float
    is_certain: bool
    size: tuple[int, int]


def _probe(source: Source) -> _Length:
    if source.is_folder:
        files = frames_in_folder(source.path)
        return _Length(len(files), 0.0, True, check_image(files[0]) if files else (0, 0))
    if source.is_array:
        count, height, width, _ = read_array(source.path).shape
        return _Length(count, 0.0, True, (height, width))
    if (told := source.listing) is not None:
        return _Length(told.frames, told.fps, told.is_listed, (told.height, told.width))
    file, name = source.file(), str(source.path)
    known = probe(file, name=name)
    size = known.height, known.width
    if known.frames is not None:
        return _Length(known.frames, known.fps, True, size)
    with opened(file, name) as (container, stream):
        seconds = (container.duration or 0) / av.time_base
        skipped, packets = from_first_key(container.demux(stream))
        if skipped and (key := next(packets).pts) is not None:
            seconds -= float((key - (stream.start_time or 0)) * stream.time_base)
    frames = max(round(seconds * known.fps), 0)
    return _Length(frames, known.fps, False, size)
