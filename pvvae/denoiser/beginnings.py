"""The conditioning frames that samples continue, read from shards or from videos and images."""

import math
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import cv2
import numpy as np

from pvvae.addresses import is_remote
from pvvae.data.held_out import HeldOutClips
from pvvae.data.video.crops import Crop
from pvvae.data.video.images import IMAGE_SUFFIXES, is_animation, read_image
from pvvae.data.video.video import VIDEO_SUFFIXES, Frames, iterate_video, probe
from pvvae.denoiser.samples import read_sample
from pvvae.errors import ConfigError
from pvvae.pretrained.generator_files import GeneratorFacts
from pvvae.run.progress import say

SUFFIXES = VIDEO_SUFFIXES | IMAGE_SUFFIXES | {".npy"}
BLENDED_BELOW = 0.8
"""A video slower than this share of the generator's rate gets frames blended in between. Ours: it
leaves 24 and 25 frames a second sharp for a generator of 30."""


class Beginnings(ABC):
    """A source of the conditioning frames that generated videos continue."""

    @abstractmethod
    def frames(self, index: int) -> Frames:
        """The first frames (T, H, W, 3) of sample ``index``, whole groups of them."""

    @abstractmethod
    def class_of(self, index: int) -> str | None:
        """The class that these frames have, if any."""

    @abstractmethod
    def name(self, index: int) -> str:
        """The name of the clip or file that these frames come from."""

    @abstractmethod
    def group_counts(self, num: int) -> set[int]:
        """The numbers of groups that the first ``num`` samples begin with.

        Raises:
            ConfigError: for a damaged file, which is thus found before the long work.
        """


@dataclass(frozen=True)
class ShardBeginnings(Beginnings):
    """Conditioning frames from a sharded data set: sample i continues clip i."""

    clips: HeldOutClips
    groups: int

    def group_counts(self, num: int) -> set[int]:
        return {self.groups}

    def frames(self, index: int) -> Frames:
        return self.clips.frames(index)

    def class_of(self, index: int) -> str | None:
        label = self.clips.sample(index).label
        return self.clips.classes[label] if label >= 0 else None

    def name(self, index: int) -> str:
        return self.clips.name(index)


@dataclass(frozen=True, kw_only=True)
class FileBeginnings(Beginnings):
    """Conditioning frames from files, used in rotation. A file's class is its folder's name."""

    files: list[Path]
    facts: GeneratorFacts
    wanted: int
    """Frames to take from a video; a shorter video gives all of its whole groups."""
    group: int
    """Frames in each group after the first."""
    size: tuple[int, int]
    """Height and width of the samples."""
    from_end: bool = False

    def frames(self, index: int) -> Frames:
        found = self._read(Path(self.name(index)))
        taken = whole_groups(found, self.wanted, group=self.group, from_end=self.from_end)
        return fitted(taken, self.size)

    def class_of(self, index: int) -> str | None:
        return Path(self.name(index)).absolute().parent.name

    def name(self, index: int) -> str:
        return str(self.files[index % len(self.files)])

    def group_counts(self, num: int) -> set[int]:
        numbers = range(min(num, len(self.files)))
        return {1 + (len(self.frames(i)) - 1) // self.group for i in numbers}

    def say_rates(self, num: int) -> None:
        """Warn about the first video whose frame rate does not match the generator's."""
        own = self.facts.playback_fps
        if not own or self.wanted == 1:
            return
        rates = {path: probe(path).fps for path in self.files[:num] if _is_video(path)}
        others = [
            (path, rate)
            for path, rate in rates.items()
            if rate and not is_same_rate(rate / max(self._step(rate), 1), own)
        ]
        if others:
            (path, rate), more = others[0], len(others) - 1
            step = self._step(rate)
            then = "frames are blended in between"
            if step >= 1:
                then = f"its motion plays at {step * own / rate:.2g} times its speed"
            say(
                f"first: {path} has {rate:.4g} frames a second and the generator {own:.4g}, so "
                f"{then}{f'; {more} more videos have another rate' if more else ''}"
            )

    def _step(self, rate: float) -> float:
        """The number of source frames per generated frame, for a video at ``rate`` fps."""
        step = rate / self.facts.playback_fps if rate and self.facts.playback_fps else 1.0
        if step < BLENDED_BELOW:
            return step
        # Without a rate of its own, training took evenly spaced frames.
        return round(step) if self.facts.fps is None else max(step, 1.0)

    def _read(self, path: Path) -> Frames:
        if _is_video(path):
            clip = self._video(path)
        else:
            clip = read_sample(path) if path.suffix.lower() == ".npy" else read_image(path)[None]
        if not len(clip):
            raise ConfigError(f"first: {path} has no frames; name a video or an image")
        return clip

    def _video(self, path: Path) -> Frames:
        """Up to ``wanted`` frames at one end of a video, at the generator's rate."""
        step = self._step(probe(path).fps)
        places = np.arange(self.wanted) * step
        if step >= 1:
            places = places.round()
        span, frames = math.ceil(places[-1]) + 1, iterate_video(path)
        clip = np.array(deque(frames, span) if self.from_end else list(islice(frames, span)))
        places = places[places <= len(clip) - 1]
        if not len(places):
            return clip
        if self.from_end:
            places = len(clip) - 1 - (places[-1] - places if step >= 1 else places[::-1])
        later = (places % 1)[:, None, None, None].astype(np.float32)
        before, after = clip[np.floor(places).astype(int)], clip[np.ceil(places).astype(int)]
        blended: Frames = ((1 - later) * before + later * after).round().astype(np.uint8)
        return blended


@dataclass(frozen=True)
class MixedBeginnings(Beginnings):
    """Conditioning from files or unlabelled frames, used in rotation, each ``repeats`` times."""

    parts: Sequence[FileBeginnings | Frames]
    group: int
    repeats: int = 1

    def frames(self, index: int) -> Frames:
        part = self._part(index)
        return part.frames(0) if isinstance(part, FileBeginnings) else part

    def class_of(self, index: int) -> str | None:
        part = self._part(index)
        return part.class_of(0) if isinstance(part, FileBeginnings) else None

    def name(self, index: int) -> str:
        part = self._part(index)
        return part.name(0) if isinstance(part, FileBeginnings) else "first"

    def group_counts(self, num: int) -> set[int]:
        numbers = range(0, min(num, len(self.parts) * self.repeats), self.repeats)
        return {1 + (len(self.frames(i)) - 1) // self.group for i in numbers}

    def _part(self, index: int) -> FileBeginnings | Frames:
        return self.parts[index // self.repeats % len(self.parts)]


def is_same_rate(one: float, other: float) -> bool:
    """Whether two frame rates are within 5% of each other, as 29.97 and 30 are."""
    return math.isclose(one, other, rel_tol=0.05)


def _is_video(path: Path) -> bool:
    suffix = path.suffix.lower()
    return is_animation(path) if suffix in IMAGE_SUFFIXES else suffix != ".npy"


def media_files(first: str) -> tuple[list[Path], list[Path]] | None:
    """The videos and images that ``first`` names, in name order, and the other files beside them.

    None if it names shards.

    Raises:
        ConfigError: if it names nothing, or a folder without videos and images.
    """
    path = Path(first)
    if is_remote(first) or any(path.glob("*.tar")):
        return None
    if path.is_file():
        return [path], []
    if not path.is_dir():
        raise ConfigError(f"first: {first}: no such file or folder")
    inside = (file.relative_to(path) for file in path.rglob("*") if file.is_file())
    files = [path / f for f in sorted(inside) if not any(p.startswith(".") for p in f.parts)]
    media = [file for file in files if file.suffix.lower() in SUFFIXES]
    if not media:
        raise ConfigError(
            f"first: {first} has no videos, images or shards; name a folder that has, or one file"
        )
    return media, [file for file in files if file.suffix.lower() not in SUFFIXES]


def whole_groups(clip: Frames, wanted: int, *, group: int, from_end: bool) -> Frames:
    """Take at most ``wanted`` frames from one end of a clip, rounded down to 1 + n * ``group``."""
    count = 1 + (min(len(clip), wanted) - 1) // group * group
    return clip[-count:] if from_end else clip[:count]


def fitted(clip: Frames, size: tuple[int, int]) -> Frames:
    """The centre of a clip (T, H, W, 3), scaled to ``size`` (height, width)."""
    rows, columns = clip.shape[1:3]
    factor = max(size[0] / rows, size[1] / columns)
    if factor > 1:  # a crop never enlarges
        larger = max(size[1], round(columns * factor)), max(size[0], round(rows * factor))
        clip = np.stack([cv2.resize(f, larger, interpolation=cv2.INTER_CUBIC) for f in clip])
    return Crop(height=size[0], width=size[1])(clip)
