"""Finding the artefacts of a video of any length and size while its frames pass by."""

from array import array
from collections.abc import Sequence

import cv2
import numpy as np

from pvvae import seeding
from pvvae.artefacts.edges import Span
from pvvae.artefacts.findings import ClipArtefacts
from pvvae.artefacts.residual import unexplained
from pvvae.artefacts.spatial import SMALLEST, spatial_artefacts
from pvvae.artefacts.stills import flat_pattern, shimmer
from pvvae.artefacts.temporal import COLUMNS, Course, temporal_artefacts
from pvvae.metrics.per_frame import GROUP
from pvvae.metrics.periodicity import Floats, Frames

CELL = 16
"""The spatial stride that is assumed if the VAE is unknown: the paper's (section 3.1)."""
KEPT = ((128 * 128, 16), (512 * 512, 8))
"""Pairs of (most pixels in a frame, frames kept for the spatial search). Larger frames get 4."""
PATCH, PATCH_FRAMES = 32, 49
"""The side of the patches (up to nine), and the leading frames, used to find flicker under blur."""
LARGEST = 2**21
"""The maximum number of pixels searched per frame, enough for 1920 x 1080. Larger frames are
cropped at the right and the bottom."""


class ArtefactWatcher:
    """Detects artefacts in a video whose source and reconstructed frames are added in order.

    It keeps ten statistics of every frame, and a fixed number of whole frames. Those are a seeded
    sample of the whole video, with one frame for each position in a cycle.
    """

    def __init__(
        self,
        *,
        group: int = GROUP,
        cell: int = CELL,
        tile_rows: Sequence[Span] = (),
        tile_columns: Sequence[Span] = (),
        independent_chunks: bool = False,
    ) -> None:
        """All arguments are optional: periods and hard seams are also found without them.

        Args:
            group: the VAE's stride in time.
            cell: the VAE's stride in space.
            tile_rows, tile_columns: (start, stop) of each tile along that axis, in pixels.
            independent_chunks: whether each chunk was encoded as a clip of its own, rather than as
                the continuation of a stream.
        """
        self._group, self._cell, self._independent = group, cell, independent_chunks
        self._tile_rows, self._tile_columns = tile_rows, tile_columns
        self._table, self._starts = array("d"), array("q")
        self._kept: list[Frames] = []
        self._patches: list[Frames] = []
        self._before: tuple[Frames, np.ndarray] | None = None
        self._draws = seeding.numpy_generator(0, "artefact frames")

    @property
    def frames(self) -> int:
        """Number of frames so far."""
        return len(self._table) // COLUMNS

    def add(self, source: Frames, recon: Frames, *, new_chunk: bool = False) -> None:
        """Take the next frames, uint8 (T, H, W, 3). ``new_chunk`` says that a chunk begins here.

        Raises:
            ValueError: if the two differ in shape, or from the earlier frames in size.
        """
        size = source.shape[1:] if self._before is None else self._before[0].shape
        if source.shape != recon.shape or source.shape[1:] != size or size[2:] != (3,):
            raise ValueError(
                f"frames must be (T, H, W, 3) of one size, got {source.shape} and {recon.shape}"
            )
        if new_chunk and self.frames:
            self._starts.append(self.frames)
        for x, y in zip(source, recon, strict=True):
            self._keep(x, y)
            self._measure(np.array(x, order="C"), np.ascontiguousarray(y))

    @property
    def course(self) -> Course:
        """The per-frame statistics of the video so far."""
        return Course(np.array(self._table).reshape(-1, COLUMNS))

    @property
    def sample(self) -> tuple[Frames, Frames]:
        """The kept frames of the source and of the reconstruction."""
        source, recon = np.stack(self._kept, axis=1)
        return source, recon

    def result(self) -> ClipArtefacts:
        """The artefacts of the frames so far."""
        if not self.frames:
            return ClipArtefacts()
        (source, recon), course = self.sample, self.course
        result = spatial_artefacts(
            source,
            recon,
            cell=self._cell,
            tile_columns=self._tile_columns,
            tile_rows=self._tile_rows,
        )
        is_still = not course.motion.any()
        if is_still and (source[0] == source[0, 0, 0]).all():
            flat = flat_pattern(source, recon, result.findings)
            result.findings = []  # the pattern has been named
            result.add(flat)
        elif is_still and self.frames > 1:
            result.add(shimmer(source, recon))
        result.add(self.over_time())
        return result

    def over_time(self) -> ClipArtefacts:
        """Find only temporal artefacts: flicker, first-frame colour shift and temporal seams."""
        return temporal_artefacts(
            self.course,
            group=self._group,
            unexplained=self._unexplained(),
            chunk_starts=self._starts,
            independent_chunks=self._independent,
        )

    def _keep(self, x: Frames, y: Frames) -> None:
        height, width, _ = x.shape
        count = next((count for pixels, count in KEPT if height * width <= pixels), 4)
        cycles, position = divmod(self.frames, count)
        if not cycles or self._draws.integers(cycles + 1) == 0:  # reservoir sampling
            scale = min(np.sqrt(LARGEST / (height * width)), 1.0)
            part = slice(round(height * scale)), slice(round(width * scale))
            self._kept[position : position + 1] = [np.stack([x[part], y[part]])]
        if self.frames < PATCH_FRAMES and min(height, width) >= SMALLEST:
            tops, lefts = (_spread(side) for side in (height, width))
            places = [(slice(i, i + PATCH), slice(j, j + PATCH)) for i in tops for j in lefts]
            self._patches.append(np.array([[one[place] for place in places] for one in (x, y)]))

    def _measure(self, x: Frames, y: Frames) -> None:
        error = np.subtract(y, x, dtype=np.int16)
        before, error_before = self._before or (x, error)
        squares = (
            cv2.norm(error, cv2.NORM_L2SQR),
            cv2.norm(x[:, 1:], x[:, :-1], cv2.NORM_L2SQR) if x.shape[1] > 1 else 0.0,
            cv2.norm(x, before, cv2.NORM_L2SQR),
            cv2.norm(error, error_before, cv2.NORM_L2SQR),
        )
        self._table.extend([*cv2.mean(x)[:3], *cv2.mean(error)[:3], *(s / x.size for s in squares)])
        self._before = x, error

    def _unexplained(self) -> Floats | None:
        """(N, 1) mean square of the error in the patches, beyond blur in space and time."""
        if len(self._patches) < 5:
            return None
        grey = np.stack(self._patches) @ np.full(3, 1 / 3, np.float32)  # (N, 2, patches, h, w)
        source, recon = np.ascontiguousarray(grey.transpose(1, 3, 4, 0, 2))
        height, width, frames, _ = source.shape
        neighbours = [
            source[:, :, np.clip(np.arange(frames) + step, 0, frames - 1)] for step in (-1, 1)
        ]
        x, y, *others = (one.reshape(height, width, -1) for one in (source, recon, *neighbours))
        error = unexplained(x, y, others=others).reshape(source.shape)[3:-3, 3:-3]
        return np.asarray(np.square(error).mean(axis=(0, 1, 3))[:, None], np.float64)


def _spread(side: int) -> list[int]:
    """The start positions of up to three evenly spaced patches along an axis of ``side`` pixels."""
    count = int(np.clip(side // PATCH, 1, 3))
    return [max((2 * i + 1) * side // (2 * count) - PATCH // 2, 0) for i in range(count)]


def watched(
    source: Frames, recon: Frames, *, group: int = GROUP, cell: int = CELL
) -> ArtefactWatcher:
    """Create an :class:`ArtefactWatcher`, and add a whole clip and its reconstruction to it."""
    watcher = ArtefactWatcher(group=group, cell=cell)
    watcher.add(source, recon)
    return watcher
