"""Sources of evaluation clips: shards, a folder of clips, or a list of files."""

import os
import re
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

import numpy as np

from pvvae import seeding
from pvvae.addresses import is_remote
from pvvae.config.reading import expected_form
from pvvae.data.held_out import turns
from pvvae.data.prepare.clip_files import clip_length, find_clip_files, iterate_clip
from pvvae.data.prepare.sources import Source
from pvvae.data.scored_clips import Clips
from pvvae.data.shards.decoding import read_clip, timed_frames
from pvvae.data.shards.foreign import class_numbers
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.tars import shard_files
from pvvae.data.tables.reader import TableReader
from pvvae.data.tables.row import side
from pvvae.data.tables.text import COLUMN_NAMES, describe, matching
from pvvae.data.video.seeking import frame_times
from pvvae.data.video.video import VIDEO_SUFFIXES, Frames, probe, read_frames
from pvvae.data.windows import numbered, window_counts, window_lengths
from pvvae.errors import ConfigError
from pvvae.run.progress import say

# --- Lists of clips

KINETICS = "youtube_id"
"""The column by which Kinetics' annotations (CVDF: ``label,youtube_id,time_start,time_end,split``)
are told from a CSV of paths."""
UCF101 = "UCF-101"
"""The folder of UCF101's videos, beside which its lists lie in one of their own."""


def read_clip_list(path: Path) -> list[Source]:
    """All clips of a list, sorted by name. A missing file is noticed only when it is read.

    Paths are relative to the list's folder, or to ``UCF-101`` beside that folder. Labels are
    optional, and may be names or numbers.

    These formats are accepted, in every variant that ``pvvae.data.tables`` reads:

    - ``.csv`` with a header that has ``path`` and may have ``label``; without one these are the
      columns, or ``path number`` with a blank between, as in SlowFast's lists;
    - ``.csv`` of Kinetics, whose files are called ``ID_000010_000020.mp4`` or ``ID.mkv`` and lie
      beside the list or its folder, as they are or by split, class, or both;
    - ``.jsonl``: an object a line, with ``path`` and perhaps ``label``;
    - any other text: a path a line, and perhaps a number behind it (UCF101's lists).

    Raises:
        ConfigError: if a line is malformed, the list is empty, or a clip is listed twice.
    """
    if not path.is_file():
        raise ConfigError(f"{path}: no such list of clips, and no such folder")
    sources: dict[str, Source] = {}
    with expected_form(path, OSError):  # also for names that the file system rejects
        rows = _rows(path)
        files = _kinetics_files(path, rows) if rows and KINETICS in rows[0] else {}
        for source in (_source(path, row, files) for row in rows):
            if source.name in sources:
                raise ConfigError(f"{path}: lists {source.name} twice")
            sources[source.name] = source
    if not sources:
        raise ConfigError(f"{path}: lists no clips")
    if any("\0" in name for name in sources):
        raise ConfigError(f"{path}: not a list of clips: it has null characters")
    return [sources[name] for name in sorted(sources)]


ListRow = Mapping[str, str | None]
"""A row of a clip list: ``path`` and ``label``, or the columns of Kinetics."""


def _source(listing: Path, row: ListRow, files: Mapping[str, Path]) -> Source:
    """The clip of a row. A clip of Kinetics is looked up in ``files``."""
    label = row.get("label") or None
    if KINETICS not in row:
        name = str(row["path"])
        if not (listing.parent / name).exists():
            name = name.replace("\\", "/")
        places = [folder / name for folder in (listing.parent, listing.parent.parent / UCF101)]
        path = next((place for place in places if place.exists()), places[0])
        return Source(path=path, name=name, label=label)
    try:
        begin, end = (int(float(row[key] or "")) for key in ("time_start", "time_end"))
    except KeyError, ValueError, OverflowError:
        raise ConfigError(
            f"{listing}: {row[KINETICS]} has no time_start and time_end in whole seconds"
        ) from None
    clip = f"{row[KINETICS]}_{begin:06d}_{end:06d}"
    name = f"{clip}.mp4"  # the draw hashes this name, so it is the same in every copy
    path = files.get(clip) or files.get(str(row[KINETICS])) or listing.parent / name
    return Source(path=path, name=name, label=label)


def _kinetics_files(listing: Path, rows: Sequence[ListRow]) -> dict[str, Path]:
    """Find Kinetics videos in the usual folders near a list, keyed by file name without suffix.

    CVDF's scripts leave lists in ``annotations/`` or beside ``val/``, whose list may call it
    "validate"; the copy on Academic Torrents has ``val_256/hurling_-sport-/ID.webm``.
    """
    words = {_letters(row.get(key) or "") for row in rows for key in ("label", "split")}
    sides = {side(row.get("split") or "") for row in rows}
    found: dict[str, Path] = {}

    def look(folder: Path) -> None:
        inner = []
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                stem, suffix = os.path.splitext(entry.name)
                if suffix.lower() in VIDEO_SUFFIXES:
                    found.setdefault(stem, folder / entry.name)
                elif _letters(entry.name) in words or _is_one_of(sides, entry.name):
                    inner.append(folder / entry.name)
        for path in sorted(inner):
            look(path)

    for folder in (listing.parent, listing.absolute().parent.parent):
        look(folder)
    return found


def _is_one_of(sides: set[bool | None], folder: str) -> bool:
    """Whether a folder is named after one of the splits ``sides``, where None matches any."""
    found = side(folder)
    return found is not None and (found in sides or None in sides)


def _letters(name: str) -> str:
    """A class name without case and punctuation, in which copies of Kinetics differ."""
    return re.sub(r"[\W_]", "", name).lower()


def _rows(path: Path) -> list[ListRow]:
    """The cells that an evaluation uses; other columns are named on the terminal."""
    table = TableReader(path)
    names, rows = table.load()
    roles = {"path": COLUMN_NAMES["file"], "label": COLUMN_NAMES["label"]}
    times = {"time_start": COLUMN_NAMES["start"], "time_end": COLUMN_NAMES["end"]}
    if matching(names, [KINETICS]) and (matching(names, times) or not matching(names, ["path"])):
        roles = {
            KINETICS: (KINETICS,),
            "label": COLUMN_NAMES["label"],
            "split": COLUMN_NAMES["split"],
            **times,
        }
    used = {role: next(iter(matching(names, usual)), None) for role, usual in roles.items()}
    file = used.get("path") or used.get(KINETICS)
    found: list[ListRow] = []
    for row in rows:
        if file is None or not row.text(file):
            raise ConfigError(f"{path}:{row.number}: has no path; put one in a column called path")
        if not isinstance(row.cells[file], str):
            raise ConfigError(f"{path}:{row.number}: must be an object with a path")
        cells = {role: row.text(name) for role, name in used.items()}
        found.append(cells | {role: str(row.seconds(used[role])) for role in times if role in used})
    if set(names) - set(used.values()):
        table.note(describe(names, used))
    for note in table.notes:
        say(note)
    return found


# --- Candidates

Choose = Callable[[int], int]
"""Picks a clip's first frame, given the number of possible starts."""


class Candidates(ABC):
    """The clips from which an evaluation draws, in a fixed order and read only on demand."""

    ids: Sequence[str]
    """Unique names that do not depend on where the data lie."""
    sources: Sequence[str]
    """The source video of each clip."""
    classes: Sequence[str]
    """Names of the labels; empty if the clips have none."""
    labels: Sequence[int]
    """Label of each clip; without meaning if the clips have no classes."""
    resized: bool
    """Whether they are at the size of a protocol already. Then one that is too small is an error;
    a video as it was recorded is enlarged, as the protocols do to UCF101, from 240 rows to 256."""
    rounds: Sequence[int]
    """Number of clips of the same video before each clip."""
    stored: Clips
    """The shards or the files."""
    origins: Sequence[int]
    """The number of the sample or file in ``stored`` that each clip is from."""
    holds_balls = False
    """Whether they are the clips of ``toy:balls``."""

    def __len__(self) -> int:
        return len(self.ids)

    def drawn(self, seed: int, *, anywhere: bool = False) -> list[int]:
        """All clip indices in a seeded random order, using every video once before any twice.

        The order is that of a hash of the id: clips that another copy of the data lacks leave the
        others where they were.

        Args:
            seed: seed of the hash.
            anywhere: whether a video's clips are drawn in random order, not from its first on.
        """
        order = sorted(range(len(self)), key=lambda i: seeding.key(seed, "evaluation", self.ids[i]))
        if not anywhere:
            return sorted(order, key=self.rounds.__getitem__)
        before = Counter[str]()
        rounds = {}
        for i in order:
            rounds[i] = before[self.sources[i]]
            before[self.sources[i]] += 1
        return sorted(order, key=rounds.__getitem__)

    def in_windows(self, *, frames: int, stride: int, fps: float | None) -> Candidates:
        """Split each video in shards into consecutive clips; a plain file stays one clip."""
        return self

    def caption(self, i: int) -> str:
        """The caption of clip ``i``; only shards have any."""
        return ""

    @abstractmethod
    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """Yield ``frames`` frames (H, W, 3) of clip ``i``, at their stored size.

        Args:
            stride: keep every stride-th frame.
            choose: picks the start; None is the first frame.
            fps: keep the frames that are shown nearest to this rate instead, if it has one.

        Raises:
            ConfigError: if it is damaged or too short.
        """


class ClipFiles(Candidates):
    """Candidate clips that are each a file or a folder of frames."""

    def __init__(self, files: Sequence[Source]) -> None:
        """``files``, sorted by name, with labels or without."""
        self._files = files
        self.stored, self.origins = [file.path for file in files], range(len(files))
        self.resized = False
        self.ids = self.sources = [file.name for file in files]
        labels = [file.label for file in files]
        numbers = all(label is not None and label.isdecimal() for label in labels)
        self.classes, found = class_numbers(
            [int(label) if numbers and label else label for label in labels]
        )
        self.labels = found.tolist()
        self.rounds = [0] * len(files)

    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """See :class:`Candidates`."""
        file, start, span = self._files[i], 0, (frames - 1) * stride + 1
        if fps is not None and file.is_video_file:
            yield from _at_rate(file, frames=frames, fps=fps, choose=choose or _first)
            return
        if choose is not None:
            length = clip_length(file)
            if length < span:
                raise ConfigError(_too_short(file.path, length, frames, stride))
            start = choose(length - span + 1)
        count = 0
        for frame in islice(iterate_clip(file, start=start, stride=stride), frames):
            yield frame
            count += 1
        if count < frames:
            raise ConfigError(_too_short(file.path, clip_length(file), frames, stride))


class ShardClips(Candidates):
    """Candidate clips that are read from shards."""

    def __init__(self, index: ShardIndex) -> None:
        """All samples of an index."""
        self._index = index
        self.stored, self.origins = index, range(len(index))
        self.resized, self.holds_balls = True, index.holds_balls
        sources = index.column("source")
        starts = index.column("start").tolist()
        self.sources = [source.decode() for source in sources.tolist()]
        # Not the key, which another packing of the same videos gives to another clip.
        ids = [f"{name}@{start}" for name, start in zip(self.sources, starts, strict=True)]
        if len(set(ids)) < len(ids):  # shards of others, which say no start
            shards = index.column("shard").tolist()
            keys = index.column("key").tolist()
            ids = [
                f"{index.shards[shard].name}/{key.decode()}"
                for shard, key in zip(shards, keys, strict=True)
            ]
        self.ids = ids
        self.classes = index.classes
        self.labels = index.column("label").tolist()
        self.rounds = turns(sources).tolist()

    def in_windows(self, *, frames: int, stride: int, fps: float | None) -> Candidates:
        """See :class:`Candidates`."""
        lengths = window_lengths(self._index, frames=frames, stride=stride, fps=fps)
        counts = window_counts(self._index, lengths)
        if counts.max() == 1:
            return self
        samples = np.repeat(np.arange(len(self)), counts)
        return WindowClips(self, samples.tolist(), (numbered(counts) * lengths[samples]).tolist())

    def caption(self, i: int) -> str:
        """See :class:`Candidates`."""
        return self._index.sample(i).caption

    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """See :class:`Candidates`."""
        choose = choose or _first
        yield from read_clip(self._index, i, frames=frames, stride=stride, fps=fps, choose=choose)


class WindowClips(Candidates):
    """Candidate clips that are windows at fixed offsets in longer clips."""

    def __init__(self, whole: Candidates, places: Sequence[int], starts: Sequence[int]) -> None:
        """Clip i begins at frame ``starts[i]`` of clip ``places[i]`` of ``whole``."""
        self._whole, self._places, self._starts = whole, places, starts
        self.resized, self.classes = whole.resized, whole.classes
        self.holds_balls = whole.holds_balls
        self.stored, self.origins = whole.stored, [whole.origins[i] for i in places]
        self.ids = [f"{whole.ids[i]}+{start}" for i, start in zip(places, starts, strict=True)]
        self.sources = [whole.sources[i] for i in places]
        self.labels = [whole.labels[i] for i in places]
        self.rounds = turns(np.array(self.sources)).tolist()

    def caption(self, i: int) -> str:
        """See :class:`Candidates`."""
        return self._whole.caption(self._places[i])

    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """See :class:`Candidates`."""
        return self._whole.frames(
            self._places[i],
            frames=frames,
            stride=stride,
            fps=fps,
            choose=lambda starts: min(self._starts[i], starts - 1),
        )


def open_candidates(where: Path | str) -> Candidates:
    """Open shards, a folder of clips or a list of clips. A remote address must hold shards.

    Raises:
        ConfigError: if nothing there can be understood as clips.
    """
    if is_remote(where):
        return ShardClips(ShardIndex.open(where))
    where = Path(where)
    if where.is_dir() and shard_files(where):
        return ShardClips(ShardIndex.open(where))
    if where.is_dir():
        return ClipFiles(find_clip_files(where)[1])
    return ClipFiles(read_clip_list(where))


def _at_rate(file: Source, *, frames: int, fps: float, choose: Choose) -> Iterator[Frames]:
    times = frame_times(file.path)
    if times is None:
        times = np.arange(clip_length(file)) / (probe(file.path).fps or fps)
    wanted = timed_frames(times, frames=frames, fps=fps, choose=choose, where=str(file.path))
    yield from read_frames(file.path.read_bytes(), wanted, name=str(file.path))


def _first(starts: int) -> int:
    return 0


def _too_short(path: Path, length: int, frames: int, stride: int) -> str:
    return f"{path}: has {length} frames; {frames} at stride {stride} need more"
