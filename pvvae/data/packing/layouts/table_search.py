"""Finding the tables that describe a folder's videos, wherever in the folder they lie.

A file that is about the videos and cannot be used gets a line, with a command that reads it.
"""

import os
import re
import shlex
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from itertools import islice
from pathlib import Path

from pvvae.data.packing.layouts.file_lookup import AmbiguousNameError, FileLookup, stem_of
from pvvae.data.packing.layouts.table import Columns, choose_columns, prompt_list, table_sources
from pvvae.data.packing.layouts.unread_tables import (
    UnknownFormError,
    VideoNames,
    check_has_content,
    is_empty,
    is_list,
    is_named_as_annotations,
    is_unrelated,
)
from pvvae.data.packing.sources import Fault, FoundSources, Source
from pvvae.data.shards.index import RECORDS
from pvvae.data.tables.delimited import first_cells
from pvvae.data.tables.reader import JSON_SUFFIXES, TableReader
from pvvae.data.tables.row import Row, RowFormError, fold_in, side, side_in
from pvvae.data.tables.text import matching, role_in
from pvvae.errors import ConfigError
from pvvae.run.progress import tracked

LARGEST_JSON = 2**28
"""Bytes of a ``.json`` that is still looked into; it must be read whole."""
HEAD_ROWS = 200
"""How much of a file is examined to tell what it is about."""
SENTENCE = re.compile(r"[^\W\d],? [^\W\d]+,? \w")
CLASSES = re.compile(r"label|class|categor|\baction|activity|gesture|genre", re.IGNORECASE)
OUTPUTS = (RECORDS, "provenance.json")
"""Files that mark prepared clips and runs, whose tables name the videos too."""


@dataclass(frozen=True, kw_only=True)
class Table:
    """What one table says of the folder's files."""

    path: Path
    columns: Columns
    rows: Mapping[str, Sequence[Source]] = field(default_factory=dict)
    """Its clips, by the name that their file has in the folder."""
    held_out: frozenset[str]
    """Names of the files that it keeps from training."""
    has_split: bool = True
    notes: tuple[str, ...] = ()


def is_metadata(path: Path) -> bool:
    """Whether a table is called ``metadata``, as in Hugging Face's video folders."""
    return path.stem.lower() == "metadata"


def prepare_command(source: Path, files: Path | None, columns: Mapping[str, str]) -> str:
    """A command to paste, in backticks."""
    words = ["pvvae", "data", "prepare", str(source), "OUT"]
    words += ["--files", str(files)] if files else []
    words += ["--columns", *map("=".join, columns.items())] if columns else []
    return f"`{shlex.join(words)}`"


class TableSearch:
    """Reads the tables of a folder, and collects lines about those that are not used."""

    def __init__(
        self, found: FoundSources, place: Path, chosen: Mapping[str, str], files: Path | None
    ) -> None:
        """The tables lie in ``place``, and so do the videos unless ``files`` names their folder."""
        self._found, self._place, self._chosen, self._files = found, place, chosen, files
        self._names = {os.path.abspath(source.path): source.name for source in found.sources}
        self._videos = VideoNames(found.sources, files or place)
        self._has_classes = len({source.label for source in found.sources} - {None}) > 1
        inside: dict[Path, list[Path]] = defaultdict(list)
        for source in found.sources:
            inside[source.path.parent].append(source.path)
        self._below: dict[Path, list[Path]] = defaultdict(list)
        for folder, paths in inside.items():
            for above in (folder, *folder.parents):
                self._below[above] += paths
        self._lookup = cache(lambda folder: FileLookup(folder, (), paths=self._below[folder]))
        self.problems: list[str] = []
        self.faults: list[Fault] = []

    def command(self, columns: Mapping[str, str]) -> str:
        """The command that reads the folder with these further ``--columns``."""
        return prepare_command(self._place, self._files, {**self._chosen, **columns})

    def tables(self, split: int | None) -> Iterator[Table]:
        """Those that list some of the files, ``metadata`` first.

        Raises:
            ConfigError: if the data set has numbered splits, and ``split`` is none of them.
        """
        for path in tracked(self._of_fold(self._candidates(), split), "reading tables"):
            try:
                if table := self._read(path):
                    yield table
            except ConfigError as error:
                table = self._split_alone(path) if self._side(path) else None
                self._report(path, error, has_split=table is not None)
                if table:
                    yield table

    def _report(self, path: Path, error: ConfigError, *, has_split: bool) -> None:
        """Record a file that gave no table; ``has_split`` if its split could still be read."""
        held, columns = self._side(path), [*filter(None, self._chosen.values())]
        is_lost = self._videos.were_lost_with(
            path, error, is_split=held is not None, columns=columns
        )
        is_unknown = isinstance(error, UnknownFormError)
        if is_unknown and self._has_classes and (has_split or held is False):
            is_lost = False  # the split is known, and the folders give the classes
        is_empty_json = path.suffix.lower() in JSON_SUFFIXES and is_empty(path)
        is_suspect = has_split or is_empty_json or self._is_expected(path)
        if not (is_lost or is_suspect or self._videos.are_in(path)):
            return
        what = "and its split are" if held else "is"
        outcome = "only its split is used" if has_split else f"the table {what} not used"
        self.problems.append(f"{error} ({outcome})")
        if is_lost:
            self.faults.append(Fault(str(path), str(error)))
        elif not is_unrelated(path):
            self.faults.append(Fault(str(path), self.problems[-1], "warning"))

    def _split_alone(self, path: Path) -> Table | None:
        """The files that begin the lines of a held-out table which is otherwise not understood."""
        lookup, cells = self._lookup(self._folder_of(path)), list(first_cells(path))
        if cells[-1:] in ([str(len(cells) - n)] for n in range(3)):  # they number the rows
            return None
        lookup.expect(cells)
        names = set()
        for cell in cells:
            with suppress(AmbiguousNameError):
                file = lookup.find(cell, [path.stem])
                names.add(self._names.get(os.path.abspath(file), "") if file else "")
        held = frozenset(names - {""})
        return Table(path=path, columns=Columns(file=""), held_out=held) if held else None

    def _folder_of(self, table: Path) -> Path:
        """The nearest folder above a table that has videos."""
        return self._files or next(up for up in table.parents if up in self._below)

    def _candidates(self) -> list[Path]:
        found = self._found
        outputs = {p.parent for p in found.tables if p.name in OUTPUTS} - self._below.keys()
        prompts = set(map(prompt_list, found.tables))

        def is_candidate(path: Path) -> bool:
            if path in prompts or not outputs.isdisjoint(path.parents):
                return False
            if path.parent not in self._below and (
                found.are_episodes or stem_of(path.stem) in self._videos.stems
            ):
                return False
            if is_list(path) and found.held_out and self._has_classes:  # UCF101, ImageNet
                return role_in(path.stem) == "caption" or prompt_list(path) is not None
            return True

        return sorted(filter(is_candidate, found.tables), key=lambda p: (not is_metadata(p), p))

    def _of_fold(self, paths: list[Path], split: int | None) -> list[Path]:
        """Without the tables of a data set's other splits."""
        sided = (path for path in paths if self._side(path) is not None)
        folds = {path: fold_in(str(path.relative_to(self._place))) for path in sided}
        there = sorted({n for path, n in folds.items() if n is not None and self._side(path)})
        if there and split is not None and split not in there:
            raise ConfigError(f"{self._place}: no list of split {split} in it; there are {there}")
        if len(there) < 2:
            return paths
        used = there[0] if split is None else split
        self.problems.append(f"split {used} of {there} is used; --split chooses another")
        return [path for path in paths if folds.get(path) in (None, used)]

    def _side(self, path: Path) -> bool | None:
        """Whether a table is of held-out videos, by its name or that of a folder of tables."""
        if self._chosen.get("split") == "":
            return None
        folders = (self._place / up for up in path.relative_to(self._place).parents[:-1])
        said = (side_in(path.stem), *(side(up.name) for up in folders if up not in self._below))
        return next((one for one in said if one is not None), None)

    def _is_expected(self, path: Path) -> bool:
        """Whether its name promises a table of videos; many a metadata.json is of the whole set."""
        return self._side(path) is not None or (is_metadata(path) and path.suffix != ".json")

    def _read(self, path: Path) -> Table | None:
        folder = self._folder_of(path)
        alone = f"to read it, run {prepare_command(path, folder, {})}"
        check_has_content(path)
        is_json = path.suffix.lower() == ".json" and path.is_file()
        if is_json and not is_metadata(path) and path.stat().st_size > LARGEST_JSON:
            raise ConfigError(f"{path}: larger than {LARGEST_JSON >> 20} MB; {alone}")
        head = self._first_rows(path)
        if not head and is_named_as_annotations(path.stem):
            self.problems.append(f"{path}: lists nothing")
            self.faults.append(Fault(str(path), self.problems[-1], "warning"))
            return None
        names = list(dict.fromkeys(name for row in head for name in row.cells))
        # A test set's table often lacks the answers, and still says what is held out.
        chosen = {role: "" for role in ("label", "caption") if role in self._chosen}
        chosen |= {r: n for r, n in self._chosen.items() if not n or matching(names, [n])}
        try:
            columns = choose_columns(path, names, chosen)
        except ConfigError:
            raise self._without_files(path, names, head) from None
        held = self._side(path)
        is_named = held is not None or role_in(path.stem) or prompt_list(path) or is_metadata(path)
        if not is_named and (names == ["path"] or (is_list(path) and names == ["path", "label"])):
            if not any(self._videos.names_video(row.text("path")) for row in head):
                raise self._without_files(path, names, head)
            raise UnknownFormError(f"{path}: its name does not say what it is a list of; {alone}")
        listed = table_sources(path, chosen=chosen, lookup=self._lookup(folder), held=held)
        rows: dict[str, list[Source]] = defaultdict(list)
        for row in listed.sources:
            rows[self._names.get(os.path.abspath(row.path), "")].append(row)
        missing = len({row.path for row in rows.pop("", ())})
        if not rows:
            raise self._without_files(path, names, head)
        if held is None and "file" not in chosen and _numbers_classes(head, columns):
            self.problems.append(
                f"{path}: seems to number classes, and is not used; if it lists videos, run "
                + self.command({"file": columns.file})
            )
            return None
        self.faults += listed.faults
        notes = [*listed.notes, *self._unused_columns(path, columns, names, head)]
        notes += [f"{path}: {missing} of the files that it lists are missing"] if missing else []
        kept = (n for n, own in rows.items() if any(row.name in listed.held_out for row in own))
        return Table(
            path=path,
            columns=columns,
            rows=dict(rows),
            held_out=frozenset(kept),
            has_split=held is not None or columns.split is not None or bool(listed.held_out),
            notes=tuple(notes),
        )

    def _first_rows(self, path: Path) -> list[Row]:
        rows: list[Row] = []
        try:
            rows.extend(
                islice(TableReader(path, [*filter(None, self._chosen.values())]), HEAD_ROWS)
            )
        except RowFormError as error:
            if any(self._videos.names_video(row.text(name)) for row in rows for name in row.cells):
                raise  # it began as a table of the videos
            raise UnknownFormError(str(error)) from None
        return rows

    def _without_files(self, path: Path, names: Sequence[str], head: Sequence[Row]) -> ConfigError:
        """What helps with a table in which no file was found."""
        if self._videos.names_video(next(first_cells(path), "")):
            return UnknownFormError(
                f"{path}: has no header; save it as CSV, with a first line such as path,label"
            )
        hits = {
            name: sum(self._videos.names_video(row.text(name)) for row in head) for name in names
        }
        best = max(names, key=hits.__getitem__, default="")
        if not hits.get(best):
            return UnknownFormError(
                f"{path}: lists none of the files in {self._files or self._place} in a known form; "
                "name their column with --columns file=NAME, or save it as CSV with a column path"
            )
        command = self.command({"file": best})
        return UnknownFormError(f"{path}: its column {best} seems to name the files; run {command}")

    def _unused_columns(
        self, path: Path, columns: Columns, names: Sequence[str], head: Sequence[Row]
    ) -> Iterator[str]:
        if not (columns.label or "label" in self._chosen):
            for name in [name for name in names if CLASSES.search(name)][:1]:
                command = self.command({"label": name})
                yield f"{path}: if its column {name} holds classes, run {command}"
        if columns.caption or "caption" in self._chosen:
            return
        for name in (name for name in names if name not in vars(columns).values()):
            if 2 * sum(bool(SENTENCE.search(row.text(name)[:200])) for row in head) > len(head):
                command = self.command({"caption": name})
                yield f"{path}: if its column {name} holds captions, run {command}"
                return


def _numbers_classes(head: Sequence[Row], columns: Columns) -> bool:
    """Whether rows such as ``0,cat`` and ``1,dog`` count the classes, and do not name ``0.mp4``."""
    if columns.split or not columns.label or not matching([columns.file], ("id", "path")):
        return False
    numbers = [row.text(columns.file) for row in head]
    counts = (list(map(str, range(first, first + len(head)))) for first in (0, 1))
    return numbers in counts and len({row.text(columns.label) for row in head}) == len(head)
