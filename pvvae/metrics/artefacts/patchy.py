"""Patterns of single pixels whose sign changes across the frame, so that no period fits them."""

import numpy as np

from pvvae.metrics.artefacts.findings import Finding, window
from pvvae.metrics.artefacts.patterns import LEAST_LEVELS
from pvvae.metrics.artefacts.residual import Residual
from pvvae.metrics.periodicity import Floats

PATCH = 4
"""Side of the patches within which the sign is taken to be constant."""
LEAST_RATIO = 5.0
"""Least ratio of the pattern's power to that of the next finest patterns."""
WALSH = np.array([[1, 1, 1, 1], [1, 1, -1, -1], [1, -1, -1, 1], [1, -1, 1, -1]], np.float32) / PATCH
"""Square waves in the order of their frequency."""
SHAPES = {
    (3, 3): ("checkerboard", "A checkerboard repeats every 2 pixels in both directions"),
    (0, 3): ("grid", "Vertical stripes repeat every 2 columns"),
    (3, 0): ("grid", "Horizontal stripes repeat every 2 rows"),
}


def patchy_pattern(residual: Residual) -> Finding | None:
    """A checkerboard or stripes with a period of two pixels, in patches of either sign."""
    error = _power(residual.error)
    for (i, j), (kind, what) in SHAPES.items():
        neighbours = np.maximum(error[:, abs(i - 1), j], error[:, i, abs(j - 1)])
        excess = error[:, i, j] - neighbours
        channel = int(excess.argmax())
        if (
            excess.sum() < LEAST_LEVELS**2
            or error[channel, i, j] < LEAST_RATIO * neighbours[channel]
        ):
            continue
        source, recon = (
            _power(video)[channel, i, j] for video in (residual.source, residual.recon)
        )
        smooth = _power(residual.recon - residual.error)[channel, i, j]
        if recon > smooth + excess[channel] / 2:
            levels = float(np.sqrt(excess.sum()))
            return Finding(
                kind=kind,
                what=f"{what}, with peaks of {levels:.1f} levels, in patches of either sign",
                size=levels,
                source=float(np.sqrt(source)),
                period_x=2 if j else None,
                period_y=2 if i else None,
                picture=residual.picture(np.eye(residual.error.shape[3], dtype=np.float32)[-1]),
            )
    return None


def _power(video: Floats) -> Floats:
    """(3, 4, 4) mean square of each product of square waves, in the centre of (3, H, W, T)."""
    _, height, width, frames = video.shape
    rows, columns = window((height, width), (height // 2, width // 2), 128)
    part = video[:, rows, columns]
    down, across = part.shape[1] // PATCH, part.shape[2] // PATCH
    part = part[:, : down * PATCH, : across * PATCH].reshape(3, down, PATCH, -1)
    waves = WALSH @ (WALSH @ part).reshape(3, down, PATCH, across, PATCH, frames)
    return np.asarray(np.einsum("cyixjt,cyixjt->cij", waves, waves) / (down * across * frames))
