"""The page of a study: its answer first, then tables, plots, every run, and how to repeat it."""

import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import matplotlib as mpl
from jinja2 import Environment
from matplotlib import ticker

from pvvae import formats
from pvvae.files import write_json, write_text
from pvvae.workflows.pages.html_shell import Section, shell
from pvvae.workflows.pages.svg import INK, STYLE, scale, stand_in, svg_of
from pvvae.workflows.report.tables.formats import (
    bullets,
    code_block,
    html_table,
    latex_table,
    markdown_document,
    markdown_escaped,
    markdown_table,
    paragraph,
    printed,
)
from pvvae.workflows.report.tables.grid import Grid, GridCell, Line
from pvvae.workflows.study.analysis import Analysis, analyse, control_warnings, weak_row_warnings
from pvvae.workflows.study.answers.claims import is_seen
from pvvae.workflows.study.answers.learning_rates import Swept, edge_warnings
from pvvae.workflows.study.outcomes import Outcome, arm_name
from pvvae.workflows.study.pages.joint_law import write_law_page
from pvvae.workflows.study.pages.plots import (
    Plot,
    added_style,
    curve_plots,
    legend,
    paired_plots,
    panel,
    pareto_plots,
    relation_plots,
    write_plot_files,
)
from pvvae.workflows.study.pages.power_law import scaling_plots
from pvvae.workflows.study.pages.tables import (
    changes_grids,
    means_grid,
    plain_analysis,
    runs_csv,
    runs_grid,
)
from pvvae.workflows.study.spec.law_study import LawStudy
from pvvae.workflows.study.spec.study import Study
from pvvae.workflows.study.statistics.effects import POWER
from pvvae.workflows.study.statistics.equal_cost import HOURS, time_of_curves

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
    titles = ("Cell", "Stage", "Score at each rate", "Steps", "Chosen rate")
    lines = [
        Line(
            entries=(
                GridCell(text=one.cell, colour=_colour(analysis, one)),
                GridCell(text=one.stage),
                GridCell(text=_scores(one)),
                GridCell(text=f"{one.choice.steps:,}"),
                GridCell(text=f"{one.choice.rate:g}"),
            )
        )
        for one in analysis.sweeps
    ]
    return Grid(
        title="Learning rates",
        head=Line(entries=tuple(GridCell(text=title) for title in titles)),
        lines=tuple(lines),
        num_labels=3,
    )


def _scores(one: Swept) -> str:
    form = SWEEP_MEASURES[one.choice.measure][1]
    return ", ".join(
        f"{rate:g}: {'diverged' if score is None else format(score, form)}"
        for rate, score in zip(one.choice.rates, one.choice.scores, strict=True)
    )


def _colour(analysis: Analysis, one: Swept) -> int:
    return next((analysis.colour(cell) for cell in analysis.cells if cell.name == one.cell), 0)


def sweep_plots(analysis: Analysis) -> list[Plot]:
    """For each stage, plot the validation score over the learning rate, with one line per cell."""
    stages = dict.fromkeys(one.stage for one in analysis.sweeps)
    return [_plot(analysis, [s for s in analysis.sweeps if s.stage == stage]) for stage in stages]


def _plot(analysis: Analysis, sweeps: Sequence[Swept]) -> Plot:
    stage, measure = sweeps[0].stage, sweeps[0].choice.measure
    name, values = f"sweep-{stage}", []
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure, axes = panel()
        for one in sweeps:
            pairs = zip(one.choice.rates, one.choice.scores, strict=True)
            scores = {rate: score for rate, score in pairs if score is not None}
            values += list(scores.values())
            ink, best = stand_in(_colour(analysis, one)), one.choice.rate
            axes.plot(list(scores), list(scores.values()), "o-", color=ink, markersize=3)
            axes.plot([best], [scores[best]], "o", color=ink, markersize=9, markerfacecolor="none")
        rates = sorted({rate for one in sweeps for rate in one.choice.rates})
        shown = rates[:: 1 + (len(rates) - 1) // 6]
        axes.set_xscale("log")
        axes.set_xticks(shown, [f"{rate:.3g}" for rate in shown])
        axes.xaxis.set_minor_locator(ticker.NullLocator())
        axes.set_xlabel("learning rate", color=INK, labelpad=2)
        scale(axes, values, log=False)
        legend(axes, [(one.cell, _colour(analysis, one), "-") for one in sweeps])
        title = f"{SWEEP_MEASURES[measure][0]} in stage {stage}"
        return Plot(name=name, title=title, svg=svg_of(figure, name), marks="ring: chosen rate")


# --- The page

REMARKS = {
    "means": "Means over seeds with Student's 95% interval; in brackets, where all seeds share a "
    "run, its interval over clips. What a cell lacks is said below the table; failed and stale "
    "runs are in no mean.",
    "changes": "Runs paired by seed: the mean change, Student's 95% interval over seeds, and how "
    "many seeds change that way. Bold where the interval excludes no change, unless the study "
    "cannot tell.",
    "law": "Dots are runs; law and band are fitted to all seeds of a curve. Where no law is "
    "identified, a dotted line joins the means. A dashed line is the same network at step 0.",
    "pareto": "Means of arms. Filled: no other arm is at once as good and as cheap.",
    "relation": "Dots are runs; the line is fitted to all of them, the band is its 95% "
    "interval over seeds.",
    "curves": "A line a seed. Over cost, a cell's whole cost is spread evenly over the steps.",
    "hours": "A line a seed. Hours are those of the measured run's own training steps up to each "
    "look, times its processes. FLOPs are a cell's whole ones, spread evenly over the steps.",
    "budget": "A line a seed. FLOPs and hours are those of the measured stage's own training "
    "steps. FLOPs are spread evenly over them; hours are measured, times the run's processes.",
    "sweeps": "One short run at each rate, on nine tenths of the training videos, scored on the "
    "other tenth. All seeds then take the best rate.",
    "paired": "Dots are runs, thin lines join those of a seed. Upright marks are means; the tint "
    "is their 95% interval. Crosses are the same runs at step 0.",
}
"""The explanation below the heading of each section."""

HEADER = """<div class="lead">{% if analysis.opening %}<ul class="answers">
{% for sentence in analysis.opening %}<li>{{ sentence | printed | safe }}</li>{% endfor %}</ul>
{% endif %}{{ plot | safe }}{% if analysis.study.note %}
<p>{{ analysis.study.note | printed | safe }}</p>{% endif %}</div>
{% for warning in warnings %}<p class="notice">{{ warning | printed | safe }}</p>{% endfor %}
<p class="{{ 'caption' if analysis.whole else 'notice' }}">{{ analysis.standing }}</p>"""
RUNS = """{% macro fold(outcome) %}<details><summary>{{ outcome.arm | arm }}
<small>seed {{ outcome.seed }}</small></summary><pre class="time">{{ outcome | details }}</pre>
</details>{% endmacro %}{{ table | safe }}
{% if analysis.command %}<h3>Make it again</h3><pre>{{ analysis.command }}</pre>{% endif %}
<h3>Run folders</h3>{% for outcome in outcomes %}{{ fold(outcome) }}{% endfor %}
{% if analysis.foreign %}<h3>Not of this study, and left out</h3>{% endif %}
{% for outcome in analysis.foreign %}{{ fold(outcome) }}{% endfor %}"""
PLOTS = """<div class="grid plots {{ look }}">{% for plot in plots %}<figure class="plot">
<figcaption>{{ plot.title }}</figcaption>{{ plot.svg | safe }}</figure>{% endfor %}</div>"""
CAPTIONS = (
    """{% for text in sentences %}<p class="caption">{{ text | printed | safe }}</p>{% endfor %}"""
)


def remarks(analysis: Analysis) -> list[str]:
    """The statistical caveats that apply to this study's numbers."""
    seeds = max((len(cell.seeds) for cell in analysis.cells), default=0)
    found = []
    if 1 < seeds < 10:
        found.append(
            f"Intervals of {seeds} seeds take differences for normal, which {seeds} cannot show; a "
            f"sign test of {seeds} that agree has p = {2.0 ** (1 - seeds):.2g}. The percentile "
            "bootstrap, in study.json, is narrower and covers less than it says."
        )
    judged = [claim for claim in analysis.claims if claim.verdict != "open"]
    related = analysis.related if analysis.concludes(analysis.study.answer.y) else None
    relation = related and related.found
    if any(claim.verdict == "no effect" for claim in judged) or (
        relation and not is_seen(relation)
    ):
        found.append(
            f"The effect that could have been found is the smallest that {POWER:.0%} of such "
            "studies would show, given the spread over seeds."
        )
    if len(judged) > 1 and not analysis.doubts:
        found.append(
            f"{len(judged)} claims at 95% each: by chance alone one in twenty would be seen."
        )
    return found


def write_study_page(
    study: Study, outcomes: Sequence[Outcome], folder: Path, *, command: str = ""
) -> Path:
    """Write the page of a study, finished or not, and return its path.

    Beside ``index.html`` are ``study.md`` (the same without plots), ``study.json`` (everything
    that was computed), ``study.tex`` (the tables), ``runs.csv`` and ``plots/*.svg``. The same
    outcomes, in any order, give the same files, byte for byte; times of runs are in elements of
    class ``time``.

    Args:
        study: the study, with the seeds that were asked for.
        outcomes: as ``read_outcomes`` gives them.
        folder: where the files are written, over older ones.
        command: the command that reproduces the study.

    Raises:
        ConfigError: if the files cannot be written.
    """
    if isinstance(study, LawStudy):
        return write_law_page(study, outcomes, folder, command=command)
    analysis = analyse(study, outcomes, command=command)
    plots = {
        "law": scaling_plots(analysis),
        "pareto": pareto_plots(analysis),
        "relation": relation_plots(analysis),
        "curves": curve_plots(analysis),
        "sweeps": sweep_plots(analysis),
        "paired": paired_plots(analysis),
    }
    write_plot_files(plots, folder)
    write_json(folder / "study.json", plain_analysis(analysis) | formats.stamp())
    write_text(folder / "runs.csv", runs_csv(analysis))
    write_text(folder / "study.md", markdown_page(analysis))
    write_text(folder / "study.tex", _latex(analysis))
    write_text(folder / "index.html", _page(analysis, plots))
    return folder / "index.html"


def _page(analysis: Analysis, plots: dict[str, list[Plot]]) -> str:
    study = analysis.study
    first = _first_plot(analysis, plots)
    plots = {key: [plot for plot in row if plot not in first] for key, row in plots.items()}
    sweeps = sweeps_grid(analysis)
    ranks = study.answer.kind == "benchmark" and analysis.concludes(study.answer.y)
    sections = [
        Section(
            key="table",
            head="Leaderboard" if ranks else "Table",
            lead=REMARKS["means"],
            body=_grid(means_grid(analysis)) + _listed(remarks(analysis)),
        ),
        Section(key="details", head="Details", body=_listed(analysis.details)),
        Section(
            key="law",
            head="Scaling",
            lead=REMARKS["law"],
            body=_row(plots["law"], "thirds"),
        ),
        Section(
            key="pareto",
            head="Quality against cost",
            lead=REMARKS["pareto"],
            body=_row(plots["pareto"], "halves"),
        ),
        Section(
            key="relation",
            head="Relation",
            lead=REMARKS["relation"],
            body=_row(plots["relation"], "halves"),
        ),
        Section(
            key="curves",
            head="Convergence",
            lead=_about_curves(analysis),
            body=_row(plots["curves"], "halves"),
        ),
        Section(
            key="sweeps",
            head="Learning rates",
            lead=REMARKS["sweeps"],
            body=_grid(sweeps) + _row(plots["sweeps"], "halves") if sweeps is not None else "",
        ),
        Section(
            key="changes",
            head="Changes",
            lead=REMARKS["changes"],
            body="".join(map(_grid, changes_grids(analysis))),
        ),
        Section(
            key="paired",
            head="By seed",
            lead=REMARKS["paired"],
            body=_row(plots["paired"], "halves"),
        ),
        Section(key="runs", head="Runs", body=_runs(analysis)),
    ]
    return shell(
        sections,
        title=study.title,
        over="Study",
        heading=study.title,
        header=_header(analysis, first),
    )


def _about_curves(analysis: Analysis) -> str:
    """The remark that says which costs the curves are drawn over."""
    if not any(time_of_curves(analysis.cells, m) in HOURS for m in analysis.study.columns):
        return REMARKS["curves"]
    has_budget = any(outcome.flops for cell in analysis.cells for outcome in cell.sound)
    return REMARKS["budget" if has_budget else "hours"]


def _first_plot(analysis: Analysis, plots: dict[str, list[Plot]]) -> list[Plot]:
    """The one plot of a study's summary; none without a summary, or before the first outcome."""
    answer = analysis.study.answer
    paired = [plot for plot in plots["paired"] if plot.name == f"paired-{answer.y}"]
    paired = [replace(p, title=f"{p.title}: dots are seeds, crosses step 0") for p in paired]
    return [*plots["law"], *plots["relation"], *paired][:1] if answer.summary else []


def _warnings(analysis: Analysis) -> list[str]:
    return [
        *edge_warnings(analysis.sweeps),
        *weak_row_warnings(analysis),
        *control_warnings(analysis),
    ]


def _header(analysis: Analysis, first: Sequence[Plot]) -> str:
    header = _html(HEADER, analysis=analysis, plot=_row(first, "one"), warnings=_warnings(analysis))
    return added_style(analysis.num_colours) + header


def _runs(analysis: Analysis) -> str:
    outcomes = [one for cell in analysis.cells for _, one in sorted(cell.outcomes.items())]
    table = _grid(runs_grid(analysis))
    return _html(RUNS, analysis=analysis, table=table, outcomes=outcomes)


def _details(outcome: Outcome) -> str:
    lines = [f"{stage}: {folder}" for stage, folder in outcome.runs.items()]
    lines += [f"{name} = {value:g}" for name, value in {**outcome.data, **outcome.costs}.items()]
    return "\n".join([*lines, *filter(None, (outcome.failed, outcome.stale))])


def _row(plots: Sequence[Plot], look: str) -> str:
    return _html(PLOTS, plots=plots, look=look) if plots else ""


def _html(template: str, **values: object) -> str:
    pages = Environment(autoescape=True)
    pages.filters.update(printed=printed, details=_details, arm=arm_name)
    return pages.from_string(template.replace("\n", "")).render(values)


def _grid(grid: Grid) -> str:
    return html_table(grid, look=["upright"])


def _listed(sentences: Sequence[str]) -> str:
    return _html(CAPTIONS, sentences=sentences)


def _latex(analysis: Analysis) -> str:
    """The tables of means and of changes, each with the remark that explains its intervals."""
    title, caveats = analysis.study.title, () if analysis.whole else (analysis.standing,)
    grids = [replace(means_grid(analysis), title=title, remarks=(REMARKS["means"], *caveats))]
    grids += [
        replace(grid, title=f"Changes {grid.head.entries[0].text}", remarks=(REMARKS["changes"],))
        for grid in changes_grids(analysis)
    ]
    return "\n".join(map(latex_table, grids))


def markdown_page(analysis: Analysis) -> str:
    """The study's page as Markdown: its findings, tables, runs and the command to repeat it."""
    study = analysis.study
    title = re.sub(r"#(?=#*$)", r"\\#", markdown_escaped(study.title))
    note = "\n".join(map(paragraph, study.note.splitlines()))
    opening = bullets(analysis.opening)
    answer_first = study.answer.summary or analysis.doubts
    parts = [f"# {title}", *((opening, note) if answer_first else (note, opening))]
    parts += map(paragraph, _warnings(analysis))
    parts += [markdown_escaped(analysis.standing), "## Table", REMARKS["means"]]
    parts += [markdown_table(means_grid(analysis)), *map(markdown_escaped, remarks(analysis))]
    if analysis.details:
        parts += ["## Details", bullets(analysis.details)]
    if (sweeps := sweeps_grid(analysis)) is not None:
        parts += ["## Learning rates", REMARKS["sweeps"], markdown_table(sweeps)]
    if changes := changes_grids(analysis):
        parts += ["## Changes", REMARKS["changes"], *map(markdown_table, changes)]
    parts += ["## Runs", markdown_table(runs_grid(analysis))]
    if analysis.command:
        parts.append(code_block(analysis.command, "sh"))
    return markdown_document(parts)
