"""How much of a known clip another one gives back: its picture, its colour and its motion.

Each score is 1 - (squared error) / (the source's own energy) of one component of the pixels. So 1
is exact, and 0 is as good as leaving that component out.
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

FAINT = 8.0
"""Least root mean square that a component counts as, in levels of 255. Ours: a grey video would
otherwise fail in colour for errors that nobody sees."""
BLOCK = (2, 4, 4)
"""Frames, rows and columns that a rough copy averages. Ours: with it, the rough scores ranked the
packaged clips as a small VAE did."""
NOISE = (8.0, 5.0, 8.0)
"""Levels of noise in a rough copy's picture, colour and motion. Ours: a small VAE's error."""


class Recall(NamedTuple):
    """The three scores of one clip."""

    picture: float
    """Of all pixels; the source's mean colour scores 0."""
    colour: float
    """Of each pixel's deviation from grey; a grey copy scores 0."""
    motion: float
    """Of each frame's deviation from the mean frame; any frozen frame scores 0."""


def recall(made: NDArray[np.uint8], source: NDArray[np.uint8]) -> Recall:
    """The scores of a clip (T, H, W, 3) against its source of the same shape."""
    truth = source.astype(np.float64)
    return _scores(made - truth, truth)


def rough_recall(source: NDArray[np.uint8]) -> Recall:
    """The scores of a blurred copy of a clip (T, H, W, 3), with a little noise.

    They are low if the clip has much fine detail, little contrast or faint motion, which makes it
    hard for a small VAE.
    """
    truth = source.astype(np.float32)
    blurred: NDArray[np.floating] = truth
    for axis, side in enumerate(BLOCK):
        starts = np.arange(0, source.shape[axis], side)
        lengths = np.diff(starts, append=source.shape[axis])
        sums = np.add.reduceat(blurred, starts, axis=axis)
        means = sums / lengths.reshape(-1, *[1] * (3 - axis)).astype(np.float32)
        blurred = means.repeat(lengths, axis=axis)
    return _scores(blurred - truth, truth, noise=NOISE)


def _scores(
    error: NDArray[np.floating],
    truth: NDArray[np.floating],
    *,
    noise: tuple[float, ...] = (0, 0, 0),
) -> Recall:
    components = (
        (np.square(error).mean(), truth.var(axis=(0, 1, 2)).mean()),
        (error.var(axis=3).mean(), truth.var(axis=3).mean()),
        (error.var(axis=0).mean(), truth.var(axis=0).mean()),
    )
    return Recall(
        *(
            float(1 - (squared_error + level**2) / max(energy, FAINT**2))
            for (squared_error, energy), level in zip(components, noise, strict=True)
        )
    )
