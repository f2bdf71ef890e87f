"""LeRobot data sets, versions 2 and 3: one source for each episode and camera.

``meta/info.json`` names the cameras and gives a pattern for the paths of their videos. Version 2
has a file for each episode and camera, and lists episodes in ``meta/episodes.jsonl``. Version 3
joins many episodes in one file, and has their times in ``meta/episodes/*/*.parquet``.
"""

import json
import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path
from typing import Any

from pvvae.data.file_names import parents_of, printable
from pvvae.data.prepare.sources import FoundSources, Source
from pvvae.data.shards.sides import TEST, names_test
from pvvae.data.tables.reader import TableReader
from pvvae.data.tables.row import Row, side
from pvvae.data.tables.text import text_lines, tidied
from pvvae.data.video.video import probe
from pvvae.errors import ConfigError, quoted
from pvvae.run.progress import tracked

# --- Checking the episodes' times against their files

SLACK = 1.5
"""Frames by which times may miss, since they are stored as float32."""
REMEDY = "correct from_timestamp and to_timestamp in meta/episodes, or merge the data set again"


def fitted_to_files(episodes: Sequence[Source]) -> tuple[list[Source], list[str]]:
    """The episodes with times that count from the start of their files, and notes about that.

    Some releases of LeRobot, when merging, let the times of a file go on from the one before.

    Raises:
        ConfigError: where times cannot be right and it is not known what they should be.
    """
    files: dict[Path, list[tuple[float, float]]] = defaultdict(list)
    for episode in episodes:
        files[episode.path].append(_episode_times(episode))
    shifts: dict[Path, float] = {}
    doubts = []
    for path, times in tracked(files.items(), "checking times of episodes", total=len(files)):
        try:
            video = probe(path)
        except ConfigError, OSError:
            continue  # named with its reason among the rejects
        if not (video.frames and video.fps):
            continue
        times.sort()
        length, slack = video.frames / video.fps, SLACK / video.fps
        begin, end = times[0][0], max(stop for _, stop in times)
        misfit = (
            f"{path}: the times of its episodes do not fit the file: they run from {begin:g} to "
            f"{end:g} s, and it lasts {length:g} s"
        )
        if any(later < stop - slack for (_, stop), (later, _) in pairwise(times)):
            overlap = f"{path}: the times of its episodes overlap"
            if abs(sum(stop - start for start, stop in times) - length) < slack:
                raise ConfigError(f"{overlap}, though it holds one after the other; {REMEDY}")
            doubts.append(f"{overlap}, so clips may show another episode; {REMEDY}")
        if begin > slack / 3 and abs(end - begin - length) < slack / 3:
            shifts[path] = begin
        elif end > length + slack and begin > slack:
            raise ConfigError(f"{misfit}; {REMEDY}")
        elif end > length + slack:
            doubts.append(f"{misfit}; what lies beyond is left out")
    notes = [f"{doubts[0]} (files in doubt: {len(doubts)})"] if doubts else []
    if shifts:
        path, shift = next(iter(shifts.items()))
        notes.append(
            f"{path}: the times of its episodes do not fit the file, but begin {shift:g} s late, "
            "as after a faulty merge; they are counted from its first frame "
            f"(files: {len(shifts)})"
        )
    fitted = []
    for episode in episodes:
        (start, stop), shift = _episode_times(episode), shifts.get(episode.path, 0.0)
        fitted.append(replace(episode, seconds=(start - shift, stop - shift)))
    return fitted, notes


def _episode_times(episode: Source) -> tuple[float, float]:
    assert episode.seconds is not None and episode.seconds[1] is not None
    return episode.seconds[0], episode.seconds[1]


# --- Reading the metadata

INFO = "meta/info.json"
AGAIN = "download the folder meta again"


@dataclass(frozen=True, kw_only=True)
class Info:
    """What is used of ``meta/info.json``."""

    root: Path
    version: int
    video_path: str
    chunks_size: int
    """Episodes in a folder, in version 2."""
    cameras: tuple[str, ...]
    unread: tuple[str, ...]
    """A note for each kind of camera that is left out."""
    held_out: dict[str, range]
    """Episodes of the data set's own validation and test splits, by name."""


def lerobot_roots(place: Path, paths: Iterable[Path] = ()) -> list[Path]:
    """Absolute folders of the data sets that ``place`` or any of ``paths`` lies in."""
    inner = {_absolute(folder) for folder in {place, *parents_of(paths)}}
    folders = inner.union(*(folder.parents for folder in inner))
    return sorted(filter(_is_root, folders))


def _is_root(folder: Path) -> bool:
    """Whether a folder is a LeRobot data set, even a damaged one, which must be refused."""
    if not os.path.isfile(folder / INFO):
        return False
    if any(os.path.exists(folder / "meta" / name) for name in ("episodes", "episodes.jsonl")):
        return True
    return b'"codebase_version"' in (folder / INFO).read_bytes()


def with_episodes(place: Path, roots: Sequence[Path], files: FoundSources) -> FoundSources:
    """Replace the files of LeRobot data sets by their episodes.

    Args:
        place: what the user named: a data set, a folder of several, or one camera's folder.
        roots: the data sets, from :func:`lerobot_roots`.
        files: all videos and images below ``place``.

    Raises:
        ConfigError: if the metadata is damaged, or no camera can be read.
    """
    here = _absolute(place)
    sources: list[Source] = []
    held_out: set[str] = set()
    notes: list[str] = []
    for root in roots:
        found = _episodes(_read_info(root), place, here)
        sources += found.sources
        held_out |= found.held_out
        notes += found.notes
    episodes = len(sources)
    listed, inside = {source.path for source in sources}, set(roots)
    unlisted = []
    for source in files.sources:
        if source.path in listed:
            continue
        if inside.isdisjoint(_absolute(source.path).parents):
            sources.append(source)
        else:
            unlisted.append(source.name)
    if not sources:
        raise ConfigError(f"{place}: no episode has a video here; {'; '.join(notes)}")
    if unlisted:
        notes.append(f"passed over {len(unlisted)} files of no episode, such as {unlisted[0]}")
    if not any(map(here.is_relative_to, roots)):  # inside a data set, they only count its tables
        notes += files.notes
    return FoundSources(tuple(sources), tuple(notes), frozenset(held_out), len(sources) == episodes)


def _episodes(info: Info, place: Path, here: Path) -> FoundSources:
    """One data set's episodes with videos below ``place``, whose absolute path is ``here``."""
    sources, held_out, cameras = [], set(), set()
    seen: set[int] = set()
    several = 0
    for row in tracked(_rows(info), "reading episodes"):
        number, tasks = _whole(row, "episode_index"), _tasks(row)
        if number in seen:
            raise row.error("episode_index", f"is listed twice; {AGAIN}")
        seen.add(number)
        several += len(tasks) > 1
        for camera in info.cameras:
            path = _video(info, row, camera)
            if not path.is_relative_to(here):
                continue
            name = printable(path.relative_to(here).as_posix())
            splits = [split for split, episodes in info.held_out.items() if number in episodes]
            source = Source(
                path=place / path.relative_to(here),
                name=name if info.version == 2 else f"{name} episode {number}",
                label="; ".join(tasks) or None,
                caption="; ".join(tasks),
                seconds=None if info.version == 2 else _times(row, camera),
                is_part=info.version == 3,
                video=f"{info.root} episode {number}",
                side=TEST * any(map(names_test, splits)),
            )
            sources.append(source)
            cameras.add(camera)
            if splits:
                held_out.add(source.name)
    where = "" if here.is_relative_to(info.root) else f" in {info.root.relative_to(here)}"
    notes = [
        f"LeRobot {info.version}{where}: {len(seen)} episodes, with their tasks as classes and "
        f"captions; cameras: {', '.join(sorted(cameras)) or 'none'}",
        *info.unread,
    ]
    if several:
        notes.append(f"{several} episodes have several tasks, which are joined into one class")
    if info.version == 3:
        sources, doubts = fitted_to_files(sources)
        notes += doubts
    return FoundSources(tuple(sources), tuple(notes), frozenset(held_out))


def _read_info(root: Path) -> Info:
    path = root / INFO
    try:
        data = json.loads("".join(text_lines(path, lambda note: None)))
        version = re.match(r"v?([23])\b", str(data["codebase_version"]))
        if version is None:
            raise ConfigError(
                f"{path}: LeRobot {quoted(data['codebase_version'])} is not read; convert the data "
                "set to version 2 or 3 with LeRobot"
            )
        cameras, unread = _cameras(data["features"])
        splits = (data.get("splits") or {}).items()
        return Info(
            root=root,
            version=int(version[1]),
            video_path=data["video_path"] if cameras else "",
            chunks_size=int(data.get("chunks_size") or 1000),
            cameras=cameras,
            unread=unread,
            held_out={name: _range(text) for name, text in splits if side(name)},
        )
    except ConfigError:
        raise
    except (KeyError, TypeError, ValueError, AttributeError, RecursionError) as error:
        problem = f"has no {error}" if isinstance(error, KeyError) else f"is damaged ({error})"
        raise ConfigError(f"{path}: LeRobot's description {problem}; {AGAIN}") from None


def _cameras(features: Mapping[str, Any]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """The colour cameras that have video files, and notes about the others."""
    cameras, depth, embedded = [], [], []
    for name, feature in sorted(features.items()):
        facts = (feature, feature.get("info") or {}, feature.get("video_info") or {})
        if feature.get("dtype") == "image":
            embedded.append(name)
        elif any(of.get("video.is_depth_map") or of.get("is_depth_map") for of in facts):
            depth.append(name)
        elif feature.get("dtype") == "video":
            cameras.append(name)
    notes = [f"depth maps are left out: {', '.join(depth)}"] if depth else []
    if embedded:
        notes.append(
            f"images inside parquet files are not read: {', '.join(embedded)}; convert them to "
            "videos with LeRobot"
        )
    return tuple(cameras), tuple(notes)


def _range(text: str) -> range:
    start, stop = text.split(":")
    return range(int(start or 0), int(stop))


def _rows(info: Info) -> Iterator[Row]:
    pattern = "episodes.jsonl" if info.version == 2 else "episodes/[!.]*/[!.]*.parquet"
    tables = sorted((info.root / "meta").glob(pattern))
    if not tables:
        name = pattern.partition("/")[0]
        raise ConfigError(f"{info.root / 'meta' / name}: LeRobot's episodes are missing; {AGAIN}")
    for table in tables:
        yield from TableReader(table)


def _video(info: Info, row: Row, camera: str) -> Path:
    number = _whole(row, "episode_index")
    fields = {"episode_index": number, "episode_chunk": number // info.chunks_size}
    if info.version == 3:
        fields |= {n: _whole(row, f"videos/{camera}/{n}") for n in ("chunk_index", "file_index")}
    try:
        path = _absolute(info.root / info.video_path.format(video_key=camera, **fields))
    except LookupError, ValueError, TypeError, AttributeError:
        path = None
    if path is None or not path.is_relative_to(info.root):
        raise ConfigError(
            f"{info.root / INFO}: video_path {quoted(info.video_path)} names no file of the data "
            f"set; {AGAIN}"
        )
    return path


def _whole(row: Row, column: str) -> int:
    number = row.frame(column)
    if number is None:
        raise row.error(column, f"must be a number; {AGAIN}")
    return number


def _times(row: Row, camera: str) -> tuple[float, float]:
    first, last = (f"videos/{camera}/{end}_timestamp" for end in ("from", "to"))
    start, end = row.seconds(first), row.seconds(last)
    if start is None or end is None:
        raise row.error(first if start is None else last, f"must be a time; {AGAIN}")
    return start, end


def _tasks(row: Row) -> list[str]:
    """An episode's distinct tasks, in their order."""
    cell = row.cells.get("tasks")
    tasks = cell if isinstance(cell, list) else [cell]
    texts = (tidied(str(task)) for task in tasks if task is not None)
    return list(dict.fromkeys(filter(None, texts)))


def _absolute(path: Path) -> Path:
    """The absolute path with links unresolved, since Hugging Face's cache links to blobs."""
    return Path(os.path.abspath(path))
