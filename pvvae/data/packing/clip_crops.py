"""The crop of a clip that the small networks of the overfitting test learn most easily."""

from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.video.crops import CropBox, crop_resize
from pvvae.data.video.video import Frames
from pvvae.metrics.recall import rough_recall

LARGER = 2
"""A crop's sides over those that are trained on, so that packing resizes it as any other video."""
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
        """Deviation from its mean frame, in levels."""
        return float(np.sqrt(self.coarse.var(axis=0).mean()))

    @cached_property
    def ease(self) -> float:
        """The lowest score of a rough copy, at the training size."""
        return min(rough_recall(_reduced(self.frames, LARGER)))

    def distance(self, other: "MovingClip") -> float:
        """Deviation from another clip in levels, or that of their beginnings if it is smaller.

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
    """A faint clip with its levels stretched as far as they fit; any other clip as it is."""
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
    """The means of squares of ``factor`` pixels."""
    return np.stack([np.asarray(Image.fromarray(frame).reduce(factor)) for frame in frames])
