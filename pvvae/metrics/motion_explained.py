"""Motion explained: how much of the true optical flow a continuation reproduces.

It is 1 - (mean endpoint error) / (mean true length), over the pixels that move in the true clip. A
perfect continuation scores 1, a frozen frame 0, and wrong motion less than 0. Unlike FVD, it gives
flicker no credit.
"""

import cv2
import torch
from torch import Tensor

from pvvae.metrics.motion_features import SIDE, flow_search, grey_frames
from pvvae.metrics.pooled_ratio import pooled_ratio
from pvvae.metrics.results import Value

FIRST, LAST = 1, 6
"""The flow is measured between these generated frames, counted from 0."""
MOVING = 1.0
"""Length, in pixels of the resized frames, above which the true flow counts as motion."""
EXPLAINED_PROTOCOL = (
    f"DIS flow (fast preset) at {SIDE}x{SIDE}, from generated frame {FIRST} to {LAST}, where the "
    f"true flow exceeds {MOVING:g} pixel"
)


def future_flow(futures: Tensor) -> Tensor:
    """Flows (B, SIDE, SIDE, 2) of the frames (B, T, H, W, 3), uint8, after the given ones."""
    flows = []
    for future in futures:
        first, last = grey_frames(future[[FIRST, LAST]])
        found: cv2.typing.MatLike = flow_search().calc(first, last, None)  # type: ignore[call-overload]
        flows.append(torch.from_numpy(found))
    return torch.stack(flows)


def flow_errors(flow: Tensor, truth: Tensor) -> Tensor:
    """(B, 2): sums of the endpoint error and of the true length over each clip's moving pixels."""
    lengths = torch.linalg.vector_norm(torch.stack([flow - truth, truth], dim=1), dim=-1)
    sums: Tensor = (lengths * (lengths[:, 1:] > MOVING)).sum(dim=(2, 3), dtype=torch.float64)
    return sums


def future_flow_errors(predicted: Tensor, truth: Tensor) -> Tensor | None:
    """:func:`flow_errors` of futures (B, T, H, W, 3), uint8; None if they have too few frames."""
    if truth.shape[1] <= LAST:
        return None
    return flow_errors(future_flow(predicted), future_flow(truth))


def motion_explained(errors: Tensor, *, seed: int) -> Value:
    """The score of the rows (N, 2) of :func:`flow_errors`, with its interval over clips."""
    ratio = pooled_ratio(errors, seed=seed)
    if ratio is None or ratio.value is None:
        return Value(value=None, note="nothing moves in these clips; set camera_motion=1")
    interval = ratio.interval and (1 - ratio.interval[1], 1 - ratio.interval[0])
    return Value(value=1 - ratio.value, interval=interval)
