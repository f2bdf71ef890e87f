"""The part of a reconstruction's error that blur does not explain.

A blurred frame differs from its source wherever the source has detail, so its error repeats every
pattern of the source, such as windows or a codec's blocks. The detectors therefore look at what
remains after the best shift-invariant filter of the source has been subtracted.
"""

from collections.abc import Sequence
from functools import cached_property
from typing import Any

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from pvvae.artefacts.findings import CROP, crop, window
from pvvae.metrics.periodicity import Floats, Frames, column_means, row_means

OPPONENT = np.array([[1, 1, 1], [1, 0, -1], [1, -2, 1]]) / np.sqrt([[9], [6], [18]])
"""RGB to grey and two colour differences, with equal noise in all three."""
TO_RGB = np.linalg.inv(OPPONENT)
RADIUS = 2
"""The radius, in pixels, within which each weight of the blur filter is fitted independently."""
SIGMAS = (1.5, 2.5, 4.5)
"""The standard deviations of the Gaussians that model blur beyond ``RADIUS``."""
SAMPLES = 3000
"""The number of pixels that the blur filter is fitted to; about a hundred for each weight."""
SIDE_LINES = 3
"""The number of rows or columns at each edge of the frame that are affected by padding."""
MAX_CHANNELS = 128
"""OpenCV filters this many images in one call."""


def unexplained(source: Floats, recon: Floats, *, others: Sequence[Floats] = ()) -> Floats:
    """``recon`` minus a fitted blur of ``source``, both (H, W, N) float32; each image has mean 0.

    ``others`` are further images that may explain the reconstruction, such as neighbouring frames.
    """
    height, width, count = source.shape
    error = recon - source
    centred = source - row_means(column_means(source))
    wide = [_filtered(centred, _gaussian(sigma)) for sigma in SIGMAS]
    wide += others
    side, margin = 2 * RADIUS + 1, max(min(height // 8, width // 8, 8), RADIUS)
    ends = (height - margin, width - margin, count)
    at = rows, columns, images = tuple(
        np.random.default_rng(0).integers((margin, margin, 0), ends, (SAMPLES, 3)).T
    )

    def sampled(array: Floats) -> Floats:
        # Without the means of rows and columns, stripes and seams cannot bend the filter.
        of_lines = column_means(array), row_means(array)
        own = array[at] + row_means(of_lines[0])[0, 0, images]
        return np.asarray(own - of_lines[0][0, columns, images] - of_lines[1][rows, 0, images])

    detail = centred - column_means(centred) - row_means(centred)
    near = sliding_window_view(detail, (side, side), axis=(0, 1))
    near = near[rows - RADIUS, columns - RADIUS, images].reshape(SAMPLES, -1)
    features = np.column_stack([near, *map(sampled, wide)]).astype(np.float64)
    gram = features.T @ features + 0.01 * SAMPLES * np.eye(features.shape[1])
    weights = np.linalg.solve(gram, features.T @ sampled(error)).astype(np.float32)
    error -= _filtered(centred, weights[: side * side].reshape(side, side))
    for weight, one in zip(weights[side * side :], wide, strict=True):
        error -= weight * one
    error -= row_means(column_means(error))
    return error


def _gaussian(sigma: float) -> Floats:
    return np.asarray(cv2.getGaussianKernel(2 * int(3 * sigma) + 1, sigma), np.float32)


def _filtered(images: Floats, kernel: Floats) -> Floats:
    """Images (H, W, N) correlated with a square kernel, or along both axes with one (K, 1)."""
    parts = []
    for first in range(0, images.shape[2], MAX_CHANNELS):
        part = np.ascontiguousarray(images[..., first : first + MAX_CHANNELS])
        if kernel.shape[1] == 1:
            parts.append(cv2.sepFilter2D(part, -1, kernel, kernel).reshape(part.shape))
        else:
            parts.append(cv2.filter2D(part, -1, kernel).reshape(part.shape))
    filtered: Floats = np.asarray(parts[0] if len(parts) == 1 else np.dstack(parts), np.float32)
    return filtered


def means_of_parts(array: Floats, *, axis: int, parts: int) -> Floats:
    """Split an axis into ``parts`` segments of nearly equal length, and average each."""
    length = array.shape[axis]
    if parts >= length:
        return array
    member = np.arange(length) * parts // length == np.arange(parts)[:, None]
    weights = (member / member.sum(axis=1, keepdims=True)).astype(array.dtype)
    if array.ndim == 4 and axis == 1 and array.swapaxes(1, 2).flags.c_contiguous:
        return np.asarray(weights @ array.swapaxes(1, 2)).swapaxes(1, 2)  # saves a copy
    before, after = array.shape[:axis], array.shape[axis + 1 :]
    means: Floats = (weights @ array.reshape(*before, length, -1)).reshape(*before, parts, *after)
    return means


class Residual:
    """Frames of a source and a reconstruction, prepared for the detectors of spatial artefacts.

    The arrays are (3, H, W, T), in the channels of ``OPPONENT``.
    """

    def __init__(
        self, source: Frames, recon: Frames, *, part: tuple[slice, slice] = np.s_[:, :]
    ) -> None:
        """Compute the error beyond blur in frames (T, H, W, 3), alternately even and odd ones.

        Only the rows and columns of ``part`` are kept, but blur may come from beyond them.
        """
        self._frames = source[:, *part], recon[:, *part]
        x, y = _opponent(source), _opponent(recon)
        error = np.stack([unexplained(*pair) for pair in zip(x, y, strict=True)])
        self.source, self.recon, error = (np.ascontiguousarray(a[:, *part]) for a in (x, y, error))
        if error.shape != x.shape:
            error -= row_means(column_means(error))
        for lines_first in (error.swapaxes(0, 1), error.swapaxes(0, 2)):
            _calm_sides(lines_first)
        # Large errors lie at the content's edges. Limiting them lets faint patterns stand out.
        lines = max(float(np.abs(means(error)).max()) for means in (column_means, row_means))
        typical = float(np.median(np.abs(error[0, ::3, ::3])))
        limit = max(5.0, 4 * typical, 2 * lines)
        self.error: Floats = np.clip(error, -limit, limit, out=error)

    @cached_property
    def smoothness(self) -> Floats:
        """Weights (H, W, T) that are large where the source has little detail."""
        grey = self.source[0]
        detail = np.square(grey - _filtered(grey, _gaussian(1.0)))
        weights: Floats = 1 / (1 + _filtered(detail, _gaussian(1.5)) / 2)
        return weights

    def picture(
        self, weights: Floats, *, side: int = CROP, centre: tuple[int, int] | None = None
    ) -> dict[str, Any]:
        """A crop around ``centre``, by default where the source is smoothest.

        Its third image is the mean of the unexplained error, with ``weights`` (T,) for the frames.
        """
        frame = int(np.argmax(weights))
        if centre is None:
            smooth = cv2.blur(np.ascontiguousarray(self.smoothness[..., frame]), (side, side))
            row, column = np.unravel_index(smooth.argmax(), smooth.shape)
            centre = int(row), int(column)
        rows, columns = window(self.error.shape[1:], centre, side)
        mean = self.error[:, rows, columns] @ weights / np.abs(weights).sum()
        source, recon = (frames[frame, rows, columns] for frames in self._frames)
        return crop(source, recon, np.moveaxis(mean, 0, -1) @ TO_RGB.T, shows="error without blur")


def _calm_sides(error: Floats) -> None:
    """Fade the outermost lines of (N, ...) if they have larger errors than all inner ones.

    How a blur treats the frame's border is unknown, so the filter does not explain those.
    """
    power = np.einsum("nabc,nabc->n", error, error)
    inner = power[SIDE_LINES:-SIDE_LINES].max()
    for line in (*range(SIDE_LINES), *range(-SIDE_LINES, 0)):
        if power[line] > 1.5 * inner:
            error[line] *= inner / power[line] / 2


def _opponent(frames: Frames) -> Floats:
    """Convert RGB frames (T, H, W, 3) to opponent colour channels (3, H, W, T)."""
    planes = np.ascontiguousarray(frames.transpose(3, 1, 2, 0)).astype(np.float32)
    mixed: Floats = (OPPONENT.astype(np.float32) @ planes.reshape(3, -1)).reshape(planes.shape)
    return mixed
