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
    error = made - truth

    def explained(squared_error: float, energy: float) -> float:
        return float(1 - squared_error / max(energy, FAINT**2))

    return Recall(
        picture=explained(np.square(error).mean(), truth.var(axis=(0, 1, 2)).mean()),
        colour=explained(error.var(axis=3).mean(), truth.var(axis=3).mean()),
        motion=explained(error.var(axis=0).mean(), truth.var(axis=0).mean()),
    )
