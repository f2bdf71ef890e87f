"""Packing units: groups of sources that one process reads once and writes into their own tars."""

import hashlib
import json
import os
import tarfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import IO, NamedTuple

from pvvae.data.prepare.cooperation import unit_lock
from pvvae.data.prepare.cutting import Cutting, Stored, stored
from pvvae.data.prepare.duplicates import ends_and_middle
from pvvae.data.prepare.records import ClipPlace, SourceRecord, Unit, read_units, unit_lines
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Member, Source, read_for_sure, reason_of
from pvvae.data.prepare.workers import work_off
from pvvae.data.shards.foreign_index import changed_shards
from pvvae.data.shards.samples import Shard
from pvvae.data.shards.tars import DIGITS
from pvvae.data.video.images import IMAGE_SUFFIXES
from pvvae.data.video.seeking import key_every
from pvvae.data.video.video import probe
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_text
from pvvae.outages import passing_fault, waited

# --- Writing tars

BUFFER_BYTES = 2**18
"""Bytes that are read, hashed and written before the next. Ours: they stay in a core's cache, which
makes half the work of a whole file in memory."""
MODE, OWNER = 0o444, "bigdata"
"""Tar members' mode and owner, fixed as in WebDataset's writer so that tars are reproducible."""
MAX_MEMBER_BYTES = 8**11
"""The size limit of a tar member, set by ustar's eleven octal digits: 8 GiB."""


class Written(NamedTuple):
    """The contents of a member: where they lie, and their digest."""

    offset: int
    size: int
    digest: str


class Mark(NamedTuple):
    """A place to which a writer can go back."""

    tars: int
    samples: int
    offset: int
    digest: hashlib._Hash


class ShardWriter:
    """The tars ``NAME-000.tar``, ``NAME-001.tar``, ... of one unit, each of ``most`` samples.

    No tar is final before :meth:`close`, so those of a killed process are overwritten.
    """

    def __init__(self, folder: Path, name: str, *, most: int, hashed: bool = True) -> None:
        """Nothing is written yet; ``hashed`` is whether each tar as a whole gets a digest too."""
        self._folder, self._name, self._most, self._hashed = folder, name, most, hashed
        self._tars = 0
        self._samples = 0  # in the tar that grows
        self._shards: list[Shard] = []  # those that are full
        self._file: IO[bytes] | None = None
        self._digest = hashlib.sha256()
        self._buffer = memoryview(bytearray(BUFFER_BYTES))

    def add(self, key: str, members: Mapping[str, bytes | Path]) -> tuple[int, dict[str, Written]]:
        """Write one sample, of contents or of files to be copied.

        Returns:
            which tar it is in, and the places of its members.

        Raises:
            ConfigError: if a file cannot be read to its end.
        """
        if self._file is None or self._samples == self._most:
            self._next()
        assert self._file is not None
        places = {}
        for extension in sorted(members):
            content = members[extension]
            info = tarfile.TarInfo(f"{key}.{extension}")
            info.size, info.mode, info.uname, info.gname = _size(content), MODE, OWNER, OWNER
            if info.size >= MAX_MEMBER_BYTES:
                raise ConfigError(f"{content!s}: 8 GiB or more, too large for a file in a tar")
            self._write(info.tobuf(tarfile.USTAR_FORMAT, "utf-8", "surrogateescape"))
            begin, digest = self._file.tell(), hashlib.sha256()
            for piece in self._pieces(content):
                digest.update(piece)
                self._write(piece)
            if self._file.tell() != begin + info.size:
                raise ConfigError(f"{content!s}: changed while it was copied")
            self._write(bytes(-info.size % tarfile.BLOCKSIZE))
            places[extension] = Written(begin, info.size, digest.hexdigest()[:DIGITS])
        self._samples += 1
        return self._tars - 1, places

    def mark(self) -> Mark:
        """The current write position, to which :meth:`back_to` can roll back."""
        offset = self._file.tell() if self._file else 0
        return Mark(self._tars, self._samples, offset, self._digest.copy())

    def back_to(self, mark: Mark) -> None:
        """Discard all samples since ``mark``, as when their source turns out to be damaged."""
        if self._file is not None:
            self._file.close()
        for number in range(mark.tars, self._tars):
            self._path(number).unlink()
        self._tars, self._samples, self._digest = mark.tars, mark.samples, mark.digest.copy()
        del self._shards[max(mark.tars - 1, 0) :]
        self._file = None
        if mark.tars:
            self._file = self._path(mark.tars - 1).open("r+b")
            self._file.truncate(mark.offset)
            self._file.seek(mark.offset)

    def all_or_nothing[T](self, add: Callable[[], T]) -> T:
        """Call ``add``, and discard its samples if it raises a ConfigError."""
        mark = self.mark()
        try:
            return add()
        except ConfigError:
            self.back_to(mark)
            raise

    def close(self) -> list[Shard]:
        """Finish the last tar, sync it to disk, and return all shards."""
        if self._file is not None:
            self._end()
        return self._shards

    def _next(self) -> None:
        if self._file is not None:
            self._end()
        self._file = self._path(self._tars).open("wb")
        self._tars, self._samples, self._digest = self._tars + 1, 0, hashlib.sha256()

    def _end(self) -> None:
        assert self._file is not None
        size = self._file.tell() + 2 * tarfile.BLOCKSIZE
        self._write(bytes(2 * tarfile.BLOCKSIZE + -size % tarfile.RECORDSIZE))
        self._file.flush()
        os.fsync(self._file.fileno())
        path = self._path(self._tars - 1)
        sha256 = self._digest.hexdigest() if self._hashed else ""
        self._shards.append(Shard(name=path.name, size=self._file.tell(), sha256=sha256))
        self._file.close()
        self._file = None

    def _pieces(self, content: bytes | Path) -> Iterator[memoryview]:
        """Yield the content in chunks, each valid only until the next is read."""
        if isinstance(content, bytes):
            whole = memoryview(content)
            yield from (whole[at : at + BUFFER_BYTES] for at in range(0, len(whole), BUFFER_BYTES))
            return
        try:
            with content.open("rb", buffering=0) as file:
                while count := file.readinto(self._buffer):
                    yield self._buffer[:count]
        except OSError as error:
            raise _unreadable(content, error) from None

    def _write(self, data: bytes | memoryview) -> None:
        assert self._file is not None
        self._file.write(data)
        if self._hashed:
            self._digest.update(data)

    def _path(self, number: int) -> Path:
        return self._folder / f"{self._name}-{number:03d}.tar"


def _size(content: bytes | Path) -> int:
    if isinstance(content, bytes):
        return len(content)
    try:
        return content.stat().st_size
    except OSError as error:
        raise _unreadable(content, error) from None


def _unreadable(path: Path, error: OSError) -> ConfigError:
    return ConfigError(f"{path}: cannot be read: {error.strerror or error}")


# --- Packing units

AGAIN = "again-"
"""Prefix of the files of a unit that is written again because its tars were lost."""


@dataclass(frozen=True, kw_only=True)
class UnitWork:
    """One unit to pack: a worker's job, and the most that is lost if the worker is killed."""

    folder: Path
    """Where tars and records are kept until the whole pack is done."""
    number: int
    most: int
    """The maximum number of clips in a tar."""
    sources: tuple[Source, ...]
    contents: tuple[str, ...]
    """The content key of each source, unique within the pack."""
    settings: PackSettings
    clips: int
    """A guess at the clips that it will have."""
    spoilt: Mapping[int, str] = field(default_factory=dict)
    """Sources that are not to be opened, and why."""
    rates: Mapping[str, float] = field(default_factory=dict)
    """The frame rates that headers gave, by the name of the source, which saves opening it."""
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
        """The unit's record file, which exists only once the unit is complete."""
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
            waited(partial(_write, work, begins), work.done)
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
        try:
            pack = partial(_packed, source, record, writer, work, whole.get(source.whole))
            record = read_for_sure(source, partial(writer.all_or_nothing, pack))
            if record.clips and work.settings.store == "file" and not source.is_array:
                whole[source.whole] = record
        except ConfigError as error:
            if passing_fault(error):
                raise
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
        processes: number of worker processes; 0 writes all units in this process.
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
    """Cut a source into clips, write them, and return its completed record.

    ``other`` is that of another part of the same file, if the file was stored whole for it.

    Raises:
        ConfigError: if it cannot be read to its end; its first clips may be written by then.
    """
    settings, fps = work.settings, work.rates.get(source.name, 0.0)
    if not fps and source.is_video_file:
        fps = (source.listing or probe(source.file(), name=str(source.path))).fps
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
    """The key-frame interval of a stored sample; 1 for arrays and images."""
    if source.listing is not None:
        return source.listing.key_every
    is_video = sample.extension != "npy" and f".{sample.extension}" not in IMAGE_SUFFIXES
    return key_every(sample.data, name=str(source.path)) if is_video else 1
