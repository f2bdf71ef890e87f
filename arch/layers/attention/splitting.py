"""Splitting batches that are too large for one launch of a GPU kernel."""

from collections.abc import Callable

import torch
from torch import Tensor

from arch.layers.attention.mask import IntervalMask, Mask, PrefixMask

SEQUENCES = 65_535
"""Flash kernels put the batch on an axis of the CUDA grid that ends here."""
ELEMENTS = 2**31 - 1
"""Largest scratch buffer that 32-bit indices reach."""
TILE_TOKENS, TILE_CHANNELS = 128, 32
"""flash-attn's backward pass pads its scratch buffer to multiples of these."""


def batch_limit(q: Tensor, mask: Mask) -> int:
    """The largest batch of queries like ``q`` (B, heads, N, D) for one call."""
    _, heads, tokens, channels = q.shape
    lengths = mask.queries if isinstance(mask, IntervalMask) else [tokens]
    padded = sum(n + -n % TILE_TOKENS for n in lengths) * (channels + -channels % TILE_CHANNELS)
    return max(1, min(SEQUENCES // len(lengths), ELEMENTS // max(1, heads * padded)))


def in_batches(
    kernel: Callable[[Tensor, Tensor, Tensor, Mask], Tensor],
    q: Tensor,
    k: Tensor,
    v: Tensor,
    mask: Mask,
) -> Tensor:
    """``kernel(q, k, v, mask)``, in as many calls as the batch needs."""
    # Export leaves sizes open, and a comparison would restrict them.
    if not all(isinstance(size, int) for size in q.shape):
        return kernel(q, k, v, mask)
    limit = batch_limit(q, mask)
    if len(q) <= limit:
        return kernel(q, k, v, mask)
    parts = (slice(start, start + limit) for start in range(0, len(q), limit))
    return torch.cat([kernel(q[part], k[part], v[part], _rows(mask, part)) for part in parts])


def _rows(mask: Mask, part: slice) -> Mask:
    return PrefixMask(mask.seen[part], mask.dense[part]) if isinstance(mask, PrefixMask) else mask
