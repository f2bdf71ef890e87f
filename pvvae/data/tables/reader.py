"""The reader behind every command that takes a table or a list of files."""

import csv
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path

from pvvae.config.reading import expected_form
from pvvae.data.slow_loops import tracked
from pvvae.data.tables.captions import LONGEST
from pvvae.data.tables.delimited import delimited_rows
from pvvae.data.tables.json_rows import json_rows
from pvvae.data.tables.names import KNOWN, folded, numbered
from pvvae.data.tables.row import Row
from pvvae.data.tables.text import text_lines
from pvvae.errors import ConfigError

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
        """The names of all columns, and all rows without the cells that can have no role,
        unless they are among ``also``.

        An oversized cell is emptied, with a note. Its row keeps its other cells, such as the split.
        """
        known = {folded(name) for names in (also, self._wanted, *KNOWN.values()) for name in names}
        is_kept: dict[str, bool] = {}
        rows, oversized = [], []
        for row in tracked(self, f"reading rows of {self.path.name}"):
            for name in (name for name in row.cells if name not in is_kept):
                is_kept[name] = folded(name) in known or bool(numbered([name], KNOWN["caption"]))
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
