"""Tables 1 and 2 as measured here, beside the paper's own figures."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from pvvae.metrics.score_catalog import GIB
from pvvae.report.tables import paper
from pvvae.report.tables.paper import SPEED, Kind, columns
from pvvae.report.tables.scores import Found, at
from pvvae.report.tables.table import (
    ScoredSubject,
    Table,
    by_score,
    described,
    in_words,
    make_table,
    way_of_speed,
)

INFERRED = (
    "TSpeed and TMem measure Latte's whole training step, including the frozen encoder. The paper "
    "does not say what its step includes. We infer that it includes the encoder, because its "
    "speeds differ by a factor of 3.3 (2.52 against 0.76 it/s) between VAEs with the same latent "
    "shape, which the denoiser alone cannot explain."
)
"""The remark below a table with the columns TSpeed and TMem."""


@dataclass(frozen=True, kw_only=True)
class Context:
    """The kind of a table, its title, and the caveats that are printed with it."""

    kind: Kind
    title: str = ""
    stand_ins: tuple[str, ...] = ()
    """Data sets of the paper that others stand in for."""
    remarks: tuple[str, ...] = ()
    apart: tuple[str, ...] = ()
    """Further reasons why the paper's figures are not comparable with the measured ones."""


def tables(
    context: Context, subjects: Sequence[ScoredSubject], *, paper_rows: bool = True
) -> list[Table]:
    """The measured table with the paper's rows below it, or with those in a second table.

    They share columns only where sizes or data sets are the paper's. Reference rows take no part in
    what is best, and say why they cannot be compared, if they cannot.
    """
    groups = list(dict.fromkeys(g for s in subjects for g in s.found if g != SPEED))
    scores = columns(context.kind, groups)
    named = [(subject.name, subject.found) for subject in subjects]
    gaps = _gaps(context, subjects, groups)
    heading = _heading(context.kind, gaps)
    beside = not context.stand_ins and (
        not groups or bool(set(groups) & set(_groups(context.kind)))
    )
    shows_speed = paper_rows or any(SPEED in subject.found for subject in subjects)
    own = make_table(
        scores,
        [*subjects, *(references(context.kind) if beside and paper_rows else ())],
        title=context.title,
        differences=by_score(scores, named),
        remarks=(*context.remarks, *_inferred(context.kind) * shows_speed, *described(named)),
        references=heading,
    )
    if beside or not paper_rows:
        return [own]
    printed = columns(context.kind, _groups(context.kind))
    return [own, make_table(printed, references(context.kind), references=heading)]


def _inferred(kind: Kind) -> tuple[str, ...]:
    return (INFERRED,) if kind == "generation" else ()


def references(kind: Kind) -> list[ScoredSubject]:
    """The paper's rows, in the form of results."""
    return [
        ScoredSubject(name=row.name, latent=row.latent, found=_found(kind, row), reference=True)
        for row in paper.ROWS[kind]
    ]


def _found(kind: Kind, row: paper.Printed) -> Found:
    found: dict[str, dict[str, Any]] = {}
    for group, figures in paper.figures(kind, row).items():
        bytes_of = {k: v / GIB if k.endswith("mem") else v for k, v in figures.items()}
        metrics, times = ({}, bytes_of) if group == SPEED else (figures, {})
        found[group] = {
            "metrics": {name: {"value": value} for name, value in metrics.items()},
            "times": times,
        }
    found[SPEED]["metrics"]["parameters"] = {"value": paper.parameters(row.name)}
    return found


def _groups(kind: Kind) -> list[str]:
    return [group for group in dict.fromkeys(g for g, _ in paper.COLUMNS[kind]) if group != SPEED]


def _heading(kind: Kind, gaps: Sequence[str]) -> str:
    table = paper.NUMBER[kind]
    what = (
        f"Table {table} of the paper ({paper.DATA[kind]}, {paper.CLIPS:,} clips; "
        f"speed on one {paper.GPU}, batch {paper.BATCH})"
    )
    return (
        f"{what}. It is not comparable with our rows, which use {', '.join(gaps)}" if gaps else what
    )


def _gaps(context: Context, subjects: Sequence[ScoredSubject], groups: Sequence[str]) -> list[str]:
    """The reasons why the paper's figures are not comparable with the measured ones."""
    gaps = [f"other clips in place of {', '.join(context.stand_ins)}"] if context.stand_ins else []
    gaps += [*context.apart, *(group for group in groups if group not in _groups(context.kind))]
    counts = {
        count
        for subject in subjects
        for group in groups
        if (count := _clips(subject.found, group)) not in (None, paper.CLIPS)
    }
    gaps += [f"{count:,} clips" for count in sorted(counts)]
    ways = {way for subject in subjects if (way := _other_speed(subject.found))}
    return [*gaps, *(f"timings on {way}" for way in sorted(ways))]


def _clips(found: Found, group: str) -> int | None:
    counts = at(group, "counts")(found) or {}
    count = counts.get("samples", counts.get("clips"))
    return int(count) if isinstance(count, int) else None


def _other_speed(found: Found) -> str:
    """Describe the setup of a speed measurement if it differs from the paper's; else empty."""
    way = way_of_speed(found, SPEED)
    device, batch, size = (way.get(key) for key in ("device", "batch", "size"))
    as_paper = paper.GPU in str(device).split() and (batch, size) == (paper.BATCH, paper.SIZE)
    return "" if as_paper else in_words(way)
