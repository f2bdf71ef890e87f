"""The printed summary of a packed folder: clips, rejects and their reasons."""

import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from humanize import naturalsize

from pvvae.data.prepare.records import Identity, SourceRecord, read_units
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source
from pvvae.data.shards.index import RECORDS
from pvvae.data.shards.samples import Reject, Shard
from pvvae.data.video.flaws import Flaws, flaw_lines
from pvvae.errors import quoted

GROUP = 4
"""The VAE's temporal stride: a training clip has one frame plus a multiple of this."""


@dataclass(frozen=True)
class LimitEffects:
    """The sources of a folder that were too small or too short, or were enlarged."""

    total: int
    small: tuple[int, ...]
    """Shorter side of each source that was too small."""
    shots: tuple[tuple[int, float], ...]
    """Longest shot, and frames a second, of each source that was too short or cut too often."""
    enlarged: tuple[int, ...]
    """Shorter side of each source that is smaller than its clips."""

    @classmethod
    def of(cls, records: Iterable[SourceRecord], settings: PackSettings) -> LimitEffects:
        """Collect the effects of the limits in a single pass over the records."""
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
        """Messages on how many sources each limit rejected, with a value that accepts them."""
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
        """A note on how many sources were enlarged and how to exclude them; empty if none."""
        if not self.enlarged:
            return ""
        return (
            f"{folder}: {len(self.enlarged)} of {self.total} were enlarged to "
            f"{settings.short_side} pixels on the shorter side, the smallest from "
            f"{min(self.enlarged)}; --min-side {settings.short_side} leaves them out"
        )


def fewer_frames(shots: Sequence[tuple[int, float]], settings: PackSettings) -> str:
    """Advice on a smaller ``--frames`` that would accept these shots; empty if there is none.

    Args:
        shots: the length and the frame rate of each shot.
        settings: the settings for which they are too short.
    """
    kept = [math.ceil(n / (settings.stride * settings.thinning(fps))) for n, fps in shots]
    usable = [frames - (frames - 1) % GROUP for frames in kept if frames > GROUP]
    return f"--frames {min(usable)} takes {len(usable)} of them" if usable else ""


SHOWN = 20
"""The most lines printed of each kind. Ours: one screen; the folder lists all rejects."""
NAMED = 5
"""The most names printed on one line; ``pvvae data inspect`` lists all."""


@dataclass(frozen=True, kw_only=True)
class FolderReport:
    """One packed folder."""

    folder: Path
    num_sources: int
    """Sources that gave at least one clip."""
    num_clips: int
    num_shards: int
    num_bytes: int
    classes: tuple[str, ...]
    rejects: tuple[Reject, ...]
    already_done: bool
    """Whether nothing was left to do."""
    advice: tuple[str, ...] = ()
    """Lines on the limits that rejected sources, with values that would accept them."""
    enlarged: str = ""
    """How many sources were smaller than their clips, in words; empty for none."""
    num_classes: int = 0
    """Classes that have a clip in this folder."""
    partly_used: frozenset[str] = frozenset()
    """Sources among the rejects that gave clips: only a part of them is left out."""
    flaws: tuple[str, ...] = ()
    """Lines about black bars and repeated frames."""
    labels: frozenset[str] = frozenset()
    """Names of the classes that have a clip in this folder."""
    num_captioned: int = 0
    """Clips that have a caption."""
    num_several: int = 0
    """The number of clips with more than one caption."""

    def __str__(self) -> str:
        rejected = {reject.source for reject in self.rejects} - self.partly_used
        classes = "1 class" if self.num_classes == 1 else f"{self.num_classes or 'no'} classes"
        clips = "1 clip" if self.num_clips == 1 else f"{self.num_clips} clips"
        sources = "1 source" if self.num_sources == 1 else f"{self.num_sources} videos and images"
        shards = "1 shard" if self.num_shards == 1 else f"{self.num_shards} shards"
        return (
            f"{self.folder}: {clips} of {sources} in {shards}, {naturalsize(self.num_bytes)}, "
            + classes
            + (f", {self.num_captioned} with a caption" if self.num_captioned else "")
            + (f" ({self.num_several} with several)" if self.num_several else "")
            + (f", {len(rejected)} rejected" if rejected else "")
            + (" (was already packed)" if self.already_done else "")
            + "".join(f"\n  {line}, into a new folder" for line in self.advice)
            + "".join(f"\n  {line}" for line in self.flaws)
        )


@dataclass(frozen=True, kw_only=True)
class PackReport:
    """All that a pack made: one folder, or "train" and "held_out"."""

    folders: tuple[FolderReport, ...]
    notes: tuple[str, ...] = ()
    """Messages about skipped files, and other remarks on the sources."""
    same: tuple[tuple[str, ...], ...] = ()
    """Names of sources that look the same, though their files may differ."""

    @property
    def rejects(self) -> tuple[Reject, ...]:
        """What was left out, and why."""
        return tuple(reject for folder in self.folders for reject in folder.rejects)

    def __str__(self) -> str:
        lines = [*map(str, self.folders), *(f"  {note}" for note in self.notes)]
        lines += [f"  look the same: {_some(names)}" for names in self.same[:SHOWN]]
        if len(self.same) > SHOWN:
            lines.append(f"  and {len(self.same) - SHOWN} more that look the same")
        rejects = reject_lines(self.rejects, {s for f in self.folders for s in f.partly_used})
        lines += [f"  {line}" for line in rejects[:SHOWN]]
        if len(rejects) < len(self.rejects) or len(rejects) > SHOWN:
            where = " and ".join(str(folder.folder / RECORDS) for folder in self.folders)
            lines.append(f"  each of them with its reason: {where}")
        return "\n".join(lines)


def unseen_classes(folders: Sequence[FolderReport]) -> list[str]:
    """A line if some classes have held-out clips, and none to train on."""
    if len(folders) < 2 or not folders[0].labels:
        return []
    if not (unseen := sorted(folders[1].labels - folders[0].labels)):
        return []
    names = _some([quoted(name) for name in unseen])
    return [f"classes that are only held out, so a denoiser never learns them: {names}"]


def _some(names: Sequence[str]) -> str:
    more = f" and {len(names) - NAMED} more" if len(names) > NAMED else ""
    return ", ".join(names[:NAMED]) + more


def reject_lines(rejects: Sequence[Reject], used: Set[str]) -> list[str]:
    """Lines about sources without a clip, then about skipped parts of the ``used`` ones."""
    whole = grouped([reject for reject in rejects if reject.source not in used])
    parts = grouped([reject for reject in rejects if reject.source in used])
    return [*(f"rejected {line}" for line in whole), *(f"skipped shots: {line}" for line in parts)]


def grouped(rejects: Sequence[Reject]) -> list[str]:
    """A line for each reason, the commonest first: reasons that differ in numbers alone are one."""
    groups: dict[str, list[Reject]] = {}
    for reject in rejects:
        groups.setdefault(re.sub(r"\d+", "N", reject.reason), []).append(reject)
    return [
        f"{first.source}: {first.reason}"
        if not others
        else f"{len(others) + 1}, such as {first.source}: {first.reason}"
        for first, *others in sorted(groups.values(), key=len, reverse=True)
    ]


def folder_report(
    folder: Path,
    *,
    sources: Mapping[Identity, Source],
    classes: tuple[str, ...],
    settings: PackSettings,
    already_done: bool,
) -> FolderReport:
    """Summarise the packed ``sources``, reading one record at a time: there may be millions."""
    shards: list[Shard] = []
    clips: list[int] = []
    rejects: list[Reject] = []
    labels: set[str] = set()
    captioned: list[int] = []
    several: list[int] = []
    partly_used: set[str] = set()
    flaws: list[tuple[str, Flaws]] = []

    def records() -> Iterator[SourceRecord]:
        for unit in read_units(folder / RECORDS):
            shards.extend(unit.shards)
            for record in unit.sources:
                if (source := sources.get(record.identity)) is not None:
                    clips.append(len(record.used))
                    rejects.extend(Reject(source=source.name, reason=r) for r in record.rejected)
                    if record.used:
                        labels.update([] if source.label is None else [source.label])
                        captioned.append(len(record.used) if source.caption else 0)
                        several.append(len(record.used) if source.other_captions else 0)
                        partly_used.update([source.name] if record.rejected else [])
                        flaws.append((source.name, record.flaws))
                yield record

    losses = LimitEffects.of(records(), settings)
    return FolderReport(
        folder=folder,
        num_sources=sum(map(bool, clips)),
        num_clips=sum(clips),
        num_shards=len(shards),
        num_bytes=sum(shard.size for shard in shards),
        classes=classes,
        rejects=tuple(rejects),
        already_done=already_done,
        advice=() if already_done else losses.advice(settings),
        enlarged="" if already_done else losses.enlargement(folder, settings),
        num_classes=len(labels),
        labels=frozenset(labels),
        num_captioned=sum(captioned),
        num_several=sum(several),
        partly_used=frozenset(partly_used),
        flaws=tuple(flaw_lines(flaws)),
    )
