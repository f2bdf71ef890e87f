"""Choosing the chunks, tiles and batches with which a reconstruction fits into memory."""

import math
from dataclasses import dataclass, replace
from itertools import product

from pvvae import distributed
from pvvae.autoencoder import long_video
from pvvae.autoencoder.long_video import Rebuilder, is_streamed, next_length
from pvvae.autoencoder.tiling import Tiling, even_tiling, tile_count
from pvvae.metrics.artefacts.watcher import LARGEST
from pvvae.model import PredictiveVAE
from pvvae.planning.round_trip_memory import RoundTripMemory, measure_round_trip

MARGIN = 1.4
"""Memory per byte of tensors. Kernels' workspaces and the allocator's gaps are not tensors."""
BASE = 2**28
"""Bytes that libraries take once they compute, whatever the size of the frames."""
CODEC_BYTES = 150
"""Host bytes for each pixel of a frame, in the video codecs and the artefact watcher."""
SEARCH_BYTES = 400
"""Host bytes for each pixel that is searched for artefacts, once the network has finished."""
GENEROUS = 2**14
"""Bytes for each pixel of a clip that no known VAE needs. If they fit, nothing is measured."""
OVERLAP = 64
"""Pixels shared by tiles that only save memory; the seams of a CNN fade within this distance."""
GOOD_SIDE = 256
"""Smaller tiles spend over half of their work on overlaps, so chunks are shortened first."""
BATCHED_PIXELS = {"cpu": 2**15, "cuda": 2**20}
"""Area up to which small tiles are batched. On a CPU, larger batches fall out of the caches."""
GPU_PASTS = 0.2
"""Share of a GPU's room for one chunk's pasts of all tiles. Two chunks have some at a time."""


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
            wanted: what is best if memory is plentiful.
            room: bytes of this process's device.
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
            others += 2 * (GPU_PASTS * room if self._device == "cuda" else long_video.IN_MEMORY)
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
