"""Finding black bars and repeated frames, which a model would learn as if they were content."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.video.crops import per_stack, resize_frames
from pvvae.data.video.video import Frames

BLACK, LIT = 12, 32
"""Mean levels of a row or column: at most the first in a bar, and at least the second within
``EDGE`` pixels of it. Ours: compression leaves a few levels, and a night sky has no sharp edge."""
EDGE = 3
THINNEST = 0.02
"""Share of the height or width that a bar covers, at least."""
SAMPLES, CELLS = 128, 24
"""The approximate number of pixels sampled along a side, and of cells they are averaged into."""
NOISE, MOTION, CONTRAST = 5, 7, 3
"""A repeat changes no cell by more than ``NOISE`` levels, between two changes that are at least
``MOTION``, and ``CONTRAST`` times as large. Ours: a re-encoded repeat is not quite its original."""
LONGEST_HOLD = 4
"""The most consecutive repeats, as in 12 fps stored at 60 fps. More count as a pause."""
RARE, FREQUENT = 0.03, 0.15
"""Shares of repeats from which they are reported: if they come at regular intervals, and if not.
Ours: 24 frames stored as 25 give 0.04, and a robot's short stops reach 0.07."""

Box = tuple[int, int, int, int]
"""Width, height, left and top, in the order of FFmpeg's crop filter."""


@dataclass(frozen=True, kw_only=True)
class Flaws:
    """The black bars and repeated frames found in one video or image."""

    picture: Box | None = None
    """The part inside black bars; None if there are no bars."""
    repeats: tuple[int, int] | None = None
    """The numbers of repeated frames and of all frames examined; None if repeats are rare."""


class FlawFinder:
    """Detects black bars and repeats in a stream of equally sized frames, in constant memory."""

    def __init__(self) -> None:
        """Start with empty statistics."""
        self._frames = self._repeats = 0
        self._levels: list[NDArray[np.float32]] = []  # of each row and each column, the highest
        self._has_margin = True
        self._waiting: list[Frames] = []
        self._cells = np.empty((0, CELLS, CELLS), np.int16)  # of the last frame that was compared
        self._changes: list[int] = []
        self._last_hold = 0
        self._intervals: Counter[int] = Counter()

    def add(self, frame: Frames) -> None:
        """Look at the next frame (H, W, 3)."""
        down, across = (max(side // SAMPLES, 1) for side in frame.shape[:2])
        if self._has_margin:  # most videos are cleared by their first frame
            rows = frame[:, ::across].mean((1, 2), np.float32)
            columns = frame[::down].mean(0, np.float32).mean(1)
            self._levels = list(
                map(np.maximum, self._levels or (rows, columns), (rows, columns), strict=True)
            )
            self._has_margin = any(min(side[0], side[-1]) <= BLACK for side in self._levels)
        self._waiting.append(np.ascontiguousarray(frame[::down, ::across, 1]))
        if len(self._waiting) == per_stack(self._waiting[0]):
            self._compare()

    def _compare(self) -> None:
        """Count the repeats among the frames that wait."""
        green, self._waiting = self._waiting, []
        if green:
            cells = resize_frames(green, height=CELLS, width=CELLS, kernel=Image.Resampling.BOX)
            self._frames += not len(self._cells)
            levels = np.concatenate([self._cells, cells])
            for change in np.abs(np.diff(levels, axis=0)).max((1, 2)).tolist():
                self._frames += 1
                self._count(change)
            self._cells = levels[-1:]

    def _count(self, change: int) -> None:
        """Count the frames that stood still between this change and the last large one."""
        for held in range(1, len(self._changes)):
            motion = min(change, self._changes[-held - 1])
            still = max(self._changes[-held:])
            if still <= NOISE and motion >= max(MOTION, CONTRAST * still):
                self._intervals.update([self._frames - self._last_hold] if self._repeats else [])
                self._repeats += held
                self._last_hold, self._changes = self._frames, []
                break
        self._changes = [*self._changes[-LONGEST_HOLD:], change]

    def found(self) -> Flaws:
        """The flaws of all frames so far."""
        self._compare()
        counts = self._intervals
        usual = max((counts[interval] + counts[interval + 1] for interval in counts), default=0)
        is_regular = usual >= max(2, 0.6 * counts.total())
        is_common = self._repeats >= max(3, (RARE if is_regular else FREQUENT) * self._frames)
        repeats = (self._repeats, self._frames) if is_common else None
        return Flaws(picture=self._picture(), repeats=repeats)

    def _picture(self) -> Box | None:
        if not (self._frames and self._has_margin):
            return None
        rows, columns = self._levels
        top, bottom, left, right = map(_bar, (rows, rows[::-1], columns, columns[::-1]))
        if not any((top, bottom, left, right)):
            return None
        return len(columns) - left - right, len(rows) - top - bottom, left, top


def flaws_of(frames: Iterable[Frames]) -> Flaws:
    """The flaws of a clip (T, H, W, 3)."""
    finder = FlawFinder()
    for frame in frames:
        finder.add(frame)
    return finder.found()


def _bar(levels: NDArray[np.float32]) -> int:
    """Thickness of the bar at the start of these rows or columns; 0 if there is none."""
    dark = int(np.argmax(levels > BLACK))
    is_bar = dark >= max(2, THINNEST * len(levels)) and levels[dark : dark + EDGE].max() >= LIT
    return dark if is_bar and np.median(levels[:dark]) <= BLACK / 3 else 0  # not just a dark object


def flaw_lines(found: Iterable[tuple[str, Flaws]], *, what: str = "sources") -> list[str]:
    """A line about black bars and one about repeats, where any of the named videos has them."""
    total = 0
    bars: list[tuple[str, Box]] = []
    repeats: list[tuple[str, tuple[int, int]]] = []
    for name, flaws in found:
        total += 1
        bars += [(name, flaws.picture)] if flaws.picture else []
        repeats += [(name, flaws.repeats)] if flaws.repeats else []
    lines = []
    if bars:
        name, box = bars[0]
        lines.append(
            f"black bars in {len(bars)} of {total} {what}, such as {name}, whose picture is "
            f"{box[0]} x {box[1]} pixels; they are kept, and ffmpeg's -vf "
            f"crop={':'.join(map(str, box))} removes them"
        )
    if repeats:
        name, (count, frames) = repeats[0]
        lines.append(
            f"repeated frames in {len(repeats)} of {total} {what}, such as {name}, where at least "
            f"{count} of {frames} frames repeat the one before; they are kept, and ffmpeg's -vf "
            "mpdecimate,setpts=N/FRAME_RATE/TB removes them"
        )
    return lines
