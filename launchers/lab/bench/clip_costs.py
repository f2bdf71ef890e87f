"""The CPU time of a training clip, beside that of release 0.6.0 (commit 73809de2).

That release's encoding and reading are still in the product, for the data and runs that it began.
"""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from launchers.lab.bench.ratio import Ratio
from pvvae.data.loader import ClipReader
from pvvae.data.schedule import Bucket, FittingSamples, Samples
from pvvae.data.shards.index import ShardIndex
from pvvae.workflows.prepare.pack import pack

SIZES = {"base": (128, 256), "full": (256, 512)}
"""The sides of each size's video buckets. A pipeline stores its videos at the larger one."""
CLIP_FRAMES = 17
CLIPS_PER_SAMPLE = 4
"""Clips whose mean time is one sample. Ours: they start at different distances from a key frame."""


def clip_costs(video: Path, folder: Path, *, blocks: int) -> list[dict[str, Any]]:
    """A row for each bucket, and for each way to store ``video``; shards are made in ``folder``.

    ``ratio`` is ``now_ms / before_ms``. ``levels`` is the mean absolute difference, of 255, between
    both ways of reading the same shards. Where the shards differ too, ``levels_of_encodings`` is
    that between the clips that were timed, which includes the noise of two compressions.
    """
    rows = []
    for size, sides in SIZES.items():
        old, new = folder / f"{size}-old", folder / size
        for out in (old, new):
            pack(video, out, short_side=max(sides), store="video", fast_decode=out is new)
        kinds = {"prepared": new, "prepared by 0.6.0": old}
        for side in sides:
            found = _compared(old, list(kinds.values()), side=side, blocks=blocks)
            rows += [
                {"name": f"{size}, {side} pixels, {kind}", **row}
                for kind, row in zip(kinds, found, strict=True)
            ]
    files = folder / "files"
    pack(video, files, store="file", min_side=0, check="headers")
    for side in SIZES["full"]:
        if side <= min(ShardIndex.open(files).column(name)[0] for name in ("height", "width")):
            (row,) = _compared(files, [files], side=side, blocks=blocks)
            rows.append({"name": f"full, {side} pixels, original file", **row})
    return rows


class _TimedReader:
    """Reads clips as a data worker does, from the tar file to their place in a batch."""

    def __init__(self, shards: Path, *, side: int, planar: bool) -> None:
        samples = FittingSamples(Samples([ShardIndex.open(shards)]), seed=0)
        self._reader = ClipReader(
            samples,
            seed=0,
            stride=1,
            fps=None,
            min_scale=1.0,
            flip=0.5,
            resize="pillow",
            planar=planar,
        )
        self._bucket = Bucket(frames=CLIP_FRAMES, height=side, width=side, batch=1)
        self._out = np.empty((CLIP_FRAMES, side, side, 3), np.uint8)
        self.seconds: list[float] = []

    def read(self, position: int) -> None:
        began = time.process_time()
        self._reader.read(position % len(self._reader.samples), position, self._bucket, self._out)
        self.seconds.append(time.process_time() - began)

    def levels_from(self, other: "_TimedReader") -> float:
        return cv2.norm(self._out.ravel(), other._out.ravel(), cv2.NORM_L1) / self._out.size


def _compared(
    old: Path, folders: Sequence[Path], *, side: int, blocks: int
) -> list[dict[str, Any]]:
    """Today's reading of each of ``folders`` beside the release's of ``old``, clip by clip."""
    before = {shards: _TimedReader(shards, side=side, planar=False) for shards in folders}
    now = {shards: _TimedReader(shards, side=side, planar=True) for shards in folders}
    readers, levels = [*before.values(), *now.values()], []
    for position in range(1 + blocks * CLIPS_PER_SAMPLE):  # the first clip warms up
        for reader in readers[:: 1 if position % 2 else -1]:
            reader.read(position)
        levels.append([[now[one].levels_from(before[of]) for of in (one, old)] for one in folders])
    rows = []
    for shards, (same, across) in zip(folders, np.mean(levels, axis=0).tolist(), strict=True):
        ratio = Ratio.of(before[old].seconds[1:], now[shards].seconds[1:], block=CLIPS_PER_SAMPLE)
        rows.append(
            {
                "before_ms": 1000 * ratio.first,
                "now_ms": 1000 * ratio.second,
                "ratio": ratio.value,
                "quartiles": ratio.quartiles,
                "levels": same,
                "levels_of_encodings": None if shards == old else across,
            }
        )
    return rows
