"""Optical flow between two feature maps, by the Lucas-Kanade method: an input of the network."""

import torch
import torch.nn.functional as F
from torch import Tensor

from arch.lapped.motion import warp

WINDOWS = (4.0, 4.0, 1.5, 0.7)
"""Deviations of the Gaussian windows in half cells, one for each refinement. Ours."""
CUES = 3
"""The last refinements, whose flows are returned."""
DAMPING = 0.016
"""Added to squared gradients, so that a flat region has no flow. Ours, at feature variance 1."""
POINTS = 4
"""Points along a cell's side at which gradients are taken."""


@torch.no_grad()
def flow_cues(old: Tensor, new: Tensor, *, cells: tuple[int, int]) -> tuple[Tensor, Tensor]:
    """Flows from coarse to fine, and the logarithm of the mismatch that each set out to explain.

    Args:
        old, new: (B, 1, H, W) in float32, of ``cells`` (h, w) latent cells.

    Returns:
        (B, CUES, 2, 2h, 2w) in cells to the right and down, and (B, CUES, 2h, 2w).
    """
    h, w = cells
    old, new = (F.avg_pool2d(x, x.shape[2] // (POINTS * h)) for x in (old, new))
    flow, moved = old.new_zeros(len(old), 2, 2 * h, 2 * w), old
    flows: list[Tensor] = []
    mismatches: list[Tensor] = []
    for window in WINDOWS:
        if flows:
            moved = warp(old, POINTS * F.interpolate(flow, old.shape[2:], mode="bilinear"))
        dy, dx = torch.gradient((moved + new) * (POINTS / 2), dim=(2, 3))
        dt = new - moved
        products = torch.cat([dx * dx, dx * dy, dy * dy, dx * dt, dy * dt, dt * dt], dim=1)
        products = _window(2 * h, window, like=old) @ F.avg_pool2d(products, POINTS // 2)
        xx, xy, yy, xt, yt, tt = (products @ _window(2 * w, window, like=old).T).chunk(6, dim=1)
        xx, yy = xx + DAMPING, yy + DAMPING
        flow = flow + torch.cat([xy * yt - yy * xt, xy * xt - xx * yt], dim=1) / (xx * yy - xy * xy)
        flows.append(flow)
        mismatches.append((tt / (xx + yy) + 1e-5).log() / 2 + 3)  # about -3 to 3
    return torch.stack(flows[-CUES:], dim=1), torch.cat(mismatches[-CUES:], dim=1)


def _window(size: int, deviation: float, *, like: Tensor) -> Tensor:
    """A Gaussian blur along one axis, as a matrix (size, size)."""
    index = torch.arange(size, device=like.device, dtype=like.dtype)
    distance = ((index[:, None] - index) / deviation).square()
    return torch.softmax(-0.5 * distance.clamp(max=40.0), dim=1)  # denormal numbers are slow
