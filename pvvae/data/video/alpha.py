"""Compositing transparent pixels on a white background."""

import numpy as np
from numpy.typing import NDArray

from pvvae.data.video.notices import announce


def on_white(rgb: NDArray[np.uint8], alpha: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Pixels (H, W, 3) with straight alpha (H, W), as they look on white."""
    if alpha.min() == 255:
        return rgb
    announce("transparent pixels are composited on white")
    ink = (255 - rgb).astype(np.uint16) * alpha[..., None]
    return (255 - (ink + 127) // 255).astype(np.uint8)
