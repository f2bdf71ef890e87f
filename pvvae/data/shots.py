"""Shots: runs of stored samples that continue each other, and the overlapping clips in them.

Preparation cuts a shot into arrays of one clip each, or into videos of limited length. A clip that
may start at any frame must therefore be read from several samples.
"""

from collections.abc import Callable

import numpy as np
from numpy.typing import NDArray

from pvvae.data.shards.decoding import read_joined
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.conversion import Looked, everything
from pvvae.data.video.video import Frames
from pvvae.data.windows import numbered


def overlapping_counts(
    lengths: NDArray[np.int64], *, spans: NDArray[np.int64] | int, step: int
) -> NDArray[np.int64]:
    """The number of clips of ``spans`` frames that start ``step`` frames apart in each shot.

    A shot of unknown length, which is given as 0, counts as one clip.
    """
    counts: NDArray[np.int64] = np.maximum(lengths - spans, 0) // step + 1
    return counts


class Shots:
    """The samples of an index, grouped into stretches of one video without a cut or a gap."""

    def __init__(self, index: ShardIndex, continues: NDArray[np.bool_] | None = None) -> None:
        """``continues`` marks each sample that directly follows the one before it in the index.

        Without it, every sample is a shot of its own.
        """
        self.index = index
        begins = np.ones(len(index), np.bool_) if continues is None else ~continues
        self._bounds = np.append(np.flatnonzero(begins), len(index))
        """The first sample of each shot, followed by the number of samples."""
        self._offsets = np.append(0, np.cumsum(index.column("frames").clip(1)))
        """The frames that are stored before each sample, followed by the number of all frames."""

    def __len__(self) -> int:
        return len(self._bounds) - 1

    def samples_with(self, i: int) -> range:
        """All samples of the shot to which sample ``i`` belongs."""
        shot = int(np.searchsorted(self._bounds, i, side="right")) - 1
        return range(self._bounds[shot], self._bounds[shot + 1])

    def clips(
        self, usable: NDArray[np.int64], *, step: int, frames: int, stride: int, fps: float | None
    ) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
        """List the clips that start every ``step`` frames, in shots whose first sample is usable.

        Returns:
            The sample (N,) in which each clip starts, and its window (N, 3). A window holds the
            clip's first frame in its shot, its number there, and the shot's number of clips.
        """
        shots = np.flatnonzero(np.isin(self._bounds[:-1], usable))
        first, after = self._bounds[shots], self._bounds[shots + 1]
        steps = stride if fps is None else np.maximum(self.index.column("fps")[first] / fps, 1)
        spans = np.asarray(np.rint((frames - 1) * steps) + 1, np.int64)
        lengths = self._offsets[after] - self._offsets[first]
        counts = overlapping_counts(lengths, spans=spans, step=step)
        numbers = numbered(counts)
        starts = np.repeat(self._offsets[first], counts) + numbers * step
        chosen = np.searchsorted(self._offsets, starts, side="right") - 1
        return chosen, np.stack([numbers * step, numbers, np.repeat(counts, counts)], axis=1)

    def read(
        self,
        i: int,
        *,
        frames: int,
        stride: int,
        fps: float | None,
        choose: Callable[[int], int],
        looked: Looked = everything,
    ) -> Frames:
        """Read a clip from the shot of sample ``i``; ``choose`` picks its start in that shot.

        The other arguments and the errors are those of ``read_clip``.
        """
        return read_joined(
            self.index,
            self.samples_with(i),
            frames=frames,
            stride=stride,
            fps=fps,
            choose=choose,
            looked=looked,
        )
