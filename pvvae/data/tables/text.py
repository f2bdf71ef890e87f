"""Decoding text whose encoding is not declared."""

import codecs
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import TextIO

from pvvae.errors import ConfigError

BOMS = {
    "utf-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
    "utf-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
}
KEPT = 2**23
"""Characters that are kept from each end of a line that is shortened."""


def text_lines(
    path: Path, note: Callable[[str], None], *, longest: int | None = None, shorten: bool = False
) -> Iterator[str]:
    """The lines of a file in UTF-8, UTF-16 or UTF-32, or else, with a note, in Windows-1252.

    With ``shorten``, the middle of a huge line is left out. That limits the memory, and keeps the
    cells before and after an oversized one.

    Raises:
        ConfigError: if the file cannot be read, is in none of these, or has a line of more than
            ``longest`` characters.
    """
    number = 1
    try:
        with path.open(encoding=_encoding(path), errors="surrogateescape") as file:
            lines = iter(partial(file.readline, longest + 1 if longest else -1), "")
            for number, line in enumerate(_shortened_lines(file) if shorten else lines, 1):
                if longest and len(line) > longest and not line.endswith("\n"):
                    raise ConfigError(
                        f"{path}:{number}: a line may have {longest:,} characters, and this one "
                        "has more; shorten or remove it"
                    )
                try:
                    line.encode()
                except UnicodeEncodeError:
                    line = line.encode(errors="surrogateescape").decode("cp1252")
                    note("not UTF-8, so read as Windows-1252; save it as UTF-8 if names look wrong")
                if "\0" in line:
                    raise UnicodeError
                if line.startswith("```"):  # pasted from Markdown
                    line = "\n"
                yield line.lstrip("\ufeff").rstrip("\x1a")  # joined files have several BOMs
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None
    except UnicodeError:
        raise ConfigError(
            f"{path}:{number}: it is not text in a known encoding; save it as CSV in UTF-8"
        ) from None


def _shortened_lines(file: TextIO) -> Iterator[str]:
    while line := file.readline(KEPT):
        end, is_cut = "", False
        while not (end or line).endswith("\n") and (more := file.readline(KEPT)):
            is_cut = is_cut or len(end) + len(more) > KEPT
            end = (end + more)[-KEPT:]
        # A cut must not divide a doubled quote.
        yield line.rstrip('"') + end.lstrip('"') if is_cut else line + end


def lenient_text(data: bytes) -> str:
    """Text of metadata that must not fail, where titles that are not UTF-8 are common."""
    return data.decode(encoding_of(data), "replace").lstrip("\ufeff")


def _encoding(path: Path) -> str:
    with path.open("rb") as file:
        return encoding_of(file.read(256))


def encoding_of(data: bytes) -> str:
    """The Unicode encoding that the first bytes of a text suggest."""
    head = data[:256]
    for encoding, marks in BOMS.items():
        if head.startswith(marks):
            return encoding
    if head.count(0) > len(head) / 4:
        return "utf-16-le" if head[1::2].count(0) > head[::2].count(0) else "utf-16-be"
    return "utf-8"
