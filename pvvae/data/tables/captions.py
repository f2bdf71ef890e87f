"""Captions as people store them: a text file, a tar's member, a JSON value or a table's cell."""

import ast
import json
import re
import warnings
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from pvvae.data.tables.names import KNOWN, matching, numbered
from pvvae.data.tables.text import encoding_of

CAPTION_SUFFIXES = ("txt", "caption", "text")
"""Files and tar members that hold a caption, in order of preference."""
LONGEST = 2**20
"""Bytes of a caption's file, and characters of a cell. Ours: a book's worth."""
TOO_LARGE = "larger than 1 MB, so not used"
NOT_TEXT = "not text in a known encoding, so not used; save it as UTF-8"
CONTROL = re.compile(r"[\x00-\x08\x0e-\x1f]")


def decoded_caption(data: bytes) -> tuple[str, str]:
    """The caption in a file's bytes, and what is doubtful about it; that is empty if nothing is."""
    if len(data) > LONGEST:
        return "", TOO_LARGE
    encoding, doubt = encoding_of(data), ""
    try:
        text = data.decode(encoding)
    except UnicodeError:
        text = data.decode("cp1252", "replace") if encoding == "utf-8" else "\x01"
        doubt = "not UTF-8, so read as Windows-1252; save it as UTF-8 if the text looks wrong"
    if CONTROL.search(text := tidied(text)):
        return "", NOT_TEXT
    return text, doubt


def tidied(text: str) -> str:
    """Text with plain line breaks, and without byte order marks, colour codes and padding."""
    text = re.sub(r"\r\n?", "\n", text)
    text = re.sub(r"\ufeff|\x1b\[[\d;]*m", "", text).strip().rstrip("\0\x1a").strip()
    return text.encode(errors="replace").decode()  # JSON can spell half of an emoji


def captions_of(value: Any) -> list[str]:
    """The captions in a cell or JSON value: one, or a list, which CSV holds as ``['a', 'b']``."""
    if isinstance(value, str) and re.fullmatch(r"""\s*\[\s*['"].*['"]\s*\]\s*""", value, re.DOTALL):
        value = _list_in(value)
    if isinstance(value, list | tuple):
        return [_text(item) for item in value]
    return [_text(value)]


def captions_in(facts: Mapping[str, Any]) -> tuple[str, ...]:
    """The captions in a sample's metadata, under the first usual name that has any."""
    for name in matching(facts, KNOWN["caption"]) or numbered(facts, KNOWN["caption"]):
        if found := distinct(t for key in numbered(facts, [name]) for t in captions_of(facts[key])):
            return found
    return ()


def caption_in(facts: Mapping[str, Any]) -> str:
    """The first of them; empty if there is none."""
    return next(iter(captions_in(facts)), "")


def distinct(captions: Iterable[str]) -> tuple[str, ...]:
    """In their order, without empty and repeated ones."""
    return tuple(dict.fromkeys(filter(None, captions)))


def _list_in(text: str) -> list[str] | str:
    """The list of strings that JSON or Python spells in ``text``, or else the text itself."""
    for parse in (json.loads, ast.literal_eval):
        with suppress(ValueError, SyntaxError, TypeError, RecursionError, MemoryError):
            with warnings.catch_warnings(action="ignore"):  # about a backslash in the text
                found = parse(text.strip())
            if isinstance(found, list) and all(isinstance(item, str) for item in found):
                return found
    return text


def _text(value: Any) -> str:
    if isinstance(value, dict):
        is_question = value.get("from", value.get("role")) in ("human", "user", "system")
        said = None if is_question else value.get("content", value.get("value"))  # a chat's turn
        return caption_in(value) or _text(said if isinstance(said, str) else None)
    is_empty = value is None or value != value  # parquet has NaN for an empty cell
    return "" if is_empty else tidied(str(value))
