"""Downsampling and upsampling with a parameter-free shortcut.

Source: DC-AE's averages and duplicates around the resamplers, here padded by repeating the first
frame.
"""

import torch
from einops import rearrange, repeat
from torch import Tensor, nn

from arch.layers.causal_conv import CausalConv3d, CausalUpsampleConv3d, without_first
from arch.layers.devices import eager_on_cpu, faster_linear
from arch.layers.streaming import Past, Stream

Factor = tuple[int, int, int]
"""Resampling along (time, height, width)."""
LARGE = 2**18
"""Values from which a CPU averages by a matrix product. Ours: below it, either takes a few ms."""


class Downsample(Stream, nn.Module):
    """Strided convolution that changes the width, plus an average over the merged cells."""

    def __init__(self, fine: int, coarse: int, *, factor: Factor, order: str) -> None:
        super().__init__()
        self.factor, self.channels, self.order = factor, coarse, order
        self.conv = CausalConv3d(fine, coarse, stride=factor)

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(x) + self._average(x, first=True)
        return out

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        out, kept = self.conv.stream(x, past)
        return out + self._average(x, first=past is None), kept

    def _average(self, x: Tensor, *, first: bool) -> Tensor:
        """Merge cells into channels, then average channels down to the coarse width.

        The first frame is repeated. Zero padding would halve the first latent's shortcut, and give
        it different statistics from the others.
        """
        r, p, q = self.factor
        if first and r > 1:  # joined channels-last, so that the gradient is too
            frames = x.movedim(1, -1)
            x = torch.cat([*[frames[:, :1]] * (r - 1), frames], dim=1).movedim(-1, 1)
        matrix = self.channels * x.shape[1] * cells_of(self.factor)
        if eager_on_cpu(x) and not x.requires_grad and x.numel() >= max(LARGE, matrix):
            return self._average_by_product(x)
        cells = rearrange(x, f"b c (t r) (h p) (w q) -> b t h w (c {self.order})", r=r, p=p, q=q)
        mean = rearrange(cells, "b t h w (c g) -> b t h w c g", c=self.channels).mean(dim=-1)
        return rearrange(mean, "b t h w c -> b c t h w")

    def _average_by_product(self, x: Tensor) -> Tensor:
        """The same, for inference on large inputs: a CPU is slow at interleaving channels."""
        r, p, q = self.factor
        tokens = rearrange(x, "b c (t r) (h p) (w q) -> b t h w (r p q c)", r=r, p=p, q=q)
        merged = tokens.shape[-1]
        sources = torch.arange(merged, device=x.device)
        sources = rearrange(sources, f"(r p q c) -> (c {self.order})", r=r, p=p, q=q)
        matrix = x.new_zeros(self.channels, merged)
        matrix.scatter_(1, sources.view(self.channels, -1), self.channels / merged)
        return faster_linear(tokens, matrix).movedim(-1, 1)


class Upsample(Stream, nn.Module):
    """Nearest-neighbour doubling and a convolution, plus a shortcut of duplicated channels."""

    def __init__(self, coarse: int, fine: int, *, factor: Factor, order: str) -> None:
        super().__init__()
        self.factor, self.order = factor, order
        self.copies = fine * cells_of(factor) // coarse
        self.conv = CausalUpsampleConv3d(coarse, fine, time=factor[0] == 2)

    def forward(self, x: Tensor) -> Tensor:
        """Where time doubles, the first frame is dropped again: 1 + n frames become 1 + 2n."""
        out: Tensor = self.conv(x) + without_first(self._duplicate(x), self.factor[0] - 1)
        return out

    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        out, kept = self.conv.stream(x, past)
        dropped = self.factor[0] - 1 if past is None else 0
        return out + self._duplicate(x)[:, :, dropped:], kept

    def _duplicate(self, x: Tensor) -> Tensor:
        """Copy channels up to the fine width's cells, then spread them over the cells."""
        r, p, q = self.factor
        cells = repeat(x, "b c t h w -> b t h w (c n)", n=self.copies)
        fine = rearrange(cells, f"b t h w (c {self.order}) -> b (t r) (h p) (w q) c", r=r, p=p, q=q)
        return rearrange(fine, "b t h w c -> b c t h w")


def cells_of(factor: Factor) -> int:
    """How many fine cells one coarse cell covers."""
    return factor[0] * factor[1] * factor[2]
