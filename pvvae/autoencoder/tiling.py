"""Tiled encoding and decoding of large pictures, blended where tiles overlap."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

import torch
from torch import Tensor


@dataclass(frozen=True, kw_only=True)
class Tiling:
    """How a picture is cut. A tile does not see beyond its edges, so seams remain, if faint."""

    size: int
    """Pixels of a tile along height and width."""
    overlap: int
    """Pixels that neighbours share; over them one fades linearly into the other."""

    def __post_init__(self) -> None:
        if self.size < 1:
            raise ValueError(f"size must be positive, got {self.size}")
        if not 0 <= self.overlap <= self.size // 2:
            raise ValueError(
                f"overlap must be in [0, {self.size // 2}] for tiles of {self.size}, "
                f"got {self.overlap}"
            )


class Tiles:
    """The tiles of a picture of one size, in rows from the top."""

    def __init__(self, height: int, width: int, tiling: Tiling, *, stride: int) -> None:
        """Lay them out.

        Args:
            height: of the picture, a multiple of ``stride``.
            width: likewise.
            tiling: size and overlap, multiples of ``stride``.
            stride: pixels of a latent cell along height and width.

        Raises:
            ValueError: naming what is no multiple.
        """
        for name, value in (("size", tiling.size), ("overlap", tiling.overlap)):
            if value % stride:
                raise ValueError(f"tile {name} must be a multiple of {stride}, got {value}")
        self._size = height, width
        self._rows = _spans(height, tiling)
        self._columns = _spans(width, tiling)

    def __len__(self) -> int:
        return len(self._rows) * len(self._columns)

    def split(self, x: Tensor) -> list[Tensor]:
        """(..., H, W) -> the tiles, as views."""
        return [x[..., rows, columns] for rows in self._rows for columns in self._columns]

    def blend(self, tiles: Sequence[Tensor]) -> Tensor:
        """Tiles in the order of :meth:`split` -> (..., H, W).

        Weights of neighbours add up to one, so what they agree on comes out as it was.
        """
        return torch.cat(list(self.bands(tiles)), dim=-2)

    def bands(self, tiles: Iterable[Tensor]) -> Iterator[Tensor]:
        """:meth:`blend` in bands (..., rows, W), holding one row of tiles at a time."""
        rest, columns = iter(tiles), self._columns
        rows = (
            torch.cat(list(_faded(islice(rest, len(columns)), columns, -1)), dim=-1)
            for _ in self._rows
        )
        return _faded(rows, self._rows, -2)

    def near_edges(self, distance: int) -> Tensor:
        """Where a seam would be: bool (H, W), within ``distance`` pixels of an edge inside."""
        height, width = self._size
        rows = _near(self._rows, height, distance)
        return rows[:, None] | _near(self._columns, width, distance)


def _faded(parts: Iterable[Tensor], spans: Sequence[slice], dim: int) -> Iterator[Tensor]:
    """Parts that overlap along ``dim`` as pieces that do not; each fades in over the last."""
    ending: Tensor | None = None
    coming = iter(parts)
    for number, span in enumerate(spans, 1):
        part = next(coming)
        if ending is not None:
            shared = ending.shape[dim]
            fade = ((torch.arange(shared, device=part.device) + 0.5) / max(shared, 1)).to(part)
            fade = fade if dim == -1 else fade[:, None]
            beginning, rest = torch.split(part, [shared, part.shape[dim] - shared], dim)
            part = torch.cat([torch.lerp(ending, beginning, fade), rest], dim=dim)
            del beginning, rest
        own = (spans[number].start if number < len(spans) else span.stop) - span.start
        ending = part.narrow(dim, own, part.shape[dim] - own).clone()  # a view would keep all
        yield part.narrow(dim, 0, own)
        del part


def _spans(length: int, tiling: Tiling) -> list[slice]:
    """Equally long stretches of an axis; the last one is moved back to end where the axis does."""
    if length <= tiling.size:
        return [slice(0, length)]
    step = tiling.size - tiling.overlap
    starts = [*range(0, length - tiling.size, step), length - tiling.size]
    return [slice(start, start + tiling.size) for start in starts]


def _near(spans: Sequence[slice], length: int, distance: int) -> Tensor:
    """bool (length,): within ``distance`` of where a stretch begins or ends, ends of all apart."""
    edges = {edge for span in spans for edge in (span.start, span.stop)} - {0, length}
    near = torch.zeros(length, dtype=torch.bool)
    for edge in edges:
        near[max(edge - distance, 0) : edge + distance] = True
    return near
