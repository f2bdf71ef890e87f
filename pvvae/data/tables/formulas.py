"""Keeping text from being taken for a formula when a spreadsheet opens a CSV file."""

import re

FORMULA = re.compile(r"'*(?:\s*[=+\-@]|[\t\r\n])")
"""How such text begins. Text that already has apostrophes gets one more, so that none is lost."""


def guarded(text: str) -> str:
    """The text of a cell, behind an apostrophe if a spreadsheet would compute it."""
    return f"'{text}" if FORMULA.match(text) else text


def unguarded(cell: str) -> str:
    """The text that :func:`guarded` was given."""
    return cell[1:] if cell.startswith("'") and FORMULA.match(cell) else cell
