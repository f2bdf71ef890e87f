"""The reader behind every command that takes a table or a list of files, and its JSON forms."""

import csv
import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import Any

from pvvae.config.reading import expected_form
from pvvae.data.tables.delimited import NAMES_FILE, delimited_rows
from pvvae.data.tables.row import Row, RowFormError, side, side_in
from pvvae.data.tables.text import (
    COLUMN_NAMES,
    LONGEST,
    folded,
    matching,
    numbered,
    role_in,
    text_lines,
)
from pvvae.errors import ConfigError, shown
from pvvae.run.progress import tracked

# --- JSON documents

SECTIONS = (
    *("clips", "videos", "images", "database", "data", "items", "samples", "rows", "splits"),
    *("annotations", "sentences", "captions"),
)
"""Keys under which the videos are listed, in order of preference."""
MOST_SECTIONS = 8
"""A JSON object with more keys than this, none in ``SECTIONS``, is taken to be keyed by video."""
NESTED = ("annotations", "segments", "events")
"""Keys of a video under which each entry describes a part of it."""
REFERENCES = (*(name for name in COLUMN_NAMES["file"] if name != "id"), "image_id")


def document_rows(value: Any, *, column: str, wanted: Collection[str]) -> list[Any]:
    """The rows in a JSON document of annotations, or in one of its sections.

    It has a key for each video (ActivityNet Captions), a key for each split, or sections: one that
    lists the videos, and others that refer to them (MSR-VTT, COCO).

    Args:
        value: the parsed JSON.
        column: the name for a video's value where that is no object.
        wanted: columns that the user named.
    """
    if isinstance(value, list):
        return [{"path": item} if isinstance(item, str | int) else item for item in value]
    sections = {k: v for k, v in value.items() if v and isinstance(v, list | dict)}
    if set(matching(value, (*wanted, *REFERENCES))) - sections.keys():
        return [value]
    names = matching(sections, SECTIONS)
    if len(sections) <= MOST_SECTIONS:
        splits = [name for name in sections if _is_split(name, sections[name])]
        if column == "caption":  # {"test_drive": ["a car"]} lists no files
            splits = [name for name in splits if side(name) is not None]
        if splits and not names:
            return [
                {"split": name} | row
                for name in splits
                for row in document_rows(sections[name], column=column, wanted=wanted)
                if isinstance(row, dict)
            ]
        names += [name for name, rows in sections.items() if _reference(rows, wanted)]
        names += splits
    if not names:
        return [row for key, facts in value.items() for row in _video_rows(key, facts, column)]
    main, *others = dict.fromkeys(names)
    rows = document_rows(sections[main], column=column, wanted=wanted)
    for name in others:
        if side_in(name) is not None or name == "splits":
            sections[name] = document_rows({name: sections[name]}, column=column, wanted=wanted)
        rows = _joined(rows, sections[name], wanted)
    return rows


def _is_split(name: str, value: Any) -> bool:
    """Whether a key names a split, and not a video such as ``test_0001``."""
    if side_in(name) is None or "." in name or "/" in name or name[-2:].isdecimal():
        return False
    cells = (*COLUMN_NAMES["caption"], *COLUMN_NAMES["label"], *COLUMN_NAMES["split"])
    return not (isinstance(value, dict) and matching(value, cells))


def _video_rows(key: str, facts: Any, column: str) -> Iterator[dict[str, Any]]:
    """One row for a video, or one for each of its annotations."""
    if isinstance(facts, list) and facts and all(isinstance(item, dict) for item in facts):
        facts = {NESTED[0]: facts}
    if not isinstance(facts, dict):
        facts = {column: facts}
    nested = next(iter(matching(facts, NESTED)), "")
    entries = facts[nested] if isinstance(facts.get(nested), list) else [facts.get(nested)]
    if parts := [entry for entry in entries if isinstance(entry, dict)]:
        facts = {name: cell for name, cell in facts.items() if name != nested}
    own = [facts[name] for name in matching(facts, ("path", "file", "file_name", "video_path"))]
    for part in parts or [{}]:
        row = facts | part | {"path": own[0] if own and "." not in key else key}
        if isinstance(row.get("segment"), list):  # in other tables, a segment is a number
            row["timestamp"] = row.pop("segment")
        yield row


def _reference(rows: Any, wanted: Collection[str]) -> str | None:
    """The key by which the objects of a list name their video."""
    if not (isinstance(rows, list) and rows and all(isinstance(row, dict) for row in rows)):
        return None
    return next(iter(matching(rows[0], (*REFERENCES, *wanted))), None)


def _joined(videos: list[Any], entries: Any, wanted: Collection[str]) -> list[Any]:
    """Left-join videos with their annotations: one row per entry, or else the video alone."""
    reference = _reference(entries, wanted)
    if reference is None or not videos or not all(isinstance(row, dict) for row in videos):
        return videos
    by_video: dict[str, list[Mapping[str, Any]]] = defaultdict(list)
    for entry in entries:
        by_video[str(entry.get(reference))].append(
            {name: cell for name, cell in entry.items() if name != reference}
        )
    key = max(
        matching(videos[0], (reference, *COLUMN_NAMES["file"], *wanted)),
        key=lambda name: sum(str(video.get(name)) in by_video for video in videos),
        default=reference,
    )
    return [{**entry, **v} for v in videos for entry in by_video.get(str(v.get(key)), [{}])]


# --- JSON Lines, indented objects and arrays

BETWEEN_VALUES = re.compile(r"(?:[\s,\x1e]|(?:#|//).*)*")


def json_rows(path: Path, lines: Iterator[str], wanted: Collection[str] = ()) -> Iterator[Row]:
    """One row for each object. Every key takes the spelling that it first had.

    Raises:
        ConfigError: naming the line, for anything but objects.
    """
    first_spelling: dict[str, str] = {}
    values = _values(path, lines)
    head = list(islice(values, 2 if path.suffix.lower() == ".json" else 0))
    for line, value in chain(head, values):
        items = _items(path, value, wanted, is_alone=len(head) == 1)
        for number, item in enumerate(items, line):
            if not isinstance(item, dict):
                raise RowFormError(
                    f"{path}:{number}: must be an object with a path, got {shown(item)}"
                )
            cells = {first_spelling.setdefault(folded(k), k.strip()): v for k, v in item.items()}
            if cells:
                yield Row(path, number, cells)


def json_object(text: str, *, name: str) -> dict[str, Any]:
    """The metadata of one video; empty if the text is other JSON, such as a line for each frame.

    Raises:
        ConfigError: naming the line, if the text is empty or no JSON.
    """
    if not text.strip():
        raise ConfigError(f"{name}:1: the file is empty; restore or delete it")
    with expected_form(name):
        values = [value for _, value in _spread_values(name, text, 1)]
    return values[0] if len(values) == 1 and isinstance(values[0], dict) else {}


def _items(path: Path, value: Any, wanted: Collection[str], *, is_alone: bool) -> list[Any]:
    """The rows in a JSON value. ``is_alone`` says that it is the only value of a ``.json`` file."""
    is_document = is_alone and isinstance(value, dict | list)
    if is_document or (isinstance(value, dict) and value and all(map(NAMES_FILE.search, value))):
        column = path.stem.removesuffix("s")
        if not matching([column], wanted):
            is_taken = matching([column], COLUMN_NAMES["file"])
            column = role_in(path.stem) or ("value" if is_taken else column)
        return document_rows(value, column=column, wanted=wanted)
    return value if isinstance(value, list) else [value]


def _values(path: Path, lines: Iterator[str]) -> Iterator[tuple[int, Any]]:
    """Values and their line numbers, streamed for as long as each line holds one."""
    for number, line in enumerate(lines, 1):
        if not line.strip():
            continue
        with suppress(json.JSONDecodeError):
            yield number, json.loads(line)
            continue
        yield from _spread_values(path, "".join(chain([line], lines)), number)


def _spread_values(path: Path | str, text: str, first: int) -> Iterator[tuple[int, Any]]:
    decoder, number, begin, end = json.JSONDecoder(strict=False), first, 0, 0
    while (gap := BETWEEN_VALUES.match(text, end)) and gap.end() < len(text):
        number += text.count("\n", begin, gap.end())
        begin = gap.end()
        try:
            value, end = decoder.raw_decode(text, begin)
        except json.JSONDecodeError as error:
            raise ConfigError(
                f"{path}:{first + error.lineno - 1}: not JSON at column {error.colno} "
                f"({error.msg}); correct or remove the line"
            ) from None
        yield number, value


# --- Tables of any format

JSON_SUFFIXES = (".jsonl", ".ndjson", ".json")


class TableReader:
    """Iterates over the rows of CSV, TSV, JSON, parquet or a plain list."""

    def __init__(self, path: Path, wanted: Collection[str] = ()) -> None:
        """``wanted`` are columns that the user named; they help to find the header."""
        self.path, self._wanted = path, wanted
        self.notes: list[str] = []
        """What was assumed while reading, for the caller to show."""
        self.oversized: list[str] = []
        """The notes about cells that :meth:`load` has left out."""

    def __iter__(self) -> Iterator[Row]:
        suffix = self.path.suffix.lower()
        lines = text_lines(self.path, self.note, shorten=suffix not in JSON_SUFFIXES)
        with expected_form(self.path, csv.Error):
            if suffix == ".parquet":
                yield from self._parquet_rows()
            elif suffix in JSON_SUFFIXES:
                yield from json_rows(self.path, lines, self._wanted)
            else:
                yield from delimited_rows(self.path, lines, self._wanted, self.note)

    def load(self, also: Collection[str] = ()) -> tuple[list[str], list[Row]]:
        """The names of all columns, and all rows with only the known, wanted and ``also`` ones.

        An oversized cell is emptied, with a note. Its row keeps its other cells, such as the split.
        """
        known = {
            folded(name) for names in (also, self._wanted, *COLUMN_NAMES.values()) for name in names
        }
        is_kept: dict[str, bool] = {}
        rows, oversized = [], []
        for row in tracked(self, f"reading rows of {self.path.name}"):
            for name in (name for name in row.cells if name not in is_kept):
                is_kept[name] = folded(name) in known or bool(
                    numbered([name], COLUMN_NAMES["caption"])
                )
            cells = {name: value for name, value in row.cells.items() if is_kept[name]}
            for name, value in cells.items():
                if isinstance(value, str | list | dict) and len(str(value)) > LONGEST:
                    cells[name] = None
                    oversized.append(f"{self.path}: row {row.number}, column {name}")
            rows.append(Row(row.path, row.number, cells, row.decimal_comma))
        self.note_oversized(oversized)
        return list(is_kept), rows

    def note_oversized(self, places: Sequence[str]) -> None:
        """Add a note about the cells at these places, which are not used."""
        if places:
            others = f", and neither are {len(places) - 1} more" if len(places) > 1 else ""
            line = f"{places[0]}: has over {LONGEST:,} characters, so it is not used{others}"
            self.oversized.append(f"{line}; shorten it")
            self.notes.append(self.oversized[-1])

    def note(self, text: str) -> None:
        """Add a note, once."""
        if (line := f"{self.path.name}: {text}") not in self.notes:
            self.notes.append(line)

    def _parquet_rows(self) -> Iterator[Row]:
        try:
            import polars
        except ImportError:
            raise ConfigError(
                f"{self.path}: parquet files need polars; run `pip install polars`, or save it as "
                "CSV"
            ) from None
        with expected_form(self.path, OSError, polars.exceptions.PolarsError):
            batches = polars.scan_parquet(self.path).collect_batches(maintain_order=True)
            rows = (cells for batch in batches for cells in batch.iter_rows(named=True))
            for number, cells in enumerate(rows, 1):
                yield Row(self.path, number, cells)
