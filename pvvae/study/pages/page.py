"""The page of a study: its answer first, then tables, figures, every run, and how to repeat it."""

from collections.abc import Sequence
from dataclasses import replace
from html import escape
from pathlib import Path

from matplotlib import ticker

from pvvae.report.tables.grid import Grid, GridCell, line_of
from pvvae.run.scored import in_words
from pvvae.study.analysis import Analysis, analyse, control_warnings, weak_row_warnings
from pvvae.study.answers.claims import is_seen
from pvvae.study.answers.cost_comparison import without_short_controls
from pvvae.study.answers.learning_rates import Swept, edge_warnings
from pvvae.study.cells import without_repeated_curves
from pvvae.study.outcomes import Outcome, arm_name
from pvvae.study.pages.document import Document, Part, setting_of, write_document
from pvvae.study.pages.drawing import Plot, drawing, finished, legend, look_of, value_axis
from pvvae.study.pages.joint_law import answer_of_laws, write_law_page
from pvvae.study.pages.pictures import picture_plots
from pvvae.study.pages.plots import (
    curve_plots,
    paired_plots,
    pareto_plots,
    relation_plots,
)
from pvvae.study.pages.power_law import scaling_plots
from pvvae.study.pages.tables import (
    changes_grids,
    costs_grid,
    further_grids,
    means_grid,
    plain_analysis,
    runs_csv,
    runs_grid,
)
from pvvae.study.runs.kept_rows import code_changes
from pvvae.study.scaling.joint_law_analysis import analyse_law
from pvvae.study.scaling.power_law_sentences import identified
from pvvae.study.spec.entries import Measure
from pvvae.study.spec.law_study import LawStudy
from pvvae.study.spec.study import Study
from pvvae.study.statistics.effects import POWER
from pvvae.study.statistics.equal_cost import HOURS, SAME_COST, curves_of, time_of_curves

# --- Learning rate sweeps

SWEEP_MEASURES = {
    "psnr": ("Validation PSNR (dB)", ".2f"),
    "mean_mse": ("Validation MSE, reconstructed and predicted", ".4f"),
    "flow": ("Validation flow loss", ".4f"),
}
"""By the measure of a sweep, its label and its format."""


def sweeps_grid(analysis: Analysis) -> Grid | None:
    """A table with one row for each sweep; None if the study has none."""
    if not analysis.sweeps:
        return None
    rows = (
        (
            GridCell(text=one.cell, colour=_colour(analysis, one)),
            one.stage,
            _scores(one),
            f"{one.choice.steps:,}",
            f"{one.choice.rate:g}",
        )
        for one in analysis.sweeps
    )
    head = line_of(("Row", "Stage", "Score at each rate", "Steps", "Chosen rate"))
    return Grid(head=head, lines=tuple(map(line_of, rows)), num_labels=3)


def _scores(one: Swept) -> str:
    form = SWEEP_MEASURES[one.choice.measure][1]
    return ", ".join(
        f"{rate:g}: {'diverged' if score is None else format(score, form)}"
        for rate, score in zip(one.choice.rates, one.choice.scores, strict=True)
    )


def _colour(analysis: Analysis, one: Swept) -> int:
    cells = (cell for cell in analysis.cells if one.cell in (cell.name, *cell.arm.values()))
    return next(map(analysis.colour, cells), 0)


def sweep_plots(analysis: Analysis) -> list[Plot]:
    """For each stage, plot the validation score over the learning rate, with one line per cell."""
    stages = dict.fromkeys(one.stage for one in analysis.sweeps)
    return [_plot(analysis, [s for s in analysis.sweeps if s.stage == stage]) for stage in stages]


def _plot(analysis: Analysis, sweeps: Sequence[Swept]) -> Plot:
    stage, measure = sweeps[0].stage, sweeps[0].choice.measure
    name, label, values = f"sweep-{stage}", SWEEP_MEASURES[measure][0], []
    series = [(one.cell, look_of(_colour(analysis, one))) for one in sweeps]
    with drawing(name, x="learning rate", y=label) as axes:
        for one, (_, look) in zip(sweeps, series, strict=True):
            pairs = zip(one.choice.rates, one.choice.scores, strict=True)
            scores = {rate: score for rate, score in pairs if score is not None}
            values += list(scores.values())
            axes.plot(list(scores), list(scores.values()), **look)
            best = [one.choice.rate], [scores[one.choice.rate]]
            axes.plot(*best, "o", color=look["color"], markersize=9, markerfacecolor="none")
        rates = sorted({rate for one in sweeps for rate in one.choice.rates})
        shown = rates[:: 1 + (len(rates) - 1) // 5]
        axes.set_xscale("log")
        axes.set_xticks(shown, [f"{rate:.2g}" for rate in shown])
        axes.xaxis.set_minor_locator(ticker.NullLocator())
        value_axis(axes, values)
        legend(axes, series)
        return finished(axes, name, title=f"{label} in stage {stage}", marks="ring: chosen rate")


# --- The page

MEANS_OF_CURVES = "Each line is the mean over seeds, and its band is the 95% interval."
REMARKS = {
    "changes": "Runs are paired by seed. Each entry gives the mean change, its 95% interval, and "
    "how many seeds change in that direction. It is bold if the interval excludes zero and the "
    "measure has passed its controls.",
    "costs": "Costs are means over seeds. In outcomes of releases before 0.9, the training time "
    "includes start-up, validation and evaluation.",
    "law": "Large marks are means over seeds, and small dots are runs. A smooth line is a fitted "
    "law with its 90% interval. Other lines join the means, and their bands are 95% intervals.",
    "sizes": "Large marks are means over seeds, small dots are runs, and bands are 95% intervals.",
    "pareto": "Each mark is the mean of a row, with its 95% interval. It is filled if no other row "
    "is both as good and as cheap.",
    "relation": "Each mark is a run. The line is fitted to all runs, and the band is its 95% "
    "interval over seeds.",
    "curves": "A row's whole cost is spread evenly over its steps.",
    "hours": "The hours are those of the measured run's own training steps, multiplied by its "
    "processes. A row's whole FLOPs are spread evenly over its steps.",
    "budget": "The FLOPs and hours are those of the measured stage's own training steps. The FLOPs "
    "are spread evenly over them, and the hours are multiplied by the run's processes.",
    "sweeps": "Each rate has one run, which is scored on validation clips that it has not trained "
    "on. All seeds then use the best rate.",
    "paired": "Each dot is a run, and thin lines join the runs of one seed. An upright mark is the "
    "mean, and its band is the 95% interval.",
}
"""How to read each kind of table and figure."""


def remarks(analysis: Analysis) -> list[str]:
    """The statistical caveats that apply to this study's numbers."""
    seeds = max((len(cell.seeds) for cell in analysis.cells), default=0)
    found = []
    if 1 < seeds < 10:
        found.append(
            f"The intervals assume normal differences, which {seeds} seeds cannot confirm. If all "
            f"{seeds} agree, a sign test gives p = {2.0 ** (1 - seeds):.2g}. The file study.json "
            "also has bootstrap intervals, which are too narrow with so few seeds."
        )
    judged = [claim for claim in analysis.claims if claim.verdict != "open"]
    related = analysis.related if analysis.concludes(analysis.study.answer.y) else None
    relation = related and related.found
    if any(claim.verdict == "no effect" for claim in judged) or (
        relation and not is_seen(relation)
    ):
        found.append(
            f"The effect that the runs could have shown is the smallest that {POWER:.0%} of such "
            "studies would detect, given the spread over seeds."
        )
    if len(judged) > 1 and not analysis.doubts:
        found.append(f"The intervals are not corrected for making {len(judged)} comparisons.")
    return found


def answer_of(study: Study, outcomes: Sequence[Outcome]) -> list[str]:
    """The answer of any study in at most three sentences, as its page opens with them.

    Raises:
        ConfigError: if a forecast's file is damaged.
    """
    if isinstance(study, LawStudy):
        return answer_of_laws(study, [analyse_law(study, one, outcomes) for one in study.designs])
    return analyse(study, outcomes).opening


def write_study_page(
    study: Study, outcomes: Sequence[Outcome], folder: Path, *, command: str = ""
) -> Path:
    """Write the page of a study, finished or not, and return its path.

    Beside ``index.html`` are ``study.md`` (the same with only the first figure), ``study.json``
    (everything that was computed), ``study.tex`` (tables and pictures), ``runs.csv``, and in
    ``plots`` each figure as SVG and PDF. The same outcomes, in any order, give the same files, byte
    for byte; times of runs are in elements of class ``time``.

    Args:
        study: the study, with the seeds that were asked for.
        outcomes: as ``read_outcomes`` gives them.
        folder: where the files are written, over older ones.
        command: the command that reproduces the study.

    Raises:
        ConfigError: if the files cannot be written.
    """
    sound = (one for one in outcomes if one.values and not one.stale)
    scored = {name for one in sound for name in one.scored or ["all"] * one.former_defaults}
    study = replace(study, note=f"{study.note} {in_words(scored)}".strip())
    if isinstance(study, LawStudy):
        return write_law_page(study, outcomes, folder, command=command)
    analysis = analyse(study, outcomes, command=command)
    parts = _parts(analysis)
    plot, caption = _first_plot(analysis, parts)
    document = Document(
        title=study.title,
        answer=analysis.opening,
        plot=plot,
        caption=caption,
        table=means_grid(analysis),
        standing=analysis.standing,
        setting=setting_of(study),
        is_whole=analysis.whole,
        warnings=[
            *edge_warnings(analysis.sweeps),
            *weak_row_warnings(analysis),
            *control_warnings(analysis),
        ],
        note=study.note,
        parts=parts,
        colours=max(analysis.num_colours, len(analysis.full_size)),
        plain=plain_analysis(analysis),
        csv=runs_csv(analysis),
    )
    return write_document(document, folder)


def _parts(analysis: Analysis) -> list[Part]:
    has_law = analysis.laws is not None and any(map(identified, analysis.laws.found.values()))
    sweeps, costs = sweeps_grid(analysis), costs_grid(analysis)
    rows = (*analysis.cells, *analysis.references)
    outcomes = [one for cell in rows for _, one in sorted(cell.outcomes.items())]
    return [
        *(Part(key=plot.name, head=plot.title, plots=[plot]) for plot in picture_plots(analysis)),
        Part(key="details", head="Details", sentences=[*analysis.details, *remarks(analysis)]),
        Part(
            key="law",
            head="Scaling",
            lead=REMARKS["law" if has_law else "sizes"],
            plots=scaling_plots(analysis),
        ),
        Part(
            key="table", head="Further measures", grids=further_grids(analysis), is_for_papers=True
        ),
        Part(
            key="costs",
            head="Costs and data",
            lead=REMARKS["costs"],
            grids=[costs] if costs else [],
        ),
        Part(
            key="changes",
            head="Changes",
            lead=REMARKS["changes"],
            grids=changes_grids(analysis),
            is_for_papers=True,
        ),
        Part(
            key="code",
            head="Changes of the code",
            diffs=list(code_changes(analysis.study, outcomes)),
        ),
        Part(
            key="pareto",
            head="Quality against cost",
            lead=REMARKS["pareto"],
            plots=pareto_plots(analysis),
        ),
        Part(
            key="relation",
            head="Relation",
            lead=REMARKS["relation"],
            plots=relation_plots(analysis),
        ),
        Part(
            key="curves",
            head="Convergence",
            lead=f"{_about_curves(analysis, analysis.study.columns)} {_about_costs(analysis)}",
            plots=curve_plots(analysis),
        ),
        Part(
            key="sweeps",
            head="Learning rates",
            lead=REMARKS["sweeps"],
            grids=[sweeps] if sweeps else [],
            plots=sweep_plots(analysis),
        ),
        Part(key="paired", head="By seed", lead=REMARKS["paired"], plots=paired_plots(analysis)),
        Part(
            key="runs",
            head="Runs",
            grids=[runs_grid(analysis)],
            html=_folds("Run folders", outcomes)
            + _folds("Not of this study, and left out", analysis.foreign),
        ),
        Part(key="again", head="Make it again", commands=list(filter(None, [analysis.command]))),
    ]


def _about_curves(analysis: Analysis, measures: Sequence[Measure]) -> str:
    """How to read the curves of these measures."""
    rows = analysis.full_size
    if any(len(without_repeated_curves(rows, measure)) < len(rows) for measure in measures):
        return f"{MEANS_OF_CURVES} Of the rows that share a run, only the first is drawn."
    return MEANS_OF_CURVES


def _about_costs(analysis: Analysis) -> str:
    """The remark that says which costs the curves are drawn over."""
    if not any(time_of_curves(analysis.cells, m) in HOURS for m in analysis.study.columns):
        return REMARKS["curves"]
    has_budget = any(outcome.flops for cell in analysis.cells for outcome in cell.sound)
    return REMARKS["budget" if has_budget else "hours"]


def _shared_cost(analysis: Analysis) -> str:
    """The cost of the first figure: FLOPs where the rows spend equal ones on unequal steps."""
    measure = analysis.main_measure
    cells = without_short_controls(analysis.study, analysis.full_size, measure)
    by_flops = curves_of(cells, measure, "flops", by="")
    steps = {curve[-1][0] for cell in cells for curve in cell.looks(measure.name).values()}
    drawn = {cell.name for cell in cells if cell.looks(measure.name)}
    if analysis.study.answer.steps or len(steps) < 2 or not by_flops.keys() >= drawn:
        return "steps"
    ends = [curve[-1][0] for name in drawn for curve in by_flops[name].values()]
    return "flops" if max(ends) <= SAME_COST * min(ends) else "steps"


def _first_plot(analysis: Analysis, parts: Sequence[Part]) -> tuple[Plot | None, str]:
    """The figure that shows the study's answer best, and its caption; None before any result."""
    answer, y = analysis.study.answer, analysis.main_measure.name
    wanted = {
        "scaling": "scaling-law",
        "correlation": "relation",
        "pareto": "pareto-",
        "curves": f"curves-{y}-{_shared_cost(analysis)}",
    }.get("curves" if answer.steps else answer.kind)
    plots = [(plot, part) for part in parts for plot in part.plots]
    found = [pair for pair in plots if wanted and pair[0].name.startswith(wanted)]
    found += [pair for pair in plots if pair[0].name == f"paired-{y}"]
    if analysis.compares_networks and answer.kind in ("curves", "table") and not answer.steps:
        found[:0] = [pair for pair in plots if pair[1].key == "reconstructions"]
    if not found:
        return None, ""
    plot, part = found[0]
    is_curve = part.key == "curves"
    return plot, _about_curves(
        analysis, [analysis.main_measure]
    ) if is_curve else plot.caption or part.lead


def _folds(head: str, outcomes: Sequence[Outcome]) -> str:
    """HTML in which each outcome unfolds to its run folders and amounts."""
    folds = "".join(
        f"<details><summary>{escape(arm_name(one.arm))} <small>seed {one.seed}</small></summary>"
        f'<pre class="time">{escape(_details(one))}</pre></details>'
        for one in outcomes
    )
    return f"<h3>{head}</h3>{folds}" if folds else ""


def _details(outcome: Outcome) -> str:
    lines = [f"{stage}: {folder}" for stage, folder in outcome.runs.items()]
    lines += [f"{name} = {value:g}" for name, value in {**outcome.data, **outcome.costs}.items()]
    return "\n".join([*lines, *filter(None, (outcome.failed, outcome.stale))])
