"""A few short clips that move, are easy to learn and differ, for the overfitting test."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice, pairwise

import numpy as np

from pvvae.data.packing.clip_crops import EASY, LARGER, ZOOMS, MovingClip, easiest_crop
from pvvae.data.packing.headers import Header, read_headers
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.sources import Source, iterate_source, reason_of
from pvvae.data.video.crops import hard_cuts, resize_to_cover
from pvvae.data.video.video import SAMPLE_FPS
from pvvae.errors import ConfigError
from pvvae.run.progress import say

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
    """All numbers below ``count``, in an order whose every beginning covers the range evenly."""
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
