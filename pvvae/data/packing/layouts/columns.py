"""Reading CSV, JSON lines, parquet and plain lists of paths as rows."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pvvae.data.packing.tree import TABLE_SUFFIXES
from pvvae.data.tables.reader import TableReader

SourceRow = Mapping[str, Any]
TABLES = TABLE_SUFFIXES
"""What names of tables end in."""


def read_rows(path: Path) -> Iterator[SourceRow]:
    """The rows of a table, one at a time; of a list, ``path`` and perhaps ``label``.

    Raises:
        ConfigError: if it cannot be read, or polars is missing for a parquet file.
    """
    return (row.cells for row in TableReader(path))
