"""Zero-shot point tracking: soft-argmax over the similarity of frozen features."""

import torch
from einops import rearrange
from torch import Tensor
from torch.nn import functional as F

from arch.interface import Stride

TEMPERATURE = 0.1
"""What cosines are divided by: DIFT's for labels of video (arXiv 2306.03881, ``eval_davis.py``)."""
MATCH_RADIUS = 2
"""Cells on every side of the most alike one that have a say in where the point is. Ours: places
between cells are told by them, and what looks alike far away is not."""


def matched(features: Tensor, points: Tensor, stride: Stride) -> Tensor:
    """Where points of the first frame have gone.

    The cell of every later frame that is most like a point is sought, and the mean place around it
    taken, weighted by likeness (soft-argmax). What the same says of the first frame is subtracted,
    so that where nothing changes nothing moves.

    Args:
        features: (F, t, h, w) of one clip.
        points: (N, 2) x and y in the first frame, in pixels.
        stride: pixels and frames of a cell.

    Returns:
        (N, T, 2) x and y by which each point has moved until each frame; zeros for the first.
    """
    centred = features.float() - features.float().mean(dim=(1, 2, 3), keepdim=True)
    frames = F.normalize(_of_frames(centred, stride), dim=0)  # (F, T, h, w)
    like = torch.einsum("fn,fthw->nthw", _at(frames[:, 0], points, stride), frames)
    places = _soft_argmax(like) * stride.space
    return places - places[:, :1]


def _of_frames(features: Tensor, stride: Stride) -> Tensor:
    """Features (F, t, h, w) of groups as (F, T, h, w) of frames, mixed between groups' middles."""
    groups, time = features.shape[1], stride.time
    frames = torch.arange(1 + (groups - 1) * time, device=features.device)
    # Group k > 0 has frames (k - 1) time + 1 to k time, and the first group one frame.
    middle = (time + 1) / 2
    at = torch.where(frames < middle, frames / middle, 1 + (frames - middle) / time)
    at = at.clamp_max(groups - 1)
    before = at.floor().long()
    after = (before + 1).clamp_max(groups - 1)
    share = (at - before)[:, None, None]
    mixed: Tensor = features[:, before] * (1 - share) + features[:, after] * share
    return mixed


def _at(frame: Tensor, points: Tensor, stride: Stride) -> Tensor:
    """Features (F, N) of a frame (F, h, w) at points (N, 2) in pixels, mixed between cells."""
    height, width = frame.shape[1:]
    size = torch.tensor([width, height], device=points.device) * stride.space
    grid = ((2 * points + 1) / size - 1).to(frame)[None, None]
    found = F.grid_sample(frame[None], grid, padding_mode="border", align_corners=False)
    return F.normalize(rearrange(found, "1 f 1 n -> f n"), dim=0)


def _soft_argmax(like: Tensor) -> Tensor:
    """(N, T, 2) x and y in cells of the mean place around the largest of (N, T, h, w)."""
    height, width = like.shape[2:]
    peak = like.flatten(2).argmax(dim=2)[..., None, None]
    y = torch.arange(height, device=like.device)[:, None]
    x = torch.arange(width, device=like.device)
    far = ((x - peak % width).abs() > MATCH_RADIUS) | ((y - peak // width).abs() > MATCH_RADIUS)
    weight = (like / TEMPERATURE).masked_fill(far, -torch.inf).flatten(2).softmax(dim=2)
    weight = weight.reshape_as(like)
    return torch.stack([(weight * x).sum((2, 3)), (weight * y).sum((2, 3))], dim=2)
