"""Sources of evaluation clips: shards, a folder of clips, or a list of files."""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from pathlib import Path

import numpy as np

from pvvae import seeding
from pvvae.addresses import is_remote
from pvvae.data.evaluation.clip_lists import read_clip_list
from pvvae.data.held_out import turns
from pvvae.data.packing.clip_files import clip_length, find_clip_files, iterate_clip
from pvvae.data.packing.sources import Source
from pvvae.data.shards.foreign import class_numbers
from pvvae.data.shards.index import ShardIndex, read_clip, timed_frames
from pvvae.data.shards.tars import shard_files
from pvvae.data.video.seeking import frame_times
from pvvae.data.video.video import Frames, probe, read_frames
from pvvae.data.windows import numbered, window_counts, window_lengths
from pvvae.errors import ConfigError

Choose = Callable[[int], int]
"""Picks the first frame, given the number of frames that it can be."""


class Candidates(ABC):
    """Clips 0 .. N - 1 in a fixed order, none of them read yet."""

    ids: Sequence[str]
    """Unique names that do not depend on where the data lie."""
    sources: Sequence[str]
    """The video that each is of, or cut from."""
    classes: Sequence[str]
    """Names of the labels; empty if the clips have none."""
    labels: Sequence[int]
    """Label of each clip; without meaning if the clips have no classes."""
    resized: bool
    """Whether they are at the size of a protocol already. Then one that is too small is an error;
    a video as it was recorded is enlarged, as the protocols do to UCF101, from 240 rows to 256."""
    rounds: Sequence[int]
    """Number of clips of the same video before each clip."""
    holds_balls = False
    """Whether they are the clips of ``toy:balls``."""

    def __len__(self) -> int:
        return len(self.ids)

    def drawn(self, seed: int, *, anywhere: bool = False) -> list[int]:
        """All of them in a random order, every video once before any a second time.

        The order is that of a hash of the id: clips that another copy of the data lacks leave the
        others where they were.

        Args:
            seed: of the hash.
            anywhere: whether a video begins with any of its clips; else with its first.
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

    def in_windows(self, *, frames: int, stride: int, fps: float | None) -> "Candidates":
        """All consecutive clips of stored videos; a file is always one clip."""
        return self

    def caption(self, i: int) -> str:
        """The caption of clip ``i``; only shards have any."""
        return ""

    @abstractmethod
    def frames(
        self, i: int, *, frames: int, stride: int, choose: Choose | None, fps: float | None = None
    ) -> Iterator[Frames]:
        """``frames`` frames (H, W, 3) of clip ``i``, as large as they are.

        Args:
            stride: keep every stride-th frame.
            choose: picks the start; None is the first frame.
            fps: keep the frames that are shown nearest to this rate instead, if it has one.

        Raises:
            ConfigError: if it is damaged or too short.
        """


class ClipFiles(Candidates):
    """Each clip is a file, or a folder of frames."""

    def __init__(self, files: Sequence[Source]) -> None:
        """``files``, sorted by name, with labels or without."""
        self._files = files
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
    """Each clip is a sample of shards."""

    def __init__(self, index: ShardIndex) -> None:
        """All samples of an index."""
        self._index = index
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
    """Each clip has a fixed start in a longer one."""

    def __init__(self, whole: Candidates, places: Sequence[int], starts: Sequence[int]) -> None:
        """Clip i begins at frame ``starts[i]`` of clip ``places[i]`` of ``whole``."""
        self._whole, self._places, self._starts = whole, places, starts
        self.resized, self.classes = whole.resized, whole.classes
        self.holds_balls = whole.holds_balls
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
    """What ``where`` holds; at an address, shards.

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
