"""Finding the tables that describe a folder's videos, wherever in the folder they lie.

A file that is about the videos and cannot be used gets a line, with a command that reads it.
"""

import os
import re
import shlex
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from itertools import islice
from pathlib import Path

from pvvae.data.file_names import parents_of
from pvvae.data.prepare.layouts.file_lookup import AmbiguousNameError, FileLookup, stem_of
from pvvae.data.prepare.layouts.table import (
    Columns,
    choose_columns,
    prompt_list,
    table_sources,
)
from pvvae.data.prepare.sources import Fault, FoundSources, Source
from pvvae.data.shards.index import RECORDS
from pvvae.data.tables.delimited import NAMES_FILE, first_cells
from pvvae.data.tables.reader import JSON_SUFFIXES, TableReader
from pvvae.data.tables.row import HELD_OUT, Row, RowFormError, fold_in, side, side_in
from pvvae.data.tables.text import COLUMN_NAMES, lenient_text, matching, role_in
from pvvae.errors import ConfigError
from pvvae.run.progress import tracked

# --- Telling annotations from other files

HEAD_BYTES, DAMAGED_BYTES = 2**16, 2**22
"""How much is searched for the names of videos, in any file and in a damaged one."""
ANNOTATIONS = re.compile(r"annot|meta_?data|(?<![a-z])splits?(?![a-z])", re.IGNORECASE)
GENERAL = re.compile(r"data(set)?|videos|clips|manifest|table", re.IGNORECASE)
"""Whole names that are common for annotations, but also for other tables."""
UNRELATED = re.compile(
    r"(?<![a-z])(log|config|cfg|setting|arg|param|option|state|result|score|metric|stat|loss"
    r"|history|prediction|report|summary|error|readme|note|licen[cs]e|requirement)s?(?![a-z])",
    re.IGNORECASE,
)
"""Words that mark a file as unrelated to annotations, as in ``train_log.csv``."""
CONTENTS = (
    *COLUMN_NAMES["label"],
    *COLUMN_NAMES["caption"],
    *COLUMN_NAMES["split"],
    *sorted(HELD_OUT),
)
"""Column names and JSON keys that indicate classes, captions or a split."""
PLACEHOLDERS = {
    "version https://git-lfs": "is only a pointer of Git LFS; run `git lfs pull`",
    "<!doctype html": "is a web page, not a table; download it again",
    "<html": "is a web page, not a table; download it again",
}
"""The first characters of files left by failed downloads, each with its error message."""
OTHER_TABLES = re.compile(r"(.+?)\.(xlsx?|ods|arrow|feather|(csv|tsv|jsonl?)\.gz|ya?ml)", re.I)
"""Formats that hold tables and are not read. Pickles and XML files hold other things as often."""


class UnknownFormError(ConfigError):
    """A file is well-formed, but it was not recognized as a table of these videos."""


def is_list(path: Path) -> bool:
    """Whether a file is plain text, which needs no header."""
    return path.suffix.lower() in (".txt", ".lst", ".list")


def is_empty(path: Path) -> bool:
    """Whether a file holds nothing but white space."""
    text = _head(path, HEAD_BYTES)
    return text is not None and not text.strip()


def is_unrelated(path: Path) -> bool:
    """Whether a file is named like a log, a config or a result."""
    return bool(UNRELATED.search(path.stem))


def is_named_as_annotations(name: str) -> bool:
    """Whether the name of a file or folder promises classes, captions or a split."""
    says_so = role_in(name) or ANNOTATIONS.search(name) or side_in(name) is not None
    return bool(says_so) and not UNRELATED.search(name)


def needs_conversion(path: Path, tables: Collection[Path]) -> bool:
    """Whether a file is annotations in another format, of which ``tables`` have no copy."""
    match = OTHER_TABLES.fullmatch(path.name)
    if match is None or not is_named_as_annotations(match[1]):
        return False
    if path.suffix.lower() in (".yaml", ".yml") and not ANNOTATIONS.search(match[1]):
        return False
    return all(table.stem != match[1] for table in tables)


def check_has_content(path: Path) -> None:
    """Refuse an empty table, or the placeholder of a failed download. A list may be empty."""
    if is_empty(path) and not is_list(path):
        raise ConfigError(f"{path}:1: the file is empty; restore or delete it")
    text = (_head(path, HEAD_BYTES) or "").lstrip().lower()
    for start, problem in PLACEHOLDERS.items():
        if text.startswith(start):
            raise ConfigError(f"{path}:1: the file {problem}")


class VideoNames:
    """Recognizes the names of a folder's videos in the text of other files."""

    def __init__(self, sources: Sequence[Source], place: Path) -> None:
        self.stems = {stem_of(source.path.name) for source in sources}
        self._films = {stem[:11] for stem in self.stems if stem[11:12] == "_"}  # YouTube's IDs
        self._folders = {place, *parents_of(source.path for source in sources)}

    def names_video(self, text: str) -> bool:
        """Whether a text is a video's name; a small number is too often something else."""
        return not re.fullmatch(r"\d{0,2}", text) and stem_of(text) in self.stems

    def are_in(self, path: Path, *, numbers: bool = True) -> bool:
        """Whether the start of a file names a video; a bare number counts only with ``numbers``."""
        return self._are_in(_head(path, HEAD_BYTES) or "", numbers=numbers)

    def were_lost_with(
        self, path: Path, error: ConfigError, *, is_split: bool, columns: Collection[str]
    ) -> bool:
        """Whether the file that raised ``error`` holds annotations of the videos.

        A damaged file does if its name says so, or if its text names both videos and a column of
        classes, captions or splits. A well-formed file of an unknown form does only if its name
        says so and its text names videos, because lists of classes have such names too.

        Args:
            path: the file.
            error: why it gave no table.
            is_split: whether the file or its folder is named after a split.
            columns: the columns that the user has named.
        """
        is_named = (is_split and not is_unrelated(path)) or is_named_as_annotations(path.stem)
        if isinstance(error, UnknownFormError):
            # The numbers in a list of classes or in a split's table may be those of classes.
            numbers = not is_split and role_in(path.stem) != "label"
            return is_named and self.are_in(path, numbers=numbers)
        is_apart = path.parent not in self._folders and not is_unrelated(path)
        if is_named or (is_apart and is_named_as_annotations(path.parent.name)):
            return True
        if GENERAL.fullmatch(path.stem) and not is_list(path):
            return True
        text = _head(path, DAMAGED_BYTES)
        if text is None or path.suffix.lower() == ".parquet":
            # Nothing can be seen of it. img2dataset puts a table of statistics beside each folder.
            return not (is_list(path) or is_unrelated(path) or path.with_suffix("").is_dir())
        if is_list(path):
            cells = set(re.split(r"[\s,;|]", text.lstrip().partition("\n")[0]))
        else:
            cells = set(re.split(r"""[,;|\t\n"':{}]""", text))
        has_videos = self._are_in(text) or any(map(self.names_video, cells))
        return bool(matching(cells, (*CONTENTS, *columns))) and (
            has_videos or bool(NAMES_FILE.search(text))
        )

    def _are_in(self, text: str, *, numbers: bool = True) -> bool:
        words = set(re.findall(r"[\w.-]+", text))
        names = (word for word in words if not word.isalpha() and (numbers or not word.isdecimal()))
        return any(map(self.names_video, names)) or not self._films.isdisjoint(words)


def _head(path: Path, size: int) -> str | None:
    """The text of a file's first bytes; None if it cannot be opened."""
    with suppress(OSError), path.open("rb") as file:
        return lenient_text(file.read(size))
    return None


# --- Searching for tables

LARGEST_JSON = 2**28
"""The size limit in bytes for examining a ``.json`` file, which must be read whole."""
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
    """A ``pvvae data prepare`` command to suggest in a message, in backticks."""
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
        inside: dict[str, list[Path]] = defaultdict(list)
        for source in found.sources:
            inside[os.path.dirname(source.path)].append(source.path)
        self._below: dict[Path, list[Path]] = defaultdict(list)
        for folder, paths in inside.items():
            for above in (Path(folder), *Path(folder).parents):
                self._below[above] += paths
        self._lookup = cache(lambda folder: FileLookup(folder, (), paths=self._below[folder]))
        self.problems: list[str] = []
        self.faults: list[Fault] = []

    def command(self, columns: Mapping[str, str]) -> str:
        """The command that reads the folder with these further ``--columns``."""
        return prepare_command(self._place, self._files, {**self._chosen, **columns})

    def tables(self, split: int | None) -> Iterator[Table]:
        """Yield the tables that list some of the folder's files, ``metadata`` first.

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
        """Recover only the split from an unparsable held-out table, using its first column."""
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
        """Drop the tables of numbered splits other than ``split`` (by default, the first)."""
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
        """Whether the name implies a table of videos; a metadata.json often is not one."""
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
        """The error, with a remedy, for a table in which none of the folder's files was found."""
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
