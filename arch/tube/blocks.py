"""Residual blocks of the tube denoiser. Tokens are (B, h, w, width), in float32."""

import math

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.layers.conditioning import Linear, ZeroLinear
from arch.layers.fused import fused
from arch.layers.latte_block import SPACE, Attention, Widths

MEMORY_IN, MEMORY_OUT = 48, 96
"""Channels of a cell that the memory reads and writes. Ours, chosen on a CPU."""


def normalized(x: Tensor) -> Tensor:
    """Layer norm without weights."""
    return F.layer_norm(x, x.shape[-1:])


def _silu(x: Tensor) -> Tensor:
    """SiLU without the denormal results of very negative inputs, which halve a CPU's speed."""
    return F.silu(x.clamp(min=-20.0))


def cosines(rows: int, columns: int, *, terms: int, device: torch.device) -> Tensor:
    """The first ``terms`` x ``terms`` cosines over a frame of any size: (terms², rows * columns).

    Each has mean square 1 (a DCT-II basis), as long as the frame has that many cells.
    """
    frequency = torch.arange(terms, device=device)[:, None]
    down, across = (
        torch.cos(math.pi / size * frequency * (torch.arange(size, device=device) + 0.5))
        * torch.where(frequency > 0, math.sqrt(2), 1.0)
        for size in (rows, columns)
    )
    return (down[:, None, :, None] * across[:, None]).reshape(terms * terms, -1)


class Neighbours(nn.Conv2d):
    """Mixes each channel over 3 x 3 cells.

    It casts its input itself: weights that are stored in 8 bits get their dtype during the call.
    """

    def __init__(self, width: int) -> None:
        super().__init__(width, width, 3, padding=1, groups=width, bias=False)

    def forward(self, input: Tensor) -> Tensor:
        return super().forward(input.to(self.weight.dtype))


class Block(nn.Module):
    """Optional attention, then a gated MLP of a cell, its neighbours and the frame's mean."""

    def __init__(self, widths: Widths, *, condition: int) -> None:
        super().__init__()
        width = widths.width
        self.attention = Attention(widths, SPACE) if widths.heads else None
        parts = 3 if widths.heads else 2
        self.modulation = fused(ZeroLinear(condition, parts * width), parts=parts)
        self.pooled = Linear(width, width)
        self.neighbours = Neighbours(width)
        self.enter = fused(Linear(width, 2 * widths.hidden), parts=2)
        self.leave = ZeroLinear(widths.hidden, width)

    def forward(self, x: Tensor, condition: Tensor, angle: Tensor | None) -> Tensor:
        """Tokens under a condition (B, D); ``angle`` holds the rotary positions of attention."""
        modulation = self.modulation(condition).float()[:, None, None]
        scale, shift, *gate = torch.split(modulation, x.shape[-1], dim=-1)
        if self.attention is not None:
            attended = self.attention(rearrange(normalized(x), "b h w d -> b 1 (h w) d"), angle)
            x = torch.addcmul(x, gate[0], attended.view(x.shape))
        y = normalized(x)
        shift = shift + self.pooled(y.mean(dim=(1, 2), keepdim=True))
        around = self.neighbours(y.movedim(3, 1)).movedim(1, 3)
        # An unbounded scale drifts upwards under Adam, until the residual path no longer counts.
        modulated = torch.addcmul(shift.tanh(), y + around, 1 + scale.tanh())
        gates, values = self.enter(modulated).chunk(2, dim=-1)
        result: Tensor = x + self.leave(_silu(gates) * values)
        return result


class Memory(nn.Module):
    """An MLP over the whole frame, which chooses a scene when single cells are mostly noise.

    It reads and writes the frame through low-frequency cosines, so its weights fit any frame size.
    """

    def __init__(self, width: int, *, hidden: int, terms: int, condition: int) -> None:
        super().__init__()
        self.terms = terms
        self.positions = Linear(terms**2, width)
        self.narrow = Linear(width, MEMORY_IN)
        self.read = Linear(terms**2 * MEMORY_IN, hidden)
        self.modulation = fused(ZeroLinear(condition, 2 * hidden), parts=2)
        self.middle = Linear(hidden, hidden)
        self.write = Linear(hidden, terms**2 * MEMORY_OUT)
        self.widen = Linear(MEMORY_OUT, width)

    def forward(self, x: Tensor, condition: Tensor) -> Tensor:
        """Tokens under a condition (B, D)."""
        _, h, w, _ = x.shape
        basis = cosines(h, w, terms=self.terms, device=x.device) / self.terms
        cells = x.flatten(1, 2) + self.positions(basis.T * self.terms)
        spectrum = (basis * (self.terms**2 / (h * w))) @ self.narrow(normalized(cells)).float()
        scale, shift = self.modulation(condition).float().chunk(2, dim=-1)
        hidden = _silu(self.read(spectrum.flatten(1)) + shift) * (1 + scale.tanh())
        hidden = hidden + _silu(self.middle(normalized(hidden)))
        written = self.write(normalized(hidden)).float().view(len(x), -1, MEMORY_OUT)
        result: Tensor = (cells + self.widen(basis.T @ written)).view(x.shape)
        return result
