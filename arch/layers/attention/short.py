"""Attention over a few tokens, such as Latte's five latent frames, by plain matrix products.

Fused kernels pad each sequence to a tile of up to 128 tokens, in time and in scratch memory.
"""

from typing import Any

import torch
from torch import Tensor
from torch.autograd.function import once_differentiable

SHORT = 16
"""Sequences below this length are short. Ours: less than one tile of a tensor core."""


def is_short(q: Tensor, k: Tensor) -> bool:
    """Whether queries and keys (B, heads, N, D) are short; a length left open by export is not."""
    return all(isinstance(n, int) and n < SHORT for n in (q.shape[2], k.shape[2]))


def short_attention(q: Tensor, k: Tensor, v: Tensor) -> Tensor:
    """Unmasked attention, computed in float32 or better.

    Like a fused kernel it keeps only its inputs for the backward pass, so memory plans still hold.
    """
    out: Tensor = _ShortAttention.apply(q, k, v)  # type: ignore[no-untyped-call]
    return out


class _ShortAttention(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, q: Tensor, k: Tensor, v: Tensor) -> Tensor:
        ctx.save_for_backward(q, k, v)
        return (_weights(_wide(q), _wide(k)) @ _wide(v)).to(v.dtype)

    @staticmethod
    @once_differentiable  # type: ignore[untyped-decorator]
    def backward(ctx: Any, *grads: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        q, k, v, grad = (_wide(part) for part in (*ctx.saved_tensors, *grads))
        weights = _weights(q, k)
        of_weights = grad @ v.mT
        centred = of_weights - (weights * of_weights).sum(-1, keepdim=True)
        of_products = weights * centred * q.shape[-1] ** -0.5
        return of_products @ k, of_products.mT @ q, weights.mT @ grad


def _weights(q: Tensor, k: Tensor) -> Tensor:
    return torch.softmax(q @ k.mT * q.shape[-1] ** -0.5, dim=-1)


def _wide(x: Tensor) -> Tensor:
    # On a GPU the cast also orders the values for the products, each of which would copy them.
    order = torch.contiguous_format if x.is_cuda else torch.preserve_format
    return x.to(torch.promote_types(x.dtype, torch.float32), memory_format=order)
