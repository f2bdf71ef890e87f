"""Choosing the chunks, tiles and batches with which a reconstruction fits into memory.

Memory is measured on one small tile and scaled by area. The real network runs, so this works for
plugins and peers too, and on the device's own kernels.
"""

import math
import weakref
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import product
from typing import Any

import torch
from torch import Tensor
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

from arch.interface import Backbone, frozen_in
from pvvae import distributed
from pvvae.artefacts.watcher import LARGEST
from pvvae.autoencoder import long_video
from pvvae.autoencoder.long_video import Rebuilder, is_streamed, next_length, past_bytes, round_trip
from pvvae.autoencoder.tiling import Tiling, even_tiling, tile_count
from pvvae.model import PredictiveVAE

# --- Measuring memory

MEASURED_WINDOW = 8
"""The largest side, in tokens, of the attention windows with which memory is measured."""


@dataclass(frozen=True, kw_only=True)
class RoundTripMemory:
    """Peak bytes of the tensors of one chunk, without the weights."""

    per_pixel: float
    """Bytes per pixel of frame area, over all tiles in a batch."""
    fixed: int
    """Bytes independent of the frame size, such as weights that are rearranged for a call."""


def measure_round_trip(vae: PredictiveVAE, frames: int, *, context: int) -> RoundTripMemory:
    """Measure the peak memory of encoding and decoding chunks of ``frames`` frames.

    Args:
        vae: the VAE, on this process's device.
        frames: the length of a clip, or of a stream's first chunk.
        context: the number of frames over which a Transformer's cache keeps growing.
    """
    with _small_tile(vae.backbone) as tile:
        x = torch.zeros(1, 3, frames, *tile, device=distributed.device())
        return _measure(vae, x, context=context)


@contextmanager
def _small_tile(backbone: Backbone) -> Iterator[tuple[int, ...]]:
    """Yield the size of a small tile that takes as much memory per pixel as a large frame.

    Attention windows copy their keys and values, but only in a frame that exceeds one window. The
    number of copies hardly depends on a large window's size, so such a window shrinks meanwhile.
    """
    stride, window = backbone.stride.space, backbone.spatial_window
    if window is None or type(backbone).use_windows is Backbone.use_windows:
        yield (stride * max(-(-32 // stride), 2),) * 2
        return
    h, w = (min(side // stride, MEASURED_WINDOW) for side in window)
    backbone.use_windows((h * stride, w * stride))
    try:
        yield tuple(stride * (side + max(side // 2, 1)) for side in (h, w))
    finally:
        backbone.use_windows(window)


def _measure(vae: PredictiveVAE, x: Tensor, *, context: int) -> RoundTripMemory:
    frames, pixels = x.shape[2], math.prod(x.shape[3:])
    growth, streams = 0.0, is_streamed(vae, frames)
    whole = torch.nn.ModuleList([vae, *(one.to(x.device) for one in frozen_in(vae))])
    # In inference mode, composite operators such as attention would hide their temporary tensors.
    with torch.no_grad(), _ByOrigin(x, [*whole.parameters(), *whole.buffers()]) as live:
        past = round_trip(vae, x, None, streams=streams)[1]
        if streams:
            later = round_trip(vae, x[:, :, 1:], past, streams=True)[1]
            per_frame = (past_bytes(later) - past_bytes(past)) / (frames - 1)
            growth = 2 * per_frame * max(context - frames, 0)  # the old cache and the new one
    return RoundTripMemory(
        per_pixel=(live.of_pixels.peak + growth) / pixels, fixed=live.of_weights.peak
    )


class _Live:
    """The bytes of some storages, each counted for as long as it lives."""

    def __init__(self) -> None:
        self.sizes: dict[int, int] = {}
        self.peak = 0

    def follows(self, tensor: Tensor) -> bool:
        return tensor.untyped_storage()._cdata in self.sizes

    def follow(self, tensor: Tensor) -> None:
        if not self.follows(tensor):
            storage = tensor.untyped_storage()
            self.sizes[storage._cdata] = storage.nbytes()
            weakref.finalize(storage, self.sizes.pop, storage._cdata)
            self.peak = max(self.peak, sum(list(self.sizes.values())))


class _ByOrigin(TorchDispatchMode):  # type: ignore[no-untyped-call]
    """Follows the tensors that derive from the pixels separately from all others.

    On a small tile, copies of a large network's kernels outweigh its activations. Scaling them with
    the area would overstate the memory many times.
    """

    def __init__(self, x: Tensor, weights: Iterable[Tensor]) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self.of_pixels, self.of_weights = _Live(), _Live()
        self._weights = {weight.untyped_storage()._cdata for weight in weights}
        self.of_pixels.follow(x)

    def __torch_dispatch__(
        self,
        func: Callable[..., Any],
        types: Any,
        args: tuple[Any, ...] = (),
        kwargs: dict[str, Any] | None = None,
    ) -> Any:
        from_pixels = any(map(self.of_pixels.follows, _dense((args, kwargs))))
        out = func(*args, **(kwargs or {}))
        for tensor in _dense(out):
            if tensor.untyped_storage()._cdata not in self._weights:
                (self.of_pixels if from_pixels else self.of_weights).follow(tensor)
        return out


def _dense(tree: Any) -> list[Tensor]:
    """The tensors in ``tree`` that have a storage, which those in oneDNN's layout do not."""
    leaves = tree_leaves(tree)
    return [leaf for leaf in leaves if isinstance(leaf, Tensor) and leaf.layout == torch.strided]


# --- Choosing the cuts

MARGIN = 1.4
"""The ratio of real memory to tensor bytes, allowing for workspaces and fragmentation."""
BASE = 2**28
"""Bytes that libraries take once they compute, whatever the size of the frames."""
CODEC_BYTES = 150
"""Host bytes for each pixel of a frame, in the video codecs and the artefact watcher."""
SEARCH_BYTES = 400
"""Host bytes for each pixel that is searched for artefacts, once the network has finished."""
GENEROUS = 2**14
"""An upper bound on any known VAE's bytes per clip pixel. If this fits, nothing is measured."""
OVERLAP = 64
"""Pixels shared by tiles that only save memory; the seams of a CNN fade within this distance."""
GOOD_SIDE = 256
"""The smallest efficient tile side. Below it, overlaps take over half of the work, so chunks are
shortened first."""
BATCHED_PIXELS = {"cpu": 2**15, "cuda": 2**20}
"""Area up to which small tiles are batched. On a CPU, larger batches fall out of the caches."""
GPU_PASTS = 0.2
"""The share of free GPU memory for one chunk's causal caches of all tiles; two chunks' coexist."""


@dataclass(frozen=True, kw_only=True)
class Cuts:
    """How a video is cut for the network."""

    frames: int
    """The length of a clip, or of a stream's first chunk."""
    tiling: Tiling | None
    batch: int = 1
    """Tiles that are computed together."""


class ReconstructionMemory:
    """The memory that one VAE needs for one video, besides what the process holds already."""

    def __init__(self, vae: PredictiveVAE, frame: tuple[int, int], *, context: int) -> None:
        """``context`` is the number of frames that a Transformer looks back over."""
        self._vae, self._context = vae, context
        self._stride = vae.backbone.stride.space
        self._frame = frame[0] + -frame[0] % self._stride, frame[1] + -frame[1] % self._stride
        self._device = distributed.device().type
        self._measured: dict[int, RoundTripMemory] = {}

    def rebuilder(self, cuts: Cuts, room: int) -> Rebuilder:
        """The rebuilder whose memory :meth:`needed` describes."""
        return Rebuilder(
            self._vae,
            frames=cuts.frames,
            tiling=cuts.tiling,
            batch=cuts.batch,
            gpu_pasts=int(GPU_PASTS * room),
        )

    def fitted(self, wanted: Cuts, room: int, *, shorten: bool, tile: bool) -> Cuts:
        """The cuts nearest to ``wanted`` that fit into ``room`` bytes, or else the smallest ones.

        Shorter chunks are preferred to smaller tiles where they give the same result.

        Args:
            wanted: the preferred cuts if memory is plentiful.
            room: the available bytes on this process's device.
            shorten: whether chunks may be shorter.
            tile: whether tiles may be introduced or made smaller.
        """
        lengths = self._lengths(wanted.frames) if shorten else [wanted.frames]
        options = [replace(wanted, frames=length) for length in lengths]
        if tile:
            tilings = self._tilings(wanted.tiling)
            good = [one for one in tilings if min(one.shape) >= GOOD_SIDE]
            options += [Cuts(frames=n, tiling=one) for n in lengths for one in good]
            options += [Cuts(frames=lengths[-1], tiling=one) for one in tilings]
        found = next((cuts for cuts in options if self.fits(cuts, room)), None)
        if found is None:
            return min(options, key=lambda cuts: self.needed(cuts, room))
        most = max(BATCHED_PIXELS[self._device] // math.prod(self._tile(found)), 1)
        batch = min(most, tile_count(self._frame, found.tiling))
        while batch > 1 and not self.fits(replace(found, batch=batch), room):
            batch = batch * 3 // 4
        return replace(found, batch=batch)

    def fits(self, cuts: Cuts, room: int) -> bool:
        """Whether ``cuts`` need at most ``room`` bytes."""
        generous = RoundTripMemory(per_pixel=GENEROUS * max(cuts.frames, self._context), fixed=BASE)
        return self._total(cuts, generous, room) <= room or self.needed(cuts, room) <= room

    def needed(self, cuts: Cuts, room: int) -> int:
        """Peak bytes with ``cuts``. On a GPU, a share of ``room`` is set aside for tiles' pasts."""
        if cuts.frames not in self._measured:
            found = measure_round_trip(self._vae, cuts.frames, context=self._context)
            self._measured[cuts.frames] = found
        return self._total(cuts, self._measured[cuts.frames], room)

    def _total(self, cuts: Cuts, network: RoundTripMemory, room: int) -> int:
        (height, width), pixels = self._tile(cuts), math.prod(self._frame)
        tensors = network.fixed + network.per_pixel * cuts.batch * height * width
        count, others = tile_count(self._frame, cuts.tiling), float(BASE)
        if count > 1:  # a row of tiles in float32: its parts, joined, and faded into the last row
            tensors += 3 * 12 * cuts.frames * height * self._frame[1]
        if count > cuts.batch and is_streamed(self._vae, cuts.frames):
            others += 2 * (
                GPU_PASTS * room if self._device == "cuda" else long_video.MAX_PAST_BYTES
            )
        if self._device == "cuda":
            return int(MARGIN * tensors + others)
        others += (3 * 3 * cuts.frames + CODEC_BYTES) * pixels  # uint8: read, padded, reconstructed
        return int(max(MARGIN * tensors + others, BASE + SEARCH_BYTES * min(pixels, LARGEST)))

    def _tile(self, cuts: Cuts) -> tuple[int, int]:
        height, width = self._frame if cuts.tiling is None else cuts.tiling.shape
        return min(height, self._frame[0]), min(width, self._frame[1])

    def _lengths(self, frames: int) -> list[int]:
        """``frames`` and its halves, if the length of a chunk does not change the result."""
        backbone, lengths = self._vae.backbone, [frames]
        if not (backbone.streams or (backbone.causal and backbone.stride.time == 1)):
            return lengths
        while 1 < (half := next_length(self._vae, (lengths[-1] + 1) // 2)) < lengths[-1]:
            lengths.append(half)
        return lengths

    def _tilings(self, largest: Tiling | None) -> list[Tiling]:
        """Tilings that divide the frame evenly, the one with the least repeated work first."""
        stride, found = self._stride, set()
        limit = self._frame if largest is None else largest.shape
        for cells in {-(-OVERLAP // stride), -(-OVERLAP // 2 // stride), 1}:
            overlap = cells * stride
            counts = (_counts(side, 3 * overlap) for side in self._frame)
            for rows, columns in product(*counts):
                found.add(even_tiling(self._frame, (rows, columns), overlap, stride=stride))

        def work(tiling: Tiling) -> tuple[int, int, tuple[int, int]]:
            area = math.prod(self._tile(Cuts(frames=1, tiling=tiling)))
            return -tiling.overlap, tile_count(self._frame, tiling) * area, tiling.shape

        def is_allowed(tiling: Tiling) -> bool:
            height, width = self._tile(Cuts(frames=1, tiling=tiling))
            # Narrow overlaps are only for tiles that are too small for wide ones.
            is_wide = tiling.overlap >= OVERLAP or max(height, width) <= 8 * tiling.overlap
            return is_wide and height <= limit[0] and width <= limit[1]

        return sorted(filter(is_allowed, found), key=work)


def _counts(side: int, least_step: int) -> list[int]:
    """Numbers of tiles to try along one side: all small ones, then ever fewer."""
    most = max(side // least_step, 1)
    return sorted({min(round(1.12**power), most) for power in range(80)})
