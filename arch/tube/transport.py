"""A warp of the last given latent along classical optical flow, with learned corrections.

Moving a picture by a few pixels mixes a latent's channels in a way that takes long to learn. So a
linear layer expands the latent to a finer feature map, a predicted displacement field moves it, and
linear layers reduce it to latents again. The field mixes Lucas-Kanade flows, measured between the
last two given latents, with a free part. Extrapolating those flows alone explains most motion.
The linear layers are fitted once and not trained, since the loss would turn them into a blur.
"""

from typing import NamedTuple

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.lapped.predictor import warp
from arch.layers.conditioning import Linear, ZeroLinear

# --- Lucas-Kanade optical flow

WINDOWS = (4.0, 4.0, 1.5, 0.7)
"""Deviations of the Gaussian windows in half cells, one for each refinement. Ours."""
CUES = 3
"""The number of final refinement steps whose flows are returned."""
DAMPING = 0.016
"""Added to squared gradients, so that a flat region has no flow. Ours, at feature variance 1."""
POINTS = 4
"""Points along a cell's side at which gradients are taken."""


@torch.no_grad()
def flow_cues(old: Tensor, new: Tensor, *, cells: tuple[int, int]) -> tuple[Tensor, Tensor]:
    """Estimate Lucas-Kanade flows from coarse to fine, and the log mismatch before each step.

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


# --- The warp

SIDE, FEATURES = 8, 5
"""Points of the feature map along a cell's side, and its channels. Ours: colour and its change."""
PATCH = FEATURES * SIDE**2
REDUCED = 128
"""Channels of a cell between the feature map and the latent."""
BLUR = 1 / 12
"""Weight of each neighbour in the mean blur of bilinear sampling, which the fit undoes."""
RIDGE = 1e-4
"""Regularisation of the fit, relative to the mean variance."""


class Past(NamedTuple):
    """The features and motion of the conditioning latents, which are the inputs of the warp."""

    features: Tensor
    """The feature map (B, FEATURES, SIDE h, SIDE w) of the last given latent."""
    flows: Tensor
    """Optical flow estimates (B, CUES, 2, 2h, 2w) between the last two given latents."""
    tokens: Tensor
    """The flows embedded as input tokens (B, h, w, width) for the denoiser."""


class FittedLinear(nn.Module):
    """A linear map that is stored with the weights, but not trained."""

    weight: Tensor

    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        self.register_buffer("weight", torch.zeros(outputs, inputs))

    def forward(self, x: Tensor) -> Tensor:
        return F.linear(x, self.weight.to(x.dtype))


class Transport(nn.Module):
    """Warps the last given latent along predicted motion, to estimate each later group."""

    def __init__(self, channels: int, *, width: int, groups: int) -> None:
        super().__init__()
        self.expand = FittedLinear(5 * channels, PATCH)
        self.reduce = FittedLinear(PATCH, REDUCED)
        self.encode = FittedLinear(5 * REDUCED, channels)
        self.embed = Linear(4 * 3 * CUES, width)
        self.motion = ZeroLinear(width, 4 * 2 * (2 + CUES))
        self.keep = ZeroLinear(width, groups)

    def past(self, last: Tensor, before: Tensor) -> Past:
        """Features and measured motion of the last two given latents, each (B, h, w, c)."""
        features = self._features(last)
        old = self._features(before)
        flows, mismatch = flow_cues(
            old[:, :1], features[:, :1], cells=(last.shape[1], last.shape[2])
        )
        cues = F.pixel_unshuffle(torch.cat([6 * flows.flatten(1, 2), mismatch], dim=1), 2)
        return Past(features, flows, self.embed(cues.movedim(1, 3)).float())

    def forward(self, tokens: Tensor, last: Tensor, past: Past, ahead: Tensor) -> Tensor:
        """Latents (B, t, h, w, c) at ``ahead`` (B, t) groups after ``last`` (B, h, w, c).

        The first group is always given if any is, so it is not moved.
        """
        batch, groups = ahead.shape
        motion = F.pixel_shuffle(self.motion(tokens).float().movedim(3, 1), 2)
        motion = rearrange(motion, "b (k d) h w -> b k d h w", k=2)
        # Velocity and acceleration in cells: a free part, and a learned mix of the measured flows.
        motion = motion[:, :, :2] / 8 + (motion[:, :, 2:, None] * past.flows[:, None]).sum(2) / 2
        later = ahead[:, 1:]
        moved = torch.stack([later, later * (later - 1) / 6], dim=2) @ motion.flatten(2)
        moved = SIDE * moved.view(-1, *motion.shape[2:])
        moved = F.interpolate(moved, scale_factor=SIDE // 2, mode="bilinear")
        warped = warp(past.features.repeat_interleave(groups - 1, dim=0), moved)
        still = self._latents(past.features)[:, None]
        latents = torch.cat([still, self._latents(warped).view(batch, -1, *last.shape[1:])], dim=1)
        # What the feature map loses is right where nothing moves, and a ghost elsewhere.
        keep = torch.sigmoid(2 * self.keep(tokens).float()).movedim(3, 1)[..., None]
        return torch.addcmul(latents, keep, last[:, None] - still)

    def _features(self, z: Tensor) -> Tensor:
        patches: Tensor = self.expand(_with_neighbours(z))
        return rearrange(patches, "b h w (c p q) -> b c (h p) (w q)", p=SIDE, q=SIDE)

    def _latents(self, features: Tensor) -> Tensor:
        latents: Tensor = self.encode(_with_neighbours(self.reduce(_patches(features))))
        return latents


def fitted_maps(z: Tensor, pixels: Tensor) -> dict[str, Tensor]:
    """Weights of the linear maps, by least squares between latents and the frames they decode to.

    Args:
        z: (B, c, t, h, w), t > 1.
        pixels: (B, 3, T, H, W).
    """
    _, _, t, h, w = z.shape
    z = rearrange(z[:, :, 1:], "b c t h w -> (b t) h w c")
    frames = rearrange(pixels[:, :, 1:], "b c (t k) h w -> (b t) (c k) h w", t=t - 1)
    frames = F.adaptive_avg_pool2d(frames, (SIDE * h, SIDE * w)).movedim(1, 3)
    frames = F.pad(frames - frames.mean(dim=(0, 1, 2)), (0, max(FEATURES - frames.shape[3], 0)))
    features = F.linear(frames, _components(frames, FEATURES))
    features = features.movedim(3, 1) / features[..., 0].std().clamp(min=1e-3)
    patches, blurred = _patches(features), _patches(_blurred(features))
    reduce = _components(patches, REDUCED)
    maps = {
        "expand": _least_squares(_with_neighbours(z), patches),
        "reduce": reduce,
        "encode": _least_squares(_with_neighbours(F.linear(blurred, reduce)), z),
    }
    return {f"{name}.weight": weight for name, weight in maps.items()}


def _blurred(features: Tensor) -> Tensor:
    taps = torch.tensor([BLUR, 1 - 2 * BLUR, BLUR])
    kernel = torch.outer(taps, taps).expand(FEATURES, 1, 3, 3)
    return F.conv2d(F.pad(features, (1, 1, 1, 1), mode="replicate"), kernel, groups=FEATURES)


def _patches(features: Tensor) -> Tensor:
    return rearrange(features, "b c (h p) (w q) -> b h w (c p q)", p=SIDE, q=SIDE)


def _with_neighbours(x: Tensor) -> Tensor:
    """(B, h, w, D) -> (B, h, w, 5 D): each cell, and the four that it borders on."""
    padded = F.pad(x, (0, 0, 1, 1, 1, 1))
    rows, columns = padded[:, :, 1:-1], padded[:, 1:-1]
    return torch.cat([x, rows[:, :-2], rows[:, 2:], columns[:, :, :-2], columns[:, :, 2:]], dim=3)


def _components(x: Tensor, count: int) -> Tensor:
    """The leading principal directions (count, D) of ``x`` (..., D)."""
    rows = x.flatten(0, -2).double()
    directions: Tensor = torch.linalg.eigh(rows.T @ rows).eigenvectors
    return directions.flip(1)[:, :count].T.float()


def _least_squares(inputs: Tensor, targets: Tensor) -> Tensor:
    """The ridge regression (outputs, inputs) of ``targets`` (..., outputs)."""
    rows = inputs.flatten(0, -2).double()
    gram = rows.T @ rows
    gram.diagonal().add_(RIDGE * gram.diagonal().mean() + 1e-6)
    solution: Tensor = torch.linalg.solve(gram, rows.T @ targets.flatten(0, -2).double())
    return solution.T.float()
