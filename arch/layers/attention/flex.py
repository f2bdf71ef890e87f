"""torch's flex attention: any mask in one kernel, which skips blocks that no query sees.

torch.compile makes the kernel for each size; without it flex writes every logit. So it is compiled
on GPUs, and left as it is on CPUs, where it serves to check the others.
"""

from collections.abc import Callable
from functools import cache, lru_cache
from typing import Any

import torch
from torch import Tensor
from torch.nn.attention.flex_attention import BlockMask, create_block_mask, flex_attention

from arch.layers.attention.call import Call
from arch.layers.attention.mask import IntervalMask, Mask, PrefixMask

SMALLEST_HEAD = 16
"""Smallest head of the compiled kernel: Triton's matrix products have no smaller side."""

MASKS = 64
"""Kept for sizes that come again; ours: more than buckets x observed groups."""

GRAPHS = 1024
"""Shapes that may be compiled. Beyond torch's own limit of 8, flex would write every logit."""


class FlexKernel:
    """One call whatever is seen; gradients on GPUs alone (torch 2.13)."""

    def obstacle(self, call: Call) -> str | None:
        """Why it cannot take a call, or None."""
        if call.learns and call.device != "cuda":
            return f"has no gradients on this device ({call.device})"
        if call.device == "cuda" and call.head_dim < SMALLEST_HEAD:
            return f"needs heads of at least {SMALLEST_HEAD} channels, got {call.head_dim}"
        return None

    def __call__(self, q: Tensor, k: Tensor, v: Tensor, mask: Mask) -> Tensor:
        """(B, heads, N, D) and (B, heads, M, D) -> (B, heads, N, D)."""
        blocks = None if mask is None else block_mask(mask, q.shape[2], q.device)
        kernel: Any = flex_attention
        if q.is_cuda and not torch.compiler.is_compiling():
            kernel = _compiled()
        out: Tensor = kernel(q, k, v, block_mask=blocks)
        return out


@lru_cache(maxsize=MASKS)
def block_mask(mask: IntervalMask | PrefixMask, queries: int, device: torch.device) -> BlockMask:
    """Each query's interval of keys, and the blocks in which it lies; once for all layers."""
    begin, end = mask.bounds(queries) if isinstance(mask, PrefixMask) else mask.bounds(device)

    def sees(clip: Tensor, head: Tensor, query: Tensor, key: Tensor) -> Tensor:
        row = clip if len(begin) > 1 else 0
        return (begin[row, query] <= key) & (key < end[row, query])

    clips = len(begin) if len(begin) > 1 else None
    return create_block_mask(sees, clips, None, queries, mask.keys, device=str(device))


@cache
def _compiled() -> Callable[..., Any]:
    limits = torch._dynamo.config
    limits.recompile_limit = max(limits.recompile_limit, GRAPHS)
    limits.accumulated_recompile_limit = max(limits.accumulated_recompile_limit, GRAPHS)
    return torch.compile(flex_attention, dynamic=False)
