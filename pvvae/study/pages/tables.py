"""A study's tables of means, changes and single runs, and the same results as JSON and CSV."""

import math
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, replace
from statistics import fmean
from typing import Any

import numpy as np

from pvvae.evaluate.timing.rounds import in_words
from pvvae.metrics.results import is_fvd
from pvvae.report.tables.formats import csv_table
from pvvae.report.tables.grid import ABSENT, Footnotes, Grid, GridCell, Line, line_of
from pvvae.study.analysis import Analysis, measured_controls
from pvvae.study.answers.claims import amount, compared_cells, ends_of, pooled_effect
from pvvae.study.answers.cost_comparison import COSTS, shown, title
from pvvae.study.answers.doubts import step_zero
from pvvae.study.answers.pca import SCORES, pca_names, pca_rows
from pvvae.study.cells import Condition, cell_of, listed
from pvvae.study.outcomes import (
    CLIP_FLOPS,
    Outcome,
    arm_name,
    is_reference,
    plain_outcome,
    size_name,
)
from pvvae.study.scaling.power_law import seen_size
from pvvae.study.spec.entries import ClaimEntry, Measure, ValueReference
from pvvae.study.statistics.effects import mean_with_interval
from pvvae.study.wording import capitalised, decimals, plain_minus, with_space

Pairs = Sequence[tuple[Condition, Condition]]
"""Cells, each with the cell that it is compared with."""
DATA = {"unique_samples": "Unique samples", "epochs": "Epochs", "steps": "Steps"}
"""Keys of outcomes that tables show, as far as they are known."""
PAPER = "The paper's figures come from other sizes and data, so compare only their directions"
REFERENCES = "References, which this study did not train"
HEADLINE = (*SCORES, "fvd")
"""The scores that open a comparison of networks."""
MOST_COLUMNS = 8
"""The most columns of a table of means or changes. Ours: so many fit a page of a paper."""
MOST_BASELINES = 4
"""The most measures in the sentence below the opening table; further ones get columns. Ours."""


def data_columns(analysis: Analysis) -> dict[str, str]:
    """``DATA``, and the source videos where a study counts them."""
    return DATA | ({"videos": "Source videos"} if analysis.study.answer.x == "videos" else {})


def _shown(analysis: Analysis) -> list[Measure]:
    """The measures to tabulate, without optional ones that both finished runs and paper lack."""
    cells, figures = analysis.cells, analysis.study.paper.values()
    main = [analysis.main_measure, *(claim.measure for claim in analysis.claims)]
    # In a comparison of networks, the PCA is a row instead.
    of_pca = pca_names(analysis.study).values() if analysis.compares_networks else ()
    return [
        measure
        for measure in dict.fromkeys((*main, *analysis.study.scores))
        if measure in main or measure.name not in of_pca
        if not (measure.optional and any(cell.sound for cell in cells))
        or any(cell.values(measure.name) for cell in cells)
        or any(measure.name in row for row in figures)
    ]


def _opening_size(analysis: Analysis) -> str:
    """The size that the opening table shows: that of a scaling study, or parameters that differ."""
    if analysis.study.answer.kind == "scaling":
        return analysis.study.answer.x
    counts = {count for cell in analysis.cells for count in cell.costs("parameters").values()}
    return "parameters" if len(counts) > 1 and not _is_measured("parameters", analysis) else ""


def _baselines(analysis: Analysis) -> list[Measure]:
    """The first measures that depend on neither the row nor its training, such as the PCA's."""
    cells, figures = analysis.cells, analysis.study.paper.values()
    judged = [analysis.main_measure, *(claim.measure for claim in analysis.claims)]

    def is_fixed(measure: Measure) -> bool:
        values = cells[0].values(measure.name)
        return bool(values) and all(
            cell.values(measure.name) == values
            and step_zero(cell, measure) in ({}, values)
            and not cell.gaps(measure)
            for cell in cells
        )

    return [
        measure
        for measure in (*_shown(analysis), *measured_controls(analysis))
        if not analysis.compares_networks
        if len(cells) > 1 and measure not in judged and is_fixed(measure)
        if not any(measure.name in row for row in figures)
    ][:MOST_BASELINES]


def _columns(analysis: Analysis) -> list[Measure]:
    baselines = _baselines(analysis)
    return [m for m in (*_shown(analysis), *measured_controls(analysis)) if m not in baselines]


def _opening_measures(analysis: Analysis) -> list[Measure]:
    if not analysis.compares_networks:
        return _columns(analysis)[: MOST_COLUMNS - 1 - bool(_opening_size(analysis))]
    scores = [m for m in _shown(analysis) if m.of is None]
    firsts = (next((m for m in scores if m.value == value), None) for value in HEADLINE)
    judged = [analysis.main_measure] * (analysis.study.answer.kind == "scaling")
    judged += [claim.measure for claim in analysis.claims]
    return list(dict.fromkeys((*filter(None, firsts), *judged)))[: MOST_COLUMNS - 1]


Fact = tuple[GridCell, Callable[[Condition], GridCell]]
"""The heading of a column that is no measure, and its entry for a row."""


def _size_facts(analysis: Analysis) -> list[Fact]:
    """The columns before the measures: a VAE's size, and the size that a scaling study varies."""
    facts, x = _network_facts(analysis), _opening_size(analysis)
    if not x or (facts and x == "parameters"):
        return facts

    def size(cell: Condition) -> GridCell:
        seen = list(filter(None, [seen_size(cell, x)]))
        return _cost(cell, x, None) if x in COSTS else _plain(seen)

    head = capitalised(size_name(x)) + " seen" * (x in ("videos", "unique_samples"))
    return [(GridCell(text=head), size), *facts]


def _network_facts(analysis: Analysis) -> list[Fact]:
    """Parameters, compression and FLOPs. Outcomes without a clip's FLOPs give those of training."""
    if not analysis.compares_networks:
        return []
    rows = (*analysis.cells, *analysis.references)

    def cost(key: str, head: str, unit: str, scale: float) -> list[Fact]:
        def entry(cell: Condition) -> GridCell:
            mean = fmean(cell.costs(key).values() or [0]) / scale
            return GridCell(text=f"{mean:,.{decimals(mean, 3)}f}" if mean else ABSENT)

        return [(GridCell(text=head, unit=unit), entry)] * any(row.costs(key) for row in rows)

    per_clip = cost(CLIP_FLOPS, "FLOPs per clip", "billion", 1e9)
    return [
        *cost("parameters", "Parameters", "million", 1e6),
        (GridCell(text="Compression"), _compression),
        *(per_clip or cost("flops", "Training FLOPs", "trillion", 1e12)),
    ]


def _compression(cell: Condition) -> GridCell:
    """The pixel values for each latent value, beside the shape of the latents."""
    latent = next((one.latent for one in cell.sound), "")
    if not (found := re.fullmatch(r"t(\d+)s(\d+)c(\d+)", latent)):
        return GridCell(text=ABSENT)
    time, space, channels = map(int, found.groups())
    return GridCell(text=f"{3 * time * space**2 / channels:.4g}×", interval=latent)


def _about_networks(analysis: Analysis) -> str:
    """What the first columns of a comparison mean, and whether its clips were the same."""
    outcomes = [one for cell in (*analysis.cells, *analysis.references) for one in cell.sound]
    said = ["Compression is the number of pixel values for each latent value."]
    if any(CLIP_FLOPS in one.costs for one in outcomes):
        said.append("The FLOPs are those of encoding and decoding.")
    sets = {one.clip_set for one in outcomes}
    if len(sets - {""}) > 1:
        said.append("The rows or seeds were not all scored on the same clips.")
    elif sets and "" not in sets:
        said.append(f"All rows and seeds are scored on the same {sets.pop().partition(';')[0]}.")
    study = analysis.study
    stages = (study.stages[one.stage] for one in _opening_measures(analysis) if is_fvd(one.value))
    if sides := sorted({str(side) for one in stages if (side := one.set.get("fvd_side"))}):
        said.append(f"FVD sees frames of {listed(sides)} pixels, and published values use 224.")
    return " ".join(said)


def means_grid(analysis: Analysis) -> Grid:
    """The opening table: each row's means of the most important measures, and the baselines."""
    grid = _means(analysis, _opening_measures(analysis), facts=_size_facts(analysis))
    if analysis.compares_networks:
        return replace(grid, remarks=(*grid.remarks, _about_networks(analysis)))
    said = []
    for measure in _baselines(analysis):
        mean = fmean(analysis.cells[0].values(measure.name).values())
        value = plain_minus(f"{mean:z,.{decimals(abs(mean), 3) if mean else 0}f}")
        label = measure.label + "," * ("," in measure.label)
        verb = "are" if measure.label.endswith("stripes") else "is"
        said.append(f"the {label} {verb} {value}{with_space(measure.unit)}")
    return (
        replace(grid, remarks=(*grid.remarks, f"In every row, {listed(said)}.")) if said else grid
    )


def further_grids(analysis: Analysis) -> list[Grid]:
    """The tables of the measures for which the opening table has no room."""
    shown = _opening_measures(analysis)
    rest = [measure for measure in _columns(analysis) if measure not in shown]
    room = MOST_COLUMNS - 1
    return [_means(analysis, rest[at : at + room]) for at in range(0, len(rest), room)]


def _means(analysis: Analysis, measures: Sequence[Measure], *, facts: Sequence[Fact] = ()) -> Grid:
    """Each row's facts and means over seeds, and below them references, step 0 and the paper."""
    notes, blank = Footnotes(), [GridCell(text=ABSENT)] * len(facts)
    pca = pca_rows(analysis.study, analysis.cells) if analysis.compares_networks else []
    beside = [
        cell
        for cell in (*analysis.references, *pca)
        if any(cell.values(m.name) for m in measures) or (facts and not cell.sound)
    ]
    known = [m for m in measures if any(cell.values(m.name) for cell in analysis.cells)]
    places = {m.name: _places(m, analysis.cells if m in known else beside) for m in measures}

    def line(cell: Condition, *, grey: bool) -> Line:
        name = GridCell(text=cell.name) if grey else _name(analysis, cell)
        wanted = [replace(measure, optional=True) for measure in measures] if grey else measures
        means = (_mean(cell, m, places[m.name], notes) for m in wanted)
        return Line(entries=(name, *(entry(cell) for _, entry in facts), *means), grey=grey)

    lines = [line(cell, grey=False) for cell in analysis.ranked]
    lines += [line(cell, grey=True) for cell in beside]
    starts = [_start(analysis.cells, m, places[m.name]) for m in measures]
    paper = _paper(analysis, measures, blank, mark=" (paper)" * bool(beside))
    if any(entry.text != ABSENT for entry in starts):
        start = (GridCell(text="At step 0"), *blank, *starts)
        lines.append(Line(entries=start, grey=bool(beside) or not paper))
    head = (_corner(analysis), *(head for head, _ in facts), *map(_head, measures))
    return Grid(
        head=Line(entries=head),
        lines=(*lines, *paper),
        num_labels=1,
        references=REFERENCES if beside else PAPER if paper else "",
        notes=notes.listed(),
        remarks=(_about_means(analysis, lines), *[f"{PAPER}."] * bool(paper and beside)),
    )


def _about_means(analysis: Analysis, lines: Sequence[Line]) -> str:
    """How to read a table of means; it explains only what the table has."""
    seeds = max(len(cell.seeds) for cell in analysis.cells)
    entries = [entry for line in lines for entry in line.entries[1:]]
    said = [f"Entries are means over {seeds} seeds, with their 95% intervals."]
    if seeds == 1:
        said = ["Each entry comes from a single seed."]
    if any(entry.interval.startswith("[") for entry in entries):
        said.append("Brackets give the range over clips or timings within a single run.")
    if any(" to " in entry.text for entry in entries):
        said.append("Where the rows differ at step 0, their range is given.")
    if any(o.failed or o.stale for cell in analysis.cells for o in cell.outcomes.values()):
        said.append("Failed and stale runs are left out.")
    if analysis.study.answer.kind == "benchmark" and analysis.concludes(analysis.study.answer.y):
        said.append(f"The rows are ranked by their {analysis.study.drawn.label}.")
    return " ".join(said)


def _start(cells: Sequence[Condition], measure: Measure, places: int) -> GridCell:
    """A measure at step 0: the range of the rows' means, or one value if they agree."""
    means = [fmean(starts.values()) for cell in cells if (starts := step_zero(cell, measure))]
    if not means:
        return GridCell(text=ABSENT)
    largest = max(map(abs, means))
    places = min(places, decimals(largest, 3)) if largest else places
    ends = dict.fromkeys(f"{end:z,.{places}f}" for end in (min(means), max(means)))
    return GridCell(text=" to ".join(ends))


def costs_grid(analysis: Analysis) -> Grid | None:
    """The table of each row's costs and amounts of training; None if none is known."""
    unmeasured = [cost for cost in COSTS if not _is_measured(cost, analysis)]
    costs = _known(analysis.cells, unmeasured, lambda outcome: outcome.costs)
    data = _known(analysis.cells, tuple(data_columns(analysis)), lambda outcome: outcome.data)
    if not (costs or data):
        return None
    lines = []
    for cell in analysis.ranked:
        entries = [_cost(cell, cost, analysis.study.costs.get(cost)) for cost in costs]
        entries += [_plain(_each(cell, lambda outcome: outcome.data, key)) for key in data]
        lines.append(Line(entries=(_name(analysis, cell), *entries)))
    titles = [*map(title, costs), *(data_columns(analysis)[key] for key in data)]
    head = (_corner(analysis), *(GridCell(text=text) for text in titles))
    return Grid(head=Line(entries=head), lines=tuple(lines), num_labels=1)


def _name(analysis: Analysis, cell: Condition) -> GridCell:
    return GridCell(text=cell.name, colour=analysis.colour(cell))


def _corner(analysis: Analysis) -> GridCell:
    return GridCell(text=capitalised(", ".join(analysis.study.factors)))


def changes_grid(analysis: Analysis) -> Grid | None:
    """The table of each arm's paired change from the baseline; None without a pair to compare."""
    study = analysis.study
    baseline = cell_of(analysis.cells, study.arm({}))
    others = [cell for cell in analysis.cells if cell is not baseline]
    if baseline is None or not others:
        return None
    return _changes(analysis, others, baseline)


def changes_grids(analysis: Analysis) -> list[Grid]:
    """The changes against the baseline, then against each other row that a claim compares with.

    These tables keep a claim's figures on the page when its verdict is withheld.
    """
    study, first = analysis.study, changes_grid(analysis)
    pairs = [(study.arm(c.arm), study.arm(c.against)) for c in study.comparisons if not c.over]
    grids = [] if first is None else [first]
    for against in analysis.cells:
        rows = [cell for cell in analysis.cells if (cell.arm, against.arm) in pairs]
        if rows and against.arm != study.arm({}):
            grids.append(_changes(analysis, rows, against))
    pooled = {repr((c.arm, c.against, c.over)): c for c in study.comparisons if c.over}
    grids += [_pooled_changes(analysis, claim) for claim in pooled.values()]
    return [part for grid in grids for part in narrowed(grid, MOST_COLUMNS)]


def narrowed(grid: Grid, columns: int) -> list[Grid]:
    """Divide a table into several of at most so many columns, each with the rows' names."""

    def cut(line: Line, start: int) -> Line:
        return replace(line, entries=(line.entries[0], *line.entries[start:][: columns - 1]))

    return [
        replace(grid, head=cut(grid.head, at), lines=tuple(cut(line, at) for line in grid.lines))
        for at in range(1, len(grid.head.entries), columns - 1)
    ]


def _pooled_changes(analysis: Analysis, claim: ClaimEntry) -> Grid:
    """A claim's change at each value of the factor that it pools, and then over all of them."""
    pairs, over = compared_cells(analysis.study, claim, analysis.cells), claim.over
    arm, against = (arm_name({f: v for f, v in c.arm.items() if f != over}) for c in pairs[0])
    lines = [_line_of_changes(analysis, pair[0].name, [pair]) for pair in pairs]
    lines.append(_line_of_changes(analysis, f"{arm}, pooled over {over}", pairs, over))
    return _grid_of_changes(analysis, lines, f"{against} with the same {over}")


def _changes(analysis: Analysis, others: Sequence[Condition], baseline: Condition) -> Grid:
    lines = [_line_of_changes(analysis, cell.name, [(cell, baseline)]) for cell in others]
    return _grid_of_changes(analysis, lines, baseline.name)


def _line_of_changes(analysis: Analysis, name: str, pairs: Pairs, over: str = "") -> Line:
    entries = (_changed(m, pairs, over, bold=analysis.concludes(m.name)) for m in _shown(analysis))
    return Line(entries=(GridCell(text=name, colour=analysis.colour(pairs[0][0])), *entries))


def _grid_of_changes(analysis: Analysis, lines: Sequence[Line], against: str) -> Grid:
    head = (GridCell(text=f"Compared with {against}"), *map(_head, _shown(analysis)))
    return Grid(head=Line(entries=head), lines=tuple(lines), num_labels=1)


def runs_grid(analysis: Analysis) -> Grid:
    """The table of each cell and seed: its values, time and machine, or why it does not count."""
    notes, lines = Footnotes(), []
    lacking = (measure for measure in analysis.study.scores if measure not in _shown(analysis))
    absent = [m for m in lacking if not any(cell.values(m.name) for cell in analysis.cells)]
    columns = [measure for measure in analysis.study.columns if measure not in absent]
    for cell in analysis.cells:
        name = GridCell(text=cell.name, colour=analysis.colour(cell))
        for seed in cell.seeds:
            lines.append(_run(name, cell, seed, columns, notes))
    head: list[str | GridCell] = [_corner(analysis), "Seed", "State"]
    head += [*map(_head, columns), "Time", "Machine"]
    return Grid(head=line_of(head), lines=tuple(lines), num_labels=3, notes=notes.listed())


def state_of(outcome: Outcome | None) -> str:
    """State of an outcome in one word."""
    if outcome is None:
        return "not finished"
    return "failed" if outcome.failed else "stale" if outcome.stale else "finished"


def _run(
    name: GridCell, cell: Condition, seed: int, measures: Sequence[Measure], notes: Footnotes
) -> Line:
    outcome = cell.outcomes.get(seed)
    found = outcome or Outcome(arm=cell.arm, seed=seed)
    why = [f"{cell.name}, seed {seed}: {text}" for text in (found.failed, found.stale) if text]
    seconds = found.costs.get("seconds")
    entries = (
        name,
        GridCell(text=str(seed)),
        GridCell(text=state_of(outcome), marks=notes.marks(why)),
        *(_value(found, measure) for measure in measures),
        GridCell(text=ABSENT if seconds is None else shown(seconds, "seconds"), timed=True),
        GridCell(text=found.machine or ABSENT),
    )
    return Line(entries=entries, grey=outcome is None or bool(found.failed or found.stale))


def _value(outcome: Outcome, measure: Measure) -> GridCell:
    """A table cell for one run's value; timings add their spread and machine load, if known."""
    value = outcome.values.get(measure.name, math.nan)
    if not math.isfinite(value):
        return GridCell(text=ABSENT)
    times = outcome.times.get(measure.stage, {}) if measure.clock else {}
    ends = _rounds(measure, times)
    between = f"[{ends[0]:.4g}, {ends[1]:.4g}]" if ends else ""
    return GridCell(text=f"{value:.6g}", interval=between, beside=in_words(times))


def _rounds(measure: Measure, times: Mapping[str, float]) -> tuple[float, float] | None:
    """The range that holds 90% of a timing's rounds, if it was recorded."""
    low, high = (times.get(f"{measure.clock}_{end}") for end in ("low", "high"))
    return None if low is None or high is None else (low, high)


def _load(cell: Condition, reading: ValueReference | None) -> str:
    """The machine's load in words, for the seed that was timed under the heaviest load."""
    times = cell.times(reading).values() if reading is not None else ()
    return in_words(max(times, key=lambda one: one.get("others_cores", 0.0), default={}))


def _head(measure: Measure) -> GridCell:
    arrow = "↑" if measure.higher_is_better else "↓"
    return GridCell(text=capitalised(measure.label), arrow=arrow, unit=measure.unit)


def _mean(cell: Condition, measure: Measure, places: int, notes: Footnotes) -> GridCell:
    values = list(cell.values(measure.name).values())
    # An optional value may not apply to this row at all, so its absence needs no note.
    expected = values or not (measure.optional and cell.sound)
    marks = notes.marks([f"{cell.name}: {gap}" for gap in cell.gaps(measure) if expected])
    if not values:
        return GridCell(text=ABSENT, marks=marks)
    entry = _spread(cell.values(measure.name), places)
    ends = cell.over_clips(measure.name)
    if len(values) == 1 and (times := list(cell.times(measure).values())):
        ends = _rounds(measure, times[0])
    if ends:
        entry = replace(entry, interval=f"[{ends[0]:z,.{places}f}, {ends[1]:z,.{places}f}]")
    whole = len(values) == len(cell.seeds) or cell.is_shared(measure.name)
    beside = ["" if whole else f"{len(values)} of {len(cell.seeds)} seeds", _load(cell, measure)]
    return replace(entry, beside="; ".join(filter(None, beside)), marks=marks)


def _spread(by_seed: Mapping[int, float], places: int) -> GridCell:
    """The mean over seeds, with its interval."""
    if not by_seed:
        return GridCell(text=ABSENT)
    mean, interval = mean_with_interval(np.array(list(by_seed.values())))
    between = f"± {interval[1] - mean:z,.{places}f}" if interval else ""
    return GridCell(text=f"{mean:z,.{places}f}", interval=between)


def _places(measure: Measure, cells: Sequence[Condition]) -> int:
    """Decimal places for two digits of the narrowest interval, but at most four of the means."""
    found = [np.array(list(cell.values(measure.name).values())) for cell in cells]
    means = [mean_with_interval(values) for values in found if len(values)]
    widths = [interval[1] - mean for mean, interval in means if interval and interval[1] > mean]
    shared = (cell.over_clips(measure.name) for cell in cells)
    widths += [(ends[1] - ends[0]) / 2 for ends in shared if ends and ends[1] > ends[0]]
    sizes = [abs(mean) for mean, _ in means if mean]
    most = min(decimals(max(sizes), 4) if widths else decimals(min(sizes), 4), 8) if sizes else 0
    return min(decimals(min(widths), 2), most) if widths else most


def _changed(measure: Measure, pairs: Pairs, over: str, *, bold: bool) -> GridCell:
    effect = pooled_effect(measure, pairs, over)
    if effect is None:
        return GridCell(text=ABSENT)
    if not any(effect.changes):
        return GridCell(text="equal")
    num = len(effect.pairs)
    return GridCell(
        text=amount(effect.change, effect, measure),
        interval=ends_of(effect, sign=1) if effect.interval else "",
        beside=f"{effect.agreeing} of {num} {'pairs' if over else 'seeds'}"
        if num > 1
        else "one seed",
        rank="best" if bold and effect.seen else None,
    )


def _cost(cell: Condition, cost: str, reading: ValueReference | None) -> GridCell:
    values = list(cell.costs(cost).values())
    text = shown(sum(values) / len(values), cost) if values else ABSENT
    return GridCell(text=text, beside=_load(cell, reading), timed=cost in ("seconds", "speed"))


def _plain(values: Sequence[float]) -> GridCell:
    ends = list(dict.fromkeys((min(values), max(values)))) if values else []
    return GridCell(
        text="–".join(f"{end:,.4g}" if end < 1e4 else f"{end:,.0f}" for end in ends) or ABSENT
    )


ReadScores = Callable[[Outcome], Mapping[str, float]]


def _each(cell: Condition, read: ReadScores, key: str) -> list[float]:
    return [read(outcome)[key] for outcome in cell.sound if key in read(outcome)]


def _known(cells: Sequence[Condition], names: Sequence[str], read: ReadScores) -> list[str]:
    return [name for name in names if any(_each(cell, read, name) for cell in cells)]


def _is_measured(cost: str, analysis: Analysis) -> bool:
    """Whether a cost repeats a measure's column, as when a speed is requested as both."""
    sound = [outcome for cell in analysis.cells for outcome in cell.sound]
    return any(
        all(cost in o.costs and o.costs[cost] == o.values.get(measure.name) for o in sound)
        for measure in analysis.study.columns
    )


def _paper(
    analysis: Analysis, measures: Sequence[Measure], blank: Sequence[GridCell], *, mark: str
) -> list[Line]:
    """The paper's rows, if it has figures for any of ``measures``."""
    rows = []
    for name, figures in analysis.study.paper.items():
        printed = [figures.get(measure.name) for measure in measures]
        if any(figure is not None for figure in printed):
            entries = (GridCell(text=ABSENT if one is None else f"{one:,g}") for one in printed)
            rows.append(Line(entries=(GridCell(text=name + mark), *blank, *entries), grey=True))
    return rows


# --- JSON and CSV files


def plain_analysis(analysis: Analysis) -> dict[str, Any]:
    """The content of ``study.json``: the findings and the numbers behind them."""
    plain = {
        "title": analysis.study.title,
        "standing": analysis.standing,
        "sentences": analysis.sentences,
        "doubts": analysis.doubts,
        "withheld": dict(analysis.withheld),
        "command": analysis.command,
        "question": _plain_study(analysis),
        "claims": [
            asdict(claim) | {"measure": _plain_measure(claim.measure)} for claim in analysis.claims
        ],
        "laws": None
        if analysis.laws is None
        else {
            "found": {name: asdict(found) for name, found in analysis.laws.found.items()},
            "differences": [
                {"from": one, "to": other, **asdict(difference)}
                for (one, other), difference in analysis.laws.differences.items()
            ],
            "repetitions": [asdict(repetition) for repetition in analysis.laws.repetitions],
            "forecasts": [
                asdict(test) | {"errors": test.errors if test.results else None}
                for test in analysis.laws.forecasts
            ],
            "gains": [asdict(gain) for gain in analysis.laws.gains],
        },
        "sooner": [
            asdict(sooner) | {"measure": _plain_measure(sooner.measure)}
            for sooner in analysis.sooner
        ],
        "related": _plain_relation(analysis),
        "compared": [asdict(one) | {"sentence": one.sentence} for one in analysis.compared],
        "runs": [_plain_run(outcome) for cell in analysis.cells for outcome in _all(cell.outcomes)],
        "references": [_plain_run(o) for o in _reference_outcomes(analysis)],
        "foreign": [_plain_run(outcome) for outcome in analysis.foreign],
    }
    finite: dict[str, Any] = without_nan(plain)
    return finite


def _plain_relation(analysis: Analysis) -> dict[str, Any] | None:
    related = analysis.related
    if related is None or related.found is None:
        return None
    found = related.found
    low, high = (end.tolist() for end in found.band)
    plain = asdict(found) | {"places": found.places.tolist(), "band": [low, high]}
    return {"x": analysis.study.answer.x, "y": analysis.study.answer.y, **plain}


def runs_csv(analysis: Analysis) -> str:
    """The text of ``runs.csv``, with one line for each outcome.

    Where names would repeat, a factor's gets the suffix ``_label`` and a cost's gets ``_cost``.
    """
    factors, measures = list(analysis.study.factors), list(analysis.study.measures)
    data = data_columns(analysis)
    has_latent = any(one.latent for cell in analysis.cells for one in cell.outcomes.values())
    costs = [f"{cost}_cost" if cost in measures else cost for cost in COSTS]
    head = ["seed", "state", *measures, *data, *costs, "machine", "why", *["latent"] * has_latent]
    head[:0] = [f"{factor}_label" if factor in head else factor for factor in factors]
    rows: list[Sequence[object]] = [head]
    outcomes = [one for cell in analysis.cells for one in _all(cell.outcomes)]
    for outcome in (*outcomes, *_reference_outcomes(analysis)):
        rows.append(
            [
                *(outcome.arm.get(factor, arm_name(outcome.arm)) for factor in factors),
                "reference" if is_reference(outcome.arm) else outcome.seed,
                state_of(outcome),
                *(outcome.values.get(name, "") for name in measures),
                *(outcome.data.get(name, "") for name in data),
                *(outcome.costs.get(name, "") for name in COSTS),
                outcome.machine,
                outcome.failed or outcome.stale,
                *[outcome.latent] * has_latent,
            ]
        )
    return csv_table(rows)


def _reference_outcomes(analysis: Analysis) -> list[Outcome]:
    return [one for cell in analysis.references for one in _all(cell.outcomes)[:1]]


def without_nan(plain: Any) -> Any:
    """Replace NaN and infinity by None at any depth, since JSON has neither."""
    if isinstance(plain, Mapping):
        return {key: without_nan(value) for key, value in plain.items()}
    if isinstance(plain, list | tuple):
        return [without_nan(value) for value in plain]
    return None if isinstance(plain, float) and not math.isfinite(plain) else plain


def _all(outcomes: Mapping[int, Outcome]) -> list[Outcome]:
    return [outcome for _, outcome in sorted(outcomes.items())]


def _plain_study(analysis: Analysis) -> dict[str, Any]:
    """The study's question as plain data, without the settings for running it."""
    study = analysis.study
    return {key: getattr(study, key) for key in ("title", "folder", "arms", "seeds", "paper")} | {
        "factors": {factor: list(values) for factor, values in study.factors.items()},
        "baseline": study.arm({}),
        "measures": [_plain_measure(measure) for measure in study.columns],
        "claims": [asdict(claim) for claim in study.comparisons],
        "answer": asdict(study.answer),
        "command": analysis.command,
        "note": study.note,
    }


def _plain_measure(measure: Measure) -> dict[str, Any]:
    """What tables show of a measure."""
    shown = ("name", "label", "unit", "higher_is_better")
    return {key: getattr(measure, key) for key in shown}


def _plain_run(outcome: Outcome) -> dict[str, Any]:
    return plain_outcome(outcome) | {"name": arm_name(outcome.arm), "state": state_of(outcome)}
