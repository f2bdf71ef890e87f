"""Tiled encoding and decoding of large pictures, blended where tiles overlap."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

import torch
from torch import Tensor


@dataclass(frozen=True, kw_only=True)
class Tiling:
    """How a picture is cut. A tile does not see beyond its edges, so seams remain, if faint."""

    size: int
    """Pixels of a tile along the height, and along the width unless ``width`` is given."""
    overlap: int
    """Pixels that neighbours share; over them one fades linearly into the other."""
    width: int | None = None
    """Pixels along the width of a tile that is not square."""

    def __post_init__(self) -> None:
        if (side := min(self.shape)) < 1:
            raise ValueError(f"size must be positive, got {side}")
        if not 0 <= self.overlap <= side // 2:
            raise ValueError(
                f"overlap must be in [0, {side // 2}] for tiles of {side}, got {self.overlap}"
            )

    @classmethod
    def of(cls, size: int | Sequence[int], overlap: int | None, *, stride: int) -> "Tiling":
        """Tiles with the given edge, or height and width. By default they overlap by a quarter.

        Raises:
            ValueError: if a length is not a multiple of ``stride``, or the overlap is too large.
        """
        height, width = size if isinstance(size, Sequence) else (size, size)
        if overlap is None:
            overlap = min(height, width) // 4 // stride * stride
        tiling = cls(size=height, overlap=overlap, width=None if width == height else width)
        tiling.check_stride(stride)
        return tiling

    @property
    def shape(self) -> tuple[int, int]:
        """Height and width of a tile."""
        return self.size, self.size if self.width is None else self.width

    def __str__(self) -> str:
        return f"tiles of {size_in_words(self.shape)} that overlap by {self.overlap}"

    def check_stride(self, stride: int) -> None:
        """Raise ValueError unless tiles and overlaps consist of whole latent cells."""
        for name, value in (*(("size", side) for side in self.shape), ("overlap", self.overlap)):
            if value % stride:
                raise ValueError(f"tile {name} must be a multiple of {stride}, got {value}")

    def in_cells(self, stride: int) -> "Tiling":
        """The same tiles, measured in latent cells."""
        height, width = self.shape
        return Tiling(size=height // stride, width=width // stride, overlap=self.overlap // stride)


def size_in_words(size: Sequence[int]) -> str:
    """Height and width as messages give them and ``--tile`` takes them: 96x112."""
    return f"{size[0]}x{size[1]}"


def tile_count(frame: tuple[int, int], tiling: Tiling | None) -> int:
    """The number of tiles of a frame with this height and width."""
    return 1 if tiling is None else len(Tiles(*frame, tiling, stride=1))


def even_tiling(
    frame: tuple[int, int], grid: tuple[int, int], overlap: int, *, stride: int
) -> Tiling:
    """The smallest tiles that cover a frame in ``grid`` rows and columns.

    Larger tiles would only repeat work, because the last tile moves back to end with the frame.
    """
    sides = [
        max(-(-(side + (count - 1) * overlap) // (count * stride)) * stride, 2 * overlap)
        for side, count in zip(frame, grid, strict=True)
    ]
    return Tiling.of(sides, overlap, stride=stride)


def in_batches(
    compute: Callable[[Tensor], Tensor], tiles: Sequence[Tensor], *, batch: int
) -> Iterator[Tensor]:
    """Apply ``compute`` to ``batch`` tiles (B, ...) at a time, and yield each tile's result."""
    for start in range(0, len(tiles), batch):
        chosen = list(tiles[start : start + batch])
        yield from compute(torch.cat(chosen) if len(chosen) > 1 else chosen[0]).chunk(len(chosen))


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
        tiling.check_stride(stride)
        self._size = height, width
        self._rows = _spans(height, tiling.shape[0], tiling.overlap)
        self._columns = _spans(width, tiling.shape[1], tiling.overlap)

    def __len__(self) -> int:
        return len(self._rows) * len(self._columns)

    @property
    def spans(self) -> tuple[list[tuple[int, int]], list[tuple[int, int]]]:
        """Start and stop of each row of tiles, and of each column."""
        rows, columns = ([(s.start, s.stop) for s in axis] for axis in (self._rows, self._columns))
        return rows, columns

    def split(self, x: Tensor) -> list[Tensor]:
        """(..., H, W) -> the tiles, as views."""
        return [x[..., rows, columns] for rows in self._rows for columns in self._columns]

    def blend(self, tiles: Iterable[Tensor]) -> Tensor:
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


def _spans(length: int, size: int, overlap: int) -> list[slice]:
    """Equally long stretches of an axis; the last one is moved back to end where the axis does."""
    if length <= size:
        return [slice(0, length)]
    starts = [*range(0, length - size, size - overlap), length - size]
    return [slice(start, start + size) for start in starts]


def _near(spans: Sequence[slice], length: int, distance: int) -> Tensor:
    """bool (length,): within ``distance`` of where a stretch begins or ends, ends of all apart."""
    edges = {edge for span in spans for edge in (span.start, span.stop)} - {0, length}
    near = torch.zeros(length, dtype=torch.bool)
    for edge in edges:
        near[max(edge - distance, 0) : edge + distance] = True
    return near
