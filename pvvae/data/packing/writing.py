"""Units of packing: some sources read once, their clips written into tars of the unit's own."""

import json
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from pvvae.data.packing.alike import ends_and_middle
from pvvae.data.packing.cutting import Cutting
from pvvae.data.packing.locks import unit_lock
from pvvae.data.packing.records import ClipPlace, SourceRecord, Unit, read_units, unit_lines
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.shard_writer import ShardWriter
from pvvae.data.packing.sources import Member, Source, reason_of
from pvvae.data.packing.storing import Stored, stored
from pvvae.data.shards.foreign_index import changed_shards
from pvvae.data.video.images import IMAGE_SUFFIXES
from pvvae.data.video.seeking import key_every
from pvvae.data.video.video import probe
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_text
from pvvae.run.workers import work_off

AGAIN = "again-"
"""How the files of a unit begin that replaces one whose tars were lost."""


@dataclass(frozen=True, kw_only=True)
class UnitWork:
    """What one process does at a time, and a kill costs."""

    folder: Path
    """Where tars and records are kept until the whole pack is done."""
    number: int
    most: int
    """Clips in a tar."""
    sources: tuple[Source, ...]
    contents: tuple[str, ...]
    """A key of each, unique in the pack."""
    settings: PackSettings
    clips: int
    """A guess at the clips that it will have."""
    spoilt: Mapping[int, str] = field(default_factory=dict)
    """Sources that are not to be opened, and why."""
    is_held_out: bool = False
    is_again: bool = False
    """Whether it replaces the unit at place ``number`` of the folder's records."""
    waits: bool = False
    """Whether to wait while another command writes the unit, instead of passing it by."""

    @property
    def name(self) -> str:
        """How the names of its files begin."""
        return f"{AGAIN * self.is_again}{self.number:06d}"

    @property
    def done(self) -> Path:
        """The file that is there once the unit is whole."""
        return self.folder / f"{self.name}.jsonl"

    def is_done(self) -> bool:
        """Whether this or another command has written the unit."""
        unit = next(read_units(self.done), None)
        return (
            unit is not None
            and unit.settings == self.settings.plain()
            and [record.content for record in unit.sources] == list(self.contents)
            and [record.label for record in unit.sources] == [s.label for s in self.sources]
            and not any(changed_shards(self.folder, unit.shards))
        )


def do_work(work: UnitWork, begins: Callable[[int], None]) -> bool:
    """Write a unit unless it is there; False if another command is writing it.

    Args:
        work: the unit.
        begins: called with the number of each source in it before that is opened.

    Raises:
        OSError: if the disk is full or refuses.
    """
    with unit_lock(work.folder / f".{work.name}.lock", wait=work.waits) as is_free:
        if is_free and not (work.done.name in names_in(work.folder) and work.is_done()):
            work.done.unlink(missing_ok=True)
            _write(work, begins)
    return is_free


def _write(work: UnitWork, begins: Callable[[int], None]) -> None:
    # Files that are copied unseen are hashed once, each by itself: twice would take as long as all
    # the rest.
    hashed = all(source.listing is None for source in work.sources)
    writer = ShardWriter(work.folder, work.name, most=work.most, hashed=hashed)
    records = []
    whole: dict[tuple[Path, Member | None], SourceRecord] = {}  # files that were stored as they are
    for i, (source, content) in enumerate(zip(work.sources, work.contents, strict=True)):
        begins(i)
        record = SourceRecord(
            name=source.name, content=content, label=source.label, caption=source.caption
        )
        if i in work.spoilt:
            records.append(replace(record, reasons=(work.spoilt[i],)))
            continue
        mark = writer.mark()
        try:
            record = _packed(source, record, writer, work, whole.get(source.whole))
            if record.clips and work.settings.store == "file" and not source.is_array:
                whole[source.whole] = record
        except ConfigError as error:
            writer.back_to(mark)
            record = replace(record, reasons=(reason_of(error, source),))
        records.append(record)
    unit = Unit(tuple(writer.close()), tuple(records), work.settings.plain())
    write_text(work.done, unit_lines(unit))


def do_all(
    works: Sequence[UnitWork],
    *,
    processes: int,
    total: int,
    on_progress: Callable[[int, int], None],
) -> None:
    """Write units, the longest first, so that no process ends long after the others.

    Args:
        works: the units.
        processes: beside this one; 0 does all here.
        total: sources of these units, and of those that are done.
        on_progress: called with the number of sources that were read, and of all.

    Raises:
        OSError: if the disk is full or refuses.
    """
    works = sorted(works, key=lambda work: -work.clips)
    done = total - sum(len(work.sources) for work in works)
    on_progress(done, total)
    deaths: Counter[tuple[Path, int]] = Counter()

    def after_death(work: UnitWork, at: int, status: int) -> UnitWork:
        """Try again once; a source that ends two processes is left out."""
        deaths[work.done, at] += 1
        if deaths[work.done, at] < 2:
            return work
        reason = f"ended the process that read it, twice (exit status {status})"
        return replace(work, spoilt={**work.spoilt, at: reason})

    while works:
        busy = []
        helpers = min(processes, len(works))
        for work, is_done in work_off(works, do_work, processes=helpers, after_death=after_death):
            if is_done:
                done += len(work.sources)
                on_progress(done, total)
            else:
                busy.append(replace(work, waits=True))
        works = busy


def _packed(
    source: Source,
    record: SourceRecord,
    writer: ShardWriter,
    work: UnitWork,
    other: SourceRecord | None,
) -> SourceRecord:
    """The record of a source whose clips are written.

    ``other`` is that of another part of the same file, if the file was stored whole for it.

    Raises:
        ConfigError: if it cannot be read to its end; its first clips may be written by then.
    """
    settings, is_video = work.settings, source.is_video_file
    told = source.listing or (probe(source.file(), name=str(source.path)) if is_video else None)
    fps = told.fps if told else 0.0
    cutting = Cutting(source, settings, fps=fps, is_held_out=work.is_held_out)
    places: list[ClipPlace] = []
    for sample in stored(cutting, again=other is not None):
        shots = [(source.start + start, frames) for start, frames in sample.shots]
        record = replace(record, extension=sample.extension, stored=(sample.height, sample.width))
        if other is not None:
            places += [other.clips[0]._replace(start=at, frames=frames) for at, frames in shots]
            continue
        facts = {
            "source": source.name,
            "start": shots[0][0],
            "frames": sum(frames for _, frames in shots),
            "fps": settings.stored_rate(fps),
            "height": sample.height,
            "width": sample.width,
            "label": source.label,
        } | ({"caption": source.caption} if source.caption else {})
        members = {
            sample.extension: sample.data,
            "json": json.dumps(facts, sort_keys=True).encode(),
        }
        shard, found = writer.add(f"{record.content}-{shots[0][0]:07d}", members)
        offset, size, digest = found[sample.extension]
        apart = _key_every(sample, source)
        places += [ClipPlace(shard, offset, size, *shot, digest, apart) for shot in shots]
    thumbnails = cutting.thumbnails.text() if places else ""
    return replace(
        record,
        frames=cutting.frames,
        fps=fps,
        height=cutting.height,
        width=cutting.width,
        cuts=tuple(cutting.cuts),
        looks=ends_and_middle(cutting.looks),
        clips=tuple(places),
        reasons=tuple(cutting.reasons),
        flaws=cutting.flaws.found(),
        thumbnails=thumbnails,
        thumbnail_every=cutting.thumbnails.every if thumbnails else 0,
    )


def _key_every(sample: Stored, source: Source) -> int:
    """Distance of key frames of what is stored."""
    if source.listing is not None:
        return source.listing.key_every
    is_video = sample.extension != "npy" and f".{sample.extension}" not in IMAGE_SUFFIXES
    return key_every(sample.data, name=str(source.path)) if is_video else 1
