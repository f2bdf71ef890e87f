"""Steadiness and speed: whether generated clips move, and keep their velocity.

With u and v the median optical flow early and late in a clip, steadiness is 2 Σ u·v / Σ (u·u + v·v)
over all clips. It is 1 at a constant velocity, and 0 if u and v are unrelated. Speed is the mean
length of v. Nearly frozen clips can be steady, so read the two together. A median sees only what
moves most of the picture, as a camera does.
"""

import numpy as np
import torch
from torch import Tensor

from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.motion import SIDE, flow_search, grey_frames, pooled_ratio
from pvvae.metrics.results import Value

STARTS, SPAN = (1, 10), 5
"""First frames of the two flows, counted from 0, and the frames that each spans."""
LEAST_FRAMES = STARTS[-1] + SPAN + 1
STEADINESS_PROTOCOL = {
    "flow": f"median of DIS flow (fast preset) at {SIDE}x{SIDE}, in the clip's pixels a frame",
    "frames": [[start, start + SPAN] for start in STARTS],
}


def velocities(clips: Tensor) -> Tensor:
    """Early and late velocity (B, 2, 2) of uint8 clips (B, T, H, W, 3), in pixels a frame."""
    flows = []
    for clip in clips:
        for start in STARTS:
            first, last = grey_frames(clip[[start, start + SPAN]])
            flow = flow_search().calc(first, last, None)  # type: ignore[call-overload]
            flows.append(np.median(flow, axis=(0, 1)))
    height, width = clips.shape[2:4]
    scale = torch.tensor([width, height]) / (SIDE * SPAN)
    return torch.from_numpy(np.stack(flows)).view(len(clips), 2, 2) * scale


def steadiness_and_speed(found: Tensor, *, seed: int) -> dict[str, Value]:
    """Both scores of :func:`velocities` (N, 2, 2), with intervals over clips."""
    early, late = found.double().unbind(1)
    sums = [2 * (early * late).sum(1), (early.square() + late.square()).sum(1)]
    steadiness = pooled_ratio(torch.stack(sums, dim=1), seed=seed)
    speeds = torch.linalg.vector_norm(late, dim=1)
    return {
        "steadiness": steadiness or Value(value=None, note="nothing moves in these clips"),
        "speed": Value(value=float(speeds.mean()), interval=mean_interval(speeds, seed=seed)),
    }
