"""Held-out clips: the same pixels every time, no random crop."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from pvvae import seeding
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.samples import Sample
from pvvae.data.shards.sizes import fitting, require_size
from pvvae.data.shots import Shots
from pvvae.data.video.crops import Crop
from pvvae.data.video.video import Frames
from pvvae.data.windows import SURELY, Windows, numbered, window_counts, window_lengths
from pvvae.errors import ConfigError
from pvvae.run.progress import say
from pvvae.run.quarantine import SAID


@dataclass(frozen=True)
class HeldOutClip:
    """A clip as it is evaluated."""

    frames: Frames
    """(T, H, W, 3) uint8."""
    key: str
    source: str
    label: int | None
    caption: str = ""


class FixedClips(ABC):
    """Clips 0 .. N - 1 of one shape, whose pixels are the same every time they are read."""

    shape: tuple[int, int, int, int]
    """The shape (T, H, W, 3) of every clip."""

    @abstractmethod
    def __len__(self) -> int:
        """Number of clips."""

    @abstractmethod
    def frames(self, i: int) -> Frames:
        """The pixels (T, H, W, 3) of clip ``i``.

        Raises:
            ConfigError: naming it, if it cannot be read.
        """

    @abstractmethod
    def with_facts(self, i: int, frames: Frames) -> HeldOutClip:
        """Clip ``i`` with its metadata, given its decoded ``frames``."""

    @abstractmethod
    def name(self, i: int) -> str:
        """Where clip ``i`` lies, for messages."""

    def __iter__(self) -> Iterator[HeldOutClip]:
        return (self[i] for i in range(len(self)))

    def __getitem__(self, i: int) -> HeldOutClip:
        return self.with_facts(i, self.frames(i))


class HeldOutClips(FixedClips):
    """Evaluation clips: fixed time windows of stored samples, centre-cropped."""

    def __init__(
        self,
        index: ShardIndex,
        chosen: NDArray[np.int64],
        *,
        frames: int,
        height: int,
        width: int,
        stride: int = 1,
        fps: float | None = None,
        windows: NDArray[np.int64] | None = None,
        shots: Shots | None = None,
    ) -> None:
        """See :func:`held_out_clips`.

        ``windows`` (N, 3) has each clip's first frame in its sample, its number there, and the
        sample's number of windows. Without it, each sample is one window. With ``shots``, the
        windows are those of the shot to which the sample belongs.
        """
        self.shots = shots
        self._read = partial(read_clip, index) if shots is None else shots.read
        self._windows = np.broadcast_to([0, 0, 1], (len(chosen), 3)) if windows is None else windows
        self.index, self.classes = index, index.classes
        self._stride, self._fps = stride, fps
        self._chosen, self.shape = chosen, (frames, height, width, 3)

    def __len__(self) -> int:
        return len(self._chosen)

    @property
    def num_samples(self) -> int:
        """Number of stored samples that the clips are from."""
        return len(np.unique(self._chosen))

    @property
    def samples(self) -> list[int]:
        """The number of each clip's sample in the index."""
        return list(self._chosen.tolist())

    def shuffle(self) -> None:
        """Put the clips in a fixed random order."""
        order = seeding.numpy_generator(0, "order of clips").permutation(len(self))
        self._chosen, self._windows = self._chosen[order], self._windows[order]

    def repeat_to(self, count: int, sides: Sequence[Sequence[int]]) -> None:
        """Repeat the clips of each group of samples until it has at least ``count``."""
        groups = (np.flatnonzero(np.isin(self._chosen, side)) for side in sides)
        order = np.concatenate([np.tile(group, -(-count // len(group))) for group in groups])
        self._chosen, self._windows = self._chosen[order], self._windows[order]

    def keep_first(self, count: int) -> None:
        """Keep only the first ``count`` clips."""
        self._chosen, self._windows = self._chosen[:count], self._windows[:count]

    def frames(self, i: int) -> Frames:
        """See :class:`FixedClips`."""
        frames, height, width, _ = self.shape
        crop = Crop(height=height, width=width, where=self.sample(i).key)
        clip = self._read(
            int(self._chosen[i]),
            frames=frames,
            stride=self._stride,
            fps=self._fps,
            choose=lambda starts: min(int(self._windows[i, 0]), starts - 1),
            looked=crop.looked,
        )
        return crop(clip)

    def sample(self, i: int) -> Sample:
        """The index entry of the sample that clip ``i`` comes from."""
        return self.index.sample(int(self._chosen[i]))

    def damaged_sample(self, i: int, problem: str) -> Sample:
        """The sample that made clip ``i`` unreadable: the one that ``problem`` names, if any."""
        own = int(self._chosen[i])
        joined = () if self.shots is None else self.shots.samples_with(own)
        return self.index.sample(next((k for k in joined if self.index.name(k) in problem), own))

    def name(self, i: int) -> str:
        """Shard and key of clip ``i``, for messages."""
        return self.index.name(int(self._chosen[i]))

    def with_facts(self, i: int, frames: Frames) -> HeldOutClip:
        """See :class:`FixedClips`."""
        sample = self.sample(i)
        return HeldOutClip(
            frames=frames,
            key=sample.key,
            source=sample.source,
            label=sample.label if self.classes else None,
            caption=sample.caption,
        )


class CroppedClips(HeldOutClips):
    """Base of seeded crops of other clips, at their shape; each clip occurs ``per_clip`` times."""

    def __init__(self, clips: HeldOutClips, *, per_clip: int = 1) -> None:
        frames, height, width, _ = clips.shape
        super().__init__(
            clips.index,
            np.tile(clips._chosen, per_clip),
            frames=frames,
            height=height,
            width=width,
            stride=clips._stride,
            fps=clips._fps,
            windows=np.tile(clips._windows, (per_clip, 1)),
            shots=clips.shots,
        )

    def uncropped(self, i: int, choose: Callable[[int], int]) -> Frames:
        """Clip ``i`` at full size. ``choose`` picks its start from the number of possible ones."""
        _, number, count = self._windows[i].tolist()

        def within_window(starts: int) -> int:
            first, end = (starts * n // count for n in (number, number + 1))
            return int(first + choose(max(end - first, 1)))

        return self._read(
            int(self._chosen[i]),
            frames=self.shape[0],
            stride=self._stride,
            fps=self._fps,
            choose=within_window,
        )


def held_out_clips(
    folder: Path | str | ShardIndex,
    *,
    frames: int,
    height: int,
    width: int,
    limit: int | None = None,
    stride: int = 1,
    fps: float | None = None,
    partly: bool = False,
    seed: int | None = None,
    windows: Windows = "first",
    step: int | None = None,
    find_shots: Callable[[ShardIndex], Shots] = Shots,
    sides: Sequence[Sequence[int]] = (),
) -> HeldOutClips:
    """All clips of a folder in their order, or ``limit`` of them, spread evenly over the videos.

    Args:
        folder: the folder of shards, or its index.
        frames: frames per clip.
        height: frame height in pixels.
        width: frame width in pixels.
        limit: the largest number of clips.
        stride: keep every stride-th frame.
        fps: resample to this frame rate instead, by timestamps. Samples that are known to be too
            short for it, or to have a lower rate, are left out.
        partly: whether the caller can do without some clips. Samples that do not fit are then left
            out, and shards may be missing or truncated.
        seed: draws which clip of a video is among the ``limit``; None takes its first.
        windows: whether a long sample gives all its consecutive clips. With ``all``, the clips
            among the ``limit`` are always drawn.
        step: start a clip every so many stored frames of a shot, instead of consecutively.
        find_shots: with ``step``, groups the samples into shots. By default none are joined.
        sides: the numbers of the samples to take, in groups that each give up to ``limit`` clips,
            one group after the other. By default all samples are one group.

    Raises:
        ConfigError: if the folder has no shards, or samples that are too short or too small; if
            ``partly``, only where none fits.
    """
    index = folder if isinstance(folder, ShardIndex) else ShardIndex.open(folder, cut=partly)
    span = frames if fps else (frames - 1) * stride + 1
    if not partly:
        require_size(index, frames=span, height=height, width=width)
    some = fitting(index, frames=span, height=height, width=width, fps=fps, late=SURELY)
    usable = np.arange(len(index)) if some is None else some.numbers()
    if step is None:
        shots, lengths = None, window_lengths(index, frames=frames, stride=stride, fps=fps)
        counts = window_counts(index, lengths) if windows == "all" else np.ones_like(lengths)
        chosen, numbers = np.repeat(usable, counts[usable]), numbered(counts[usable])
        places = np.stack([numbers * lengths[chosen], numbers, counts[chosen]], axis=1)
    else:
        shots = find_shots(index)
        chosen, places = shots.clips(usable, step=step, frames=frames, stride=stride, fps=fps)
    groups = [np.flatnonzero(np.isin(chosen, side)) for side in sides] or [np.arange(len(chosen))]
    if sides and not all(map(len, groups)):
        raise ConfigError(
            f"{index.where}: its validation or test videos have no clip that is long and large "
            "enough; ask for smaller clips, or set score_on=all"
        )
    if limit is not None:
        videos = np.unique(index.column("source"), return_inverse=True)[1]
        seed = (seed or 0) if windows == "all" else seed
        groups = [group[_spread(videos[chosen[group]], limit, seed=seed)] for group in groups]
    kept = np.concatenate(groups)
    chosen, places = chosen[kept], places[kept]
    return HeldOutClips(
        index,
        chosen,
        frames=frames,
        height=height,
        width=width,
        stride=stride,
        fps=fps,
        windows=places,
        shots=shots,
    )


def say_left_out(problems: Sequence[str], *, of: int) -> None:
    """Report the unreadable clips that are left out of an evaluation.

    Args:
        problems: the reason for each unreadable clip.
        of: the total number of clips.

    Raises:
        ConfigError: if more than half are lost.
    """
    if 2 * len(problems) > of:  # ours: what is left would measure other clips
        raise ConfigError(f"{len(problems)} of {of} clips cannot be read; the first: {problems[0]}")
    for problem in problems[:SAID]:
        say(f"left out of what is measured: {problem}")
    if len(problems) > SAID:
        say(f"left out of what is measured: {len(problems) - SAID} further clips")


def _spread(
    sources: NDArray[np.int64], limit: int | None, *, seed: int | None
) -> NDArray[np.int64]:
    """Pick ``limit`` sorted clip indices from evenly spaced videos, one each before any second."""
    count = len(sources)
    if limit is None or limit >= count:
        return np.arange(count)
    turn = turns(sources)
    if seed is not None:
        order = np.argsort([seeding.key(seed, "clip of a video", i) for i in range(count)])
        turn[order] = turns(sources[order])
    chosen: list[int] = []
    for n in range(int(turn.max()) + 1):
        candidates = np.nonzero(turn == n)[0]
        take = min(limit - len(chosen), len(candidates))
        chosen += candidates[np.arange(take) * len(candidates) // max(take, 1)].tolist()
    return np.array(sorted(chosen), np.int64)


def turns(sources: NDArray[np.bytes_] | NDArray[np.int64]) -> NDArray[np.int64]:
    """For each clip, how many of the same video come before it: 0 for the first of a video."""
    _, video = np.unique(sources, return_inverse=True)
    turn = np.empty(len(sources), np.int64)
    order = np.argsort(video, kind="stable")
    begins = np.searchsorted(video[order], np.arange(video.max() + 1))
    turn[order] = np.arange(len(sources)) - begins[video[order]]
    return turn
