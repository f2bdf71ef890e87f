"""Output at a terminal: coloured rows that fit its width, and the summary box after a command."""

import os
import re
import shutil
import sys
import textwrap
from collections.abc import Sequence

BOLD, DIM, PLAIN = "\x1b[1m", "\x1b[2m", "\x1b[0m"
"""Escape codes of ECMA-48, which every terminal knows."""


COLOURS = {"finished": "\x1b[32m", "running": "\x1b[36m", "damaged": "\x1b[31m"}
COLOURS |= dict.fromkeys(("interrupted", "outdated"), "\x1b[33m")
COLOURS |= dict.fromkeys(("failed", "stuck"), COLOURS["damaged"])
COLOURS |= {"ok": COLOURS["finished"], "WRONG": COLOURS["damaged"], "NO": COLOURS["damaged"]}
"""Green, cyan, red and yellow, by the first word of a run's state, of a finding of `pvvae doctor`,
and of what `pvvae plan` says does not fit."""


def fitted(row: str, *, state: str = "", look: str = "", below: int | None = None) -> str:
    """Fit a row to the terminal's width and colour its state. Redirected output stays as it is.

    Args:
        row: the line, which contains ``state`` as whole words.
        state: the text to colour, unless NO_COLOR is set. Its first word chooses the colour.
        look: an escape code to use instead of that colour.
        below: the indentation of wrapped lines; None truncates the row instead.
    """
    if not sys.stdout.isatty():
        return row
    width = shutil.get_terminal_size().columns
    if below is None:
        row = row[:width]
    else:
        lines = textwrap.TextWrapper(
            width=width,
            subsequent_indent=" " * below,
            break_long_words=False,  # a path is copied whole
            break_on_hyphens=False,
        )
        row = lines.fill(row)
    colour = look or COLOURS.get(state.partition(",")[0])
    if not colour or os.environ.get("NO_COLOR"):
        return row
    words = rf"(?<!\S){re.escape(state)}(?!\S)"
    return re.sub(words, lambda found: f"{colour}{found[0]}{PLAIN}", row)


def closing(heading: str, facts: Sequence[str] = (), *, then: Sequence[str] = ()) -> None:
    """Print a box, open to the right, so that its commands can be copied however long they are.

    Nothing is printed where a program or a file reads the output. NO_COLOR leaves colours away.

    Args:
        heading: what has ended.
        facts: a line each; empty ones are left out.
        then: commands that one may want next.
    """
    if not sys.stdout.isatty():
        return
    bold, dim, plain = ("", "", "") if os.environ.get("NO_COLOR") else (BOLD, DIM, PLAIN)
    print(f"{dim}╭─{plain} {bold}{heading}{plain}")
    for fact in filter(None, facts):
        print(f"{dim}│{plain} {fact}")
    for number, command in enumerate(then):
        print(f"{dim}│ {'next' if number == 0 else '    '}{plain}  {command}")
    print(f"{dim}╰─{plain}", flush=True)


def counted(number: int, what: str) -> str:
    """Format a count with its noun in the singular or plural, as in ``1 run`` or ``2 runs``."""
    return f"{number} {what}" if number == 1 else f"{number} {what}s"
