"""The report's sections of scores; each is empty where there are none."""

from collections.abc import Iterator, Sequence
from html import escape
from typing import Any

from pvvae.artefacts.page_section import artefact_cards
from pvvae.report.runs.controls import CONTROLLED, control_table
from pvvae.report.runs.run_records import RunGroup
from pvvae.report.runs.summary import FEW_CLIPS, MANY, against_controls, name, results_of
from pvvae.report.tables.formats import html_table, printed
from pvvae.report.tables.grid import sideways, upright
from pvvae.report.tables.paper import SPEED, Kind
from pvvae.report.tables.paper_rows import Context, tables
from pvvae.report.tables.result_files import SCORES
from pvvae.report.tables.scores import (
    GENERATION,
    REBUILDING,
    RECONSTRUCTION,
    TRAINING,
    at,
    plugin_scores,
)
from pvvae.report.tables.table import ScoredSubject, by_score, described, make_table

TIMED: dict[Kind, str] = {"reconstruction": REBUILDING, "generation": TRAINING}
"""The stage that times what each table is about."""


def comparison_table(groups: Sequence[RunGroup]) -> str:
    """Every score of every group, the best and the second marked."""
    found = [results_of(group) for group in groups]
    named = [(group.name, results) for group, results in zip(groups, found, strict=True)]
    scores = (*SCORES, *plugin_scores(found))
    table = make_table(
        scores,
        [
            ScoredSubject(name=group.name, colour=group.colour, found=results)
            for group, results in zip(groups, found, strict=True)
        ],
        differences=by_score(scores, named),
    )
    if not table.scores:
        return ""
    captions = "".join(f'<p class="caption">{escape(line)}</p>' for line in _captions(groups))
    listed = "".join(f"<li>{printed(line)}</li>" for line in described(named))
    protocols = f'<ul class="notes">{listed}</ul>' if listed else ""
    return f"{html_table(sideways(table, inline=True))}{captions}{protocols}"


def control_tables(groups: Sequence[RunGroup]) -> str:
    """For each evaluation that has controls, its scores above theirs."""
    parts = []
    for group in groups:
        for record in (record for record in group.records if record.output in CONTROLLED):
            own = ScoredSubject(
                name=group.name, colour=group.colour, found={record.output: record.results}
            )
            if (table := control_table(own)) is not None:
                parts.append(
                    f'<div data-run="{escape(group.name)}"><h3>{name(group)} <small>'
                    f"{escape(record.folder.name)}</small></h3>"
                    f"{html_table(upright(table), look=['upright'])}</div>"
                )
    verdicts = against_controls(groups) if parts and len(groups) < MANY else ""
    return "".join([f'<div class="lead"><p>{verdicts}</p></div>' if verdicts else "", *parts])


def artefacts(groups: Sequence[RunGroup]) -> str:
    """The findings of every evaluation that looked for artefacts."""
    records = [(g, r) for g in groups for r in g.records if "artefacts" in r.results]
    return "".join(
        f'<div data-run="{escape(group.name)}"><h3>{name(group)} <small>'
        f"{escape(record.folder.name)}</small></h3>"
        f"{artefact_cards(record.results['artefacts'], name=f'artefacts-{number}')}</div>"
        for number, (group, record) in enumerate(records)
    )


def _captions(groups: Sequence[RunGroup]) -> list[str]:
    """The caption of the comparison table, which explains its metrics and intervals."""
    protocol = _first_of(groups, "protocol")
    clips = _first_of(groups, "counts").get("clips")
    parts = (
        ["The best value is bold, and the second best is underlined."] if len(groups) > 1 else []
    )
    parts += [
        "Scores have 95% confidence intervals over clips. The range of a timing covers 90% of its "
        "rounds."
    ]
    if protocol.get("lpips", {}).get("network"):
        parts.append(f"LPIPS uses {protocol['lpips']['network']}.")
    if protocol.get("fvd", {}).get("features"):
        parts.append(f"The features for FVD and KVD are {protocol['fvd']['features']}.")
    if any(r.results and r.config.get("fvd_side") for group in groups for r in group.records):
        parts.append("FVD depends on fvd_side, and published values use 224 pixels.")
    if clips is not None and clips < FEW_CLIPS:
        parts.append(
            f"FVD depends on the number of clips. With fewer than the paper’s {FEW_CLIPS:,}, it is "
            "not comparable with published values. Compare it with “real vs real” instead, which "
            "is the FVD between two halves of the real clips."
        )
    if any(at(GENERATION, "held_out_clips")(results_of(group)) for group in groups):
        parts.append(
            "FVD compares samples with training clips, so it rewards copying them. Held-out FVD "
            "compares them with clips that no network has seen."
        )
    parts.append(
        "The MSE of predicted frames covers only the withheld frames, with pixels in [0, 1]. The "
        "latent distance is measured after each channel is normalised, and a lower value means "
        "that the latents change more smoothly."
    )
    return [" ".join(parts)]


def _first_of(groups: Sequence[RunGroup], key: str) -> dict[str, Any]:
    found: Iterator[Any] = (at(RECONSTRUCTION, key)(results_of(group)) for group in groups)
    return next((value for value in found if value), {})


def paper_tables(groups: Sequence[RunGroup]) -> str:
    """Table 2, then Table 1, of the groups that were evaluated; the paper's rows in grey."""
    made: tuple[tuple[Kind, str], ...] = (
        ("reconstruction", "Reconstruction"),
        ("generation", "Generation"),
    )
    parts = []
    for kind, title in made:
        subjects = [subject for group in groups if (subject := _subject(group, kind)).found]
        if subjects:
            context = Context(
                kind=kind, apart=_other_clips(groups) if kind == "reconstruction" else ()
            )
            grids = [upright(table) for table in tables(context, subjects)]
            parts.append(f"<h3>{title}</h3>")
            parts += [html_table(grid, look=["upright"]) for grid in grids]
    return "".join(parts)


def _other_clips(groups: Sequence[RunGroup]) -> tuple[str, ...]:
    """The evaluated data sets whose names do not suggest Kinetics, which Table 2 uses."""
    of = (r for group in groups for r in group.records if r.output == RECONSTRUCTION)
    named = dict.fromkeys(str(r.config["clips"]) for r in of if r.results and "clips" in r.config)
    return tuple(f"clips from {name}" for name in named if "kinetics" not in name.lower())


def _subject(group: RunGroup, kind: Kind) -> ScoredSubject:
    """A group's results by size or data set, its speed under ``speed``."""
    output = RECONSTRUCTION if kind == "reconstruction" else GENERATION
    found: dict[str, dict[str, Any]] = {}
    for record in group.records:
        if record.results and record.output == output:
            title = (
                str(record.results["protocol"].get("size", "one size"))
                if kind == "reconstruction"
                else str(record.config.get("real", "real clips"))
            )
            found.setdefault(title, record.results)
        elif record.results and record.output == TIMED[kind]:
            found.setdefault(SPEED, record.results)
    return ScoredSubject(name=group.name, colour=group.colour, found=found)
