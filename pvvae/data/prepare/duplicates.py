"""Finding videos that are copies of one another, or that share a stretch of frames.

Shared stretches, mirrored or not, are found from windows of three thumbnails, a third of a second
apart. Held-out videos have a window at every frame and at several speeds, so those of a training
video meet them wherever an excerpt begins. Two windows match only if they change alike, which tells
an excerpt from another take by a fixed camera.

Copied, resized or re-encoded files are found by their looks. A frame's look is its difference hash
(Krawetz, 2013): whether luminance rises from each of 9 x 8 fields to the next. The last of those 64
bits is left out, so that a look can be stored as a signed integer in JSON.
"""

import base64
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from pvvae.data.prepare.records import Identity, SourceRecord
from pvvae.data.video.video import Frames

# --- Shared stretches of frames

SIDE = 4
"""Rows and columns of a thumbnail."""
NEAR_LEVELS = 3.0
"""The largest RMS difference between two matching windows, in 8-bit luminance levels."""
MOTION = 1.0
"""The smallest RMS change within a window, in luminance levels, that counts as motion."""
RESIDUAL = 0.5
"""The largest difference in motion between matching windows, as a fraction of the motion."""
CLEAR, ENOUGH = 0.3, 3
"""A match is certain with ``ENOUGH`` windows, or with one whose residual is at most ``CLEAR``."""
SPEEDS = (1.0, 0.8, 1.2)
"""Playback speeds at which excerpts are sought. They cover changes among 24, 25 and 30 fps."""
MANY = 2000
"""With more held-out videos, only the first speed is tried. Ours: each speed repeats the work."""
NOISE = 1.0
"""Root mean square of the changes that strong compression causes."""
STILL = 2
"""Levels by which compression changes a video of a single picture. The shares above were chosen on
half of DROID's laboratories; ``tools/copy_detection.py`` measures them."""
AT_ONCE = 2**19
"""Held-out windows that are searched together: 200 MB."""

Windows = NDArray[np.float32]
"""(N, 3, SIDE, SIDE) levels of luminance."""


class Overlap(NamedTuple):
    """What a training video shares with a held-out one."""

    held_out: Identity
    share: float
    """The share of the shorter video's moving windows that match."""
    is_clear: bool
    """Whether the match is too good to be chance."""


def window_step(fps: float) -> int:
    """The number of frames between a window's thumbnails: about a third of a second."""
    return max(round((fps or 24) / 3), 1)


class Thumbnails:
    """Collects the thumbnails of a source while it is decoded."""

    def __init__(self, *, every: int) -> None:
        """One is kept of every ``every`` frames."""
        self.every, self._data = every, bytearray()

    def add(self, at: int, frame: Frames) -> None:
        """Store a thumbnail of frame ``at`` if one is due. None are stored after a gap."""
        if at == self.every * (len(self._data) // SIDE**2):
            small = Image.fromarray(frame).convert("L").resize((SIDE, SIDE), Image.Resampling.BOX)
            self._data += small.tobytes()

    def text(self) -> str:
        """The thumbnails in base64; empty if there is only one, which shows no motion."""
        return base64.b64encode(self._data).decode() if len(self._data) > SIDE**2 else ""


def overlaps(
    train: Callable[[], Iterable[SourceRecord]], held_out: Sequence[SourceRecord]
) -> dict[Identity, Overlap]:
    """The largest overlap of each training video that has one."""
    found: dict[Identity, Overlap] = {}
    speeds = SPEEDS if len(held_out) <= MANY else SPEEDS[:1]
    for batch in _batches(held_out, speeds):
        from scipy.spatial import KDTree  # takes a while, and images need none

        known = np.concatenate([windows for _, windows in batch])
        owners = np.repeat(np.arange(len(batch)), [len(windows) for _, windows in batch])
        tree = KDTree(known.reshape(len(known), -1))
        for record in train():
            if not len(own := _windows(record, _per_step(record))):
                continue
            both = np.concatenate([own, own[..., ::-1]])
            flat = both.reshape(len(both), -1)
            _, nearest = tree.query(flat, distance_upper_bound=NEAR_LEVELS * flat.shape[1] ** 0.5)
            near = np.flatnonzero(nearest < len(known))
            residuals = _change(both[near] - known[nearest[near]]) / _change(both[near])
            alike, clear = residuals <= RESIDUAL, owners[nearest[near[residuals <= CLEAR]]]
            places, videos = near[alike] % len(own), owners[nearest[near[alike]]]
            pairs = sorted(set(zip(videos.tolist(), places.tolist(), strict=True)))
            for owner, count in Counter(video for video, _ in pairs).items():
                other, windows = batch[owner]
                theirs = len(windows) / len(_steps(other, speeds)) / _per_step(other)
                share = count / _per_step(record) / min(len(own) / _per_step(record), theirs)
                if count == 1 and share < 1:
                    continue  # one window may match by chance
                if record.identity not in found or share > found[record.identity].share:
                    is_clear = count >= ENOUGH or owner in clear
                    found[record.identity] = Overlap(other.identity, share, is_clear)
    return found


def moves_alike(one: SourceRecord, other: SourceRecord) -> bool | None:
    """Whether two similar-looking sources also move alike, as copies do and retakes do not.

    None if too little moves, or was seen, to tell. Images and still videos have only their looks.
    """
    if not (one.thumbnails and other.thumbnails):
        return True if one.frames == other.frames == 1 else None
    sparse, dense = sorted((one, other), key=lambda record: -record.thumbnail_every)
    levels, known = _levels(sparse).astype(np.float32), _levels(dense).astype(np.float32)
    if max(np.ptp(levels, axis=0).max(), np.ptp(known, axis=0).max()) <= STILL:
        return True
    verdict: bool | None = False
    # A copy has the same frames, or the same duration at another rate.
    for stretch in {1.0, dense.frames / sparse.frames}:
        step = stretch * sparse.thumbnail_every / dense.thumbnail_every
        places = np.round(np.arange(len(levels)) * step).astype(int)
        theirs = known[places[places < len(known)]]
        own = levels[: len(theirs)]
        motion = max(_spread(own), _spread(theirs))
        residual = min(_spread(own - theirs), _spread(own[..., ::-1] - theirs))
        if motion >= MOTION and residual <= CLEAR * motion:
            return True
        if residual <= NOISE:
            verdict = None
    return verdict


def _spread(levels: NDArray[np.float32]) -> float:
    """Root mean square of the thumbnails' deviations from their mean over time."""
    return float(np.sqrt(levels.var(axis=0).mean()))


def _batches(
    records: Iterable[SourceRecord], speeds: Sequence[float]
) -> Iterator[Sequence[tuple[SourceRecord, Windows]]]:
    batch, size = [], 0
    for record in records:
        windows = np.concatenate([_windows(record, step) for step in _steps(record, speeds)])
        if len(windows):
            batch.append((record, windows))
            size += len(windows)
        if size >= AT_ONCE:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


def _per_step(record: SourceRecord) -> int:
    """The stride between a window's entries, counted in this record's stored thumbnails."""
    return max(window_step(record.fps) // max(record.thumbnail_every, 1), 1)


def _steps(record: SourceRecord, speeds: Sequence[float]) -> list[int]:
    return sorted({max(round(speed * _per_step(record)), 1) for speed in speeds})


def _levels(record: SourceRecord) -> NDArray[np.uint8]:
    return np.frombuffer(base64.b64decode(record.thumbnails), np.uint8).reshape(-1, SIDE, SIDE)


def _windows(record: SourceRecord, step: int) -> Windows:
    """The windows in which something moves, of thumbnails that are ``step`` apart."""
    levels = _levels(record)
    starts = np.arange(max(len(levels) - 2 * step, 0))
    windows = levels[starts[:, None] + step * np.arange(3)].astype(np.float32)
    moving: Windows = windows[_change(windows) >= MOTION]
    return moving


def _change(windows: Windows) -> NDArray[np.float32]:
    change: NDArray[np.float32] = np.sqrt(np.square(np.diff(windows, axis=1)).mean(axis=(1, 2, 3)))
    return change


# --- Perceptual hashes

FLAT = 8
"""The luminance range that a frame needs to be hashed. Ours: black frames are all alike."""
NEAR_BITS = 6
"""The largest mean Hamming distance of matching hashes. Ours: encoding three sample videos with 120
rows at CRF 35 changes 2 of them, 6 at most; frames of different videos differ in 22 or more."""
BANDS = 4
"""The number of bands in a hash. Only hashes that agree in a whole band are compared."""
COMPARED = 16
"""How many similar sources are compared by motion. Ours: a fixed camera may have thousands."""

Looks = tuple[int, ...]
"""Perceptual hashes of a source's first, middle and last clip; 0 for a flat frame."""


def look(frame: Frames) -> int:
    """The perceptual (difference) hash of a frame (H, W, 3); 0 if the frame is flat."""
    small = Image.fromarray(frame).convert("L").resize((9, 8), Image.Resampling.BOX)
    levels = np.asarray(small, np.int16)
    if np.ptp(levels) < FLAT:
        return 0
    return int.from_bytes(np.packbits(levels[:, 1:] > levels[:, :-1]).tobytes(), "big") >> 1


def mirrored(look: int) -> int:
    """The hash of the mirrored frame, exact unless adjacent cells tie in luminance; 0 stays 0."""
    if not look:
        return 0
    rises = np.unpackbits(np.frombuffer((look << 1).to_bytes(8, "big"), np.uint8)).reshape(8, 8)
    falls = np.packbits((rises[:, ::-1] == 0) & rises.any(axis=1, keepdims=True))  # bars stay flat
    return int.from_bytes(falls.tobytes(), "big") >> 1


def ends_and_middle(looks: Sequence[int]) -> Looks:
    """Select the first, middle and last perceptual hash; fewer if there are fewer clips."""
    places = {0, len(looks) // 2, len(looks) - 1} if looks else ()
    return tuple(looks[i] for i in sorted(places))


class KnownLooks:
    """An index of sources by perceptual hash. A source with only flat frames never matches."""

    def __init__(self) -> None:
        """Start with an empty index."""
        self._sources: dict[tuple[int, int, int], list[tuple[str, Looks]]] = {}

    def add(self, name: str, looks: Looks) -> None:
        """Add a source to the index."""
        for key in _keys(looks):
            self._sources.setdefault(key, []).append((name, looks))

    def like(self, looks: Looks) -> list[str]:
        """The names of up to ``COMPARED`` sources whose hashes are close to ``looks``."""
        found: dict[str, None] = {}
        for name, other in (one for key in _keys(looks) for one in self._sources.get(key, ())):
            if name not in found and _near(looks, other):
                found[name] = None
                if len(found) == COMPARED:
                    break
        return list(found)


def alike(
    looks: Iterable[tuple[str, Looks]], records: Mapping[str, SourceRecord] | None = None
) -> list[tuple[str, ...]]:
    """Group the names of sources with similar perceptual hashes, in input order.

    Those whose ``records`` show different motion stay apart.
    """
    seen = records or {}

    def differ(one: str, other: str) -> bool:
        return one in seen and other in seen and moves_alike(seen[one], seen[other]) is False

    known = KnownLooks()
    groups: dict[str, list[str]] = {}
    of: dict[str, str] = {}
    for name, own in looks:
        first = next((other for other in known.like(own) if not differ(name, other)), None)
        if first is not None:
            of[name] = of.get(first, first)
            groups.setdefault(of[name], [of[name]]).append(name)
        known.add(name, own)
    return [tuple(names) for names in groups.values()]


def _keys(looks: Looks) -> list[tuple[int, int, int]]:
    """A source's index keys: (hash position, band, bits) for each non-zero band of its hashes.

    Black bars have none, or each video with bars would be compared with all others.
    """
    return [
        (i, band, part)
        for i, look in enumerate(looks)
        for band in range(BANDS)
        if (part := look >> 16 * band & 0xFFFF)
    ]


def _near(one: Looks, other: Looks) -> bool:
    differ = sum((a ^ b).bit_count() for a, b in zip(one, other, strict=False))
    return len(one) == len(other) and differ <= NEAR_BITS * len(one)
