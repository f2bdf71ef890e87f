"""The plots of a study: runs paired by seed, quality against cost, and curves."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from itertools import chain, product
from pathlib import Path
from typing import Any, cast

import matplotlib as mpl
import numpy as np
from matplotlib import ticker
from matplotlib.colors import to_hex, to_rgb
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from numpy.typing import NDArray

from pvvae.files import write_text
from pvvae.workflows.pages.svg import (
    INK,
    STYLE,
    STYLE_SHEET,
    captioned,
    scale,
    stand_alone,
    stand_in,
    svg_of,
    tick_label,
)
from pvvae.workflows.study.analysis import Analysis
from pvvae.workflows.study.answers.cost_comparison import COSTS, cost_of, pareto_front
from pvvae.workflows.study.answers.doubts import step_zero
from pvvae.workflows.study.cells import Condition
from pvvae.workflows.study.outcomes import size_name
from pvvae.workflows.study.spec.entries import Measure
from pvvae.workflows.study.statistics.effects import Floats, mean_with_interval
from pvvae.workflows.study.statistics.equal_cost import curves_of, time_of_curves

# --- Colours beyond those of the style sheet

LUMINANCE = (0.06, 0.28)
"""Range of the added colours' relative luminance: 3:1 on white, and clearly not black."""
WEIGHTS = np.array([3.0, 4.0, 2.0])
"""Weights of red, green and blue in the squared distance between two colours."""
AT_NIGHT = 0.35
"""Share of white that is mixed in on a dark page."""
VARIABLE = re.compile(r"var\(--b(\d+)\)")


@cache
def _own() -> tuple[str, ...]:
    """The style sheet's colours in light mode."""
    style = STYLE_SHEET.read_text()
    return tuple(re.findall(r"--b\d+: (#[0-9a-f]+)", style[: style.index("}")]))


@cache
def palette(count: int) -> tuple[str, ...]:
    """``count`` colours: the style sheet's, then new ones, each farthest from all earlier ones."""
    grid = np.array(list(product(np.linspace(0, 0.9, 13), repeat=3)))
    luminance = grid**2.2 @ (0.2126, 0.7152, 0.0722)
    grid = grid[(LUMINANCE[0] <= luminance) & (luminance <= LUMINANCE[1])]

    def distance(colour: str) -> NDArray[np.float64]:
        return np.asarray((grid - to_rgb(colour)) ** 2 @ WEIGHTS)

    colours = list(_own())
    nearest = np.min([distance(colour) for colour in colours], axis=0)
    while len(colours) < count:
        colours.append(to_hex(grid[nearest.argmax()]))
        nearest = np.minimum(nearest, distance(colours[-1]))
    return tuple(colours[:count])


def added_style(count: int) -> str:
    """A style element with the colours that the style sheet lacks; empty if it has enough."""
    added = list(enumerate(palette(count)))[len(_own()) :]
    if not added:
        return ""
    day = "".join(f"--b{i}: {colour}; " for i, colour in added)
    night = "".join(f"--b{i}: {_lighter(colour)}; " for i, colour in added)
    names = " ".join(f".b{i} {{ color: var(--b{i}); }}" for i, _ in added)
    dark = f"@media (prefers-color-scheme: dark) {{ :root {{ {night}}} }}"
    return f"<style>:root {{ {day}}} {dark} {names}</style>"


def plot_file(svg: str) -> str:
    """A page's plot as a file of its own."""
    colours = palette(1 + max(map(int, VARIABLE.findall(svg)), default=0))
    return stand_alone(VARIABLE.sub(lambda match: colours[int(match[1])], svg))


def _lighter(colour: str) -> str:
    red, green, blue = (level + AT_NIGHT * (1 - level) for level in to_rgb(colour))
    return to_hex((red, green, blue))


# --- Plots

MOST_ARMS = 14
"""The most arms in one plot; a larger study shows only those that its claims name. Ours."""
WIDTH = 4.6
"""The width of a plot in inches. Ours: two fit side by side on the page."""
DASHES, EACH = ("-", "--", ":"), 6
"""Line styles, and the curves that get each: many colours alone are hard to tell apart."""


@dataclass(frozen=True, kw_only=True)
class Plot:
    """An SVG plot with its file name, title and legend."""

    name: str
    """Name of the picture's file."""
    title: str
    svg: str
    marks: str = ""
    """What its symbols mean, for the legend of its file: ``dot: a run; line: the law``."""

    def __post_init__(self) -> None:
        caption = "; ".join(filter(None, (self.title, self.marks)))
        object.__setattr__(self, "svg", captioned(self.svg, caption))


def write_plot_files(plots: Mapping[str, Sequence[Plot]], folder: Path) -> None:
    """Write the plots of all sections of a page to ``folder/plots``."""
    for plot in chain.from_iterable(plots.values()):
        write_text(folder / "plots" / f"{plot.name}.svg", plot_file(plot.svg))


def paired_plots(analysis: Analysis) -> list[Plot]:
    """One plot for each measure, with a row for each arm and lines that join the runs of a seed."""
    cells = analysis.cells
    if len(cells) > MOST_ARMS:
        claimed = [arm for c in analysis.claims for arm in (c.claim.arm, c.claim.against)]
        cells = tuple(cell for cell in cells if cell.arm in claimed)[:MOST_ARMS]
    return [
        Plot(name=f"paired-{m.name}", title=_label(m), svg=_paired(analysis, cells, m))
        for m in analysis.study.scores
        if any(cell.values(m.name) for cell in cells)
    ]


def _paired(analysis: Analysis, cells: Sequence[Condition], measure: Measure) -> str:
    name = f"paired-{measure.name}"
    marks = ["dot: a run", "bar: mean", "band: 95% interval", "line: same seed"]
    names = [_short(cell.name) for cell in cells]
    left = min(0.09 + 0.016 * max(map(len, names)), 0.5)
    height = 0.5 + 0.34 * len(cells)
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure = Figure(figsize=(WIDTH, height))
        axes = figure.add_axes((left, 0.42 / height, 0.96 - left, 1 - 0.5 / height))
        rows = [cell.values(measure.name) for cell in cells]
        for seed in sorted({seed for row in rows for seed in row}):
            places = [(row[seed], y) for y, row in enumerate(rows) if seed in row]
            axes.plot(*zip(*places, strict=True), color=INK, linewidth=0.7, alpha=0.45)
        for y, (cell, row) in enumerate(zip(cells, rows, strict=True)):
            if row:
                _row(axes, y, np.array(list(row.values())), analysis.colour(cell))
            # Only the main measure: a distant step 0 would crowd the dots of a gFVD together.
            if measure.name == analysis.study.answer.y and (starts := step_zero(cell, measure)):
                ink = stand_in(analysis.colour(cell))
                axes.plot(list(starts.values()), [y] * len(starts), "x", color=ink, markersize=4.5)
                marks.append("cross: step 0")
        axes.set_yticks(range(len(cells)), names, parse_math=False)
        axes.set_ylim(len(cells) - 0.5, -0.5)
        axes.xaxis.set_major_locator(ticker.MaxNLocator(5))
        axes.set_xlabel(_label(measure), color=INK, labelpad=2, parse_math=False)
        return captioned(svg_of(figure, name), "; ".join(dict.fromkeys(marks)))


def _row(axes: Any, y: int, values: Floats, colour: int) -> None:
    """Draw one arm's runs as dots, with their mean and its 95% interval."""
    mean, interval = mean_with_interval(values)
    ink = stand_in(colour)
    if interval is not None:
        axes.plot(list(interval), [y, y], color=ink, linewidth=5, alpha=0.22, solid_capstyle="butt")
    axes.plot(values, [y] * len(values), "o", color=ink, markersize=4.5, markeredgewidth=0)
    axes.plot([mean], [y], "|", color=ink, markersize=13, markeredgewidth=2)


def pareto_plots(analysis: Analysis) -> list[Plot]:
    """Plot quality against each cost that at least two arms have, with the Pareto front."""
    answer = analysis.study.answer
    if answer.kind != "pareto":
        return []
    measure, plots = analysis.study.drawn, []
    for cost in dict.fromkeys((answer.x, *COSTS)):
        reading = analysis.study.costs.get(cost)
        cells = [c for c in analysis.cells if reading is None or not c.crowded(reading)]
        best = pareto_front(cells, measure, cost)
        if len(best) > 1:
            svg = _pareto(analysis, measure, cost, best)
            name = f"pareto-{cost}"
            plots.append(
                Plot(name=name, title=f"{_label(measure)} against {cost_of(cost).name}", svg=svg)
            )
    return plots


def _pareto(analysis: Analysis, measure: Measure, cost: str, best: Mapping[str, bool]) -> str:
    name = f"pareto-{cost}"
    kind = cost_of(cost)
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure, axes = panel()
        front = []
        for cell in analysis.cells:
            if cell.name not in best:
                continue
            ink = stand_in(analysis.colour(cell))
            x = kind.factor * float(np.mean(list(cell.costs(cost).values())))
            y = float(np.mean(list(cell.values(measure.name).values())))
            front += [(x, y)] if best[cell.name] else []
            inside = ink if best[cell.name] else "none"
            axes.plot([x], [y], "o", color=ink, markersize=7, markerfacecolor=inside)
            axes.annotate(
                _short(cell.name),
                (x, y),
                (6, 5),
                textcoords="offset points",
                color=INK,
                fontsize=7.5,
                parse_math=False,
            )
        xs, ys = zip(*sorted(front), strict=True)
        where = "pre" if kind.higher_is_better else "post"
        axes.step(xs, ys, where=where, color=INK, linewidth=0.9, linestyle=(0, (4, 3)))
        axes.margins(x=0.22, y=0.16)
        axes.set_xlabel(kind.unit, color=INK, labelpad=2)
        axes.xaxis.set_major_locator(ticker.MaxNLocator(5))
        scale(axes, ys, log=False)
        marks = "dot: on the front; ring: behind it; dashed: Pareto front"
        return captioned(svg_of(figure, name), marks)


def relation_plots(analysis: Analysis) -> list[Plot]:
    """A scatter plot of two measures, with the regression line and its 95% band (Figure 5a)."""
    related = analysis.related
    if related is None or related.found is None:
        return []
    found, name = related.found, "relation"
    across = next(m for m in analysis.study.columns if m.name == analysis.study.answer.x)
    colours = {cell.name: analysis.colour(cell) for cell in analysis.cells}
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure, axes = panel()
        axes.fill_between(found.places, *found.band, color=INK, alpha=0.13, linewidth=0)
        axes.plot(found.places, found.line, color=INK, linewidth=1.2)
        for cell, x, y in related.runs:
            axes.plot([x], [y], "o", color=stand_in(colours[cell]), markersize=5)
        axes.set_xlabel(_label(across), color=INK, labelpad=2, parse_math=False)
        axes.xaxis.set_major_locator(ticker.MaxNLocator(5))
        scale(axes, [y for _, _, y in related.runs], log=False)
        legend(axes, [(cell, colour, "-") for cell, colour in colours.items()][:MOST_ARMS])
        svg = captioned(svg_of(figure, name), "dot: a run; line: fit; band: 95% interval")
    measure = analysis.study.drawn
    return [Plot(name=name, title=f"{_label(measure)} over {_label(across)}", svg=svg)]


def curve_plots(analysis: Analysis) -> list[Plot]:
    """Plot the measures logged during training over steps, FLOPs and time, one line per seed."""
    plots = []
    for measure in analysis.study.columns:
        by_steps = _over_steps(analysis.full_size, measure)
        if not by_steps:
            continue
        plots.append(_curves(analysis, measure, "steps", by_steps))
        for cost in ("flops", time_of_curves(analysis.cells, measure)):
            by_cost = curves_of(analysis.cells, measure, cost, by="")
            if by_cost.keys() >= by_steps.keys():
                plots.append(_curves(analysis, measure, cost, _from_step_zero(by_cost, by_steps)))
    return plots


Curves = Mapping[str, Mapping[int, Sequence[tuple[float, float]]]]


def _over_steps(cells: Sequence[Condition], measure: Measure) -> Curves:
    return {
        cell.name: {
            o.seed: o.curves[measure.name] for o in cell.sound if o.curves.get(measure.name)
        }
        for cell in cells
        if any(outcome.curves.get(measure.name) for outcome in cell.sound)
    }


def _from_step_zero(by_cost: Curves, by_steps: Curves) -> Curves:
    """Add the score at step 0, which comparisons on a logarithmic scale of cost leave out."""
    return {
        arm: {
            seed: [*(point for point in by_steps[arm].get(seed, ()) if point[0] == 0), *curve]
            for seed, curve in by_cost[arm].items()
        }
        for arm in by_steps
    }


def _curves(analysis: Analysis, measure: Measure, over: str, curves: Curves) -> Plot:
    name = f"curves-{measure.name}-{over}"
    cost = cost_of(over)
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure, axes = panel()
        values: list[float] = []
        drawn = [
            (cell.name, analysis.colour(cell), DASHES[place // EACH % len(DASHES)])
            for place, cell in enumerate(analysis.full_size)
            if cell.name in curves
        ]
        legend(axes, drawn)
        for arm, colour, dashes in drawn:
            ink = stand_in(colour)
            for curve in curves[arm].values():
                xs, ys = zip(*curve, strict=True)
                values += ys
                look = {"linewidth": 1.3, "marker": "o", "markersize": 2.6, "markeredgewidth": 0}
                axes.plot(np.multiply(xs, cost.factor), ys, dashes, color=ink, alpha=0.85, **look)
        axes.set_xlabel(cost.unit, color=INK, labelpad=2)
        axes.xaxis.set_major_locator(ticker.MaxNLocator(5))
        scale(axes, values, log=True)
        return Plot(
            name=name,
            title=f"{_label(measure)} over {cost.name}",
            svg=svg_of(figure, name),
            marks="line: a seed",
        )


def legend(axes: Any, lines: Sequence[tuple[str, int | None, str]]) -> None:
    """Draw a legend of (name, colour, dashes) inside the plot, so that its SVG file has it too."""
    handles = [
        Line2D(
            [], [], color=INK if colour is None else stand_in(colour), linestyle=cast(Any, dashes)
        )
        for _, colour, dashes in lines
    ]
    names = [_short(name) for name, _, _ in lines]
    box = axes.legend(handles, names, frameon=False, fontsize=7, labelcolor=INK)
    for text in box.get_texts():
        text.set_parse_math(False)


def size_axis(axes: Any, sizes: Sequence[float], x: str) -> None:
    """A logarithmic axis with a tick at every size, as far as there is room."""
    axes.set_xscale("log")
    every = 1 + (len(sizes) - 1) // 7
    axes.set_xticks(list(sizes)[::every], [_thousands(size) for size in list(sizes)[::every]])
    axes.xaxis.set_minor_locator(ticker.NullLocator())
    axes.set_xlabel(size_name(x), color=INK, labelpad=2)


def loss_ticks(axes: Any, *, wide: bool) -> None:
    """Tick a scaling law's vertical axis evenly, or at 1, 2 and 5 of each decade if ``wide``."""
    locator = ticker.LogLocator(subs=(1.0, 2.0, 5.0)) if wide else ticker.MaxNLocator(5)
    axes.yaxis.set_major_locator(locator)
    axes.yaxis.set_minor_locator(ticker.NullLocator())
    axes.yaxis.set_major_formatter(ticker.FuncFormatter(tick_label))


def _thousands(size: float) -> str:
    for step, letter in ((1e9, "B"), (1e6, "M"), (1e4, "K")):
        if size >= step:
            return f"{size / (1e3 if letter == 'K' else step):.3g}{letter}"
    return f"{size:,.4g}"


def panel() -> tuple[Figure, Any]:
    """An empty plot of the usual size, and its axes."""
    figure = Figure(figsize=(WIDTH, 2.9))
    return figure, figure.add_axes((0.13, 0.15, 0.84, 0.81))


def _label(measure: Measure) -> str:
    return f"{measure.label} ({measure.unit})" if measure.unit else measure.label


def _short(name: str) -> str:
    name = " ".join(name.splitlines())
    return name if len(name) <= 30 else f"{name[:29]}…"
