"""Conditioning on text: cross-attention to its tokens, and their mean for the modulation.

As in Latte's text model, only spatial blocks attend to the text. As in PixArt-alpha (arXiv
2310.00426), padding is masked and the attention's output starts at zero. The mean joins the time
embedding as in SD3 (arXiv 2403.03206).
"""

from typing import NamedTuple

import torch
import torch.nn.functional as F
from einops import rearrange
from torch import Tensor, nn

from arch.layers.attention import PrefixMask, attention
from arch.layers.conditioning import INIT_STD, Linear, ZeroLinear
from arch.layers.fused import fused
from arch.layers.normal_init import normal_


class Context(NamedTuple):
    """Text as the blocks see it."""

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
        """The context and the mean (B, width) of captions (B, L, channels) of these lengths."""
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
