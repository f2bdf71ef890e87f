"""Scores of motion, which compare the optical flow of clips and ignore their appearance.

The motion features follow FVMD's histograms of velocity and acceleration, with dense flow in place
of its point tracker, so they need no weights. Their values are not comparable with FVMD's.

"Motion explained" is 1 - (mean endpoint error) / (mean true length of the flow), over the pixels
that move in the true clip. A perfect continuation scores 1, a frozen frame 0, and wrong motion less
than 0. Unlike FVD, it gives flicker no credit.
"""

import math
from itertools import pairwise

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from pvvae.metrics.intervals import jackknife_interval
from pvvae.metrics.results import Value

# --- Histograms of optical flow

SIDE = 128
"""Frames are resized to this square, so that speeds are relative to the picture."""
DIRECTIONS, CELLS = 8, 2
"""Bins of a histogram, and histograms along each side of the frame."""
FEATURES_PROTOCOL = (
    f"DIS flow (fast preset) at {SIDE}x{SIDE}; velocity and acceleration in {DIRECTIONS} "
    f"directions and {CELLS}x{CELLS} cells, weighted by 100 log2(1 + length)"
)


def motion_features(clip: Tensor) -> Tensor:
    """Optical flow histograms (1, 64) of a uint8 clip (1, T, H, W, 3) of at least three frames."""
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
    """Direction histograms of vectors (T, H, W, 2) in each grid cell, weighted by log length."""
    x, y = field.unbind(-1)
    direction = (torch.atan2(y, x) * DIRECTIONS / (2 * torch.pi)).round().long() % DIRECTIONS
    part = torch.arange(SIDE) * CELLS // SIDE
    bins = (part[:, None] * CELLS + part) * DIRECTIONS + direction
    weights = torch.log2(1 + torch.hypot(x, y)).double()
    sums = torch.bincount(bins.flatten(), weights.flatten(), minlength=CELLS**2 * DIRECTIONS)
    return (100 * CELLS**2 * sums / x.numel()).float()


# --- Movement

MOVEMENT_SPAN, MOVEMENT_EVERY = 3, 5
"""The frames that each flow spans, and those from one flow's start to the next. Ours: a longer span
loses track of fast motion, and a shorter one mistakes more flicker for motion."""
EXPLAINED_CHANGE, SMOOTHING = 2.0, 2.0
"""The grey levels of a pixel's change that its flow must explain, and the deviation in pixels of
the Gaussian that smooths changes. Ours: noise and flicker then have almost no movement."""


def movement(clip: Tensor) -> Tensor:
    """How much of a uint8 clip (T, H, W, 3) moves, and how fast; it needs at least five frames.

    This is the mean length of the optical flow over all pixels, in percent of the frame's side per
    frame. A pixel counts as 0 unless its flow explains a change, because the flow of flat or noisy
    areas is only a guess. The first frame is left out, since a causal VAE decodes it differently.
    """
    pixels, lengths = np.dstack(np.meshgrid(*[np.arange(SIDE, dtype=np.float32)] * 2)), []
    for start in range(1, len(clip) - MOVEMENT_SPAN, MOVEMENT_EVERY):
        first, last = grey_frames(clip[[start, start + MOVEMENT_SPAN]])
        flow = flow_search().calc(first, last, None)  # type: ignore[call-overload]
        x, y = np.moveaxis(pixels + flow, -1, 0)
        warped = cv2.remap(last, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        moves = _change(first, last) - _change(first, warped) > EXPLAINED_CHANGE
        lengths.append((np.linalg.norm(flow, axis=-1) * moves).mean(dtype=np.float64))
    return torch.tensor(100 * float(np.mean(lengths)) / (SIDE * MOVEMENT_SPAN))


def _change(one: cv2.typing.MatLike, other: cv2.typing.MatLike) -> NDArray[np.float32]:
    """The local size of the difference between two grey frames, without its finest noise."""
    difference = cv2.GaussianBlur(one.astype(np.float32) - other, (0, 0), SMOOTHING)
    return np.asarray(cv2.GaussianBlur(np.abs(difference), (0, 0), SMOOTHING), np.float32)


# --- Motion explained


def pooled_ratio(rows: Tensor, *, seed: int) -> Value | None:
    """The sum of column 0 of ``rows`` (clips, K) over the smallest sum of another column.

    Returns:
        The ratio, with a 95% interval if there are enough clips; None if the denominator is 0.
    """
    value = _ratio(rows)
    if not math.isfinite(value):
        return None
    interval = jackknife_interval(value, _ratio, rows, seed=seed) if len(rows) >= 4 else None
    known = interval is not None and all(map(math.isfinite, interval))
    return Value(value=value, interval=interval if known else None)


def _ratio(rows: Tensor) -> float:
    ours, *references = (math.fsum(column) for column in rows.T.tolist())
    return ours / min(references) if min(references) else math.nan


FLOW_START, FLOW_END = 1, 6
"""The flow is measured between these generated frames, counted from 0."""
MOVING = 1.0
"""Length, in pixels of the resized frames, above which the true flow counts as motion."""
EXPLAINED_PROTOCOL = (
    f"DIS flow (fast preset) at {SIDE}x{SIDE}, from generated frame {FLOW_START} to {FLOW_END}, "
    f"where the true flow exceeds {MOVING:g} pixel"
)


def future_flow(futures: Tensor) -> Tensor:
    """Flows (B, SIDE, SIDE, 2) of the frames (B, T, H, W, 3), uint8, after the given ones."""
    flows = []
    for future in futures:
        first, last = grey_frames(future[[FLOW_START, FLOW_END]])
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
    if truth.shape[1] <= FLOW_END:
        return None
    return flow_errors(future_flow(predicted), future_flow(truth))


def motion_explained(errors: Tensor, *, seed: int) -> Value:
    """1 - endpoint error / true flow length, from :func:`flow_errors` (N, 2), with an interval."""
    ratio = pooled_ratio(errors, seed=seed)
    if ratio is None or ratio.value is None:
        return Value(value=None, note="nothing moves in these clips; set camera_motion=1")
    interval = ratio.interval and (1 - ratio.interval[1], 1 - ratio.interval[0])
    return Value(value=1 - ratio.value, interval=interval)
