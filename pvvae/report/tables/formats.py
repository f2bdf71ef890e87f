"""A table as plain text, Markdown, HTML, LaTeX or CSV."""

import csv
import io
import re
from collections.abc import Iterable, Sequence
from html import escape

from pvvae.data.tables.delimited import guarded
from pvvae.report.tables.grid import Grid, GridCell, Line

# --- Plain text

MARKS = {"best": "*", "second": "+", None: ""}


def text_table(grid: Grid) -> str:
    """Aligned columns, words to the left and numbers to the right, then the footnotes."""
    rows = [[_shown(entry) for entry in line.entries] for line in (grid.head, *grid.lines)]
    ends = [[_end(entry) for entry in line.entries] for line in (grid.head, *grid.lines)]
    columns = range(len(grid.head.entries))
    tails = [max(len(row[i]) for row in ends) for i in columns]
    cells = [
        [cell + end.ljust(tail) for cell, end, tail in zip(row, end_row, tails, strict=True)]
        for row, end_row in zip(rows, ends, strict=True)
    ]
    widths = [max(len(row[i]) for row in cells) for i in columns]
    written = [
        "  ".join(
            cell.rstrip().ljust(width) if i < grid.num_labels else cell.rjust(width)
            for i, (cell, width) in enumerate(zip(row, widths, strict=True))
        ).rstrip()
        for row in cells
    ]
    rule = "-" * (sum(widths) + 2 * (len(widths) - 1))
    body = _with_references(grid, written[1:])
    lines = [*([grid.title, ""] if grid.title else []), *_text_groups(grid, widths)]
    lines += [written[0], rule, *body, *_text_below(grid)]
    return "\n".join(lines)


def _shown(entry: GridCell) -> str:
    words = [entry.text, f"({entry.unit})" if entry.unit else "", entry.arrow]
    return " ".join(line for word in words for line in word.splitlines())


def _end(entry: GridCell) -> str:
    """The rank, interval and footnote marks after a value; padded separately, so digits align."""
    interval = f" {entry.interval}" if entry.interval else ""
    marks = f"[{','.join(entry.marks)}]" if entry.marks else ""
    return f"{MARKS[entry.rank]}{interval}{marks}"


def _text_groups(grid: Grid, widths: list[int]) -> list[str]:
    if not grid.groups:
        return []
    parts, column = [], 0
    for text, span in grid.groups:
        width = sum(widths[column : column + span]) + 2 * (span - 1)
        parts.append(text.center(width))
        column += span
    return ["  ".join(parts).rstrip()]


def _with_references(grid: Grid, written: list[str]) -> list[str]:
    first = first_reference(grid.lines)
    if first is None:
        return written
    return [*written[:first], "", grid.references, *written[first:]]


def first_reference(lines: tuple[Line, ...]) -> int | None:
    """Number of the first grey line, None if there is none."""
    return next((i for i, line in enumerate(lines) if line.grey), None)


def _text_below(grid: Grid) -> list[str]:
    ranks = {entry.rank for line in grid.lines for entry in line.entries} - {None}
    legend = ["* best, + second"] if ranks else []
    notes = [f"[{letter}] {note}" for letter, note in grid.notes]
    lines = [*legend, *notes, *grid.remarks]
    return ["", *lines] if lines else []


# --- Markdown

SPECIAL = re.compile(r"([\\`*_{}\[\]<>|~$]|&(?=#?\w+;))")
"""What Markdown would read as markup inside a cell."""
BLOCK = re.compile(r"^(?:\d+(?=[.)](?: |$))|(?=[-+](?: |$)|#|[-= ]+$))")
"""The place of the character with which a line would begin a list, a heading or a rule."""
MINUS = re.compile(r"(?<![A-Za-df-z])-(?=[\d.]|inf)")
"""The sign of a number or of its exponent, but no hyphen in a name."""


def markdown_table(grid: Grid) -> str:
    """Render a table as Markdown, which has no spans, so group names prefix the column titles."""
    groups = [text for text, span in grid.groups for _ in range(span)]
    groups = groups or [""] * len(grid.head.entries)
    head = [_head(entry, group) for entry, group in zip(grid.head.entries, groups, strict=True)]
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
    """Escape Markdown's special characters, and replace line breaks by ``<br>``."""
    return "<br>".join(SPECIAL.sub(r"\\\1", text).splitlines())


def paragraph(text: str) -> str:
    """Escaped text that may stand at the start of a line or of a list item."""
    return BLOCK.sub(r"\g<0>\\", markdown_escaped(text.strip()))


def bullets(sentences: Sequence[str]) -> str:
    """A Markdown list with one item for each sentence."""
    return "\n".join(f"- {paragraph(sentence)}" for sentence in sentences)


def markdown_document(parts: Iterable[str]) -> str:
    """Join blocks of Markdown with blank lines, skipping the empty ones."""
    return "\n\n".join(part.strip("\n") for part in parts if part) + "\n"


def code_block(text: str, language: str) -> str:
    """A fenced block that no backticks in the text can end."""
    fence = "`" * max(3, 1 + max(map(len, re.findall("`+", text)), default=0))
    return f"{fence}{language}\n{text}\n{fence}"


def code(text: str) -> str:
    """Format a path or name as inline code, or as escaped text if it would break the markup."""
    return f"`{text}`" if text.isprintable() and not {*text} & {*"`|"} else markdown_escaped(text)


def _markdown_row(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def _head(entry: GridCell, group: str) -> str:
    unit = f"({entry.unit})" if entry.unit else ""
    words = [markdown_escaped(word) for word in (group, entry.text, unit) if word]
    return " ".join([*words, *([entry.arrow] if entry.arrow else [])]) + _marks(entry)


def _markdown_line(line: Line, num_labels: int) -> list[str]:
    labels = max(num_labels, 1)
    cells = [
        *(_head(entry, "") for entry in line.entries[:labels]),
        *map(_value, line.entries[labels:]),
    ]
    return [f"*{cell}*" if line.grey else cell for cell in cells]


def _value(entry: GridCell) -> str:
    text = markdown_escaped(MINUS.sub("−", entry.text))
    text = {"best": f"**{text}**", "second": f"<ins>{text}</ins>", None: text}[entry.rank]
    interval = (
        f" <sub>{markdown_escaped(entry.interval.replace('-', '−'))}</sub>"
        if entry.interval
        else ""
    )
    beside = f" ({markdown_escaped(entry.beside)})" if entry.beside else ""
    return text + interval + beside + _marks(entry)


def _marks(entry: GridCell) -> str:
    return f"<sup>{','.join(entry.marks)}</sup>" if entry.marks else ""


# --- HTML


def html_table(grid: Grid, *, look: Sequence[str] = ()) -> str:
    """The table and its footnotes, with the CSS classes ``look``; the caller writes the title."""
    body = [_html_line(line, grid) for line in grid.lines]
    first = first_reference(grid.lines)
    if first is not None and grid.references:
        above = f'<th colspan="{len(grid.head.entries)}">{printed(grid.references)}</th>'
        body.insert(first, f'<tr class="reference above">{above}</tr>')
    head = "".join(
        f"<th{_word(i, grid)}>{_html_cell(entry)}</th>" for i, entry in enumerate(grid.head.entries)
    )
    notes = "".join(f"<li><sup>{letter}</sup> {printed(note)}</li>" for letter, note in grid.notes)
    listed = f'<ul class="notes">{notes}</ul>' if notes else ""
    remarks = "".join(f'<p class="caption">{printed(remark)}</p>' for remark in grid.remarks)
    classes = " ".join(["measured", *look])
    return (
        f'<div class="wide"><table class="{classes}"><thead>{_html_groups(grid)}'
        f"<tr>{head}</tr></thead><tbody>{''.join(body)}</tbody></table></div>{listed}{remarks}"
    )


def _html_groups(grid: Grid) -> str:
    cells = "".join(
        f'<th class="group" colspan="{span}">{printed(text)}</th>' if text else "<td></td>" * span
        for text, span in grid.groups
    )
    return f"<tr>{cells}</tr>" if cells else ""


def _html_line(line: Line, grid: Grid) -> str:
    cells = "".join(
        f"<td{_looks(entry) or _word(i, grid)}>{_html_cell(entry)}</td>"
        for i, entry in enumerate(line.entries[1:], start=1)
    )
    row = '<tr class="reference">' if line.grey else '<tr class="time">' if line.timed else "<tr>"
    return f"{row}<th>{_html_cell(line.entries[0])}</th>{cells}</tr>"


def _looks(entry: GridCell) -> str:
    classes = [*([entry.rank] if entry.rank else []), *(["time"] if entry.timed else [])]
    return f' class="{" ".join(classes)}"' if classes else ""


def _word(column: int, grid: Grid) -> str:
    return ' class="word"' if column < grid.num_labels else ""


def _html_cell(entry: GridCell) -> str:
    text = f"<span>{printed(entry.text)}</span>" if entry.text else ""
    if entry.colour is not None:
        text = f'<b class="name b{entry.colour}">{escape(entry.text)}</b>'
    arrow = f'&nbsp;<i class="arrow">{entry.arrow}</i>' if entry.arrow else ""
    marks = f"<sup>{','.join(entry.marks)}</sup>" if entry.marks else ""
    interval = (
        f'<small class="interval">{printed(entry.interval)}</small>' if entry.interval else ""
    )
    asides = "".join(
        f"<small>{printed(part)}</small>" for part in (entry.unit, entry.beside) if part
    )
    return f"{text}{arrow}{marks}{interval}{asides}"


def printed(text: str) -> str:
    """Escape text for HTML, with typographic minus and multiplication signs."""
    text = re.sub(r"(?<![\w-])-(?=[\d.])", "−", escape(text))
    return re.sub(r"(?<=\d)x(?=\d)", " × ", text)


# --- LaTeX

ESCAPES = {
    "\\": r"\textbackslash{}",
    "{": r"\{",
    "}": r"\}",
    "$": r"\$",
    "&": r"\&",
    "%": r"\%",
    "#": r"\#",
    "_": r"\_",
    "[": "{[}",  # behind the end of a line it would be an argument
    "]": "{]}",
    "*": "{*}",  # there it would be part of the command
    "^": r"\textasciicircum{}",
    "~": r"\textasciitilde{}",
    "–": "--",
    "—": "---",
    "’": "'",
    "…": r"\ldots{}",
    "−": "$-$",
    "≤": r"$\leq$",
    "≥": r"$\geq$",
    "≈": r"$\approx$",
    "∞": r"$\infty$",
    "→": r"$\to$",
    "±": r"$\pm$",
    "×": r"$\times$",
    "↑": r"$\uparrow$",
    "↓": r"$\downarrow$",
    "<": r"$<$",
    ">": r"$>$",
    "|": r"$|$",
    "²": r"$^2$",
}
"""What LaTeX would read as markup, or has another way to print."""
PREAMBLE = r"% \usepackage{adjustbox,booktabs,xcolor}"


def latex_table(grid: Grid) -> str:
    """A ``table*`` no wider than the page; it needs the packages in ``PREAMBLE``."""
    columns = "l" * grid.num_labels + "r" * (len(grid.head.entries) - grid.num_labels)
    body = [_latex_row(line) for line in grid.lines]
    first = first_reference(grid.lines)
    if first is not None:
        above = (
            rf"\multicolumn{{{len(columns)}}}{{l}}{{{_grey(latex_escaped(grid.references))}}} \\"
        )
        body[first:first] = [r"\midrule", *([above] if grid.references else [])]
    return "\n".join(
        [
            PREAMBLE,
            r"\begin{table*}",
            r"\centering",
            *([rf"\caption{{{latex_escaped(grid.title)}}}"] if grid.title else []),
            r"\begin{adjustbox}{max width=\textwidth}",
            rf"\begin{{tabular}}{{{columns}}}",
            r"\toprule",
            *_latex_groups(grid),
            _latex_row(grid.head),
            r"\midrule",
            *body,
            r"\bottomrule",
            r"\end{tabular}",
            r"\end{adjustbox}",
            *_latex_below(grid),
            r"\end{table*}",
            "",
        ]
    )


def latex_escaped(text: str) -> str:
    """Escape LaTeX's special characters. Line breaks become spaces, since two end a paragraph."""
    text = re.sub(r"[\x00-\x1f\x7f]+", " ", text)
    return "".join(ESCAPES.get(letter, letter) for letter in text)


def _latex_groups(grid: Grid) -> list[str]:
    """Group titles over their columns, and a rule below each."""
    if not grid.groups:
        return []
    cells, rules, column = [], [], 1
    for text, span in grid.groups:
        cells.append(
            rf"\multicolumn{{{span}}}{{c}}{{{_sizes(latex_escaped(text))}}}"
            if text
            else "&" * (span - 1)
        )
        if text:
            rules.append(rf"\cmidrule(lr){{{column}-{column + span - 1}}}")
        column += span
    return [f"{' & '.join(cells)} \\\\", " ".join(rules)]


def _sizes(text: str) -> str:
    """Typeset sizes such as ``17x256x256`` with multiplication signs."""
    return re.sub(r"(?<=\d)x(?=\d)", lambda _: r"$\times$", text)


def _latex_row(line: Line) -> str:
    cells = [_latex_cell(entry) for entry in line.entries]
    return f"{' & '.join(_grey(cell) if line.grey else cell for cell in cells)} \\\\"


def _latex_cell(entry: GridCell) -> str:
    text = re.sub(r"^-(?=[\d.])", "$-$", latex_escaped(entry.text))
    text = {"best": rf"\textbf{{{text}}}", "second": rf"\underline{{{text}}}", None: text}[
        entry.rank
    ]
    unit = f" ({latex_escaped(entry.unit)})" if entry.unit else ""
    arrow = f" {latex_escaped(entry.arrow)}" if entry.arrow else ""
    aside = " ".join(part for part in (entry.interval, entry.beside) if part)
    small = rf" {{\scriptsize {latex_escaped(aside)}}}" if aside else ""
    marks = rf"\textsuperscript{{{','.join(entry.marks)}}}" if entry.marks else ""
    return f"{text}{unit}{arrow}{small}{marks}"


def _grey(text: str) -> str:
    return rf"\textcolor{{gray}}{{{text}}}"


def _latex_below(grid: Grid) -> list[str]:
    notes = [rf"\textsuperscript{{{letter}}} {latex_escaped(note)}" for letter, note in grid.notes]
    lines = [*notes, *map(latex_escaped, grid.remarks)]
    if not lines:
        return []
    paragraphs = " \\par\n".join(_sizes(line) for line in lines)
    return [rf"\par\smallskip\raggedright\footnotesize {paragraphs}"]


# --- CSV


def csv_table(rows: Iterable[Iterable[object]]) -> str:
    """The rows as CSV. Text is guarded against being read as a formula, and numbers are not."""
    return "".join(map(_csv_line, rows))


def _csv_line(row: Iterable[object]) -> str:
    file = io.StringIO()
    # The writer only quotes line breaks that occur in its own line ending, so it keeps "\r\n".
    csv.writer(file).writerow(guarded(cell) if isinstance(cell, str) else cell for cell in row)
    return file.getvalue().removesuffix("\r\n") + "\n"
