"""The frames that samples begin with: of clips in shards, or of video and image files."""

from abc import ABC, abstractmethod
from collections import deque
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
from pvvae.pretrained.generator_facts import GeneratorFacts

SUFFIXES = VIDEO_SUFFIXES | IMAGE_SUFFIXES | {".npy"}


class Beginnings(ABC):
    """What each sample continues."""

    @abstractmethod
    def frames(self, index: int) -> Frames:
        """The first frames (T, H, W, 3) of sample ``index``, whole groups of them."""

    @abstractmethod
    def class_of(self, index: int) -> str | None:
        """The class that these frames have, if any."""

    @abstractmethod
    def name(self, index: int) -> str:
        """Where they come from."""


@dataclass(frozen=True)
class ShardBeginnings(Beginnings):
    """Sample i continues clip i."""

    clips: HeldOutClips

    def frames(self, index: int) -> Frames:
        return self.clips.frames(index)

    def class_of(self, index: int) -> str | None:
        label = self.clips.sample(index).label
        return self.clips.classes[label] if label >= 0 else None

    def name(self, index: int) -> str:
        return self.clips.name(index)


@dataclass(frozen=True, kw_only=True)
class FileBeginnings(Beginnings):
    """The samples take the files in turn. A file's class is its folder's name, as in packing."""

    files: list[Path]
    facts: GeneratorFacts
    wanted: int
    """Frames to take of a video; a shorter one gives the whole groups that it has."""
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

    def _read(self, path: Path) -> Frames:
        suffix = path.suffix.lower()
        if suffix in IMAGE_SUFFIXES and not is_animation(path):
            return read_image(path)[None]
        clip = read_sample(path) if suffix == ".npy" else self._video(path)
        if not len(clip):
            raise ConfigError(f"first: {path} has no frames; name a video or an image")
        return clip

    def _video(self, path: Path) -> Frames:
        """Frames at one end of a video, at the generator's rate if the video is long enough."""
        rate = self.facts.playback_fps
        step = max(1.0, probe(path).fps / rate) if rate else 1.0
        if self.facts.fps is None:  # training took evenly spaced frames
            step = round(step)
        wanted = [round(i * step) for i in range(self.wanted)]
        span, frames = wanted[-1] + 1, iterate_video(path)
        clip = np.array(deque(frames, span) if self.from_end else list(islice(frames, span)))
        return clip[wanted] if len(clip) == span else clip


@dataclass(frozen=True)
class FrameBeginning(Beginnings):
    """Every sample continues the same frames, which have no class."""

    clip: Frames

    @classmethod
    def of(
        cls, clip: Frames, *, wanted: int, group: int, size: tuple[int, int], from_end: bool
    ) -> "FrameBeginning":
        """Take of ``clip`` what :class:`FileBeginnings` takes of a file."""
        return cls(fitted(whole_groups(clip, wanted, group=group, from_end=from_end), size))

    def frames(self, index: int) -> Frames:
        return self.clip

    def class_of(self, index: int) -> str | None:
        return None

    def name(self, index: int) -> str:
        return "first"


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
    """``wanted`` frames from one end of a clip; of a shorter one, 1 + n * ``group``."""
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
