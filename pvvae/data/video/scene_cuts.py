"""Finding the hard cuts between the shots of a video."""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import batched, chain, groupby, repeat

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.video.crops import per_stack, resize_frames
from pvvae.data.video.video import Frames

CUT_DIFFERENCE = 12.0
"""Least mean |change| of luminance (0..255, at 48 x 27) that can be a hard cut. With CUT_RATIO this
finds all 140 hard cuts of four edited videos and nothing else, where TransNetV2 (at 0.5) misses 23
and PySceneDetect 8 to 10. It does not find dissolves or fades."""

CUT_RATIO = 3.0
"""How far a cut stands out from the median change of its neighbours; a fast pan does not."""

_ROWS, _COLUMNS = 27, 48
_NEIGHBOURS = 3  # on either side; ours: a shot of the test videos lasts longer
_REPEAT = 1.0  # a smaller change is the same picture, encoded again
_HELD = 5  # repeats in a row that are a lower frame rate, and no pause: 10 a second stored as 60
_BEHIND, _AHEAD = 18, 8  # changes among which neighbours are found; frames ahead wait in memory
_CONTRAST, _GAIN = 16.0, 3.0  # frames that deviate less are amplified, by at most this factor


def with_cuts(frames: Iterable[Frames]) -> Iterator[tuple[Frames, bool]]:
    """Each frame, and whether it begins a new shot; the first does not.

    It reads a few frames ahead, since a cut is recognised by the changes on both sides of it.
    """
    waiting: deque[Frames] = deque()
    changes: deque[float | None] = deque([None] * _BEHIND, maxlen=_BEHIND + 1 + _AHEAD)
    for frame, change in chain(_changes(frames), repeat((None, None), _AHEAD)):
        changes.append(change)
        if frame is not None:
            waiting.append(frame)
        if len(changes) == changes.maxlen:
            yield waiting.popleft(), _stands_out(list(changes))


def hard_cuts(frames: Iterable[Frames]) -> tuple[list[int], int]:
    """Indices of the frames that begin a new shot, frame 0 not among them; and how many frames."""
    begins = [begins for _, begins in with_cuts(frames)]
    return [i for i, cut in enumerate(begins) if cut], len(begins)


def _changes(frames: Iterable[Frames]) -> Iterator[tuple[Frames, float | None]]:
    """Yield each frame with its luminance change from the previous one; None for the first."""
    last = np.empty((0, _ROWS, _COLUMNS), np.float32)
    for _, alike in groupby(frames, lambda frame: frame.shape):
        first = next(alike)
        for stack in batched(chain([first], alike), per_stack(first), strict=False):
            small = resize_frames(
                stack, height=_ROWS, width=_COLUMNS, kernel=Image.Resampling.BOX, grey=True
            )
            levels = np.concatenate([last, small], dtype=np.float32)
            changes = _between(levels.reshape(len(levels), -1))
            yield from zip(stack, changes if len(last) else [None, *changes], strict=True)
            last = levels[-1:]


def _between(levels: NDArray[np.float32]) -> list[float]:
    """Mean absolute changes. In dark frames, that of the pattern is amplified; a flicker is not."""
    steps, deviations = np.diff(levels, axis=0), levels.std(1).astype(float)
    plain, contrast = np.abs(steps).mean(1), np.maximum(deviations[:-1], deviations[1:])
    gain = _CONTRAST / np.maximum(contrast, _CONTRAST / _GAIN)
    pattern = gain * np.abs(steps - steps.mean(1, keepdims=True)).mean(1)
    is_dark = (plain >= _REPEAT) & (contrast < _CONTRAST)
    changes: list[float] = np.where(is_dark, np.maximum(plain, pattern), plain).tolist()
    return changes


def _stands_out(changes: Sequence[float | None]) -> bool:
    """Whether change number ``_BEHIND`` is a cut among those around it."""
    own = changes[_BEHIND]
    if own is None or own <= CUT_DIFFERENCE:
        return False
    around = _nearest(changes[_BEHIND - 1 :: -1]) + _nearest(changes[_BEHIND + 1 :])
    return not around or own > CUT_RATIO * float(np.median(around))


def _nearest(changes: Iterable[float | None]) -> list[float]:
    """The first few frame differences, without repeats, which make any motion look like a cut."""
    found: list[float] = []
    for repeats, group in groupby((c for c in changes if c is not None), lambda c: c < _REPEAT):
        run = list(group)
        found += [] if repeats and len(run) <= _HELD else run
    return found[:_NEIGHBOURS]
