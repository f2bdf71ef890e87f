"""Text as data sets store it: undeclared encodings, the names of columns, and captions."""

import ast
import json
import re
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache, partial
from pathlib import Path
from string import digits
from typing import Any, TextIO

from pvvae.errors import ConfigError

# --- Encodings

UNICODE = ("utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-8")
HEAD = 1024
"""Bytes by which the forms of Unicode are told apart."""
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
        with path.open("rb") as raw:
            encoding = _encoding(raw.read(HEAD))
        with path.open(encoding=encoding, errors="surrogateescape") as file:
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
    """Decode metadata, replacing invalid bytes, since titles are often not UTF-8."""
    return data.decode(_encoding(data[:HEAD]), "replace").lstrip("\ufeff")


def _encoding(data: bytes) -> str:
    """The most likely form of Unicode. Other encodings and binary data get UTF-8."""
    import chardet  # late, because most commands read no table

    found = chardet.detect(
        data,
        max_bytes=LONGEST,
        compat_names=False,
        include_encodings=UNICODE,
        no_match_encoding="utf-8",
    )
    return found["encoding"] or "utf-8"


# --- Column names

COLUMN_NAMES: dict[str, tuple[str, ...]] = {
    "file": (
        *("path", "file", "video_path", "file_path", "file_name", "video", "clip", "image"),
        *("video_id", "youtube_id", "clip_path", "image_path", "video_file", "video_name"),
        *("vid_name", "vid", "clip_name", "clip_id", "id"),
    ),
    "start": (
        *("start", "time_start", "start_time", "start_sec", "start_seconds", "start_s"),
        "start_timestamp",
    ),
    "end": (
        *("end", "time_end", "end_time", "end_sec", "end_seconds", "end_s"),
        *("end_timestamp", "stop_timestamp"),
    ),
    "times": ("timestamp", "timestamps"),
    "start_frame": ("start_frame", "frame_start"),
    "end_frame": ("end_frame", "frame_end", "stop_frame"),
    "label": ("label", "class", "category", "class_name", "label_name"),
    "split": ("split", "subset", "partition"),
    "video": (
        *("youtube_id", "source_video", "video_id", "url", "video_url"),
        *("youtube_url", "source_url", "ytb_id", "ytid", "movie", "film"),
    ),
    "caption": (
        *("caption", "captions", "text", "prompt", "video_caption", "sentence"),
        *("language_instruction", "instruction", "description"),
        *("sentences", "descriptions", "narration", "en_cap", "cap"),
        *("dense_caption", "short_caption"),
    ),
}
"""The accepted column names for each role that a column can have, in order of preference."""


@lru_cache(maxsize=1024)
def folded(name: str) -> str:
    """A column name without case, spaces and punctuation: "Start Time" equals "start_time"."""
    return re.sub(r"[\W_]", "", name).casefold() or name


def matching(names: Iterable[str], wanted: Iterable[str]) -> list[str]:
    """The ``names`` that are among ``wanted``, in the order of ``wanted``."""
    there = {folded(name): name for name in names}
    return [there[key] for key in map(folded, wanted) if key in there]


def numbered(names: Iterable[str], wanted: Iterable[str]) -> list[str]:
    """The ``names`` that match the first of ``wanted`` to occur, ignoring numbers (caption_2)."""
    bare = {name: folded(name).rstrip(digits) for name in names}
    keys = (folded(name).rstrip(digits) for name in wanted)
    key = next((key for key in keys if key in bare.values()), None)
    return [name for name in bare if bare[name] == key]


def role_in(file_name: str) -> str | None:
    """Guess from a file's name whether it holds captions or labels; None if it suggests neither."""
    roles = {"caption": "caption|prompt|description|sentence", "label": "label|class|categor"}
    found = (role for role, words in roles.items() if re.search(words, file_name, re.IGNORECASE))
    return next(found, None)


def describe(names: Iterable[str], used: Mapping[str, str | None]) -> str:
    """A message that lists the columns in use with their roles, and the ignored ones."""
    roles = " ".join(f"{role}={name}" for role, name in used.items() if name)
    ignored = ", ".join(name for name in names if name and name not in used.values())
    return f"columns used: {roles}; ignored: {ignored or 'none'}"


# --- Captions

CAPTION_SUFFIXES = ("txt", "caption", "text")
"""Files and tar members that hold a caption, in order of preference."""
LONGEST = 2**20
"""The size limit of a caption file in bytes, and of a cell in characters. Ours: a book's worth."""
TOO_LARGE = "larger than 1 MB, so not used"
NOT_TEXT = "not text in a known encoding, so not used; save it as UTF-8"
CONTROL = re.compile(r"[\x00-\x08\x0e-\x1f]")


def decoded_caption(data: bytes) -> tuple[str, str]:
    """Decode a caption file. Returns the caption and a warning, which is empty if all is well."""
    if len(data) > LONGEST:
        return "", TOO_LARGE
    encoding, doubt = _encoding(data), ""
    try:
        text = data.decode(encoding)
    except UnicodeError:
        if encoding != "utf-8":
            return "", NOT_TEXT
        text = data.decode("cp1252", "replace")
        doubt = "not UTF-8, so read as Windows-1252; save it as UTF-8 if the text looks wrong"
    return ("", NOT_TEXT) if CONTROL.search(text := tidied(text)) else (text, doubt)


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
    for name in matching(facts, COLUMN_NAMES["caption"]) or numbered(
        facts, COLUMN_NAMES["caption"]
    ):
        if found := distinct(t for key in numbered(facts, [name]) for t in captions_of(facts[key])):
            return found
    return ()


def caption_in(facts: Mapping[str, Any]) -> str:
    """The first caption in a sample's metadata; empty if there is none."""
    return next(iter(captions_in(facts)), "")


def distinct(captions: Iterable[str]) -> tuple[str, ...]:
    """The captions in their original order, without empty ones and duplicates."""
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
