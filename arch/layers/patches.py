"""Conversions between clips (B, 3, T, H, W) and grids of patches (B, t, h, w, values)."""

import torch
from einops import rearrange
from torch import Tensor

from arch.latents import Stride
from arch.layers.causal_conv import repeat_first


def to_patches(x: Tensor, patch: Stride, *, first: bool = True) -> Tensor:
    """Cut a clip into patches. If it begins here (``first``), its first frame fills a group."""
    r, p = patch
    x = repeat_first(x, r - 1) if first else x
    return rearrange(x, "b c (t r) (h p) (w q) -> b t h w (c r p q)", r=r, p=p, q=p)


def from_patches(patches: Tensor, patch: Stride, *, first: bool = True) -> Tensor:
    """Invert :func:`to_patches`; the first frame is the mean of its group."""
    r, p = patch
    x = rearrange(patches, "b t h w (c r p q) -> b c (t r) (h p) (w q)", r=r, p=p, q=p)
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
