"""The writer of every study's page: one list of parts becomes its HTML, Markdown and LaTeX.

A page opens with the answer, one figure and one table. All else follows under its own heading.
"""

import re
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from html import escape
from pathlib import Path
from typing import Any
from urllib.parse import quote

from pvvae import formats
from pvvae.files import write_json, write_text
from pvvae.pages.film import controls
from pvvae.pages.html_shell import Section, shell
from pvvae.report.tables.formats import (
    bullets,
    code_block,
    html_table,
    latex_escaped,
    latex_table,
    markdown_document,
    markdown_escaped,
    markdown_table,
    paragraph,
    printed,
)
from pvvae.report.tables.grid import Grid
from pvvae.study.cells import listed
from pvvae.study.pages.drawing import Plot, added_style, write_plot_files
from pvvae.study.pages.tables import narrowed
from pvvae.study.spec.study import Study
from pvvae.study.wording import capitalised

ANNOTATED_COLUMNS = 5
"""The most columns of a further LaTeX table whose values have words beside them. Ours."""
HEADING_LETTERS = 14
"""The width of a column's heading in LaTeX. Ours: that of a mean with its interval."""


@dataclass(frozen=True, kw_only=True)
class Part:
    """A section of a page, with its contents from top to bottom. An empty one is left out."""

    key: str
    head: str
    lead: str = ""
    """How to read its tables and figures."""
    text: str = ""
    """The user's own words, with a paragraph for each line."""
    sentences: Sequence[str] = ()
    grids: Sequence[Grid] = ()
    plots: Sequence[Plot] = ()
    commands: Sequence[str] = ()
    diffs: Sequence[str] = ()
    html: str = ""
    """What only the HTML page shows."""
    is_for_papers: bool = False
    """Whether its tables are also written to ``study.tex``."""


@dataclass(frozen=True, kw_only=True)
class Document:
    """Everything that is written for a study."""

    title: str
    answer: Sequence[str]
    """At most three sentences."""
    plot: Plot | None
    caption: str = ""
    """How to read ``plot``."""
    table: Grid | None
    standing: str
    """A sentence that counts the finished runs."""
    setting: str = ""
    """A sentence that names the videos and the size."""
    is_whole: bool
    warnings: Sequence[str]
    note: str
    """The description in the study's file."""
    parts: Sequence[Part]
    colours: int
    """How many colours its rows take."""
    plain: Mapping[str, Any]
    """The content of ``study.json``."""
    csv: str


def setting_of(study: Study) -> str:
    """The sentence with the variables that all rows share; empty if the study has none."""
    given = [
        f"{name}={value}" for name in ("videos", "size") if (value := study.variables.get(name))
    ]
    return f"All rows use {listed(given)}." if given else ""


def write_document(document: Document, folder: Path) -> Path:
    """Write all files of a page into ``folder``, and return the path of the HTML.

    Raises:
        ConfigError: if the files cannot be written.
    """
    first = [document.plot] if document.plot else []
    warnings = [capitalised(line.removeprefix("Warning: ")) for line in document.warnings]
    parts = [
        Part(key="warnings", head="Warnings", sentences=warnings),
        Part(key="design", head="Design", text=document.note),
        *(replace(one, plots=[p for p in one.plots if p not in first]) for one in document.parts),
    ]
    write_plot_files([*first, *(plot for part in parts for plot in part.plots)], folder)
    plain = {**document.plain, "opening": list(document.answer)}
    write_json(folder / "study.json", plain | formats.stamp())
    write_text(folder / "runs.csv", document.csv)
    write_text(folder / "study.md", markdown_of(document, parts))
    write_text(folder / "study.tex", _latex(document, parts))
    write_text(folder / "index.html", _html(document, parts))
    return folder / "index.html"


# --- HTML


def _html(document: Document, parts: Sequence[Part]) -> str:
    answer = "".join(f"<p>{printed(sentence)}</p>" for sentence in document.answer)
    look = "caption" if document.is_whole else "notice"
    standing = f'<p class="{look}">{printed(document.standing)}</p>'
    if document.setting:
        standing += f'<p class="caption">{printed(document.setting)}</p>'
    if document.warnings:
        standing += '<p class="notice">Read the <a href="#warnings">warnings</a> below.</p>'
    figure = _figure(document.plot, document.caption) if document.plot else ""
    beside, below = ("", figure) if document.plot and document.plot.players else (figure, "")
    header = (
        f'{added_style(document.colours)}<div class="opening"><div class="lead">{answer}{standing}'
        f"</div>{beside}</div>{_table(document.table) if document.table else ''}{below}"
    )
    sections = [Section(key=p.key, head=p.head, lead=p.lead, body=_body(p)) for p in parts]
    bar, title = controls() if _pictures(document, parts) else "", document.title
    return shell(sections, title=title, over="Study", heading=title, header=header, controls=bar)


def _pictures(document: Document, parts: Sequence[Part]) -> list[Plot]:
    """The figures that show videos."""
    plots = (document.plot, *(plot for part in parts for plot in part.plots))
    return [plot for plot in plots if plot and plot.players]


def _body(part: Part) -> str:
    text = "".join(f"<p>{printed(line)}</p>" for line in part.text.splitlines())
    items = "".join(f"<li>{printed(sentence)}</li>" for sentence in part.sentences)
    figures = "".join(_figure(plot) for plot in part.plots if not plot.players)
    return "".join(
        (
            f'<div class="lead">{text}</div>' if text else "",
            f'<ul class="answers">{items}</ul>' if items else "",
            *map(_table, part.grids),
            f'<div class="grid plots thirds">{figures}</div>' if figures else "",
            *(_figure(plot) for plot in part.plots if plot.players),
            *(f"<pre>{escape(command)}</pre>" for command in (*part.commands, *part.diffs)),
            part.html,
        )
    )


def _figure(plot: Plot, caption: str = "") -> str:
    if plot.players:
        link = f'<a href="plots/{quote(plot.name)}.pdf">The figure as a PDF.</a>'
        return (
            f'<figure>{plot.players}<p class="caption">{printed(plot.caption)} {link}</p></figure>'
        )
    below = f'<p class="caption">{printed(caption)}</p>' if caption else ""
    title = f"<figcaption>{escape(plot.title)}</figcaption>"
    return f'<figure class="plot">{title}{plot.svg}{below}</figure>'


def _table(grid: Grid) -> str:
    title = f"<h3>{escape(grid.title)}</h3>" if grid.title else ""
    return title + html_table(grid, look=["upright"])


# --- Markdown and LaTeX


def markdown_of(document: Document, parts: Sequence[Part]) -> str:
    """The page as Markdown. Of the figures, it shows only the opening one."""
    blocks = [f"# {_heading(document.title)}", *map(paragraph, document.answer)]
    blocks += [markdown_escaped(document.standing), paragraph(document.setting)]
    if (plot := document.plot) is not None:
        blocks.append(f"![{markdown_escaped(plot.title)}](<plots/{plot.name}.svg>)")
        blocks.append(paragraph(document.caption))
    blocks += [markdown_table(document.table)] if document.table else []
    for part in parts:
        body = [
            *map(paragraph, part.text.splitlines()),
            bullets(part.sentences),
            *map(markdown_table, part.grids),
            *(code_block(command, "sh") for command in part.commands),
            *(code_block(diff, "diff") for diff in part.diffs),
        ]
        if any(body):
            blocks += [f"## {_heading(part.head)}", paragraph(part.lead), *body]
    return markdown_document(blocks)


def _heading(text: str) -> str:
    return re.sub(r"#(?=#*$)", r"\\#", markdown_escaped(text))


def _latex(document: Document, parts: Sequence[Part]) -> str:
    """The opening table, the pictures, and the other tables that a paper may want."""
    grids = []
    if (table := document.table) is not None:
        caveats = () if document.is_whole else (document.standing,)
        grids.append(replace(table, title=document.title, remarks=(*table.remarks, *caveats)))
    grids += [
        replace(grid, title=grid.title or part.head, remarks=grid.remarks or (part.lead,))
        for part in parts
        if part.is_for_papers
        for whole in part.grids
        for grid in (narrowed(whole, ANNOTATED_COLUMNS) if _is_annotated(whole) else [whole])
    ]
    tables = [_with_stacked_heads(latex_table(grid)) for grid in grids]
    return "\n".join([*tables[:1], *map(_latex_figure, _pictures(document, parts)), *tables[1:]])


def _latex_figure(plot: Plot) -> str:
    """A ``figure*`` that needs the same packages as the tables."""
    size = r"max width=\textwidth,max height=0.8\textheight"
    lines = (
        r"\begin{figure*}",
        r"\centering",
        rf"\adjustbox{{{size}}}{{\includegraphics{{plots/{plot.name}.pdf}}}}",
        rf"\caption{{{latex_escaped(plot.caption)}}}",
        r"\end{figure*}",
    )
    return "".join(f"{line}\n" for line in lines)


def _is_annotated(grid: Grid) -> bool:
    return any(entry.beside for line in grid.lines for entry in line.entries)


def _with_stacked_heads(table: str) -> str:
    """Break the column headings of a LaTeX table into lines, so that it need not be shrunk."""
    before, rule, rest = table.partition("\\toprule\n")
    head, end, body = rest.partition(" \\\\\n\\midrule")
    cells = []
    for column, cell in enumerate(head.split(" & ")):
        text, *arrow = re.split(r" (?=\$\\(?:up|down)arrow\$)", cell)
        lines = textwrap.wrap(text, HEADING_LETTERS, break_long_words=False, break_on_hyphens=False)
        stacked = "\\\\{}".join(lines) + "".join(f" {one}" for one in arrow)
        side = "r" if column else "l"
        stacked = rf"\begin{{tabular}}[b]{{@{{}}{side}@{{}}}}{stacked}\end{{tabular}}"
        cells.append(stacked if len(lines) > 1 else cell)
    return before + rule + " & ".join(cells) + end + body
