"""Near-duplicates, found by perceptual hash: copied, resized or re-encoded files.

A frame's look is its difference hash (Krawetz, 2013): whether luminance rises from each of 9 x 8
fields to the next. Of those 64 bits the last is left out, so that a look is a number of any JSON.
"""

from collections.abc import Iterable, Mapping, Sequence

import numpy as np
from PIL import Image

from pvvae.data.packing.excerpts import moves_alike
from pvvae.data.packing.records import SourceRecord
from pvvae.data.video.video import Frames

FLAT = 8
"""Levels of luminance that a frame has to span to have a look. Ours: black frames are all alike."""
NEAR_BITS = 6
"""Bits that looks of one frame may differ in, on average. Ours: encoding three sample videos with
120 rows at CRF 35 changes 2 of them, 6 at most; frames of different videos differ in 22 or more."""
BANDS = 4
"""Parts of a look that candidates are found by: alike are those with an equal one."""
COMPARED = 16
"""Sources of one look whose motion is compared. Ours: a fixed camera may have thousands."""

Looks = tuple[int, ...]
"""Looks of a source: of its first clip, one in the middle, and the last; 0 for a flat frame."""


def look(frame: Frames) -> int:
    """The look of a frame (H, W, 3); 0 if it is flat."""
    small = Image.fromarray(frame).convert("L").resize((9, 8), Image.Resampling.BOX)
    levels = np.asarray(small, np.int16)
    if np.ptp(levels) < FLAT:
        return 0
    return int.from_bytes(np.packbits(levels[:, 1:] > levels[:, :-1]).tobytes(), "big") >> 1


def mirrored(look: int) -> int:
    """The look of a frame's mirror image, but for fields of equal luminance; 0 stays."""
    if not look:
        return 0
    rises = np.unpackbits(np.frombuffer((look << 1).to_bytes(8, "big"), np.uint8)).reshape(8, 8)
    falls = np.packbits((rises[:, ::-1] == 0) & rises.any(axis=1, keepdims=True))  # bars stay flat
    return int.from_bytes(falls.tobytes(), "big") >> 1


def ends_and_middle(looks: Sequence[int]) -> Looks:
    """The three looks that a source is known by; fewer if it has fewer clips."""
    places = {0, len(looks) // 2, len(looks) - 1} if looks else ()
    return tuple(looks[i] for i in sorted(places))


class KnownLooks:
    """Sources that are found by how they look; those of flat frames alone never are."""

    def __init__(self) -> None:
        """None is known yet."""
        self._sources: dict[tuple[int, int, int], list[tuple[str, Looks]]] = {}

    def add(self, name: str, looks: Looks) -> None:
        """Know one more source."""
        for key in _keys(looks):
            self._sources.setdefault(key, []).append((name, looks))

    def like(self, looks: Looks) -> list[str]:
        """Names of the first sources that look the same."""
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
    """Names of sources that look the same, together, in the order that they came in.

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
    """What a source is found by: parts of its looks, and their places.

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
