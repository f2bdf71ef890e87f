"""The artefact measures that are cheap enough for every validation during training."""

import math
from collections.abc import Mapping

import numpy as np

from pvvae.metrics.artefacts.cycles import cycle_at
from pvvae.metrics.artefacts.periods import Frames, column_means, folded, row_means

ROUNDING = 1 / 12
"""Mean squared error of rounding to whole levels; smaller errors count as this."""

CELL_PATTERN = "cell_pattern"


def cheap_measures(source: Frames, recon: Frames, *, group: int, cell: int) -> dict[str, float]:
    """Measures of one clip (T, H, W, 3) at the VAE's own strides; no other period is sought.

    Which measures there are depends only on the clip's shape. Average them over clips, and then
    call :func:`as_logged`.
    """
    frames, height, width, _ = source.shape
    error = np.subtract(recon, source, dtype=np.float32, order="C")
    shift = row_means(column_means(error))[:, 0, 0].astype(np.float64)
    values = {}
    if cell > 1 and min(height, width) >= 2 * cell:
        mean = np.moveaxis(error.mean(axis=0) - shift.mean(axis=0), -1, 0)
        values[CELL_PATTERN] = float(folded(mean, (cell, cell)).power.mean())
    if frames > max(group, 2):
        squares = np.square(error).reshape(frames, -1).mean(axis=1, dtype=np.float64)
        decibels = 10 * np.log10(np.maximum(squares, ROUNDING))[:, None]
        values["flicker"] = cycle_at(shift[1:], max(group, 2)).range
        values["psnr_flicker"] = cycle_at(decibels[1:], max(group, 2)).range
        values["first_frame_shift"] = float(np.abs(shift[0] - np.median(shift[1:5], axis=0)).max())
    return values


def as_logged(means: Mapping[str, float]) -> dict[str, float]:
    """The means over clips, with the root of the pattern's mean square."""
    return {k: math.sqrt(max(v, 0.0)) if k == CELL_PATTERN else v for k, v in means.items()}
