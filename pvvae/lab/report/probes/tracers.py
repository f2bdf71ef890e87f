"""The page about tracers, and the files beside it."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from html import escape
from pathlib import Path

import torch

from pvvae.data.video.video import Frames
from pvvae.lab.analysis.clips import AnalysedClips
from pvvae.lab.analysis.probes.traced_points import (
    ALL,
    KEPT,
    MOVING,
    SCORES,
    STAYING,
    TRACED,
    TracedPoints,
)
from pvvae.lab.report.probes.page import PAGE, cards, write_tables
from pvvae.lab.report.probes.pictures import followed
from pvvae.metrics.score_catalog import PROBES
from pvvae.report.formats.grid import upright
from pvvae.report.formats.html import html_table
from pvvae.report.html_shell import Section, shell
from pvvae.report.tables.scores import Score, declared, metric
from pvvae.report.tables.table import ScoredSubject, Table, make_table

TRACER_SOURCE = "tracer"
"""Under what name a row's numbers stand."""
RIVALS = {STAYING: "points stay where they are", KEPT: "points keep their true velocity"}
TITLE = "Points followed by the predictive decoder alone"


def write_tracer_page(
    found: Sequence[TracedPoints], clips: AnalysedClips, out: Path
) -> tuple[str, Path]:
    """Write OUT/index.html, OUT/table.md and OUT/table.tex; the table as text, and the page.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    grid = upright(tracer_table(found))
    protocol = found[0].results.protocol
    lead = f"{len(clips):,} clips of {protocol['size']}: {protocol['task']}."
    sections = [
        Section(
            key="table",
            head="Numbers",
            body=html_table(grid, look=["upright"]),
            lead="A spot is laid on a point of the last frame that the encoder sees; the point is "
            "where the decoder’s future then differs. In grey, answers that need no VAE.",
        ),
        Section(key="answers", head="Answers", body=cards(_pictures(found, clips), clips)),
    ]
    text = shell(
        sections,
        title="probe tracers",
        over=", ".join(one.label for one in found),
        heading="Where a predictive decoder takes things",
        header=f'<div class="lead"><p>{escape(lead)}</p></div>',
    )
    return write_tables(grid, text, out), out / PAGE


def tracer_table(found: Sequence[TracedPoints]) -> Table:
    """A row a VAE with the best marked; what needs none in grey."""
    subjects = [
        ScoredSubject(name=one.label, found=_tracer_row(one, TRACED), colour=place % 6)
        for place, one in enumerate(found)
    ]
    alike = len({one.results.protocol["observed"] for one in found}) == 1
    for who, words in RIVALS.items():
        for one in found[:1] if alike else found:
            name = words if alike else f"{words}, as {one.label} sees them"
            subjects.append(ScoredSubject(name=name, found=_tracer_row(one, who), reference=True))
    counts = found[0].results.counts
    seen = ", ".join(dict.fromkeys(str(one.results.protocol["observed"]) for one in found))
    remark = (
        f"{counts['clips']} clips, {counts['points']:,} points, {seen} frames seen; "
        "95% intervals over clips."
    )
    columns = [_tracer_column(score, which) for which in (ALL, MOVING) for score in SCORES]
    return make_table(
        columns, subjects, title=TITLE, remarks=[remark], references="Without a network"
    )


def _tracer_column(score: str, which: str) -> Score:
    name = f"{score}_{which}"
    one = declared(PROBES[score], TRACER_SOURCE, metric(TRACER_SOURCE, name))
    return replace(one, title=f"{one.title}, moving") if which == MOVING else one


def _tracer_row(one: TracedPoints, who: str) -> Mapping[str, Mapping[str, object]]:
    """What make_table reads of a row."""
    own = {
        name.removeprefix(f"{who}_"): value.plain()
        for name, value in one.results.metrics.items()
        if name.startswith(f"{who}_")
    }
    return {TRACER_SOURCE: {"metrics": own}}


def _pictures(
    found: Sequence[TracedPoints], clips: AnalysedClips
) -> list[list[tuple[str, Frames]]]:
    """Points of each clip shown in the last frame seen, and where they are said to end."""
    made = []
    for number, (points, _) in enumerate(found[0].shown):
        frames, observed = clips.frames(number), found[0].results.protocol["observed"]
        there = points.visible[:, -1]
        answers = [("truth", points.tracks[there, -1])]
        answers += [
            (one.label, places[there, -1])
            for one in found
            if one.results.protocol["observed"] == observed
            for places in [one.shown[number][1]]
        ]
        start = torch.from_numpy(points.tracks[there, observed - 1]).float()
        said = [(words, torch.from_numpy(places).float()) for words, places in answers]
        made.append(followed(("last seen", frames[observed - 1]), frames[-1], start, said))
    return made
