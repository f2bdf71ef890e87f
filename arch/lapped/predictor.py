"""How the lapped decoders make padded groups: the last observed frame, corrected and then moved."""

import torch
from einops import rearrange, repeat
from torch import Tensor, nn

from arch.lapped.blocks import BRANCH_GAIN, ConvBlock, zero_linear
from arch.lapped.motion import HISTORY, Motion, warp
from arch.lapped.transform import PATCH

PREDICTION_GAIN = 3.0
"""The error of repeating the last frame is that much larger than that of the fit."""


class Predictor(nn.Module):
    """Decoder blocks that change padded groups only.

    Prediction errors are many times larger than reconstruction errors. Blocks that must serve both
    learn reconstruction far more slowly.
    """

    def __init__(self, gain: Tensor, *, latent_channels: int, blocks: int, expansion: int) -> None:
        super().__init__()
        self.embed = zero_linear(latent_channels + 2, len(gain))
        self.blocks = nn.Sequential(
            *(ConvBlock(gain, expansion=expansion, temporal=True) for _ in range(blocks))
        )
        self.motion = Motion(gain)

    def forward(self, x: Tensor, z: Tensor, ahead: Tensor) -> Tensor:
        """Tokens of what each padded group adds to the last observed frame; 0 where observed.

        Args:
            x: tokens (B, t, 2h, 2w, D).
            z: padded latents (B, t, h, w, c).
            ahead: (B, t) groups since the last observed one; 0 where observed.
        """
        ahead = ahead.to(x.dtype)[:, :, None, None, None]
        padded = ahead.clamp(max=1)
        horizon = torch.cat([0.5**ahead, torch.tanh(ahead / 4)], dim=-1)
        pad = self.embed(torch.cat([z, horizon.expand(*z.shape[:4], 2)], dim=-1))
        x = x + repeat(pad * (BRANCH_GAIN * padded), "b t h w d -> b t (h 2) (w 2) d")
        correction: Tensor = (self.blocks(x) - x) * (PREDICTION_GAIN * padded)
        return correction

    def complete(self, pixels: Tensor, x: Tensor, ahead: Tensor, *, known: int) -> Tensor:
        """The clip (B, 3, T, H, W) with its future.

        Args:
            pixels: (B, 3, T, H, W), frames where observed and corrections elsewhere.
            x, ahead: as in :meth:`forward`.
            known: leading frames that are observed in all clips, and need no warp.
        """
        frames = pixels.transpose(1, 2)
        batch, length = frames.shape[:2]
        clips = torch.arange(batch, device=x.device)[:, None]
        group = ahead.shape[1] - 1 - ahead[:, -1:]
        last = PATCH.time * group
        history = frames[clips, (last - torch.arange(HISTORY, device=x.device)).clamp(min=0)]
        since = (torch.arange(known, length, device=x.device) - last).clamp(min=0)
        moved = self.motion(history, x[clips, group], since.float())
        kept, rest = torch.split(frames, [known, length - known], dim=1)
        future = warp((rest + frames[clips, last]).flatten(0, 1), moved.flatten(0, 1))
        future = torch.where(since[:, :, None, None, None] > 0, future.view_as(rest), rest)
        return rearrange(torch.cat([kept, future], dim=1), "b t c h w -> b c t h w").contiguous()
