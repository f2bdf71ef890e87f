"""How the lapped decoders make padded groups: the last observed frame, corrected and then moved."""

import torch
from einops import rearrange
from torch import Tensor, nn

from arch.lapped.blocks import BRANCH_GAIN, ConvBlock, zero_linear
from arch.lapped.motion import HISTORY, Motion, warp
from arch.lapped.transform import PATCH
from arch.layers.patches import unmerge

PREDICTION_GAIN = 3.0
"""The error of repeating the last frame is that much larger than that of the fit."""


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
        """Tokens of what each padded group adds to the last observed frame; 0 where observed.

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
        """The clip (B, 3, T, H, W) with its future.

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
