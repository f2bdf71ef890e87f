"""Attention in spatial windows, whose cost grows linearly with the area of a frame.

A frame's queries are cut into squares of half a window. Each square attends to the window around
it, in all the frames that it may see. At a border the window moves inwards, so a token always has
as many keys as in training, and a frame that fits into one window is attended to as a whole.

The windows are gathered into the batch. Every kernel can then compute them, and no dense mask is
made. The price is four copies of the keys and values.
"""

from dataclasses import dataclass

import torch
from einops import rearrange
from torch import Tensor

from arch.layers.attention.kernels import Backend, attention
from arch.layers.attention.mask import Mask


@dataclass(frozen=True, eq=False)
class Windows:
    """The windows of a frame, as indices into its h * w tokens."""

    queries: Tensor
    """(windows, queries): the tokens of each square. One that crosses a border repeats the last."""
    keys: Tensor
    """(windows, keys): the tokens of each window."""
    window_of: Tensor
    """(h * w,): the window in which each token is a query."""
    place_of: Tensor
    """(h * w,): each token's place among the queries of that window."""

    @classmethod
    def of(cls, frame: tuple[int, int], size: tuple[int, int], device: torch.device) -> Windows:
        """Cover a ``frame`` with windows of ``size``. Both are a height and a width in tokens."""
        rows, columns = (_along(*pair, device) for pair in zip(frame, size, strict=True))
        across, side = columns.queries.shape

        def crossed(down: Tensor, right: Tensor) -> Tensor:
            tokens = down[:, None, :, None] * frame[1] + right[None, :, None, :]
            return rearrange(tokens, "i j h w -> (i j) (h w)")

        return cls(
            crossed(rows.queries, columns.queries),
            crossed(rows.keys, columns.keys),
            (rows.window_of[:, None] * across + columns.window_of).flatten(),
            (rows.place_of[:, None] * side + columns.place_of).flatten(),
        )

    def attend(self, q: Tensor, k: Tensor, v: Tensor, *, mask: Mask, backend: Backend) -> Tensor:
        """Attention on whole frames (B, heads, t * h * w, D). ``mask`` is that of the windows."""
        inputs = self._gather(q, self.queries), *(self._gather(x, self.keys) for x in (k, v))
        mixed = attention(*inputs, mask=mask, backend=backend)
        frames, size = q.shape[2] // len(self.window_of), self.queries.shape[1]
        times = torch.arange(frames, device=q.device)[:, None]
        places = (self.window_of * frames + times) * size + self.place_of
        tokens = rearrange(mixed, "(b windows) k n d -> b (windows n) k d", b=q.shape[0])
        return tokens.index_select(1, places.flatten()).transpose(1, 2)

    def _gather(self, x: Tensor, indices: Tensor) -> Tensor:
        """(B, heads, t * h * w, D) -> (B * windows, heads, t * n, D), in one copy."""
        starts = torch.arange(0, x.shape[2], len(self.window_of), device=x.device)
        tokens = x.transpose(1, 2).index_select(1, (indices[:, None] + starts[:, None]).flatten())
        return rearrange(tokens, "b (windows n) k d -> (b windows) k n d", windows=len(indices))


def _along(length: int, size: int, device: torch.device) -> Windows:
    """The windows of one row of tokens."""
    size = min(size, length)
    side = length if size == length else max(size // 2, 1)
    tokens = torch.arange(length, device=device)
    starts = tokens[::side, None]
    return Windows(
        (starts + tokens[:side]).clamp(max=length - 1),
        (starts - (size - side) // 2).clamp(0, length - size) + tokens[:size],
        tokens // side,
        tokens % side,
    )


@dataclass(frozen=True, eq=False)
class WindowMask:
    """What the tokens of a clip see, if its frames are larger than a window."""

    windows: Windows
    within: Mask
    """The mask of the gathered windows, which hides frames."""
