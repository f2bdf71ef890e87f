"""Processing a clip in chunks: the cache of earlier frames that each layer keeps."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any

import torch
from torch import Tensor, nn

Past = tuple[Any, ...]
"""A layer's cache of earlier chunks: nested tuples of tensors that only that layer interprets."""


class Stream(ABC):
    """A causal layer that can process a clip in chunks, given a cache of the earlier ones.

    The concatenated outputs equal the whole clip's output exactly. The layer itself keeps no state,
    so it can stream any number of clips at once.
    """

    @abstractmethod
    def stream(self, x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
        """Return a chunk's output and the cache for the next; ``past`` is None for the first.

        The results share no memory with ``x``, so that the chunk can be freed.
        """


def through(layers: Iterable[nn.Module], x: Tensor, past: Past | None) -> tuple[Tensor, Past]:
    """Pass a chunk through ``layers``; return its output and the streaming layers' caches."""
    kept: list[Past] = []
    for layer in layers:
        if isinstance(layer, Stream):
            x, memory = layer.stream(x, None if past is None else past[len(kept)])
            kept.append(memory)
        else:
            x = layer(x)
    return x, tuple(kept)


def by_group(layers: Iterable[nn.Module], x: Tensor, *, stride: int) -> Tensor:
    """Pass a clip through ``layers`` group by group, which gives the same result in less memory.

    Args:
        layers: any that depend on earlier frames must be a :class:`Stream`.
        x: (B, C, T, H, W).
        stride: frames of ``x`` per group; the first frame is a group of its own.
    """
    layers = list(layers)
    pasts: list[Past | None] = [None] * len(layers)
    outs = []
    starts = range(1, x.shape[2], stride)
    for chunk in (x[:, :, :1], *(x[:, :, start : start + stride] for start in starts)):
        for index, layer in enumerate(layers):
            if isinstance(layer, Stream):
                chunk, pasts[index] = layer.stream(chunk, pasts[index])
            else:
                chunk = layer(chunk)
        outs.append(chunk)
    return torch.cat(outs, dim=2)


def part(past: Past | None, index: int) -> Past | None:
    """The streaming cache of the layer at ``index``; None for the first chunk."""
    return None if past is None else past[index]


def check_chunk(frames: int, *, stride: int, first: bool) -> None:
    """Check that a chunk's length is a whole number of frame groups.

    Raises:
        ValueError: naming the nearest lengths that do.
    """
    alone = 1 if first else 0  # the first frame is a group of its own
    # torch.compile can trace // and % of a dynamic length, but not divmod.
    n, rest = (frames - alone) // stride, (frames - alone) % stride
    if frames < 1 or rest:
        low = max(alone + max(n, 0) * stride, 1 if first else stride)
        raise ValueError(
            f"{'the first' if first else 'a later'} chunk must have {'1 + ' if first else ''}"
            f"n * {stride} frames, got {frames}; nearest: {low}, {low + stride}"
        )
