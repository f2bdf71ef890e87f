"""Packing one folder: planning the remaining work, moving tars in place, and writing the index."""

import hashlib
import json
import os
import shutil
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import count, islice
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from pvvae import formats
from pvvae.config import differences
from pvvae.config.reading import read_object
from pvvae.data.prepare.headers import Header
from pvvae.data.prepare.records import (
    Identity,
    SourceRecord,
    Unit,
    plain_key,
    read_units,
    sample_key,
    unit_lines,
)
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Member, Source
from pvvae.data.prepare.writing import AGAIN, UnitWork
from pvvae.data.shards import tars
from pvvae.data.shards.foreign_index import FOREIGN_INDEX, changed_shards
from pvvae.data.shards.index import PACKED_INDEX, RECORDS
from pvvae.data.shards.samples import (
    CAPTION,
    KINDS,
    Contents,
    Parts,
    Reject,
    Sample,
    Shard,
    check_no_other_index,
    columns_of,
    has_captions,
    load_contents,
    lost_side_files,
    read_index,
    save_contents,
)
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_atomic, write_json
from pvvae.stored.steps import upgraded

# --- Writing the index

ROWS_IN_MEMORY = 1024
"""Samples that are in memory at a time. Ours: half a megabyte."""


def store_rows(file: IO[bytes], samples: Iterable[Sample]) -> Mapping[str, Parts]:
    """Write samples to an empty file, so that memory does not grow with their number.

    The returned columns can be read for as long as the file is open.
    """
    rows = iter(samples)
    places: dict[str, list[int]] = {name: [] for name in (*KINDS, CAPTION)}
    some = list(islice(rows, ROWS_IN_MEMORY))
    while some or not places["key"]:  # a column without a row has a part too
        for name, column in columns_of(some).items():
            places[name].append(file.tell())
            np.save(file, column)
        some = list(islice(rows, ROWS_IN_MEMORY))
    return {name: _StoredColumn(file, begins) for name, begins in places.items()}


@dataclass(frozen=True)
class _StoredColumn:
    """An index column that is stored in a file as several arrays, and read one at a time."""

    file: IO[bytes]
    begins: list[int]

    def __iter__(self) -> Iterator[NDArray[Any]]:
        for begin in self.begins:
            self.file.seek(begin)
            yield np.load(self.file, allow_pickle=True)  # captions; the file is this process's own


def fingerprint(sources: Mapping[Identity, Source], copies: Mapping[Identity, str]) -> str:
    """A digest of the sources' contents, names and labels, and of which are held-out copies.

    Args:
        sources: all sources of a folder.
        copies: the held-out source that some of them look like, by name.
    """
    digest = hashlib.sha256()
    for identity, source in sources.items():
        copied = [copies[identity]] if identity in copies else []
        relabelled = [{"label": source.label}] if source.label != identity[1] else []
        digest.update(json.dumps([*identity, source.name, *copied, *relabelled]).encode())
    return digest.hexdigest()


def write_index(
    folder: Path,
    sources: Mapping[Identity, Source],
    classes: tuple[str, ...],
    settings: PackSettings,
) -> None:
    """Write ``index.json``, of those sources alone that are still wanted.

    Args:
        folder: the folder that holds the tars and records.
        sources: the sources to include.
        classes: names of the labels.
        settings: what clips were made with.
    """
    shards: list[Shard] = []
    rejects: list[Reject] = []
    copies: dict[Identity, str] = {}
    numbers = {name: number for number, name in enumerate(classes)}

    def samples() -> Iterator[Sample]:
        for unit in read_units(folder / RECORDS):
            for record in unit.sources:
                source = sources.get(record.identity)
                if source is not None:
                    label = -1 if source.label is None else numbers[source.label]
                    yield from _samples(record, source, label, len(shards), settings)
                    rejects.extend(Reject(source=source.name, reason=r) for r in record.rejected)
                    if record.copy_of:
                        copies[record.identity] = record.copy_of
            shards.extend(unit.shards)

    with TemporaryFile(dir=folder) as file:
        columns = store_rows(file, samples())
        contents = Contents(
            shards=tuple(shards), classes=classes, columns={}, rejects=tuple(rejects)
        )
        identity = {"sources": len(sources), "fingerprint": fingerprint(sources, copies)}
        made = settings.plain() | identity
        save_contents(folder / PACKED_INDEX, contents, settings=made, columns=columns)


def _samples(
    record: SourceRecord, source: Source, label: int, first_shard: int, settings: PackSettings
) -> Iterator[Sample]:
    height, width = record.stored
    is_new = settings.store == "video"  # a file of its own begins at its frame 0
    for clip in record.used:
        yield Sample(
            key=sample_key(record, clip),
            shard=first_shard + clip.shard,
            extension=record.extension,
            offset=clip.offset,
            size=clip.size,
            label=label,
            source=source.name,
            start=0 if is_new else clip.start,
            frames=clip.frames,
            height=height,
            width=width,
            fps=settings.stored_rate(record.fps),
            digest=clip.digest,
            key_every=clip.key_every,
            side=source.side,
            caption=source.caption,
            other_captions=source.other_captions,
        )


# --- Packing a folder

UNFINISHED = ".unfinished"
"""The subfolder that holds new tars and their records until the pack is complete."""
SETTINGS = "settings.json"
"""The file in ``UNFINISHED`` with the settings that the pack was started with."""
LAST = "last"
"""The folder in ``UNFINISHED`` that a call creates to claim the finishing of the pack."""
ANOTHER = "choose another folder or delete this one"


class _Finished(NamedTuple):
    """A unit that is written, and not yet among the folder's records."""

    identities: list[Identity]
    shards: tuple[Shard, ...]


class FolderPacker:
    """Starts or resumes the packing of one folder.

    What it holds is known by content: sources that were read are not read again, whatever their
    files are called by now, and new ones get tars of their own. A unit that has lost a tar is
    written again under the same names, which leaves the index as it was.
    """

    def __init__(
        self,
        out: Path,
        sources: Sequence[Source],
        headers: Sequence[Header],
        settings: PackSettings,
        *,
        is_same_set: bool = False,
    ) -> None:
        """Inspect the folder and plan the remaining work, without writing anything.

        Args:
            out: the folder.
            sources: all sources that it should hold.
            headers: the header of each source.
            settings: the settings of the pack.
            is_same_set: whether the folder is known to be of this data set, even if it holds none
                of ``sources``.

        Raises:
            ConfigError: if the folder holds something else.
        """
        self.out, self.settings, self._rest = out, settings, out / UNFINISHED
        self.headers = {header.source.name: header for header in headers}
        index = self._check_folder()
        self._known: dict[Identity, int] = {}
        """Sources in the records, in order, and how many of their clips are used."""
        self._names: list[list[str]] = []
        """Tars of each unit in the records."""
        self._damaged: dict[int, Unit] = {}
        self.lost: list[str] = lost_side_files(out, index) if index else []
        """Files of the folder that are missing or truncated."""
        copies: dict[Identity, str] = {}
        renewed: list[str] = []
        for place, unit in enumerate(read_units(out / RECORDS)):
            self._known |= {record.identity: len(record.used) for record in unit.sources}
            self._names.append([shard.name for shard in unit.shards])
            copies |= {r.identity: r.copy_of for r in unit.sources if r.copy_of}
            renewed += [r.name for r in unit.sources if r.name in self.headers][:1]
            if lost := [shard.name for shard, _ in changed_shards(out, unit.shards)]:
                self._damaged[place] = unit
                self.lost += lost
        if index is None and self._known and not self._rest.exists():
            self.lost.append(PACKED_INDEX)
        identities = self._identities(sources, headers)
        self.sources = dict(zip(identities, sources, strict=True))
        self._clips = {i: header.clips for i, header in zip(identities, headers, strict=True)}
        self.copies = {i: name for i, name in copies.items() if i in self.sources}
        """Maps each source excluded from the index to the held-out source that it copies."""
        if self._known and not is_same_set and self.sources.keys().isdisjoint(self._known):
            why = f", or {renewed[0]} has changed since it was packed" if renewed else ""
            raise ConfigError(
                f"{out}: holds another pack, of {len(self._known)} other videos and images{why}; "
                f"{ANOTHER}"
            )
        self._finished = self._find_finished()
        self.works = [*self._repairs(), *self._plan()]
        self._is_indexed = index is not None
        self._classes = tuple(index["classes"]) if index else ()
        packed = index["settings"]["fingerprint"] if index else None
        self.is_changed = packed != fingerprint(self.sources, self.copies)
        """Whether the folder's sources are others than those of its index."""
        is_left = self.works or self._finished or self.lost
        is_current = not (is_left or self.is_changed) and self._has_captions_of(index or {})
        self.is_done = is_current and self._has_sides()

    def begin(self) -> None:
        """Make the folder."""
        if self.is_done:
            shutil.rmtree(self._rest, ignore_errors=True)  # a kill may have left a part of it
        else:
            self._rest.mkdir(parents=True, exist_ok=True)
            write_json(self._rest / SETTINGS, self.settings.plain() | formats.stamp(), shared=True)

    def gather(self) -> None:
        """Register the units that were written since this packer was created.

        Raises:
            ConfigError: if one has vanished.
        """
        self._finished = self._find_finished()
        if gone := [work.done for work in self.works if work.done not in self._finished]:
            raise ConfigError(
                f"{gone[0]}: it or its tars were removed just now; repeat the command"
            )

    def is_written(self) -> bool:
        """Whether every unit is there, whichever command wrote it."""
        return {work.done.name for work in self.works} <= names_in(self._rest)

    def claim(self) -> bool:
        """Try to become the one cooperating call that finishes the pack; True on success."""
        try:
            (self._rest / LAST).mkdir()
        except FileExistsError, FileNotFoundError:  # another is at it, or has done it
            return False
        return True

    def leave_out(self, copies: dict[Identity, str]) -> None:
        """Exclude the clips of some sources from the index.

        Args:
            copies: the held-out source that each of them looks like.
        """
        if copies != self.copies:
            self.copies, self.is_done = copies, False

    def finish(self, classes: tuple[str, ...]) -> None:
        """Move the tars in, then write the records and the index. Safe to rerun if killed.

        Args:
            classes: names of the labels.
        """
        self.is_done &= classes == self._classes  # training may have gained a class
        if self.is_done:
            return

        def write(partial: Path) -> None:
            with partial.open("w", encoding="utf-8") as file:
                for unit in self._gathered():
                    file.write(unit_lines(unit))

        write_atomic(self.out / RECORDS, write)
        write_index(self.out, self.sources, classes, self.settings)
        for path in self.out.glob(f"{Path(FOREIGN_INDEX).stem}.*"):  # made while ours was missing
            path.unlink()
        if self._rest.exists():  # not if all was read and only copies were found
            shutil.rmtree(self._rest)

    def first_reason(self) -> str | None:
        """The first source's rejection reason if no source gave a clip; otherwise None."""
        reason = None
        for record in self.records():
            if record.clips and record.identity in self.sources:
                return None
            reason = reason or f"{record.name}: {'; '.join(record.reasons)}"
        return reason or "there is none"

    def records(self) -> Iterator[SourceRecord]:
        """Yield the record of every source that was read, previously packed ones first."""
        for unit, _ in self._units():
            yield from unit.sources

    def abandon(self) -> None:
        """Delete the unfinished work of a folder without an index, so it can be reused."""
        if not self._is_indexed:
            shutil.rmtree(self._rest, ignore_errors=True)
            with suppress(OSError):  # other files are in it
                self.out.rmdir()

    def _check_folder(self) -> dict[str, Any] | None:
        """Refuse a folder that holds another pack, and return its index if it has one."""
        index = read_index(self.out / PACKED_INDEX)
        begun, first = self._rest / SETTINGS, next(read_units(self.out / RECORDS), None)
        anew = f"delete the folder {self.out} and repeat the command"
        if index is not None:
            there = index["settings"]
        elif begun.exists():
            there = formats.check(read_object(begun), begun)
        elif first is not None and not (self.out / PACKED_INDEX).exists():
            if first.settings is None:
                raise ConfigError(
                    f"{self.out / PACKED_INDEX}: missing, and the release that packed these clips "
                    f"kept their settings nowhere else; restore it, or {anew}"
                )
            there = first.settings
        else:
            check_no_other_index(self.out)
            if tars.shard_files(self.out) and not self._rest.exists():
                raise ConfigError(
                    f"{self.out}: has shards that another program made, or {PACKED_INDEX} and "
                    f"{RECORDS} are missing; {ANOTHER}"
                )
            return None
        about = {name: there[name] for name in there if name not in ("sources", "fingerprint")}
        then, now = (upgraded("pack_settings", one) for one in (about, self.settings.plain()))
        if changed := differences(then, now):
            raise ConfigError(f"{self.out}: holds another pack ({'; '.join(changed)}); {ANOTHER}")
        if index is not None and first is None:
            raise ConfigError(
                f"{self.out / RECORDS}: missing, so the folder cannot be checked or extended; "
                f"training does not need it. To pack it again, {anew}"
            )
        return index

    def _identities(self, sources: Sequence[Source], headers: Sequence[Header]) -> list[Identity]:
        """Each source's (content key, label). A relabelled source keeps its old identity."""
        seen: Counter[Identity] = Counter()
        own = []
        for source, header in zip(sources, headers, strict=True):
            twin = (header.content, source.label)
            own.append((f"{header.content}#{seen[twin]}" if seen[twin] else twin[0], twin[1]))
            seen[twin] += 1
        wanted, spare = set(own), defaultdict(list)
        for identity in self._known:
            if identity not in wanted:
                spare[plain_key(identity[0])].append(identity)
        return [
            others.pop() if i not in self._known and (others := spare[plain_key(i[0])]) else i
            for i in own
        ]

    def _has_captions_of(self, index: Mapping[str, Any]) -> bool:
        """Whether the index has the captions that the sources have now."""
        used = [(self.sources[i].captions, n) for i, n in self._known.items() if i in self.sources]
        return has_captions(index, used)

    def _has_sides(self) -> bool:
        """Whether the index has the sides that the sources have now."""
        sides = [self.sources[i].side for i in self._known if i in self.sources]
        counts = [count for i, count in self._known.items() if i in self.sources]
        stored = load_contents(self.out / PACKED_INDEX) if any(sides) else None
        return stored is None or np.array_equal(stored.columns["side"], np.repeat(sides, counts))

    def _find_finished(self, *, unmoved: bool = False) -> dict[Path, _Finished]:
        """Units that can be put in place, those that replace others first.

        A kill may have come after some of their tars were moved; with ``unmoved`` such units do
        not count.
        """
        found: dict[Path, _Finished] = {}
        seen = set(self._known)
        for path in sorted(self._rest.glob("[!.]*.jsonl"), key=lambda p: (p.stem.isdecimal(), p)):
            for unit in read_units(path):
                place = _place_of(path)
                if place is None:
                    fits = seen.isdisjoint(unit.identities)
                elif place in self._damaged:
                    fits = unit.identities == [r.identity for r in self._wanted_of(place)]
                else:  # a kill came between its tars and the records
                    fits = place < len(self._names)
                fits &= not (unmoved and any(changed_shards(self._rest, unit.shards)))
                if fits and unit.settings in (None, self.settings.plain()):
                    seen.update(unit.identities)
                    found[path] = _Finished(unit.identities, unit.shards)
        names = self._final_names(found)
        moved = [
            replace(shard, name=name)
            for path, unit in found.items()
            for shard, name in zip(unit.shards, names[path], strict=True)
            if any(changed_shards(self._rest, [shard]))
        ]
        if not unmoved and any(changed_shards(self.out, moved)):
            return self._find_finished(unmoved=True)  # a tar is lost, so final names will shift
        return found

    def _final_names(self, finished: Mapping[Path, _Finished]) -> dict[Path, list[str]]:
        """What the tars of units are called once they are in place."""
        taken = (int(Path(name).stem) for names in self._names for name in names)
        numbers = count(max(taken, default=-1) + 1)
        found = {}
        for path, (_, shards) in finished.items():
            place = _place_of(path)
            old = [] if place is None else self._names[place][: len(shards)]
            found[path] = old + [f"{next(numbers):05d}.tar" for _ in shards[len(old) :]]
        return found

    def _wanted_of(self, place: int) -> list[SourceRecord]:
        return [r for r in self._damaged[place].sources if r.identity in self.sources]

    def _repairs(self) -> Iterator[UnitWork]:
        """Yield jobs that rewrite units with lost tars, using their old names and labels."""
        for place, unit in self._damaged.items():
            clips = [clip for record in unit.sources for clip in record.clips]
            records = self._wanted_of(place)
            work = UnitWork(
                folder=self._rest,
                number=place,
                most=len({clip.offset for clip in clips if clip.shard == 0}),
                sources=tuple(
                    replace(self.sources[r.identity], name=r.name, label=r.label, caption=r.caption)
                    for r in records
                ),
                contents=tuple(record.content for record in records),
                settings=self.settings,
                clips=len(clips),
                is_held_out=self.out.name == "held_out",
                is_again=True,
            )
            if work.done not in self._finished:
                yield work

    def _plan(self) -> list[UnitWork]:
        """Units of new sources that are not done."""
        done = {int(p.stem): u.identities for p, u in self._finished.items() if p.stem.isdecimal()}
        new = self._by_file(identity for identity in self.sources if identity not in self._known)
        plan = dict(enumerate(self._shared_out(new)))
        if any(plan.get(number, ([], 0))[0] != there for number, there in done.items()):
            # The sources are not those that the work was begun with: what is left is shared anew.
            finished = {identity for there in done.values() for identity in there}
            rest = [identity for identity in new if identity not in finished]
            plan = dict(enumerate(self._shared_out(rest), start=max(done) + 1))
        return [
            UnitWork(
                folder=self._rest,
                number=number,
                most=most,
                sources=tuple(self.sources[identity] for identity in identities),
                contents=tuple(content for content, _ in identities),
                settings=self.settings,
                clips=sum(self._clips[identity] for identity in identities),
                rates={
                    name: self.headers[name].fps
                    for name in (self.sources[identity].name for identity in identities)
                    if name in self.headers
                },
                is_held_out=self.out.name == "held_out",
            )
            for number, (identities, most) in plan.items()
            if number not in done
        ]

    def _by_file(self, identities: Iterable[Identity]) -> list[Identity]:
        """Reorder sources so that the parts of each file are adjacent, and in frame order."""
        places: dict[tuple[Path, Member | None], list[Identity]] = {}
        for identity in identities:
            places.setdefault(self.sources[identity].whole, []).append(identity)
        return [
            identity
            for parts in places.values()
            for identity in sorted(parts, key=lambda identity: self.sources[identity].start)
        ]

    def _sizes(self, identities: Sequence[Identity]) -> list[int]:
        """Estimate the samples that each source adds; a file stored whole counts only once."""
        files = [self.sources[identity].whole for identity in identities]
        return [
            0 if self.settings.store == "file" and i and files[i] == files[i - 1] else clips
            for i, clips in enumerate(map(self._clips.__getitem__, identities))
        ]

    def _shared_out(self, identities: Sequence[Identity]) -> Iterator[tuple[list[Identity], int]]:
        """Group neighbouring sources into units of about one tar, each with its clips per tar."""
        sizes = self._sizes(identities)
        total = sum(sizes)
        fewest = max(self.settings.shards - sum(map(len, self._names)), 1)
        most = max(min(total // fewest, self.settings.clips_per_shard), 1)
        unit: list[Identity] = []
        size = 0
        for identity, clips in zip(identities, sizes, strict=True):
            if unit and size + clips > most:
                yield unit, _even(size, most)
                unit, size = [], 0
            unit.append(identity)
            size += clips
        if unit:
            yield unit, _even(size, most)

    def _units(self) -> Iterator[tuple[Unit, Path | None]]:
        """Yield all units, older ones first, each with its record file if still unmoved."""
        again = {_place_of(path): path for path in self._finished}
        for place, unit in enumerate(read_units(self.out / RECORDS)):
            path = again.get(place)
            yield (unit if path is None else next(read_units(path))), path
        for path in self._finished:
            if _place_of(path) is None:
                yield next(read_units(path)), path

    def _gathered(self) -> Iterator[Unit]:
        """Move new tars to their final names, and yield every unit with updated records."""
        names = self._final_names(self._finished)
        for unit, path in self._units():
            shards = list(unit.shards)
            for number, name in enumerate(names[path] if path else ()):
                if (self._rest / shards[number].name).exists():
                    os.replace(self._rest / shards[number].name, self.out / name)
                shards[number] = replace(shards[number], name=name)
            sources = (replace(r, copy_of=self.copies.get(r.identity, "")) for r in unit.sources)
            yield Unit(tuple(shards), tuple(sources), self.settings.plain())


def was_begun_with(out: Path, key: str = "fast_decode") -> bool:
    """Whether a pack was begun with this setting of its encoding; true for a new one."""
    settings = _begun_settings(out)
    return settings is None or bool(upgraded("pack_settings", settings)[key])


def _begun_settings(out: Path) -> dict[str, Any] | None:
    for side in (out / "train", out / "held_out", out):
        if (index := read_index(side / PACKED_INDEX)) is not None:
            return dict(index["settings"])
        if (begun := side / UNFINISHED / SETTINGS).exists():
            with suppress(ConfigError):  # another call may just have finished the pack
                return read_object(begun)
        for unit in read_units(side / RECORDS):
            return unit.settings or {}
    return None


def _place_of(path: Path) -> int | None:
    """The place in the records of the unit that a finished one replaces; None for a new one."""
    return int(path.stem.removeprefix(AGAIN)) if path.stem.startswith(AGAIN) else None


def _even(size: int, most: int) -> int:
    """The clips per tar that spread ``size`` clips evenly over tars of at most ``most``."""
    return -(-size // max(-(-size // most), 1)) or 1
