"""A table as Markdown."""

import re

from pvvae.report.formats.grid import Grid, Line, Slot
from pvvae.report.formats.text import first_reference

SPECIAL = re.compile(r"([\\`*_{}\[\]<>|~$]|&(?=#?\w+;))")
"""What Markdown would read as markup inside a cell."""
BLOCK = re.compile(r"^(?:\d+(?=[.)](?: |$))|(?=[-+](?: |$)|#|[-= ]+$))")
"""The place of the character with which a line would begin a list, a heading or a rule."""
MINUS = re.compile(r"(?<![A-Za-df-z])-(?=[\d.]|inf)")
"""The sign of a number or of its exponent, but no hyphen in a name."""


def markdown_table(grid: Grid) -> str:
    """One header line, groups before the titles of their columns: Markdown has no spans."""
    groups = [text for text, span in grid.groups for _ in range(span)]
    groups = groups or [""] * len(grid.head.slots)
    head = [_head(slot, group) for slot, group in zip(grid.head.slots, groups, strict=True)]
    rule = [":--" if i < grid.num_labels else "--:" for i in range(len(head))]
    body = [_markdown_row(_markdown_line(line, grid.num_labels)) for line in grid.lines]
    first = first_reference(grid.lines)
    if first is not None and grid.references:
        above = [f"*{markdown_escaped(grid.references)}*", *[""] * (len(head) - 1)]
        body.insert(first, _markdown_row(above))
    lines = [
        *([f"**{markdown_escaped(grid.title)}**", ""] if grid.title else []),
        _markdown_row(head),
        _markdown_row(rule),
    ]
    lines += body
    notes = [f"<sup>{letter}</sup> {markdown_escaped(note)}" for letter, note in grid.notes]
    for text in (*notes, *map(paragraph, grid.remarks)):
        lines += ["", text]
    return "\n".join(lines) + "\n"


def markdown_escaped(text: str) -> str:
    """Text in which nothing is markup, on one line."""
    return "<br>".join(SPECIAL.sub(r"\\\1", text).splitlines())


def paragraph(text: str) -> str:
    """Escaped text that may stand at the start of a line or of a list item."""
    return BLOCK.sub(r"\g<0>\\", markdown_escaped(text.strip()))


def code_block(text: str, language: str) -> str:
    """A fenced block that no backticks in the text can end."""
    fence = "`" * max(3, 1 + max(map(len, re.findall("`+", text)), default=0))
    return f"{fence}{language}\n{text}\n{fence}"


def code(text: str) -> str:
    """A path or name in a table's cell or in a sentence: as code, where that can hold it."""
    return f"`{text}`" if text.isprintable() and not {*text} & {*"`|"} else markdown_escaped(text)


def _markdown_row(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _head(slot: Slot, group: str) -> str:
    unit = f"({slot.unit})" if slot.unit else ""
    words = [markdown_escaped(word) for word in (group, slot.text, unit) if word]
    return " ".join([*words, *([slot.arrow] if slot.arrow else [])]) + _marks(slot)


def _markdown_line(line: Line, num_labels: int) -> list[str]:
    labels = max(num_labels, 1)
    cells = [*(_head(slot, "") for slot in line.slots[:labels]), *map(_value, line.slots[labels:])]
    return [f"*{cell}*" if line.grey else cell for cell in cells]


def _value(slot: Slot) -> str:
    text = markdown_escaped(MINUS.sub("−", slot.text))
    text = {"best": f"**{text}**", "second": f"<ins>{text}</ins>", None: text}[slot.rank]
    interval = (
        f" <sub>{markdown_escaped(slot.interval.replace('-', '−'))}</sub>" if slot.interval else ""
    )
    beside = f" ({markdown_escaped(slot.beside)})" if slot.beside else ""
    return text + interval + beside + _marks(slot)


def _marks(slot: Slot) -> str:
    return f"<sup>{','.join(slot.marks)}</sup>" if slot.marks else ""
