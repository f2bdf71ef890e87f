"""Which sources a pack's limits on size and length cost, and which limits would take them."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from pvvae.data.packing.records import SourceRecord
from pvvae.data.packing.settings import PackSettings

GROUP = 4
"""Frames that a latent stands for in time: clips that can be trained on have 1 + a multiple."""


@dataclass(frozen=True)
class Losses:
    """What limits did to the sources of a folder."""

    total: int
    small: tuple[int, ...]
    """Shorter side of each source that was too small."""
    shots: tuple[tuple[int, float], ...]
    """Longest shot, and frames a second, of each source that was too short or cut too often."""
    enlarged: tuple[int, ...]
    """Shorter side of each source that is smaller than its clips."""

    @classmethod
    def of(cls, records: Iterable[SourceRecord], settings: PackSettings) -> "Losses":
        """Look through records once."""
        total, small, shots, enlarged = 0, [], [], []
        for record in records:
            total += 1
            side = min(record.height, record.width)
            if record.is_enlarged:
                enlarged.append(side)
            elif not record.clips and 0 < side < settings.smallest_side:
                small.append(side)
            elif not record.clips and record.frames:
                edges = pairwise([0, *record.cuts, record.frames])
                shots.append((max(end - begin for begin, end in edges), record.fps))
        return cls(total, tuple(small), tuple(shots), tuple(enlarged))

    def advice(self, settings: PackSettings) -> tuple[str, ...]:
        """How many sources each limit cost, and which one would have taken them."""
        lines = []
        if self.small:
            lines.append(
                f"{len(self.small)} of {self.total} have less than {settings.smallest_side} pixels "
                f"on the shorter side: --min-side {min(self.small)} takes them"
                + (", enlarged" if settings.enlarge else "")
            )
        if fewer := fewer_frames(self.shots, settings):
            lines.append(f"{len(self.shots)} of {self.total} have too few frames in a row: {fewer}")
        return tuple(lines)

    def enlargement(self, folder: Path, settings: PackSettings) -> str:
        """How many sources were enlarged, and what leaves them out; empty for none."""
        if not self.enlarged:
            return ""
        return (
            f"{folder}: {len(self.enlarged)} of {self.total} were enlarged to "
            f"{settings.short_side} pixels on the shorter side, the smallest from "
            f"{min(self.enlarged)}; --min-side {settings.short_side} leaves them out"
        )


def fewer_frames(shots: Sequence[tuple[int, float]], settings: PackSettings) -> str:
    """The length of clips that shots would give which are too short now; empty if there is none.

    Args:
        shots: frames, and frames a second, of each.
        settings: those that they are too short for.
    """
    kept = [math.ceil(n / (settings.stride * settings.thinning(fps))) for n, fps in shots]
    usable = [frames - (frames - 1) % GROUP for frames in kept if frames > GROUP]
    return f"--frames {min(usable)} takes {len(usable)} of them" if usable else ""
