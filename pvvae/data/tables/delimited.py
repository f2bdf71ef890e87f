"""Delimited text: finding its separator and header, or reading it as a list without a header."""

import csv
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain, islice, zip_longest
from pathlib import Path

from pvvae.data.tables.row import Row, RowFormError, side
from pvvae.data.tables.text import COLUMN_NAMES, folded, role_in, text_lines
from pvvae.data.video.clip_files import NPY
from pvvae.data.video.images import IMAGE_SUFFIXES
from pvvae.data.video.video import VIDEO_SUFFIXES
from pvvae.errors import ConfigError, quoted

# --- Escaping spreadsheet formulas

FORMULA = re.compile(r"'*(?:\s*[=+\-@]|[\t\r\n])")
"""The start of a formula. Text that already has apostrophes gets one more, so none is lost."""


def guarded(text: str) -> str:
    """Escape a cell with a leading apostrophe if a spreadsheet would take it for a formula."""
    return f"'{text}" if FORMULA.match(text) else text


def unguarded(cell: str) -> str:
    """Remove the apostrophe that :func:`guarded` added to a cell, if any."""
    return cell[1:] if cell.startswith("'") and FORMULA.match(cell) else cell


# --- Reading rows

SEPARATORS = ",;\t| "
HEADER_WITHIN = 50
"""Lines in which the header is looked for."""
LONGEST_HEADER = 2**17
SUFFIX = "(?i:" + "|".join(map(re.escape, sorted(VIDEO_SUFFIXES | IMAGE_SUFFIXES | {NPY}))) + ")"
NAMES_FILE = re.compile(rf"""\S{SUFFIX}(?:["'\s,;|]|$)""")
END = "\0"
"""Appended to the input; it ends up inside a cell if a quote is never closed."""
LONGEST_CELL = 2**31 - 1
"""The most characters in a cell. Python's limit of 131,072 would fail on one long caption."""
HMDB_LIST = re.compile(r".+_test_split\d")
HMDB_SPLITS = {"0": "unused", "1": "train", "2": "test"}
"""HMDB51 has a list for each class, where the number after a file is its split."""


@dataclass(frozen=True)
class _Header:
    number: int
    separator: str
    names: list[str]


def delimited_rows(
    path: Path, lines: Iterator[str], wanted: Collection[str], note: Callable[[str], None]
) -> Iterator[Row]:
    """The rows below the header; without a header, the columns are ``path`` and ``label``.

    In a file with a name such as ``captions.txt``, the second is ``caption``.

    Raises:
        ConfigError: naming the first row that cannot be split into its columns.
    """
    known = set(map(folded, chain(wanted, *COLUMN_NAMES.values())))
    csv.field_size_limit(max(csv.field_size_limit(), LONGEST_CELL))
    head = list(islice(lines, HEADER_WITHIN))
    header = _find_header(path, head, known)
    if header is None:
        column = _second_column(path, head)
        for number, line in enumerate(chain(head, lines), 1):
            if _is_comment(line):
                note("lines that begin with # are comments")
            elif not _is_empty(line):
                yield _list_row(path, number, line.strip(), column)
        return
    if not all(map(_is_empty, head[: header.number - 1])):
        note(f"the header is row {header.number}; the text above it is ignored")
    keys = [key for key in map(folded, header.names) if key in known]
    if twice := [name for name in header.names if keys.count(folded(name)) > 1]:
        raise ConfigError(
            f"{path}: row {header.number} has the column {twice[0]} twice; rename one of them"
        )
    # Unquoted separators are harmless in a last column of free text, if it is the only such column.
    roles = known - set(map(folded, COLUMN_NAMES["caption"]))
    may_overflow = [name for name in header.names if folded(name) not in roles] == header.names[-1:]
    names, width = list(map(unguarded, header.names)), len(header.names)
    for number, cells, text in _records(path, chain(head[header.number :], lines), header):
        if _is_comment(" ".join(cells)):
            note("lines that begin with # are comments")
        elif any(cells) and cells != header.names:
            if len(cells) > width and (not may_overflow or cells[width - 1][:1].isdigit()):
                raise ConfigError(
                    f"{path}: row {number} has {len(cells)} cells and the header has {width}; put "
                    f"double quotes around cells that contain {header.separator!r}"
                )
            if may_overflow and len(cells) >= width:
                cells[width - 1] = _last_cell(text, header) or cells[width - 1]
            named = dict(zip_longest(names, map(unguarded, cells[:width]), fillvalue=""))
            yield Row(path, number, named, decimal_comma=header.separator == ";")


def first_cells(path: Path) -> Iterator[str]:
    """Yield the first cell of each line; nothing if the file is not text."""
    with suppress(ConfigError):
        for line in text_lines(path, lambda note: None, shorten=True):
            if cell := re.match(rf'\s*"?([^,;\t|"]*?{SUFFIX}\b|[^\s,;|"]+)', line[:4096]):
                yield cell[1]


def _find_header(path: Path, head: Sequence[str], known: set[str]) -> _Header | None:
    """The line above the data with the most known names, and then with the most cells."""
    is_table = path.suffix.lower() in (".csv", ".tsv")
    best, best_score = None, (0, 0)
    for number, line in enumerate((line[:LONGEST_HEADER] for line in head), 1):
        is_data = bool(NAMES_FILE.search(line) or re.match(r'"?\d+"?[,;\t]', line))
        if is_data and best_score[0]:
            break
        for separator in SEPARATORS:
            names = _split(line, separator)
            hits = len(known.intersection(map(folded, names)))
            is_prose = hits < max(2, min(len(names), 3)) or re.search(r"[,;\t|]", line)
            if not names or (separator == " " and is_prose):
                continue
            if hits < 2 and (is_data or not (hits and is_table)):
                exists = bool(names[0]) and os.path.exists(path.parent / names[0])
                if is_data or exists or re.search(r"(^|[\s,;|])\d+\s*$|/", line):
                    continue
            if (hits or (is_table and len(names) > 1)) and (hits, len(names)) > best_score:
                best, best_score = _Header(number, separator, names), (hits, len(names))
    return best


def _records(
    path: Path, lines: Iterable[str], header: _Header
) -> Iterator[tuple[int, list[str], str]]:
    """The number, the cells and the text of each row."""
    read: list[str] = []

    def noted() -> Iterator[str]:
        for line in chain(lines, [END]):
            read.append(line)
            yield line

    reader = csv.reader(noted(), delimiter=header.separator, skipinitialspace=True)
    number = header.number + 1
    swallowed_row = re.compile(rf"\n.*{SUFFIX}{re.escape(header.separator)}|{END}")
    for cells in reader:
        if cells == [END]:
            return
        if header.number + reader.line_num > number and any(map(swallowed_row.search, cells)):
            raise ConfigError(f"{path}: row {number} opens a quote that it does not close; add one")
        yield number, _trimmed(cells), "".join(read)
        read.clear()
        number = header.number + reader.line_num + 1


def _last_cell(text: str, header: _Header) -> str:
    """A row from its last column on, as it was typed; empty if that is one properly quoted cell."""
    gap, in_quotes = re.escape(header.separator), r'"(?:[^"]|"")*+"'
    before = re.match(rf"(?: *(?:{in_quotes})?+[^{gap}]*{gap}){{{len(header.names) - 1}}}", text)
    rest = text[before.end() :].strip().rstrip(header.separator).strip() if before else ""
    return "" if re.fullmatch(in_quotes, rest) else rest


def _second_column(path: Path, head: Sequence[str]) -> str:
    """Guess whether a headerless list's second column is a label, a split or a caption."""
    ends = {line.split()[-1] for line in head if not (_is_empty(line) or _is_comment(line))}
    if HMDB_LIST.fullmatch(path.stem) and ends <= HMDB_SPLITS.keys():
        # Beside a list of the training videos, the numbers are classes.
        has_twin = path.with_name(path.name.replace("_test_", "_train_")).exists()
        return "label" if has_twin else "split"
    if "split" in path.stem.lower() and None not in {side(re.split("[,;|]", e)[-1]) for e in ends}:
        return "split"
    return "caption" if role_in(path.stem) == "caption" else "label"


def _list_row(path: Path, number: int, line: str, column: str) -> Row:
    """Parse a list's line into a path, which may contain spaces, and an optional ``column``."""
    after_file = re.search(rf"""{SUFFIX}["']?(?: *([,;\t|])| )""", line)
    if re.search(f"{SUFFIX}$", line) or os.path.exists(path.parent / line):
        cells = [line]
    elif column == "caption" and (gap := after_file or re.search(r" *[,;\t|]| ", line)):
        text = line[gap.end() :].strip()
        in_quotes = re.fullmatch(r'"((?:[^"]|"")*+)"', text)
        name = line[: gap.end() - 1].strip().strip("\"'")
        cells = [name, in_quotes[1].replace('""', '"') if in_quotes else text]
    elif after_file:
        name = line[: after_file.end() - 1].strip().strip("\"'")
        rest = line[after_file.end() :]
        separator = after_file[1] or (" " if re.fullmatch(r"[\d. ]+", rest) else "\t")
        cells = [name, *_split(rest, separator)]
    else:
        separators = ",;\t" if path.suffix.lower() == ".csv" else "\t"
        cells = _split(line, next((one for one in line if one in separators), "\t"))
        if len(cells) == 1 and (numbered := re.fullmatch(r"(.*\S)\s+(\d+)", cells[0])):
            cells = list(numbered.groups())
    if len(cells) > 2:
        raise RowFormError(
            f"{path}:{number}: a list has the columns path and label, but {quoted(line)} has "
            f"{len(cells)}; add a header that names them, such as path,start,end,label"
        )
    if column == "split" and len(cells) == 2:
        cells[1] = HMDB_SPLITS.get(cells[1], cells[1])
    return Row(path, number, dict(zip(("path", column), cells, strict=False)))


def _split(line: str, separator: str) -> list[str]:
    return _trimmed(next(csv.reader([line], delimiter=separator, skipinitialspace=True), []))


def _trimmed(cells: Iterable[str]) -> list[str]:
    found = [cell.strip() for cell in cells]
    while found and not found[-1]:
        found.pop()
    return found


def _is_empty(line: str) -> bool:
    return not re.search(r'[^\s,;|"]', line)


def _is_comment(line: str) -> bool:
    return line.startswith("# ") or (line.startswith("#") and not NAMES_FILE.search(line))
