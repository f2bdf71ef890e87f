"""One packed folder: which sources are still to be read, and their tars put in place."""

import os
import shutil
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path

from pvvae import formats
from pvvae.config import differences
from pvvae.config.reading import read_object
from pvvae.data.packing.headers import Header
from pvvae.data.packing.indexing import fingerprint, write_index
from pvvae.data.packing.records import RECORDS, Identity, SourceRecord, Unit, read_units, unit_lines
from pvvae.data.packing.settings import PackSettings
from pvvae.data.packing.sources import Member, Source
from pvvae.data.packing.writing import UnitWork
from pvvae.data.shards import tars
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.shards.samples import check_no_other_index, read_index
from pvvae.errors import ConfigError
from pvvae.files import write_atomic, write_json

UNFINISHED = ".unfinished"
"""In a folder until all of its tars are in place: those that are not, and their records."""
SETTINGS = "settings.json"
"""In there: what the pack was begun with."""
LAST = "last"
"""In there: a folder that only one of several calls can make."""


class FolderPacker:
    """The packing of one folder, begun or gone on with.

    What it holds is known by content: sources that were read are not read again, whatever their
    files are called by now, and new ones get tars of their own.
    """

    def __init__(
        self,
        out: Path,
        sources: Sequence[Source],
        headers: Sequence[Header],
        settings: PackSettings,
    ) -> None:
        """Look at what is there; nothing is written.

        Args:
            out: the folder.
            sources: all that it shall hold.
            headers: one for each.
            settings: of all clips.

        Raises:
            ConfigError: if the folder holds something else.
        """
        self.out, self.settings, self._rest = out, settings, out / UNFINISHED
        self.sources: dict[Identity, Source] = {}
        self._clips: dict[Identity, int] = {}
        self.headers = {header.source.name: header for header in headers}
        seen: Counter[Identity] = Counter()
        for source, header in zip(sources, headers, strict=True):
            twin = (header.content, source.label)
            identity = (f"{header.content}#{seen[twin]}" if seen[twin] else twin[0], twin[1])
            seen[twin] += 1
            self.sources[identity], self._clips[identity] = source, header.clips
        self._packed = self._check_folder()
        self._known, self._shards = set[Identity](), 0
        self.copies: dict[Identity, str] = {}
        """Sources that the index lacks: each looks like the held-out one that is named."""
        for unit in read_units(out / RECORDS):
            self._known.update(record.identity for record in unit.sources)
            self.copies |= {
                record.identity: record.copy_of
                for record in unit.sources
                if record.copy_of and record.identity in self.sources
            }
            self._shards += len(unit.shards)
        if self._known and not self._known & self.sources.keys():
            raise ConfigError(
                f"{out}: holds another pack, of {len(self._known)} other videos and images; "
                "choose another folder or delete this one"
            )
        self.works = self._plan()
        self.is_done = not self.works and self._packed == fingerprint(self.sources, self.copies)

    def begin(self) -> None:
        """Make the folder."""
        self._made = [path for path in (self.out, *self.out.parents) if not path.exists()]
        if self.is_done:
            shutil.rmtree(self._rest, ignore_errors=True)  # a kill may have left a part of it
        else:
            self._rest.mkdir(parents=True, exist_ok=True)
            write_json(self._rest / SETTINGS, asdict(self.settings) | formats.stamp(), shared=True)

    def claim(self) -> bool:
        """Whether this call, of several that share the work, is the one to put all in place."""
        try:
            (self._rest / LAST).mkdir()
        except (FileExistsError, FileNotFoundError):  # another is at it, or has done it
            return False
        return True

    def leave_out(self, copies: dict[Identity, str]) -> None:
        """Have no clip of some sources in the index.

        Args:
            copies: the held-out source that each of them looks like.
        """
        if copies != self.copies:
            self.copies, self.is_done = copies, False

    def finish(self, classes: tuple[str, ...]) -> None:
        """Put the tars in place, then the records, then the index; a kill between them is mended.

        Args:
            classes: names of the labels.
        """
        if self.is_done:
            return

        def write(partial: Path) -> None:
            with partial.open("w", encoding="utf-8") as file:
                for unit in self._gathered():
                    file.write(unit_lines(unit))

        write_atomic(self.out / RECORDS, write)
        write_index(self.out, self.sources, classes, self.settings)
        if self._rest.exists():  # not if all was read and only copies were found
            shutil.rmtree(self._rest)

    def first_reason(self) -> str | None:
        """Why the first source gives no clip, if none gives any."""
        reason = None
        for record in self.records():
            if record.clips and record.identity in self.sources:
                return None
            reason = reason or f"{record.name}: {'; '.join(record.reasons)}"
        return reason or "there is none"

    def records(self) -> Iterator[SourceRecord]:
        """What reading each source showed, those in place first."""
        for unit in self._units():
            yield from unit.sources

    def abandon(self) -> None:
        """Leave nothing behind that would be in the way of another pack."""
        if not self._packed:
            shutil.rmtree(self._rest, ignore_errors=True)
            with suppress(OSError):  # another program's files are in it
                for path in self._made:
                    path.rmdir()

    def _check_folder(self) -> str | None:
        """Refuse a folder with other shards; what its index is of, if it has one."""
        index = read_index(self.out / PACKED_INDEX)
        advice = "choose another folder or delete this one"
        begun = self._rest / SETTINGS
        if index is not None:
            there = index["settings"]
        elif begun.exists():
            there = formats.check(read_object(begun), begun)
        else:
            check_no_other_index(self.out)
            if tars.shard_files(self.out):
                raise ConfigError(f"{self.out}: has shards that another program made; {advice}")
            return None
        asked = asdict(self.settings)
        about = {name: there[name] for name in there if name not in ("sources", "fingerprint")}
        if changed := differences(about, asked):
            raise ConfigError(f"{self.out}: holds another pack ({'; '.join(changed)}); {advice}")
        if index is not None and not (self.out / RECORDS).exists():
            raise ConfigError(
                f"{self.out}: packed by an earlier version, which kept no {RECORDS}; train on it "
                f"as it is, or {advice}"
            )
        return None if index is None else str(there["fingerprint"])

    def _plan(self) -> list[UnitWork]:
        """Units that are not done."""
        done = {
            int(path.stem): [
                record.identity for unit in read_units(path) for record in unit.sources
            ]
            for path in sorted(self._rest.glob("[!.]*.jsonl"))
        }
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
            )
            for number, (identities, most) in plan.items()
            if number not in done
        ]

    def _by_file(self, identities: Iterable[Identity]) -> list[Identity]:
        """Parts of one file behind each other, in the order of its frames, where its first was."""
        places: dict[tuple[Path, Member | None], list[Identity]] = {}
        for identity in identities:
            places.setdefault(self.sources[identity].whole, []).append(identity)
        return [
            identity
            for parts in places.values()
            for identity in sorted(parts, key=lambda identity: self.sources[identity].start)
        ]

    def _sizes(self, identities: Sequence[Identity]) -> list[int]:
        """A guess at what each adds to a tar: a file that is stored whole is there once."""
        files = [self.sources[identity].whole for identity in identities]
        return [
            0 if self.settings.store == "file" and i and files[i] == files[i - 1] else clips
            for i, clips in enumerate(map(self._clips.__getitem__, identities))
        ]

    def _shared_out(self, identities: Sequence[Identity]) -> Iterator[tuple[list[Identity], int]]:
        """Neighbours of about one tar together, and how many clips each tar takes."""
        sizes = self._sizes(identities)
        total = sum(sizes)
        fewest = max(self.settings.shards - self._shards, 1)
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

    def _units(self) -> Iterator[Unit]:
        """All units that were ever read, those in place first."""
        yield from read_units(self.out / RECORDS)
        for path in sorted(self._rest.glob("[!.]*.jsonl")):
            for unit in read_units(path):
                if not any(record.identity in self._known for record in unit.sources):
                    yield unit

    def _gathered(self) -> Iterator[Unit]:
        """All units, with their tars under the names that they keep."""
        number = 0
        for unit in self._units():
            shards = []
            for shard in unit.shards:
                name = f"{number:05d}.tar"
                if shard.name != name and (self._rest / shard.name).exists():
                    os.replace(self._rest / shard.name, self.out / name)
                shards.append(replace(shard, name=name))
                number += 1
            sources = (replace(r, copy_of=self.copies.get(r.identity, "")) for r in unit.sources)
            yield Unit(tuple(shards), tuple(sources))


def _even(size: int, most: int) -> int:
    """Clips of each of the fewest tars that take ``size``, so that none is left nearly empty."""
    return -(-size // max(-(-size // most), 1)) or 1
