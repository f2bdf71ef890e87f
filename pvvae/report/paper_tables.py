"""The paper's two comparison tables, written from results.json files."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.artefacts.page_section import LEAD, artefact_cards
from pvvae.files import write_json, write_text
from pvvae.metrics.score_catalog import ARTEFACTS
from pvvae.pages.html_shell import Section, shell
from pvvae.report.tables.formats import (
    html_table,
    latex_table,
    markdown_table,
    text_table,
)
from pvvae.report.tables.grid import upright
from pvvae.report.tables.paper import Kind
from pvvae.report.tables.paper_rows import Context, tables
from pvvae.report.tables.result_files import read_results
from pvvae.report.tables.scores import measured
from pvvae.report.tables.table import ScoredSubject, Table, by_score, make_table


def artefact_tables(subjects: Sequence[ScoredSubject]) -> list[Table]:
    """One table for each size of clips at which artefacts were measured."""
    named, made = [(subject.name, subject.found) for subject in subjects], []
    for size in dict.fromkeys(size for subject in subjects for size in subject.found):
        scores = [measured(size, name) for name in ARTEFACTS]
        title = f"Artefacts at {size}"
        made.append(make_table(scores, subjects, title=title, differences=by_score(scores, named)))
    return [table for table in made if table.scores]


@dataclass(frozen=True, kw_only=True)
class TableSubject:
    """One model to compare, with the result files that fill its row."""

    name: str
    results: Mapping[str, Path]
    """The results.json files, in the order of the columns: of Table 2 by size (``17x256x256``), of
    Table 1 by data set (``UCF101``, ``RealEstate10K``), in both the speed stage's under ``speed``.
    What was not measured is left out, and is a dash."""
    latent: str = ""
    """``tTsScC``, if known."""


def write_tables(
    folder: Path,
    *,
    title: str,
    kind: Kind,
    subjects: Sequence[TableSubject],
    stand_ins: Sequence[str] = (),
    remarks: Sequence[str] = (),
    sections: Sequence[Section] = (),
    paper_rows: bool = True,
    printed: bool = False,
    by_guidance: bool = False,
) -> Path:
    """Write ``table.md``, ``table.tex``, ``table.json`` and ``index.html``; return the page's path.

    Columns read ``rfvd psnr ssim lpips`` (Table 2) or ``fvd kvd``, ``is_c3d_ucf101`` and
    ``is_i3d_k400`` (Table 1) among the metrics of each size or data set; ``ispeed tspeed
    tspeed_cached`` (steps a second) and ``imem tmem tmem_cached`` (bytes) among the ``times`` of
    ``speed``; ``parameters`` among the metrics of any. A column that no row and no reference row
    has is left out. Where protocols differ, the columns that depend on it are marked and have no
    best, and a footnote says what differs. Artefact measures get tables of their own.

    Args:
        folder: where the files are written, over older ones.
        title: above the table.
        kind: ``reconstruction`` is Table 2, ``generation`` Table 1.
        subjects: rows from top to bottom.
        stand_ins: data sets of the paper that other clips stand in for. The paper's figures are
            then a table of their own.
        remarks: sentences below the table, such as which weights are missing.
        sections: further parts of the page, below the table.
        paper_rows: whether the paper's figures are shown.
        printed: whether the scores are also printed.
        by_guidance: whether the rows are meant to differ in guidance, and so can still be ranked.

    Raises:
        ConfigError: for a file that is not there or not of this version's form.
    """
    context = Context(kind=kind, title=title, stand_ins=tuple(stand_ins), remarks=tuple(remarks))
    rows = [
        ScoredSubject(
            name=subject.name,
            latent=subject.latent,
            found={source: read_results(path) for source, path in subject.results.items()},
        )
        for subject in subjects
    ]
    for results in (one for row in rows for one in row.found.values() if by_guidance):
        del results["protocol"]["sampling"]["sampler"]["guidance"]
    made = [*tables(context, rows, paper_rows=paper_rows), *artefact_tables(rows)]
    grids = [upright(table) for table in made]
    if printed:
        print(text_table(grids[0]))
    write_text(folder / "table.md", "\n".join(map(markdown_table, grids)))
    write_text(folder / "table.tex", "\n".join(map(latex_table, grids)))
    write_json(
        folder / "table.json",
        {"title": title, "tables": [plain(table) for table in made]} | formats.stamp(),
    )
    table = Section(key="table", head="Table", body=html_tables(made))
    found = Section(key="artefacts", head="Artefacts", lead=LEAD, body=_findings(rows))
    page = shell([table, found, *sections], title=title, heading=title)
    write_text(folder / "index.html", page)
    return folder / "index.html"


def _findings(rows: Sequence[ScoredSubject]) -> str:
    named = [(row.name, size, one) for row in rows for size, one in row.found.items()]
    return "".join(
        f"<h3>{escape(name)} <small>{escape(size)}</small></h3>"
        + artefact_cards(results["artefacts"], name=f"artefacts-{number}")
        for number, (name, size, results) in enumerate(named)
        if "artefacts" in results
    )


def html_tables(made: Sequence[Table]) -> str:
    """Tables one below the other."""
    return "".join(html_table(upright(table), look=["upright"]) for table in made)


def plain(table: Table) -> dict[str, Any]:
    """A table as data: every value, with its interval and mark."""
    return {
        "columns": [
            {
                "title": score.title,
                "group": score.group,
                "unit": score.unit,
                "better": score.better,
                "differences": list(notes),
            }
            for score, notes in zip(table.scores, table.column_notes, strict=True)
        ],
        "rows": [
            {
                "name": row.subject.name,
                "latent": row.subject.latent,
                "reference": row.subject.reference,
                "cells": [
                    {
                        "value": cell.value,
                        "text": cell.text,
                        "interval": cell.interval,
                        "mark": cell.rank,
                        "notes": [note for note in (cell.beside, cell.note) if note],
                    }
                    for cell in row.cells
                ],
            }
            for row in table.rows
        ],
        "remarks": list(table.remarks),
    }
