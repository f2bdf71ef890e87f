"""How the lapped decoders predict padded groups: the last observed frame, corrected and moved.

Trained by squared error alone, a small decoder learns to fade a moving object long before it learns
to redraw it elsewhere. A warp along measured and learned optical flow moves it from the first step.
The warp's constants are ours and untuned; trained weights depend on them.
"""

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.lapped.blocks import BRANCH_GAIN, ConvBlock, zero_linear
from arch.lapped.transform import PATCH, constant
from arch.layers.patches import unmerge

# --- Motion compensation

HISTORY = 2 * PATCH.time
"""Observed frames from which motion is measured."""
ESTIMATES = 6
"""Flows that :func:`measured_flows` returns: three pairs of frames at two resolutions."""
HORIZONS = (3.0, 10.0)
"""The time constants, in frames, over which the two learned velocities decay."""
DAMPING = 1e-3
"""Added to squared gradients, so that a flat region has no flow instead of an arbitrary one."""
WIDTH, BLOCKS = 32, 3
"""The size of the network that weighs and corrects the measured flows."""


class Motion(nn.Module):
    """Predicts the displacement of each pixel in future frames from the last observed frames."""

    gain: Tensor

    def __init__(self, gain: Tensor) -> None:
        super().__init__()
        self.register_buffer("gain", constant(gain), persistent=False)
        self.embed = nn.Linear(3 * ESTIMATES + PATCH.space**2, WIDTH)
        self.context = zero_linear(len(gain), 4 * WIDTH)
        ones = torch.ones(WIDTH, device="cpu")
        self.blocks = nn.Sequential(
            *(ConvBlock(ones, expansion=1, temporal=False, rate=2.0) for _ in range(BLOCKS))
        )
        self.out = zero_linear(WIDTH, len(HORIZONS) * (ESTIMATES + 2))

    def forward(self, history: Tensor, tokens: Tensor, ahead: Tensor) -> Tensor:
        """Displacements (B, T, 2, H, W) to the right and down, in pixels and in float32.

        Args:
            history: (B, HISTORY, 3, H, W), the last observed frames, the newest first.
            tokens: (B, 1, H / 8, W / 8, D), the decoder's features of the last observed group.
            ahead: (B, T) frames since the last observed one.
        """
        grey = history.detach().float().mean(2)
        flows, change = measured_flows(grey)
        seen = torch.cat(
            [flows.flatten(1, 2), change, F.pixel_unshuffle(grey[:, :1], PATCH.space)], dim=1
        )
        x = self.embed(rearrange(seen, "b d h w -> b 1 h w d").to(tokens.dtype))
        context = self.context(tokens * self.gain.to(tokens.dtype) / 4)
        x = self.out(self.blocks(x + unmerge(context))).float()
        x = rearrange(x, "b 1 h w (n d) -> b n d h w", n=len(HORIZONS))
        shares = x[:, :, 2:, None] + 1 / (len(HORIZONS) * ESTIMATES)
        velocities = x[:, :, :2] + (shares * flows[:, None]).sum(2)
        velocities = F.interpolate(velocities.flatten(1, 2), grey.shape[2:], mode="bilinear")
        times = torch.stack([frames * torch.tanh(ahead / frames) for frames in HORIZONS], dim=2)
        moved = times @ rearrange(velocities, "b (n d) h w -> b n (d h w)", d=2)
        return moved.view(*ahead.shape, 2, *grey.shape[2:])


def measured_flows(grey: Tensor) -> tuple[Tensor, Tensor]:
    """Lucas-Kanade flows in pixels per frame, and how much each pair of frames differs.

    Args:
        grey: (B, HISTORY, H, W), the newest frame first.

    Returns:
        (B, ESTIMATES, 2, H / 4, W / 4) and (B, ESTIMATES, H / 4, W / 4).
    """
    half = HISTORY // 2
    new = torch.stack([grey[:, 0], grey[:, 0], grey[:, :half].mean(1)], dim=1)
    old = torch.stack([grey[:, half // 2], grey[:, half], grey[:, half:].mean(1)], dim=1)
    flows, changes = [], []
    for scale in (2, 4):
        dy, dx = torch.gradient(F.avg_pool2d(new + old, scale) / 2, dim=(2, 3))
        dt = F.avg_pool2d(new - old, scale)
        products = torch.cat([dx * dx, dx * dy, dy * dy, dx * dt, dy * dt, dt * dt], dim=1)
        products = F.avg_pool2d(products, PATCH.space // scale)
        xx, xy, yy, xt, yt, tt = F.avg_pool2d(products, 3, 1, 1, False, False).chunk(6, dim=1)
        xx, yy = xx + DAMPING, yy + DAMPING
        flow = torch.stack([xy * yt - yy * xt, xy * xt - xx * yt], dim=2)
        flow = flow * (scale / half / (xx * yy - xy * xy))[:, :, None]
        flows += [2 * flow[:, :1], flow[:, 1:]]  # the first pair is half as far apart
        changes.append(torch.log1p(400 * tt) / 2)
    return torch.cat(flows, dim=1), torch.cat(changes, dim=1)


def warp(images: Tensor, moved: Tensor) -> Tensor:
    """Images (N, C, H, W) displaced by ``moved`` (N, 2, H, W): bilinear, with repeated borders."""
    height, width = images.shape[2:]
    columns = torch.arange(width, device=moved.device)
    rows = torch.arange(height, device=moved.device)[:, None]
    if torch.are_deterministic_algorithms_enabled():  # grid_sample's backward is not, on a GPU
        return _gathered(images.float(), columns - moved[:, 0], rows - moved[:, 1]).to(images.dtype)
    pixel = torch.stack([moved.new_full((1, 1), 2 / (side - 1)) for side in (width, height)])
    still = torch.stack([axis.expand(height, width) for axis in (columns, rows)]) * pixel - 1
    grid = torch.addcmul(still, moved, -pixel).permute(0, 2, 3, 1)
    sampled = F.grid_sample(images.float(), grid, padding_mode="border", align_corners=True)
    return sampled.to(images.dtype)


def _gathered(images: Tensor, x: Tensor, y: Tensor) -> Tensor:
    """Bilinear samples of ``images`` at the columns ``x`` and rows ``y``, each (N, H, W)."""
    height, width = images.shape[2:]
    x, y = x[:, None].clamp(0, width - 1), y[:, None].clamp(0, height - 1)
    left = x.nan_to_num().long().clamp(max=width - 2)
    top = y.nan_to_num().long().clamp(max=height - 2)
    corner = (top * width + left).expand_as(images).flatten(2)
    a, b, c, d = (
        images.flatten(2).gather(2, corner + offset).view_as(images)
        for offset in (0, 1, width, width + 1)
    )
    return torch.lerp(torch.lerp(a, b, x - left), torch.lerp(c, d, x - left), y - top)


# --- The predictor

PREDICTION_GAIN = 3.0
"""The predictor's output scale: the error of repeating the last frame over that of the fit."""


class Predictor(nn.Module):
    """Decoder blocks that change padded groups only.

    Prediction errors are many times larger than reconstruction errors. Blocks that must serve both
    learn reconstruction far more slowly.
    """

    def __init__(
        self, gain: Tensor, *, latent_channels: int, blocks: int, expansion: int, warp: bool = True
    ) -> None:
        super().__init__()
        self.embed = zero_linear(latent_channels + 2, len(gain))
        self.blocks = nn.Sequential(
            *(ConvBlock(gain, expansion=expansion, temporal=True) for _ in range(blocks))
        )
        self.motion = Motion(gain) if warp else None

    def forward(self, x: Tensor, z: Tensor, ahead: Tensor, skip: int = 0) -> Tensor:
        """Tokens of each padded group's change from the last observed frame; 0 where observed.

        Args:
            x: tokens (B, t, 2h, 2w, D).
            z: padded latents (B, t, h, w, c).
            ahead: (B, t) groups since the last observed one; 0 where observed.
            skip: leading groups that are left out of the result.
        """
        # Each block looks one group back, so it computes only the groups that later blocks need.
        start = max(skip - len(self.blocks), 0)
        x, z, ahead = (part[:, start:] if start else part for part in (x, z, ahead))
        ahead = ahead.to(x.dtype)[:, :, None, None, None]
        padded = ahead.clamp(max=1)
        horizon = torch.cat([0.5**ahead, torch.tanh(ahead / 4)], dim=-1)
        pad = self.embed(torch.cat([z, horizon.expand(*z.shape[:4], 2)], dim=-1))
        x = x + unmerge(torch.cat([pad * (BRANCH_GAIN * padded)] * 4, dim=-1))
        y, context = x, skip - start
        for index, block in enumerate(self.blocks):
            y = block(y, int(len(self.blocks) - index <= context))
        return (y - x[:, context:]) * (PREDICTION_GAIN * padded[:, context:])

    def complete(
        self, pixels: Tensor, x: Tensor, ahead: Tensor, *, known: int, alike: bool = False
    ) -> Tensor:
        """Complete a clip (B, 3, T, H, W) by correcting and warping its last observed frame.

        Args:
            pixels: (B, 3, T, H, W), frames where observed and corrections elsewhere.
            x, ahead: as in :meth:`forward`.
            known: leading frames that are observed in all clips, and need no warp.
            alike: whether all later frames are predicted in every clip.
        """
        frames = pixels.transpose(1, 2)
        batch, length = frames.shape[:2]
        clips = torch.arange(batch, device=x.device)[:, None]
        group = ahead.shape[1] - 1 - ahead[:, -1:]
        last = PATCH.time * group
        since = (torch.arange(known, length, device=x.device) - last).clamp(min=0)
        kept, rest = torch.split(pixels, [known, length - known], dim=2)
        newest = kept[:, :, -1:] if alike else frames[clips, last].transpose(1, 2)
        future = rest + newest
        if self.motion is not None:
            history = frames[clips, (last - torch.arange(HISTORY, device=x.device)).clamp(min=0)]
            moved = self.motion(history, x[clips, group], since.float())
            future = warp(future.transpose(1, 2).flatten(0, 1), moved.flatten(0, 1))
            future = rearrange(future, "(b t) c h w -> b c t h w", b=batch)
        if not alike:
            future = torch.where(since[:, None, :, None, None] > 0, future, rest)
        return torch.cat([kept, future], dim=2)
