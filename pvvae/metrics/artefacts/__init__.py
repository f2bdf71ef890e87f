"""Named artefacts of reconstructions: grids, flicker, seams and others (docs/artefacts.md)."""

from typing import Any

import numpy as np
from numpy.typing import NDArray

Floats = NDArray[np.floating[Any]]
Frames = NDArray[np.uint8]
"""(T, H, W, 3)."""
