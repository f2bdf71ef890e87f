"""Histograms of a clip's optical flow: features that see motion and ignore appearance.

They follow FVMD's histograms of velocity and acceleration, with dense flow in place of its point
tracker, so they need no weights. Values are not comparable with FVMD's.
"""

from itertools import pairwise

import cv2
import numpy as np
import torch
from torch import Tensor

SIDE = 128
"""Frames are resized to this square, so that speeds are relative to the picture."""
DIRECTIONS, CELLS = 8, 2
"""Bins of a histogram, and histograms along each side of the frame."""
FEATURES_PROTOCOL = (
    f"DIS flow (fast preset) at {SIDE}x{SIDE}; velocity and acceleration in {DIRECTIONS} "
    f"directions and {CELLS}x{CELLS} cells, weighted by 100 log2(1 + length)"
)


def motion_features(clip: Tensor) -> Tensor:
    """Features (1, 64) of a clip (1, T, H, W, 3), uint8, of at least three frames."""
    grey, search = grey_frames(clip[0]), flow_search()
    flows = [search.calc(a, b, np.zeros((SIDE, SIDE, 2), np.float32)) for a, b in pairwise(grey)]
    velocity = torch.from_numpy(np.stack(flows))
    return torch.cat([_histograms(velocity), _histograms(velocity.diff(dim=0))])[None]


def grey_frames(frames: Tensor) -> list[cv2.typing.MatLike]:
    """Frames (T, H, W, 3), uint8, in grey at ``SIDE`` x ``SIDE`` pixels."""
    method = cv2.INTER_AREA if min(frames.shape[1:3]) > SIDE else cv2.INTER_CUBIC
    return [
        cv2.resize(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), (SIDE, SIDE), interpolation=method)
        for frame in frames.contiguous().numpy()
    ]


def flow_search() -> cv2.DISOpticalFlow:
    """The flow estimator of the motion metrics."""
    search = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    search.setFinestScale(1)
    return search


def _histograms(field: Tensor) -> Tensor:
    """Mean weight in each cell and direction of vectors (T, H, W, 2)."""
    x, y = field.unbind(-1)
    direction = (torch.atan2(y, x) * DIRECTIONS / (2 * torch.pi)).round().long() % DIRECTIONS
    part = torch.arange(SIDE) * CELLS // SIDE
    bins = (part[:, None] * CELLS + part) * DIRECTIONS + direction
    weights = torch.log2(1 + torch.hypot(x, y)).double()
    sums = torch.bincount(bins.flatten(), weights.flatten(), minlength=CELLS**2 * DIRECTIONS)
    return (100 * CELLS**2 * sums / x.numel()).float()
