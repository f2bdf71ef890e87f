"""Rows as CSV, in which text stays text."""

import csv
import io
from collections.abc import Iterable

from pvvae.data.tables.delimited import guarded


def csv_table(rows: Iterable[Iterable[object]]) -> str:
    """The rows, header included. Numbers are written as they are, negative ones too."""
    return "".join(map(_csv_line, rows))


def _csv_line(row: Iterable[object]) -> str:
    file = io.StringIO()
    # The writer only quotes line breaks that occur in its own line ending, so it keeps "\r\n".
    csv.writer(file).writerow(guarded(cell) if isinstance(cell, str) else cell for cell in row)
    return file.getvalue().removesuffix("\r\n") + "\n"
