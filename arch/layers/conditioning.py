"""Conditioning a denoiser on position, time, class and text.

Time and class use adaLN-Zero from DiT: Peebles and Xie, "Scalable Diffusion Models with
Transformers" (arXiv 2212.09748), section 3.2, with the initial values of its code.

As in Latte's text model, only spatial blocks attend to the text. As in PixArt-alpha (arXiv
2310.00426), padding is masked and the attention's output starts at zero. The mean of the text's
tokens joins the time embedding as in SD3 (arXiv 2403.03206).
"""

from typing import NamedTuple

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.layers.attention import PrefixMask, attention
from arch.layers.linear import linear
from arch.layers.parameters import fused, normal_

# --- Sinusoids

MAX_PERIOD = 10000.0
"""Longest wavelength over 2 pi (Vaswani et al. 2017)."""


def sinusoids(positions: Tensor, *, width: int) -> Tensor:
    """(..., n) positions -> (..., n, width) float32: all sines first, then all cosines.

    It computes in float64, because angles reach 1000, where float32 loses a cosine's fourth digit.
    """
    half = width // 2
    exponents = torch.arange(half, device=positions.device, dtype=torch.float64) / half
    angles = positions.double().unsqueeze(-1) * MAX_PERIOD**-exponents
    return torch.cat([angles.sin(), angles.cos()], dim=-1).float()


def plane_positions(h: int, w: int, *, width: int, device: torch.device) -> Tensor:
    """2D position embeddings (h * w, width): the column's sinusoids, then the row's (MAE)."""
    rows, columns = torch.meshgrid(
        torch.arange(h, device=device), torch.arange(w, device=device), indexing="ij"
    )
    halves = [sinusoids(axis.flatten(), width=width // 2) for axis in (columns, rows)]
    return torch.cat(halves, dim=-1)


# --- Time and class

INIT_STD = 0.02
"""The initial standard deviation of the time and label embedding weights (Latte, after DiT)."""
TIME_FREQUENCIES = 256
"""Width of the sinusoidal time embedding (Latte, after DiT)."""
TIME_SCALE = 1000.0
"""Time in [0, 1] is stretched to DiT's 1000 diffusion steps; unstretched, a sinusoid with period
10000 hardly changes over [0, 1] (REPA#40 and SiT#24 call that unintended)."""


class Linear(nn.Linear):
    """A linear layer as DiT starts it: Xavier-uniform weight, zero bias.

    It casts its input to its weights' dtype. So in a bfloat16 network the matrix products are
    bfloat16 while the token stream between them stays float32, as it does under autocast.
    Starting values are set on creation, where sharded construction can still see whole weights.
    """

    def reset_parameters(self) -> None:
        nn.init.xavier_uniform_(self.weight)
        nn.init.zeros_(self.bias)

    def forward(self, input: Tensor) -> Tensor:
        return linear(input.to(self.weight.dtype), self.weight, self.bias)


class NormalLinear(Linear):
    """A linear layer with initial weights from N(0, 0.02^2), for the time embedding."""

    def reset_parameters(self) -> None:
        normal_(self.weight, std=INIT_STD)
        nn.init.zeros_(self.bias)


class ZeroLinear(Linear):
    """A linear layer whose weight and bias start at zero (adaLN-Zero, DiT section 3.2)."""

    def reset_parameters(self) -> None:
        nn.init.zeros_(self.weight)
        nn.init.zeros_(self.bias)


class LabelTable(nn.Embedding):
    """Class embeddings, with a last row for the null label, initialised from N(0, 0.02^2)."""

    def reset_parameters(self) -> None:
        normal_(self.weight, std=INIT_STD)


class TimeEmbedding(nn.Module):
    """Times in [0, 1] -> as many vectors of ``width``: sinusoids of 1000 t, then two layers."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.mlp = nn.Sequential(
            NormalLinear(TIME_FREQUENCIES, width), nn.SiLU(), NormalLinear(width, width)
        )

    def forward(self, time: Tensor) -> Tensor:
        waves = sinusoids(TIME_SCALE * time.double(), width=TIME_FREQUENCIES)
        sines, cosines = waves.chunk(2, dim=-1)
        embedding: Tensor = self.mlp(torch.cat([cosines, sines], dim=-1))  # DiT's order
        return embedding.float()


class Modulation(nn.Module):
    """adaLN's shifts, scales and gates, which all tokens of a sample or frame share."""

    def __init__(self, width: int, count: int) -> None:
        super().__init__()
        self.count = count
        self.linear = fused(ZeroLinear(width, count * width), parts=count)

    def forward(self, condition: Tensor) -> tuple[Tensor, ...]:
        """Map a condition (B, 1 or t, width) to ``count`` tensors (B, 1 or t, 1, width)."""
        parts: Tensor = self.linear(F.silu(condition)).float()
        return parts[:, :, None].chunk(self.count, dim=-1)


# --- Text


class Context(NamedTuple):
    """Embedded caption tokens and their padding mask, for cross-attention."""

    tokens: Tensor
    """(B, 1 + L, width)."""
    mask: PrefixMask


class TextEmbedding(nn.Module):
    """Projects a text encoder's tokens, and puts one learned token before them.

    The empty caption is that token alone. So it is the same in training and in sampling, needs no
    encoder, and leaves no query without a key.
    """

    def __init__(self, channels: int, width: int) -> None:
        super().__init__()
        self.start = nn.Parameter(torch.empty(width))
        normal_(self.start, std=INIT_STD)
        self.mlp = nn.Sequential(Linear(channels, width), nn.GELU("tanh"), Linear(width, width))
        self.pooled = Linear(width, width)

    def forward(self, text: Tensor, lengths: Tensor) -> tuple[Context, Tensor]:
        """Embed padded captions (B, L, channels) as a context and a pooled vector (B, width)."""
        batch, length, channels = text.shape
        mask = PrefixMask.of(lengths + 1, keys=length + 1)
        real = mask.dense[:, 0, 0, 1:, None]
        # Encoders differ a hundredfold in the scale of their output.
        words = F.layer_norm(torch.where(real, text, 0).float(), (channels,))
        words = self.mlp(words)
        tokens = torch.cat([self.start.expand(batch, 1, -1).to(words.dtype), words], dim=1)
        mean = (words.float() * real).sum(dim=1) / lengths.clamp(min=1)[:, None]
        return Context(tokens, mask), self.pooled(mean).float()


class TextAttention(nn.Module):
    """Every token of a clip attends to the tokens of its caption."""

    def __init__(self, width: int, *, heads: int) -> None:
        super().__init__()
        self.heads = heads
        self.query = Linear(width, width)
        self.key_value = fused(Linear(width, 2 * width), parts=2)
        self.out = ZeroLinear(width, width)

    def forward(self, x: Tensor, text: Tensor, mask: PrefixMask) -> Tensor:
        """Tokens (B, t, n, width) -> the same shape, for the parts of a :class:`Context`."""
        q = self.query(F.layer_norm(x, x.shape[-1:]))
        q = rearrange(q, "b t n (heads d) -> b heads (t n) d", heads=self.heads)
        k, v = (
            rearrange(part, "b m (heads d) -> b heads m d", heads=self.heads)
            for part in self.key_value(text).chunk(2, dim=-1)
        )
        # Packed kernels slice each caption by its length, so each batch would be compiled anew.
        mixed = attention(q, k, v, mask=mask, backend="sdpa")
        result: Tensor = self.out(
            rearrange(mixed, "b heads (t n) d -> b t n (heads d)", t=x.shape[1])
        )
        return result
