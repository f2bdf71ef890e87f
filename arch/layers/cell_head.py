"""A head without seams for the Transformer's decoder. It is our design, and not the paper's.

A linear head paints each patch alone, so the patches' edges show, and a patch is limited to a
subspace of the tokens' width. Here a token is unfolded into small cells instead. The cells mix with
their neighbours, pass through an MLP, and paint squares that overlap and are blended. Latent frames
stay apart, so the head is causal and streams. docs/results/vit-plus says why it was chosen.
"""

import math

import torch
import torch.nn.functional as F
from einops import rearrange, reduce
from torch import Tensor, nn

from arch.layers.parameters import normal_
from arch.layers.trunk import linear

SIDE = 4
"""The side of a cell in pixels, where the patch allows it."""
FEWEST_CHANNELS, MOST_CHANNELS = 48, 256
"""Between these limits, a token's cells together have twice its channels."""


class CellMixer(nn.Module):
    """Tokens (B, t, h, w, D) -> cells (B, t, h * n, w * n, channels)."""

    def __init__(self, width: int, *, patch: int) -> None:
        super().__init__()
        self.side = math.gcd(patch, SIDE)
        self.across = patch // self.side
        channels = min(max(2 * width // self.across**2, FEWEST_CHANNELS), MOST_CHANNELS)
        self.channels = channels = channels + -channels % 8
        self.unfold = linear(width, self.across**2 * channels)
        self.mix = nn.Conv2d(channels, channels, 3, groups=channels, bias=False)
        self.wide = nn.Linear(channels, 2 * channels)
        self.narrow = linear(2 * channels, channels)
        repeat_first_rows(self.unfold.weight, times=self.across**2)  # so it starts without a grid
        nn.init.zeros_(self.mix.weight)
        nn.init.zeros_(self.narrow.weight)

    def forward(self, tokens: Tensor) -> Tensor:
        n = self.across
        x = rearrange(self.unfold(tokens), "b t h w (i j c) -> (b t) (h i) (w j) c", i=n, j=n)
        x = x + self.mix(F.pad(x.movedim(3, 1), (1, 1, 1, 1), "replicate")).movedim(1, 3)
        x = x + self.narrow(F.gelu(self.wide(x)))
        cells: Tensor = rearrange(x, "(b t) h w c -> b t h w c", t=tokens.shape[1])
        return cells


class BlendedSquares(nn.Linear):
    """Cells (B, t, h, w, channels) -> pixels (B, 3, T, H, W), linearly.

    Each cell paints a square of twice its side. A pixel is the bilinear blend of the four squares
    that cover it. Optimizers see the weight as the matrix that it is.
    """

    def __init__(self, channels: int, *, frames: int, side: int) -> None:
        self.frames, self.side, self.margin = frames, side, side // 2
        super().__init__(channels, frames * 3 * (side + 2 * self.margin) ** 2, bias=False)
        normal_(self.weight, std=(2 * channels) ** -0.5)
        repeat_first_rows(self.weight, times=frames)  # see arch.vit.PixelShuffle

    def forward(self, cells: Tensor, *, first: bool = True) -> Tensor:
        """``first`` says whether this chunk is the start of the clip."""
        size = self.side + 2 * self.margin
        kernel = rearrange(self.weight, "(out h w) c -> c out h w", h=size, w=size)
        planes = rearrange(cells, "b t h w c -> (b t) h w c").movedim(3, 1)
        x = self._overlaid(planes, kernel * self._tent(kernel, inset=0))
        x = x / self._tent(x, inset=self.margin)  # fewer squares cover the frame's border
        groups = rearrange(x, "(b t) (r c) h w -> b c t r h w", t=cells.shape[1], r=self.frames)
        return join_groups(groups, first=first)

    def _overlaid(self, planes: Tensor, kernel: Tensor) -> Tensor:
        """The sum of all cells' squares, which is a transposed convolution."""
        is_bf16 = planes.dtype == torch.bfloat16 or torch.is_autocast_enabled("cpu")
        if not (planes.is_cpu and is_bf16):
            return F.conv_transpose2d(planes, kernel, stride=self.side, padding=self.margin)
        # On CPUs with AMX, oneDNN's bf16 gradient of that convolution is wrong (torch 2.13).
        squares = (planes.flatten(2).mT @ kernel.flatten(1)).mT
        frame = planes.shape[2] * self.side, planes.shape[3] * self.side
        return F.fold(squares, frame, kernel.shape[2], padding=self.margin, stride=self.side)

    def _tent(self, like: Tensor, *, inset: int) -> Tensor:
        """Weights (h, w) that rise to 1 across an overlap, which lacks ``inset`` pixels."""

        def ramp(length: int) -> Tensor:
            centres = torch.arange(length, device=like.device, dtype=torch.float32) + 0.5
            from_edge = torch.minimum(centres, length - centres) + inset
            return (from_edge / max(2 * self.margin, 0.5)).clamp(max=1.0)

        return torch.outer(ramp(like.shape[2]), ramp(like.shape[3])).to(like.dtype)


def repeat_first_rows(weight: Tensor, *, times: int) -> None:
    """Cut a matrix into blocks of rows, and make them all equal to the first."""
    blocks = rearrange(weight.data, "(times rows) d -> times rows d", times=times)
    blocks.copy_(blocks[:1].clone().expand_as(blocks))


def join_groups(x: Tensor, *, first: bool) -> Tensor:
    """Groups (B, 3, t, r, H, W) -> frames. A clip's ``first`` group is averaged into one frame."""
    frame = reduce(x[:, :, :1], "b c t r h w -> b c t h w", "mean") if first else x[:, :, :0, 0]
    rest = x[:, :, 1:] if first else x
    return torch.cat([frame, rearrange(rest, "b c t r h w -> b c (t r) h w")], dim=2)
