"""Encoding and decoding large frames in tiles, which are blended where they overlap.

The encoder's tiles are blended as latents, and the decoder's as pixels. Tiles save memory. A
Transformer also needs them on frames that are larger than its training crops: its attention has
never seen such distances or so many tokens, and it loses several dB.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import deepcopy
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Literal

import torch
from torch import Tensor, nn

from arch.interface import Backbone, PeerConfig, Posterior, bottleneck_of
from arch.ranges import TileKey
from pvvae.errors import ConfigError, said_of
from pvvae.model import PredictiveVAE
from pvvae.pretrained.stored_facts import Sizes

# --- Cutting and blending


@dataclass(frozen=True, kw_only=True)
class Tiling:
    """The size and overlap of tiles. Each tile is processed alone, so faint seams remain."""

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
    def of(cls, size: int | Sequence[int], overlap: int | None, *, stride: int) -> Tiling:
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

    def in_cells(self, stride: int) -> Tiling:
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
        """Lay out the tiles of a picture of ``height`` x ``width`` pixels.

        All lengths must be multiples of ``stride``, the side of a latent cell.

        Raises:
            ValueError: if the tiles' size or overlap is not such a multiple.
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
        """Blend tiles, given in the order of :meth:`split`, into one picture (..., H, W).

        The blending weights add up to one, so values on which tiles agree are unchanged.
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
        """A mask (H, W) of possible seams: pixels within ``distance`` of an inner tile edge."""
        height, width = self._size
        rows = _near(self._rows, height, distance)
        return rows[:, None] | _near(self._columns, width, distance)


def _faded(parts: Iterable[Tensor], spans: Sequence[slice], dim: int) -> Iterator[Tensor]:
    """Cross-fade parts that overlap along ``dim``, and yield consecutive pieces of the result."""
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
    """A mask (length,) of the positions within ``distance`` of an inner edge of a span."""
    edges = {edge for span in spans for edge in (span.start, span.stop)} - {0, length}
    near = torch.zeros(length, dtype=torch.bool)
    for edge in edges:
        near[max(edge - distance, 0) : edge + distance] = True
    return near


# --- Tiles of a Transformer's training size


def trained_tiling(
    backbone: Backbone, sizes: Sizes, frame: tuple[int, int] | None, *, overlap: int | None = None
) -> Tiling | None:
    """Tiles of the training size that covers most of a frame.

    Args:
        backbone: the network.
        sizes: heights and widths of its training crops.
        frame: height and width of the frames; None asks for the largest tiles.
        overlap: in pixels, limited to half a tile. The default is a quarter of a tile.

    Returns:
        None if the network does not attend globally, its training sizes are unknown, or the frame
        fits into one of them.
    """
    if not (backbone.attends_globally and sizes):
        return None
    if frame is not None and any(frame[0] <= h and frame[1] <= w for h, w in sizes):
        return None
    best, most = sizes[0], 0
    for h, w in sizes:  # torch.compile cannot trace max() with a key
        covered = h * w if frame is None else min(h, frame[0]) * min(w, frame[1])
        if covered > most:
            best, most = (h, w), covered
    stride = backbone.stride.space
    # Weights may come from a network with another stride, whose crops are not whole cells here.
    shape = [max(side // stride, 1) * stride for side in best]
    half = min(shape) // 2 // stride * stride
    if overlap is None:
        overlap = max(min(shape) // 4 // stride, 1) * stride
    return Tiling.of(shape, min(overlap, half), stride=stride)


def trained_window(backbone: Backbone, sizes: Sizes) -> tuple[int, int]:
    """The largest window that a Transformer has attended to in training.

    Raises:
        ValueError: for another kind of network, or if its training crops are unknown.
    """
    if not backbone.attends_globally:
        raise ValueError("only a Transformer attends in windows; use tiles, or whole frames")
    if (tiling := trained_tiling(backbone, sizes, None)) is None:
        raise ValueError(unknown_size(remedy="give that size in pixels"))
    own = backbone.spatial_window or tiling.shape
    return min(own[0], tiling.shape[0]), min(own[1], tiling.shape[1])


def familiar_tiling(
    backbone: Backbone, sizes: Sizes, frame: tuple[int, int], *, overlap: int | None = None
) -> Tiling | None:
    """The tiles in which a network attends no further than in training; None if it never does.

    That is also the case for windows that exceed the training crops.
    """
    if not backbone.needs_tiles:
        window = backbone.spatial_window
        seen = window and (min(window[0], frame[0]), min(window[1], frame[1]))
        if not seen or trained_tiling(backbone, sizes, seen) is None:
            return None
    return trained_tiling(backbone, sizes, frame, overlap=overlap)


def usable_sizes(backbone: Backbone, sizes: Sizes, frame: tuple[int, int]) -> Sizes:
    """A network's training sizes, or else the size beyond which a trial finds it getting worse.

    The trial doubles a pattern's side until tiles of the former side reconstruct it better.
    """
    if sizes or not (backbone.needs_tiles and backbone.attends_globally):
        return sizes
    weight, stride = next(backbone.parameters()), backbone.stride
    side = first = FIRST_TRIED_CELLS * stride.space
    while side < max(frame) and not (weight.is_meta or torch.compiler.is_compiling()):
        if side >= TILE_CELLS * stride.space:
            return ((side, side),)
        height, width = (min(2 * side, -(-n // stride.space) * stride.space) for n in frame)
        x = trial_pattern(1 + stride.time, (height, width)).to(weight)
        gain = gain_of_tiles(backbone, x, Tiling.of(side, None, stride=stride.space))
        if side == first and math.isinf(gain):  # this network rebuilds the pattern at no size
            break
        if gain > CLEAR_GAIN / 2:
            return ((side, side),)
        side *= 2
    return ()


def unknown_size(*, remedy: str) -> str:
    """The refusal for a Transformer whose export does not record its training sizes."""
    return (
        "this Transformer does not record the size of its training crops (exports do since pvvae "
        f"0.6.0); export its run again, or {remedy}"
    )


# --- Encoding and decoding

BATCHED_PIXELS = 256 * 256
"""A Transformer's small tiles are batched up to this area, that of the paper's training crops.
Other networks are tiled only to save memory, so they take one tile at a time."""
TILE_CELLS = 32
"""Latent cells along an edge of a tile. Ours: 512 pixels at stride 16, the paper's largest."""
FIRST_TRIED_CELLS = 4
"""Latent cells along an edge of the smallest tile that is tried. Ours: the crops of size=mini."""
CLEAR_GAIN = 2.0
"""The dB that tiles must gain on the trial pattern. Ours: real clips gain up to this much less."""
TELLING_ERROR = 0.25
"""A trial counts only if the error of whole frames is below this share of the clip's variance."""


def encode_tiles(
    backbone: Backbone,
    x: Tensor,
    tiling: Tiling | None,
    observed: Tensor | None = None,
    *,
    reached: Callable[[float], object] | None = None,
) -> Posterior:
    """``backbone.encode(x, observed)``, tile by tile unless ``tiling`` is None.

    After each tile, ``reached`` is told the share of the tiles that are done.
    """
    if tiling is None:
        return backbone.encode(x) if observed is None else backbone.encode(x, observed)

    def moments(part: Tensor) -> Tensor:
        each = None if observed is None else observed.repeat(len(part) // len(x))
        posterior = encode_tiles(backbone, part, None, each)
        return torch.cat([posterior.mean, posterior.logvar], dim=1)

    stride = backbone.stride.space
    backbone.check_size(x.shape[3], x.shape[4])
    pixels, cells = _layouts(tiling, x.shape[3] // stride, x.shape[4] // stride, stride=stride)
    parts = in_batches(moments, pixels.split(x), batch=_batch(backbone, tiling))
    if reached is not None:
        parts = _reported(parts, len(pixels), reached)
    mean, logvar = cells.blend(parts).chunk(2, dim=1)
    if bottleneck := bottleneck_of(backbone):
        # A blend of codes is no code. The difference is zero, and keeps the gradient.
        mean = bottleneck.nearest(mean).detach() + (mean - mean.detach())
    return Posterior(mean, logvar)


def decode_tiles(
    backbone: Backbone,
    z: Tensor,
    tiling: Tiling | None,
    *,
    observed: int | Tensor | None = None,
    batch: int | None = None,
    reached: Callable[[float], object] | None = None,
) -> Tensor:
    """``backbone.decode(z)`` tile by tile, or ``decode_padded`` if ``observed`` is given.

    ``batch`` tiles are decoded together; None follows :data:`BATCHED_PIXELS`. After each tile,
    ``reached`` is told the share of the tiles that are done.
    """
    if tiling is None:
        return backbone.decode(z) if observed is None else backbone.decode_padded(z, observed)

    def decode(part: Tensor) -> Tensor:
        each = observed.repeat(len(part) // len(z)) if isinstance(observed, Tensor) else observed
        return decode_tiles(backbone, part, None, observed=each)

    pixels, cells = _layouts(tiling, z.shape[3], z.shape[4], stride=backbone.stride.space)
    parts = in_batches(decode, cells.split(z), batch=batch or _batch(backbone, tiling))
    return pixels.blend(parts if reached is None else _reported(parts, len(pixels), reached))


def _reported(
    parts: Iterator[Tensor], count: int, reached: Callable[[float], object]
) -> Iterator[Tensor]:
    for done, part in enumerate(parts, 1):
        reached(done / count)
        yield part


@torch.no_grad()
def do_tiles_help(backbone: Backbone, tiling: Tiling, frame: tuple[int, int], frames: int) -> bool:
    """Whether tiles of the training size serve frames of this size better than whole frames do.

    It depends on no video, since a decoder does not see the pixels and must choose as the encoder
    did. Only frames that are slightly too large are tried, in a clip of at most ``frames`` frames.
    """
    if max(frame) > TILE_CELLS * backbone.stride.space:
        return True
    x = trial_pattern(min(frames, 1 + backbone.stride.time), frame).to(next(backbone.parameters()))
    return gain_of_tiles(backbone, x, tiling) > CLEAR_GAIN


@torch.no_grad()
def gain_of_tiles(backbone: Backbone, x: Tensor, tiling: Tiling) -> float:
    """By how many dB tiles reconstruct the clips ``x`` better than whole frames do.

    It is infinite for clips that are flat, or that the network cannot reconstruct. Those say
    nothing, and whole frames can lose far more than tiles can.
    """

    def error(tiles: Tiling | None) -> Tensor:
        recon = decode_tiles(backbone, encode_tiles(backbone, x, tiles).mean, tiles)
        torch.clear_autocast_cache()  # weights that the trial has cast would pass no gradient
        return (recon.clamp(-1, 1) - x).float().square().mean(dim=(1, 3, 4)).clamp(min=1e-10)

    whole = error(None)
    if whole.mean() >= TELLING_ERROR * x.float().var(dim=(3, 4)).mean():
        return float("inf")
    return float(10 * (whole / error(tiling)).log10().mean())


def trial_pattern(frames: int, frame: tuple[int, int]) -> Tensor:
    """A fixed clip (1, 3, T, H, W) of panning clouds, which have the spectrum of real pictures."""
    generator, (height, width) = torch.Generator().manual_seed(0), frame
    picture = torch.zeros(1, 4, height, width + frames, device="cpu")
    for cell in (4, 8, 16, 32, 64):
        size = 1, 4, height // cell + 2, width // cell + 2
        noise = torch.randn(size, generator=generator, device="cpu")
        picture += (
            cell**0.5 / 20 * nn.functional.interpolate(noise, picture.shape[2:], mode="bilinear")
        )
    picture = (picture[:, :1] + 0.2 * picture[:, 1:]).tanh()  # mostly brightness, and some colour
    return torch.stack([picture[..., i : i + width] for i in range(frames)], dim=2)


def _layouts(tiling: Tiling, height: int, width: int, *, stride: int) -> tuple[Tiles, Tiles]:
    """The tiles of a frame of ``height`` x ``width`` latent cells, in pixels and in cells."""
    return (
        Tiles(height * stride, width * stride, tiling, stride=stride),
        Tiles(height, width, tiling.in_cells(stride), stride=1),
    )


def _batch(backbone: Backbone, tiling: Tiling) -> int:
    height, width = tiling.shape
    return max(BATCHED_PIXELS // (height * width), 1) if backbone.attends_globally else 1


class TiledBackbone(Backbone):
    """A backbone for inference that encodes and decodes in tiles."""

    def __init__(self, whole: Backbone, tiling: Tiling) -> None:
        super().__init__()
        self.whole, self.tiling = whole, tiling
        self.stride, self.latent_channels = whole.stride, whole.latent_channels
        self.causal, self.training = whole.causal, whole.training

    @property
    def encoder(self) -> nn.Module:  # type: ignore[override]
        return self.whole.encoder

    @property
    def decoder(self) -> nn.Module:  # type: ignore[override]
        return self.whole.decoder

    @property
    def streams(self) -> bool:
        """False, because streaming through the encoder and decoder would bypass the tiles."""
        return False

    def look_back(self, frames: int) -> None:
        self.whole.look_back(frames)

    def latent_frames(self, frames: int) -> int:
        return self.whole.latent_frames(frames)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        return encode_tiles(self.whole, x, self.tiling, observed)

    def decode(self, z: Tensor) -> Tensor:
        return decode_tiles(self.whole, z, self.tiling)

    def decode_padded(self, z: Tensor, observed: int | Tensor) -> Tensor:
        return decode_tiles(self.whole, z, self.tiling, observed=observed)


def chosen_tile(
    backbone: Backbone, source: str | PeerConfig, tile: TileKey, frame: tuple[int, int]
) -> int | Literal["trained", "windows"] | None:
    """What a stage's key ``tile`` comes to: ``auto`` gives the tiles that help, or else None."""
    if tile != "auto":
        return tile
    sizes = _sizes(backbone, source)
    tiling = familiar_tiling(backbone, usable_sizes(backbone, sizes, frame), frame)
    if tiling is None or not do_tiles_help(backbone, tiling, frame, 1 + backbone.stride.time):
        return None
    return "trained" if sizes else tiling.size


def _sizes(backbone: Backbone, source: str | PeerConfig) -> Sizes:
    from pvvae.pretrained.runs import trained_sizes

    is_needed = isinstance(source, str) and backbone.attends_globally
    return trained_sizes(Path(str(source))) if is_needed else ()


def with_tile_key(
    vae: PredictiveVAE,
    source: str | PeerConfig,
    tile: TileKey,
    *,
    frame: tuple[int, int],
) -> PredictiveVAE:
    """Apply a stage's key ``tile``.

    Args:
        vae: the VAE, which is not changed.
        source: the name or config from which the VAE was loaded.
        tile: a tile's edge in pixels, "trained" for the size of the training crops, "windows"
            for attention in windows of that size instead of tiles, "auto" or None.
        frame: height and width of the stage's clips.

    Returns:
        ``vae`` itself if no tiles are used, else a VAE with its weights and a
        :class:`TiledBackbone`.

    Raises:
        ConfigError: if ``tile`` is not a multiple of the stride, or the training size is unknown.
    """
    backbone = vae.backbone
    if (tile := chosen_tile(backbone, source, tile, frame)) is None:
        return vae
    sizes = _sizes(backbone, source)
    if tile == "windows":
        tensors = (*vae.parameters(), *vae.buffers())
        windowed = deepcopy(vae, {id(tensor): tensor for tensor in tensors})  # which it shares
        with said_of("tile"):
            windowed.backbone.use_windows(trained_window(backbone, sizes))
        return windowed
    if tile == "trained" and backbone.attends_globally and not sizes:
        raise ConfigError(f"tile: {unknown_size(remedy='give that size in pixels')}")
    with said_of("tile"):
        if tile == "trained":
            tiling = trained_tiling(backbone, sizes, frame)
        else:
            tiling = Tiling.of(tile, None, stride=backbone.stride.space)
    if tiling is None:
        return vae
    tiled = PredictiveVAE(TiledBackbone(backbone, tiling), pad=vae.kind_of_pad)
    tiled.pad, tiled.training = vae.pad, vae.training
    return tiled
