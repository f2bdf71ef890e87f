"""Plots of a scaling law: fit with band, residuals, and distance to its floor."""

from collections.abc import Callable, Mapping, Sequence
from statistics import fmean
from typing import Any

import matplotlib as mpl
import numpy as np
from matplotlib.figure import Figure

from pvvae.workflows.pages.svg import INK, STYLE, stand_in, svg_of
from pvvae.workflows.study.analysis import Analysis
from pvvae.workflows.study.answers.doubts import sized_cells, step_zero
from pvvae.workflows.study.pages.plots import Plot, legend, loss_ticks, size_axis
from pvvae.workflows.study.scaling.power_law import Observation, sample_of
from pvvae.workflows.study.scaling.power_law_analysis import Scaling
from pvvae.workflows.study.scaling.power_law_sentences import identified

SIZE = (3.7, 2.9)
"""The width and height of a plot in inches. Ours: three fit side by side on the page."""
ScalingByCurve = Mapping[str, Scaling]


def scaling_plots(analysis: Analysis) -> list[Plot]:
    """Plot the fit, residuals and loss above the floor; without a law, only runs and means."""
    if analysis.laws is None or not analysis.laws.found:
        return []
    label, found = analysis.study.drawn.label, analysis.laws.found
    laws = {name: law for name, law in found.items() if identified(law)}
    if not laws:
        return [_plot("law", label, analysis, found, _law, log=True)]
    return [
        _plot("law", f"{label}, and the law's 90% band", analysis, found, _law, log=True),
        _plot("residuals", "What the law misses (%)", analysis, laws, _misses, log=False),
        _plot("excess", f"{label} above the floor", analysis, laws, _excess, log=True),
    ]


def _plot(
    name: str,
    title: str,
    analysis: Analysis,
    found: ScalingByCurve,
    panel: Callable[[Any, Scaling, str], Sequence[float]],
    *,
    log: bool,
) -> Plot:
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure = Figure(figsize=SIZE)
        axes = figure.add_axes((0.15, 0.15, 0.82, 0.81))
        values: list[float] = []
        for curve, law in found.items():
            values += panel(axes, law, stand_in(analysis.colour_of_curve(curve)))
        named: list[tuple[str, int | None, str]]
        named = [(curve, analysis.colour_of_curve(curve), "-") for curve in found]
        if panel is _law:
            starts = [_step_zero(axes, analysis, curve) for curve in found]
            values += [value for curve in starts for value in curve]
            named += [("step 0", None, "--")] if any(starts) else []
        legend(axes, named)
        sizes = sorted({size for law in found.values() for size in law.sizes})
        size_axis(axes, sizes, analysis.study.answer.x)
        _ticks(axes, values, log=log)
        lines = ("line: the law" if identified(law) else "dotted: trend" for law in found.values())
        marks = "; ".join(["dot: a run", *dict.fromkeys(lines)])
        return Plot(name=f"scaling-{name}", title=title, svg=svg_of(figure, name), marks=marks)


def _step_zero(axes: Any, analysis: Analysis, curve: str) -> list[float]:
    """Draw the mean loss of each size at step 0, where it is known, and return those losses."""
    study = analysis.study
    points = {
        size: fmean(starts.values())
        for size, cell in sized_cells(curve, study, analysis.cells)
        if (starts := step_zero(cell, study.drawn))
    }
    colour = stand_in(analysis.colour_of_curve(curve))
    axes.plot(list(points), list(points.values()), "--", color=colour, linewidth=1.0)
    return list(points.values())


def _ticks(axes: Any, values: Sequence[float], *, log: bool) -> None:
    log = log and bool(values)
    if log:  # even over a narrow range, because a power law is a straight line on this scale
        axes.set_yscale("log")
    loss_ticks(axes, wide=log and max(values) > 4 * min(values))


def _law(axes: Any, law: Scaling, colour: str) -> list[float]:
    if identified(law):
        if law.band:
            sizes, low, high = zip(*law.band, strict=True)
            axes.fill_between(sizes, low, high, color=colour, alpha=0.16, linewidth=0)
        line = np.geomspace(law.sizes[0], law.sizes[-1], 60)
        axes.plot(line, [law.at(size) for size in line], color=colour, linewidth=1.4)
    else:
        sample = sample_of(law.observations)
        axes.plot(sample.sizes, sample.middle, color=colour, linewidth=1.0, linestyle=":")
    losses = [run.loss for run in law.observations]
    _dots(axes, law.observations, losses, colour)
    return losses


def _misses(axes: Any, law: Scaling, colour: str) -> list[float]:
    axes.axhline(0.0, color=INK, linewidth=0.8)
    shares = [100.0 * (run.loss / law.at(run.size) - 1.0) for run in law.observations]
    _dots(axes, law.observations, shares, colour)
    return shares


def _excess(axes: Any, law: Scaling, colour: str) -> list[float]:
    """Draw and return the losses minus the floor; a log axis cannot show runs below the floor."""
    above = [run for run in law.observations if run.loss > law.floor]
    excess = [run.loss - law.floor for run in above]
    if law.scale > 0:
        line = np.geomspace(law.sizes[0], law.sizes[-1], 60)
        axes.plot(line, [law.at(x) - law.floor for x in line], color=colour, linewidth=1.4)
    _dots(axes, above, excess, colour)
    return excess


def _dots(axes: Any, runs: Sequence[Observation], values: Sequence[float], colour: str) -> None:
    sizes = [run.size for run in runs]
    axes.plot(sizes, values, "o", color=colour, markersize=4, markeredgewidth=0, alpha=0.85)
