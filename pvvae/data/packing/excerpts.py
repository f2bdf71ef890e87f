"""Videos that share a stretch of frames, also mirrored, found by how their thumbnails change.

A window is three thumbnails, a third of a second apart. Held-out videos have one at every frame,
so those of a training video meet them wherever an excerpt begins. Two windows match only if they
change alike, which tells an excerpt from another recording by the same fixed camera.
"""

import base64
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.packing.records import Identity, SourceRecord
from pvvae.data.video.video import Frames

SIDE = 4
"""Rows and columns of a thumbnail."""
NEAR = 3.0
"""Root mean square of the levels by which matching windows may differ."""
MOTION = 1.0
"""Root mean square of the changes within a window, below which it shows too little to be told."""
RESIDUAL = 0.3
"""Share of those changes by which the other window's may differ. Ours, with the two above: of 40
excerpts of DROID videos, halved and re-encoded, 39 are found; of 120 other episodes of the same
days, none is taken for a copy."""
AT_ONCE = 2**19
"""Held-out windows that are searched together: 200 MB."""

Windows = NDArray[np.float32]
"""(N, 3, SIDE, SIDE) levels of luminance."""


class Overlap(NamedTuple):
    """What a training video shares with a held-out one."""

    held_out: Identity
    share: float
    """Of the moving windows of the shorter of the two."""


def window_step(fps: float) -> int:
    """Frames from one thumbnail of a window to the next."""
    return max(round((fps or 24) / 3), 1)


class Thumbnails:
    """Collects the thumbnails of a source while it is decoded."""

    def __init__(self, *, every: int) -> None:
        """One is kept of every ``every`` frames."""
        self.every, self._data = every, bytearray()

    def add(self, at: int, frame: Frames) -> None:
        """See frame number ``at``. Nothing is kept after a gap."""
        if at == self.every * (len(self._data) // SIDE**2):
            small = Image.fromarray(frame).convert("L").resize((SIDE, SIDE), Image.Resampling.BOX)
            self._data += small.tobytes()

    def text(self) -> str:
        """All of them, for a record; empty if they are too few for a window."""
        return base64.b64encode(self._data).decode() if len(self._data) >= 3 * SIDE**2 else ""


def overlaps(
    train: Callable[[], Iterable[SourceRecord]], held_out: Iterable[SourceRecord]
) -> dict[Identity, Overlap]:
    """The largest overlap of each training video that has one."""
    found: dict[Identity, Overlap] = {}
    for batch in _batches(held_out):
        from scipy.spatial import KDTree  # takes a while, and images need none

        known = np.concatenate([windows for _, windows in batch])
        owners = np.repeat(np.arange(len(batch)), [len(windows) for _, windows in batch])
        tree = KDTree(known.reshape(len(known), -1))
        for record in train():
            if not len(own := _windows(record)):
                continue
            both = np.concatenate([own, own[..., ::-1]])
            flat = both.reshape(len(both), -1)
            _, nearest = tree.query(flat, distance_upper_bound=NEAR * flat.shape[1] ** 0.5)
            near = np.flatnonzero(nearest < len(known))
            alike = _change(both[near] - known[nearest[near]]) <= RESIDUAL * _change(both[near])
            for owner, count in Counter(owners[nearest[near[alike]]].tolist()).items():
                other, windows = batch[owner]
                shorter = min(len(own) / _per_step(record), len(windows) / _per_step(other))
                share = count / _per_step(record) / shorter
                if count == 1 and share < 1:
                    continue  # one window may match by chance
                if record.identity not in found or share > found[record.identity].share:
                    found[record.identity] = Overlap(other.identity, share)
    return found


def _batches(records: Iterable[SourceRecord]) -> Iterator[Sequence[tuple[SourceRecord, Windows]]]:
    batch, size = [], 0
    for record in records:
        if len(windows := _windows(record)):
            batch.append((record, windows))
            size += len(windows)
        if size >= AT_ONCE:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


def _per_step(record: SourceRecord) -> int:
    """Thumbnails from one of a window to the next."""
    return max(window_step(record.fps) // max(record.thumbnail_every, 1), 1)


def _windows(record: SourceRecord) -> Windows:
    """The windows in which something moves."""
    levels = np.frombuffer(base64.b64decode(record.thumbnails), np.uint8).reshape(-1, SIDE, SIDE)
    step = _per_step(record)
    starts = np.arange(max(len(levels) - 2 * step, 0))
    windows = levels[starts[:, None] + step * np.arange(3)].astype(np.float32)
    moving: Windows = windows[_change(windows) >= MOTION]
    return moving


def _change(windows: Windows) -> NDArray[np.float32]:
    change: NDArray[np.float32] = np.sqrt(np.square(np.diff(windows, axis=1)).mean(axis=(1, 2, 3)))
    return change
