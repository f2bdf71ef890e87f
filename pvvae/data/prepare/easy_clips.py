"""Choosing and storing a few short, moving, easily learned clips for the overfitting test."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import islice, pairwise
from pathlib import Path

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray
from PIL import Image

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.data.prepare.headers import Header, read_headers
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source, iterate_source, reason_of
from pvvae.data.video.crops import CropBox, crop_resize, resize_to_cover
from pvvae.data.video.scene_cuts import hard_cuts
from pvvae.data.video.video import SAMPLE_FPS, Frames
from pvvae.errors import ConfigError
from pvvae.files import write_array, write_json
from pvvae.metrics.recall import rough_recall
from pvvae.run.folder import ORIGINS
from pvvae.run.progress import say

# --- The easiest crop of a clip

LARGER = 2
"""The ratio of crop size to training size, so that packing resizes a crop like any video."""
ZOOMS = (1, 2, 4)
EASY = 0.5
"""Ease at which the search for a better crop or clip ends. Ours: even under AdamW, such clips
reached 0.8 of their motion."""
CONTRAST, LEAST_GAIN, MOST_GAIN = 45.0, 1.25, 4.0
"""The contrast that faint clips are raised to, in levels, and the range of the factor. The losses
weigh errors in levels, so a VAE neglects a faint clip among others. Ours: the packaged videos have
45 or more, and a larger factor would turn noise into motion."""
BEGINNING = 5
"""Frames from which the test predicts a clip, and in which clips must therefore differ."""
CELLS = 32
"""Cells along the shorter side of the map on which motion is located."""


@dataclass(frozen=True, kw_only=True, eq=False)
class MovingClip:
    """Consecutive frames of one shot, cropped."""

    source: str
    shot: int
    """Equal for neighbouring clips of one shot of the source."""
    span: range
    """Its frames' numbers in the source file."""
    fps: float
    frames: Frames
    zoom: int = 1
    """The side of the largest possible crop over the side of this one."""
    gain: float = 1.0
    """The factor by which its contrast was raised."""

    @cached_property
    def coarse(self) -> NDArray[np.float32]:
        """Every fourth row and column, which is enough to compare clips."""
        return self.frames[:, ::4, ::4].astype(np.float32)

    @cached_property
    def motion(self) -> float:
        """The RMS deviation of the clip from its mean frame, in 8-bit levels."""
        return float(np.sqrt(self.coarse.var(axis=0).mean()))

    @cached_property
    def ease(self) -> float:
        """How easy the clip is to learn: its lowest ``rough_recall`` score at training size."""
        return min(rough_recall(_reduced(self.frames, LARGER)))

    def distance(self, other: MovingClip) -> float:
        """The RMS distance to another clip in levels, or of their first frames if smaller.

        It is 0 if they share a frame.
        """
        if self.source == other.source and not set(self.span).isdisjoint(other.span):
            return 0.0
        squares = np.square(self.coarse - other.coarse)
        return float(np.sqrt(min(squares.mean(), squares[:BEGINNING].mean())))


def easiest_crop(whole: MovingClip, size: tuple[int, int]) -> MovingClip:
    """The widest crop that is easy, or else the easiest; each lies where the clip moves most."""
    cell = max(min(whole.frames.shape[1:3]) // CELLS, 1)
    motion = _reduced(whole.frames, cell).astype(np.float32).var(axis=0).sum(axis=2)
    crops = []
    for zoom in ZOOMS:
        box = _busiest_box(motion, cell=cell, frame=whole.frames.shape[1:3], size=size, zoom=zoom)
        frames = crop_resize(whole.frames, box=box, height=size[0], width=size[1])
        crops.append(_with_contrast(replace(whole, frames=frames, zoom=zoom)))
        if crops[-1].ease >= EASY:
            break
    return max(crops, key=lambda crop: crop.ease)


def _busiest_box(
    motion: NDArray[np.float32],
    *,
    cell: int,
    frame: tuple[int, ...],
    size: tuple[int, int],
    zoom: int,
) -> CropBox:
    """The box in the proportions of ``size`` that covers most of a map of motion."""
    scale = min(frame[0] / size[0], frame[1] / size[1]) / zoom
    height, width = (max(int(side * scale), 1) for side in size)
    window = max(height // cell, 1), max(width // cell, 1)
    sums = sliding_window_view(motion, window).sum(axis=(2, 3))
    row, column = divmod(int(sums.argmax()), sums.shape[1])
    top, left = min(row * cell, frame[0] - height), min(column * cell, frame[1] - width)
    return left, top, left + width, top + height


def _with_contrast(clip: MovingClip) -> MovingClip:
    """Stretch the contrast of a low-contrast clip; return any other clip unchanged."""
    small = _reduced(clip.frames, LARGER).astype(np.float32)
    contrast = float(np.sqrt(small.var(axis=(0, 1, 2)).mean()))
    if contrast * LEAST_GAIN > CONTRAST:
        return clip
    low, high = map(float, np.percentile(small, (1, 99)))
    gain = min(CONTRAST / max(contrast, 1), 255 / max(high - low, 1), MOST_GAIN)
    if gain < LEAST_GAIN:
        return clip
    # The unused levels below and above shrink in proportion, so black and white stay in place.
    new_low = low * (255 - gain * (high - low)) / (255 - (high - low))
    levels = np.clip(new_low + gain * (np.arange(256) - low), 0, 255).round().astype(np.uint8)
    return replace(clip, frames=levels[clip.frames], gain=gain)


def _reduced(frames: Frames, factor: int) -> Frames:
    """Downscale frames by averaging blocks of ``factor`` x ``factor`` pixels."""
    return np.stack([np.asarray(Image.fromarray(frame).reduce(factor)) for frame in frames])


# --- Searching the videos

MOST_VIDEOS = 32
MOST_CLIPS = 1024
"""How many videos are searched at most, and how many clips in all of them. Ours: minutes of
decoding if nothing moves, and otherwise seconds."""
CLIPS_PER_VIDEO = 12
"""How many of a video's clips are kept to choose from."""
MOST_MOVING = 48
"""Number of moving clips after which a video's search ends, even if none is easy."""
CLIPS_PER_PART = 4
"""Consecutive clips that are decoded after one seek."""
LEAST_MOTION = 8.0
"""Levels of 255 by which a clip must deviate from its mean frame, and from the other clips, as a
root mean square. Ours: above sensor noise, and above what compression and a small VAE lose."""


def moving_clips(
    sources: Sequence[Source], timing: PackSettings, *, size: tuple[int, int], wanted: int
) -> list[MovingClip]:
    """Up to ``wanted`` clips of ``size``: first easy ones, from as many videos as possible.

    ``timing`` gives their length and rate. The choice depends on nothing but the arguments.
    """
    videos = [source for source in sources if not source.is_image]
    videos = [videos[n] for n in np.random.default_rng(0).permutation(len(videos))[:MOST_VIDEOS]]
    found: list[MovingClip] = []
    for video in videos:
        parts = MOST_CLIPS // CLIPS_PER_PART // len(videos)
        found += _search(video, timing, size, parts=parts, enough=2 * wanted / len(videos))
        if len({clip.source for clip in found if clip.ease >= EASY}) == wanted:
            break
    chosen: list[MovingClip] = []
    apart = dict.fromkeys(found, np.inf)

    def preference(clip: MovingClip) -> tuple[int, int, int, float]:
        siblings = [other.shot for other in chosen if other.source == clip.source]
        liveliness = min(clip.motion, apart[clip] / 4) / clip.zoom
        tenths = math.floor(10 * min(clip.ease, EASY))  # among about equally easy ones, variety
        return tenths, -len(siblings), -siblings.count(clip.shot), liveliness

    while apart and len(chosen) < wanted:
        chosen.append(max(apart, key=preference))
        nearest = ((clip, min(gap, clip.distance(chosen[-1]))) for clip, gap in apart.items())
        apart = {clip: gap for clip, gap in nearest if gap >= LEAST_MOTION}
    return chosen


def _search(
    source: Source, timing: PackSettings, size: tuple[int, int], *, parts: int, enough: float
) -> list[MovingClip]:
    """The easiest moving clips of a video. It reads up to ``parts`` until ``enough`` are easy."""
    found: list[MovingClip] = []
    try:
        (header,) = read_headers([source], timing, processes=0)
        if header.reason:
            raise ConfigError(header.reason)
        step = timing.stride * timing.thinning(header.fps)
        length = CLIPS_PER_PART * timing.frames
        count = math.ceil(header.frames / step / length) or parts  # some files state no length
        for part in islice(_spread(count), parts):
            numbers = [int(i * step) for i in range(part * length, (part + 1) * length)]
            fps = (header.fps or SAMPLE_FPS) / step
            crops = (
                easiest_crop(clip, size) for clip in _clips(header, numbers, timing, size, fps)
            )
            found += (crop for crop in crops if crop.motion >= LEAST_MOTION)
            if sum(clip.ease >= EASY for clip in found) >= enough or len(found) >= MOST_MOVING:
                break
    except (ConfigError, OSError) as error:
        skipped = "the rest is skipped" if found else "skipped"
        say(f"{source.name}: {skipped}, since it {reason_of(error, source)}")
    return sorted(found, key=lambda clip: -clip.ease)[:CLIPS_PER_VIDEO]


def _spread(count: int) -> list[int]:
    """All numbers below ``count``, ordered so that every prefix covers the range evenly."""
    bits = (count - 1).bit_length()
    halvings = (int(f"{number:0{bits}b}"[::-1], 2) for number in range(2**bits))
    return list(dict.fromkeys(place * count >> bits for place in halvings))


def _clips(
    header: Header, numbers: Sequence[int], timing: PackSettings, size: tuple[int, int], fps: float
) -> Iterator[MovingClip]:
    """The consecutive clips of each shot among the frames ``numbers``, not yet cropped."""
    source = header.source
    height, width = (side * max(ZOOMS) // LARGER for side in size)
    decoded = iterate_source(replace(source, start=source.start + numbers[0]), lambda: True)
    frames = [
        resize_to_cover(frame, height=height, width=width)
        for number, frame in zip(range(numbers[0], numbers[-1] + 1), decoded, strict=False)
        if frame is not None and number in numbers
    ]
    for begin, end in pairwise([0, *hard_cuts(frames)[0], len(frames)]):
        for start in range(begin, end - timing.frames + 1, timing.frames):
            first, last = (source.start + numbers[start + i] for i in (0, timing.frames - 1))
            yield MovingClip(
                source=source.name,
                shot=numbers[begin],
                span=range(first, last + 1),
                fps=fps,
                frames=np.stack(frames[start : start + timing.frames]),
            )


FRAMES = "clips/source.npy"


@dataclass(frozen=True)
class PickedClips:
    """The clips to memorise, as stage pick_clips stores them for the overfitting test's verdict."""

    origins: dict[str, str]
    """The origin of each clip, by its class name."""
    frames: Frames
    """(N, T, H, W, 3), in that order: decoded from the source files, and never compressed again."""

    def write(self, run: Path) -> None:
        """Save the clips and their origins in a run folder."""
        write_array(run / FRAMES, self.frames)
        write_json(run / ORIGINS, {**formats.stamp(), "origins": list(self.origins.items())})

    @classmethod
    def read(cls, run: Path) -> PickedClips:
        """Load the clips from a run of pick_clips; raise ConfigError if it lacks them."""
        origins = formats.check(read_object(run / ORIGINS), run / ORIGINS)["origins"]
        try:
            return cls(dict(origins), np.load(run / FRAMES))
        except OSError, ValueError, EOFError:
            raise ConfigError(f"{run / FRAMES}: cannot be read; delete {run} and repeat") from None
