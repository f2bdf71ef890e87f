"""Rows from JSON Lines, from indented objects, or from one JSON array."""

import json
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import Any

from pvvae.config.reading import expected_form
from pvvae.data.tables.delimited import NAMES_FILE
from pvvae.data.tables.json_documents import document_rows
from pvvae.data.tables.names import KNOWN, folded, matching, role_in
from pvvae.data.tables.row import Row, RowFormError
from pvvae.errors import ConfigError, shown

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
    """The rows in a value, which ``is_alone`` if it is the whole of a ``.json``."""
    is_document = is_alone and isinstance(value, dict | list)
    if is_document or (isinstance(value, dict) and value and all(map(NAMES_FILE.search, value))):
        column = path.stem.removesuffix("s")
        if not matching([column], wanted):
            is_taken = matching([column], KNOWN["file"])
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
