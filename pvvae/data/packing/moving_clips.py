"""A few short clips that move and differ from each other, for the overfitting test."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import islice, pairwise

import numpy as np
from numpy.typing import NDArray

from pvvae.data.packing.headers import read_headers
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.sources import Source, iterate_source, reason_of
from pvvae.data.video.frames import hard_cuts, resize_to_cover
from pvvae.data.video.video import SAMPLE_FPS, Frames
from pvvae.errors import ConfigError
from pvvae.run.progress_bar import say

MOST_VIDEOS = 32
CLIPS_PER_VIDEO = 12
"""How many videos are searched at most, and how far into each. Ours: seconds of decoding."""
LEAST_MOTION = 8.0
"""Levels of 255 by which a clip must deviate from its mean frame, and from the other clips, as a
root mean square. Ours: above sensor noise, and above what compression and a small VAE lose."""


@dataclass(frozen=True, kw_only=True, eq=False)
class MovingClip:
    """Consecutive frames of one shot, cropped."""

    source: str
    shot: int
    """Equal for the clips of one shot of the source."""
    span: range
    """Its frames' numbers in the source file."""
    fps: float
    frames: Frames

    @cached_property
    def coarse(self) -> NDArray[np.float32]:
        """Every fourth row and column, which is enough to compare clips."""
        return self.frames[:, ::4, ::4].astype(np.float32)

    @cached_property
    def motion(self) -> float:
        """Deviation from its mean frame, in levels."""
        return float(np.sqrt(self.coarse.var(axis=0).mean()))

    def distance(self, other: "MovingClip") -> float:
        """Deviation from another clip, in levels; 0 if they share a frame."""
        if self.source == other.source and not set(self.span).isdisjoint(other.span):
            return 0.0
        return float(np.sqrt(np.square(self.coarse - other.coarse).mean()))


def moving_clips(
    sources: Sequence[Source], timing: PackSettings, *, size: tuple[int, int], wanted: int
) -> list[MovingClip]:
    """Up to ``wanted`` clips of ``size``, from as many videos and shots as possible.

    ``timing`` gives their length and rate. The choice depends on nothing but the arguments.
    """
    videos = [source for source in sources if not source.is_image]
    found: list[MovingClip] = []
    for number in np.random.default_rng(0).permutation(len(videos))[:MOST_VIDEOS]:
        try:
            found += _candidates(videos[number], timing, size)
        except (ConfigError, OSError) as error:
            say(f"{videos[number].name}: skipped, since it {reason_of(error, videos[number])}")
        if len({clip.source for clip in found}) == wanted:
            break
    chosen: list[MovingClip] = []
    apart = dict.fromkeys(found, np.inf)

    def preference(clip: MovingClip) -> tuple[int, int, float]:
        siblings = [other.shot for other in chosen if other.source == clip.source]
        return -len(siblings), -siblings.count(clip.shot), min(clip.motion, apart[clip] / 4)

    while apart and len(chosen) < wanted:
        chosen.append(max(apart, key=preference))
        nearest = ((clip, min(gap, clip.distance(chosen[-1]))) for clip, gap in apart.items())
        apart = {clip: gap for clip, gap in nearest if gap >= LEAST_MOTION}
    return chosen


def _candidates(
    source: Source, timing: PackSettings, size: tuple[int, int]
) -> Iterator[MovingClip]:
    """The consecutive clips of each shot that move, each cropped where it moves most."""
    (header,) = read_headers([source], timing, processes=0)
    if header.reason:
        raise ConfigError(header.reason)
    (height, width), step = size, timing.stride * timing.thinning(header.fps)
    numbers = [int(i * step) for i in range(CLIPS_PER_VIDEO * timing.frames)]
    decoded = enumerate(islice(iterate_source(header.source, lambda: True), numbers[-1] + 1))
    frames = [
        resize_to_cover(frame, height=height, width=width)
        for number, frame in decoded
        if frame is not None and number in numbers
    ]
    for begin, end in pairwise([0, *hard_cuts(frames)[0], len(frames)]):
        for start in range(begin, end - timing.frames + 1, timing.frames):
            whole = np.stack(frames[start : start + timing.frames])
            first, last = (header.source.start + numbers[start + i] for i in (0, len(whole) - 1))
            corners = np.linspace(0, np.subtract(whole.shape[1:3], size), 5).astype(int)
            crops = (
                MovingClip(
                    source=source.name,
                    shot=begin,
                    span=range(first, last + 1),
                    fps=(header.fps or SAMPLE_FPS) / step,
                    frames=whole[:, top : top + height, left : left + width].copy(),
                )
                for top, left in corners
            )
            if (best := max(crops, key=lambda clip: clip.motion)).motion >= LEAST_MOTION:
                yield best
