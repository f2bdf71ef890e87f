"""Finding the hard cuts between the shots of a video."""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, groupby, repeat

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.video.video import Frames

CUT_DIFFERENCE = 12.0
"""Least mean |change| of luminance (0..255, at 48 x 27) that can be a hard cut. With CUT_RATIO this
finds all 140 hard cuts of four edited videos and nothing else, where TransNetV2 (at 0.5) misses 23
and PySceneDetect 8 to 10. It does not find dissolves or fades."""

CUT_RATIO = 3.0
"""How far a cut stands out from the median change of its neighbours; a fast pan does not."""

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
    previous: NDArray[np.float32] | None = None
    for frame in frames:
        small = Image.fromarray(frame).convert("L").resize((48, 27), Image.Resampling.BOX)
        now = np.asarray(small, np.float32)
        yield frame, None if previous is None else _change(previous, now)
        previous = now


def _change(before: NDArray[np.float32], after: NDArray[np.float32]) -> float:
    """Mean absolute change. In dark frames, that of the pattern is amplified; a flicker is not."""
    step = after - before
    plain = float(np.abs(step).mean())
    if plain < _REPEAT or (contrast := float(max(before.std(), after.std()))) >= _CONTRAST:
        return plain
    gain = _CONTRAST / max(contrast, _CONTRAST / _GAIN)
    return max(plain, gain * float(np.abs(step - step.mean()).mean()))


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
