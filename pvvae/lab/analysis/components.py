"""Decoding single components of a clip's latents, content and motion apart."""

from collections.abc import Callable
from dataclasses import dataclass

import torch
from torch import Tensor

DecodeLatents = Callable[[Tensor], Tensor]
"""Latents (1, c, t, h, w) to pixels (1, C, T, H, W)."""


@dataclass(frozen=True)
class Response:
    """Pixels (C, T, H, W) that one component adds to a clip."""

    content: Tensor
    """By its mean over time at every cell."""
    motion: Tensor
    """By what it changes around that mean."""


@torch.inference_mode()
def responses(decode: DecodeLatents, z: Tensor, axes: Tensor) -> tuple[Tensor, list[Response]]:
    """The decoded clip, and what it loses without each part of each component.

    Args:
        decode: takes one clip at a time, so that memory does not grow with the components.
        z: latents (c, t, h, w), every channel with mean 0 over many clips.
        axes: (c, K) directions of length 1, one for each component.

    Returns:
        Pixels (C, T, H, W), and a response for each component. Of a decoder that is linear, the two
        parts of all components of a basis add up to what it makes of ``z``.
    """
    whole = decode(z[None])[0]

    def lost(axis: Tensor, part: Tensor) -> Tensor:
        """What is missing without ``part`` (t, h, w) of the component along ``axis`` (c,)."""
        return whole - decode((z - axis[:, None, None, None] * part)[None])[0]

    found = []
    for axis in axes.T:
        amount = torch.einsum("c,cthw->thw", axis, z)
        still = amount.mean(dim=0, keepdim=True).expand_as(amount)
        found.append(Response(content=lost(axis, still), motion=lost(axis, amount - still)))
    return whole, found
