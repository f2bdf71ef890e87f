"""One row of a table, and its cells as text, times, frame numbers and splits."""

import math
import re
import unicodedata
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError, quoted

# --- Names of splits

TRAINING = frozenset(("train", "training"))
HELD_OUT = frozenset(
    ("val", "valid", "validation", "validate", "test", "testing", "held_out", "heldout", "holdout")
) | {"dev", "eval", "evaluation"}
"""What data sets call their held-out split, in lower case."""
BESIDE = re.compile(r"\d+p?|(raw)?(videos?|frames|images|clips)")
"""Words that are ignored beside the split in a folder's name, as in ``train_256`` (Kinetics on
Academic Torrents) or ``videos_val`` (MMAction2)."""
FOLD = re.compile(r"(?:split|fold|(?:train|val|test)list)[_-]?(\d{1,2})(?![\da-z])", re.IGNORECASE)


def side(name: str) -> bool | None:
    """True if a folder's name means held out, False if it means training, and otherwise None."""
    words = re.split("[_-]", name.lower())
    word = "_".join(word for word in words if not BESIDE.fullmatch(word))
    if word in TRAINING:
        return False
    return True if word in HELD_OUT else None


@lru_cache(maxsize=256)
def side_in(text: str) -> bool | None:
    """Like :func:`side`, for a cell or file name with other words: ``Charades_v1_test``.

    A name with both sides, such as ``train_val``, says nothing.
    """
    words = re.findall(r"(?i:held.out)|[A-Z]?[a-z]+|[A-Z]+(?![a-z])", text)
    bare = (re.sub(r"[\W_]|(list|set|split)$", "", word.lower()) for word in words)
    sides = set(map(side, bare)) - {None}
    return sides.pop() if len(sides) == 1 else None


def fold_in(name: str) -> int | None:
    """Which of a data set's alternative splits a file belongs to: ``val_split_2.txt``."""
    found = FOLD.search(name)
    return int(found[1]) if found else None


# --- Rows

CLOCK = re.compile(r"(?:(\d+):)?(\d+):(\d+(?:\.\d+)?)")
"""A time such as 0:00:08.600 or 1:05."""
THOUSANDS = re.compile(r"[1-9]\d{0,2}[.,]\d{3}")
"""A number whose separator may group thousands."""
NO_VALUE = re.compile(r"#?n[./]?[av]\.?|<na>|na[nt]|none|null|nil|[-\u2013\u2014]+", re.IGNORECASE)
"""What people, spreadsheets and data frames write where they have no number."""


class RowFormError(ConfigError):
    """A line or a JSON value is well-formed, but it is not the row of a table."""


@dataclass(frozen=True, slots=True)
class Row:
    """One row of a table. A column that is None or absent reads as an empty cell."""

    path: Path
    number: int
    """Its line in the file, counted from 1."""
    cells: Mapping[str, Any]
    decimal_comma: bool = False
    """Whether the table's form says that a comma in a number is a decimal point."""

    def error(self, column: str | None, problem: str) -> ConfigError:
        """An error about a cell, whose message names its row, column and value."""
        value = quoted(self.text(column))
        return ConfigError(f"{self.path}: row {self.number}, column {column}: {value} {problem}")

    def text(self, column: str | None) -> str:
        """A cell without surrounding spaces."""
        value = self.cells.get(column) if column else None
        if value is None or (isinstance(value, float) and math.isnan(value)):
            return ""
        return str(value).strip().strip("\u200b")

    def _filled(self, column: str | None) -> str:
        """A cell that should hold numbers; empty if it says that it has none, as ``n/a`` does."""
        return "" if NO_VALUE.fullmatch(text := self.text(column)) else text

    def seconds(self, column: str | None) -> float | None:
        """Parse a cell, in seconds or as H:MM:SS, into seconds; None if it is empty."""
        text = self._filled(column)
        return self._seconds(column, text) if text else None

    def frame(self, column: str | None) -> int | None:
        """Parse a cell as a frame number; None if it is empty."""
        if not (text := self._filled(column)):
            return None
        whole = re.fullmatch(r"\+?(\d{1,12})(?:[.,]0+)?", text)
        if whole is None or THOUSANDS.fullmatch(text):
            raise self.error(column, "is not a frame number; write a whole number such as 1250")
        return int(whole[1])

    def pairs(self, column: str | None) -> list[tuple[float, float]]:
        """One pair of times or a list of pairs: ``[1, 2]``, ``[[1, 2], [3, 4]]`` or ``1-2``."""
        text = self._filled(column)
        found = []
        for pair in filter(None, re.findall(r"[\[(]([^\[\]()]*)[\])]", text) or [text]):
            times = re.findall(r"""['"]([^'"]*)['"]""", pair)
            for separator in (r"-->|(?<=[\ds])\s*[-\u2013;]", r",?\s+", ","):
                if len(times) != 2 and (separator != "," or pair != text or not self.decimal_comma):
                    times = re.split(separator, pair.strip())
            if len(times) != 2:
                raise self.error(
                    column,
                    "is not a pair of times; write [1.5, 4], or ignore it with --columns times=",
                )
            found.append((self._seconds(column, times[0]), self._seconds(column, times[1])))
        return found

    def _seconds(self, column: str | None, text: str) -> float:
        text = unicodedata.normalize("NFKC", text).strip()
        text = re.sub(r"\s*(s|secs?|seconds?)$", "", text, flags=re.IGNORECASE)
        if "," in text and THOUSANDS.fullmatch(text) and not self.decimal_comma:
            either = f"{text.replace(',', '.')} or {text.replace(',', '')}"
            raise self.error(column, f"is ambiguous; write {either}")
        text = text.replace(",", ".")
        if clock := CLOCK.fullmatch(text):
            return int(clock[1] or 0) * 3600 + int(clock[2]) * 60 + float(clock[3])
        try:
            value = float(text)
        except ValueError:
            value = math.nan
        if not 0 <= value < math.inf:
            raise self.error(column, "is not a time; write seconds or H:MM:SS, or leave it empty")
        return value
