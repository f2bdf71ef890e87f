"""The sweeps over learning rates on a study's page: a table, and a plot for each stage."""

from collections.abc import Sequence

import matplotlib as mpl
from matplotlib import ticker

from pvvae.report.formats.grid import Grid, Line, Slot
from pvvae.report.study.plots import Plot, legend, panel
from pvvae.report.svg import INK, STYLE, scale, stand_in, svg_of
from pvvae.study.answers.analysis import Analysis
from pvvae.study.answers.learning_rates import Swept

MEASURES = {
    "psnr": ("Validation PSNR (dB)", ".2f"),
    "mean_mse": ("Validation MSE, reconstructed and predicted", ".4f"),
    "flow": ("Validation flow loss", ".4f"),
}
"""By the measure of a sweep, its label and its format."""


def sweeps_grid(analysis: Analysis) -> Grid | None:
    """A row a sweep; None if the study has none."""
    if not analysis.sweeps:
        return None
    titles = ("Cell", "Stage", "Score at each rate", "Steps", "Chosen rate")
    lines = [
        Line(
            slots=(
                Slot(text=one.cell, colour=_colour(analysis, one)),
                Slot(text=one.stage),
                Slot(text=_scores(one)),
                Slot(text=f"{one.choice.steps:,}"),
                Slot(text=f"{one.choice.rate:g}"),
            )
        )
        for one in analysis.sweeps
    ]
    return Grid(
        title="Learning rates",
        groups=(),
        head=Line(slots=tuple(Slot(text=title) for title in titles)),
        lines=tuple(lines),
        num_labels=3,
        references="",
        notes=(),
        remarks=(),
    )


def _scores(one: Swept) -> str:
    form = MEASURES[one.choice.measure][1]
    return ", ".join(
        f"{rate:g}: {'diverged' if score is None else format(score, form)}"
        for rate, score in zip(one.choice.rates, one.choice.scores, strict=True)
    )


def _colour(analysis: Analysis, one: Swept) -> int:
    return next((analysis.colour(cell) for cell in analysis.cells if cell.name == one.cell), 0)


def sweep_plots(analysis: Analysis) -> list[Plot]:
    """The validation score over the rate, a line a cell."""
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
        title = f"{MEASURES[measure][0]} in stage {stage}"
        return Plot(name=name, title=title, svg=svg_of(figure, name), marks="ring: chosen rate")
