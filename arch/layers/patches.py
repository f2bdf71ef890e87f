"""Clips (B, 3, T, H, W) as grids of patches (B, t, h, w, values), and back."""

from typing import Any

import torch
from einops import rearrange
from torch import Tensor

from arch.latents import Stride, repeat_first
from arch.layers.devices import eager_on_cpu

CLIP, PATCHES = "b c (t r) (h p) (w q)", "b t h w (c r p q)"
ROW = 4
"""Float32 values in the widest element that torch can copy, a complex128."""


def to_patches(x: Tensor, patch: Stride, *, first: bool = True) -> Tensor:
    """Cut a clip into patches. If it begins here (``first``), its first frame fills a group."""
    return _reordered(repeat_first(x, patch.time - 1) if first else x, CLIP, PATCHES, patch)


def from_patches(patches: Tensor, patch: Stride, *, first: bool = True) -> Tensor:
    """Invert :func:`to_patches`; the first frame is the mean of its group."""
    r = patch.time
    x = _reordered(patches, PATCHES, CLIP, patch)
    if not first:
        return x
    group, rest = torch.split(x, [r, x.shape[2] - r], dim=2)
    return torch.cat([group.mean(2, keepdim=True), rest], dim=2)


def merge(tokens: Tensor) -> Tensor:
    """Concatenate 2 x 2 neighbours: (B, t, 2h, 2w, D) -> (B, t, h, w, 4D)."""
    return rearrange(tokens, "b t (h p) (w q) d -> b t h w (p q d)", p=2, q=2)


def unmerge(tokens: Tensor) -> Tensor:
    """Invert :func:`merge`."""
    return rearrange(tokens, "b t h w (p q d) -> b t (h p) (w q) d", p=2, q=2)


def _reordered(x: Tensor, source: str, target: str, patch: Stride) -> Tensor:
    if eager_on_cpu(x) and patch.space == ROW:
        out: Tensor = _ByRows.apply(x, source, target, patch)  # type: ignore[no-untyped-call]
        return out
    return rearrange(x, f"{source} -> {target}", r=patch.time, p=patch.space, q=patch.space)


class _ByRows(torch.autograd.Function):
    """Copies each row of a patch as one element, which a CPU does three times as fast."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, source: str, target: str, patch: Stride) -> Tensor:
        ctx.inverse = target, source, patch
        if not x.is_contiguous() or x.storage_offset() % ROW:
            x = x.clone(memory_format=torch.contiguous_format)
        rows = x.view(-1).view(torch.complex128).view(*x.shape[:-1], x.shape[-1] // ROW)
        rows = rearrange(rows, f"{source} -> {target}", r=patch.time, p=ROW, q=1).contiguous()
        return rows.view(-1).view(x.dtype).view(*rows.shape[:-1], rows.shape[-1] * ROW)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor | None, ...]:
        return _reordered(grad, *ctx.inverse), None, None, None
