"""The figures that compare a study's rows: by seed, against cost, and during training."""

import textwrap
from collections.abc import Mapping, Sequence
from statistics import fmean

import numpy as np

from pvvae.study.analysis import Analysis
from pvvae.study.answers.cost_comparison import COSTS, cost_of, pareto_front
from pvvae.study.cells import Condition, without_repeated_curves
from pvvae.study.outcomes import arm_name
from pvvae.study.pages.drawing import (
    GREY,
    Plot,
    axis_label,
    drawing,
    finished,
    legend,
    linear_axis,
    look_of,
    means_with_band,
    shortened,
    value_axis,
)
from pvvae.study.spec.entries import Measure
from pvvae.study.statistics.effects import mean_with_interval
from pvvae.study.statistics.equal_cost import CostCurves, curves_of, time_of_curves

MOST_ARMS = 14
"""The most rows in one figure; a larger study shows only those that its claims name. Ours."""


def paired_plots(analysis: Analysis) -> list[Plot]:
    """One figure for each measure, with each row's runs and lines that join those of a seed."""
    cells = analysis.cells
    if len(cells) > MOST_ARMS:
        claimed = [arm for c in analysis.claims for arm in (c.claim.arm, c.claim.against)]
        cells = tuple(cell for cell in cells if cell.arm in claimed or not claimed)[:MOST_ARMS]
    return [
        _paired(analysis, cells, measure)
        for measure in analysis.study.scores
        if any(cell.values(measure.name) for cell in cells)
    ]


def _paired(analysis: Analysis, cells: Sequence[Condition], measure: Measure) -> Plot:
    name, label = f"paired-{measure.name}", axis_label(measure)
    rows = [cell.values(measure.name) for cell in cells]
    with drawing(name, x=label, height=0.6 + 0.3 * len(cells)) as axes:
        for seed in sorted({seed for row in rows for seed in row}):
            places = [(row[seed], y) for y, row in enumerate(rows) if seed in row]
            axes.plot(*zip(*places, strict=True), color=GREY, linewidth=0.5, alpha=0.45)
        for y, (cell, row) in enumerate(zip(cells, rows, strict=True)):
            if not row:
                continue
            values, ink = np.array(list(row.values())), look_of(analysis.colour(cell))["color"]
            mean, ends = mean_with_interval(values)
            if ends is not None:
                axes.plot(ends, [y, y], color=ink, linewidth=6, alpha=0.22, solid_capstyle="butt")
            axes.plot(values, [y] * len(values), "o", color=ink, markeredgewidth=0)
            axes.plot([mean], [y], "|", color=ink, markersize=11, markeredgewidth=1.6)
        names = [textwrap.fill(shortened(cell.name), 20) for cell in cells]
        axes.set_yticks(range(len(cells)), names)
        axes.set_ylim(len(cells) - 0.5, -0.5)
        linear_axis(axes, ticks=4)
        marks = "dot: a run; bar: mean; band: 95% interval; line: same seed"
        return finished(axes, name, title=f"{label} of each row", marks=marks)


def pareto_plots(analysis: Analysis) -> list[Plot]:
    """Plot quality against each cost that at least two rows have, with the Pareto front."""
    answer = analysis.study.answer
    if answer.kind != "pareto":
        return []
    measure, plots = analysis.study.drawn, []
    for cost in dict.fromkeys((answer.x, *COSTS)):
        reading = analysis.study.costs.get(cost)
        cells = [c for c in analysis.cells if reading is None or not c.crowded(reading)]
        if len(best := pareto_front(cells, measure, cost)) > 1:
            plots.append(_pareto(analysis, measure, cost, best))
    return plots


def _cost_label(cost: str) -> str:
    kind = cost_of(cost)
    return kind.name if kind.unit == kind.name else f"{kind.name} ({kind.unit})"


def _pareto(analysis: Analysis, measure: Measure, cost: str, best: Mapping[str, bool]) -> Plot:
    name, kind, label = f"pareto-{cost}", cost_of(cost), axis_label(measure)
    cells = [cell for cell in analysis.cells if cell.name in best]
    with drawing(name, x=_cost_label(cost), y=label) as axes:
        front, series, values = [], [], []
        for cell in cells:
            look = look_of(analysis.colour(cell)) | {"linestyle": "", "markersize": 5.5}
            look |= {} if best[cell.name] else {"markerfacecolor": "none"}
            seeds = list(cell.values(measure.name).values())
            x = kind.factor * fmean(cell.costs(cost).values())
            y, ends = mean_with_interval(np.array(seeds))
            if ends is not None:
                axes.plot([x, x], ends, color=look["color"], linewidth=4, alpha=0.22)
            axes.plot([x], [y], **look)
            front += [(x, y)] if best[cell.name] else []
            series.append((cell.name, look))
            values += seeds
        where = "pre" if kind.higher_is_better else "post"
        xs, ys = zip(*sorted(front), strict=True)
        axes.step(xs, ys, where=where, color=GREY, linewidth=0.8, linestyle=(0, (4, 3)))
        linear_axis(axes)
        value_axis(axes, values)
        legend(axes, series)
        marks = "dot: on the front; ring: behind it; band: 95% interval; dashed: Pareto front"
        return finished(axes, name, title=f"{label} against {kind.name}", marks=marks)


def relation_plots(analysis: Analysis) -> list[Plot]:
    """A scatter plot of two measures, with the regression line and its 95% band (Figure 5a)."""
    related, study = analysis.related, analysis.study
    if related is None or related.found is None:
        return []
    found, y = related.found, axis_label(study.drawn)
    x = axis_label(next(one for one in study.columns if one.name == study.answer.x))
    looks = {c.name: look_of(analysis.colour(c)) | {"linestyle": ""} for c in analysis.cells}
    with drawing("relation", x=x, y=y) as axes:
        axes.fill_between(found.places, *found.band, color=GREY, alpha=0.13, linewidth=0)
        axes.plot(found.places, found.line, color=GREY)
        for cell, across, up in related.runs:
            axes.plot([across], [up], **looks[cell])
        linear_axis(axes)
        value_axis(axes, [up for _, _, up in related.runs], log=False)  # the fit stays straight
        varied = [factor for factor, values in study.factors.items() if len(values) > 1]
        names = (arm_name({f: cell.arm[f] for f in varied} or cell.arm) for cell in analysis.cells)
        legend(axes, list(zip(names, looks.values(), strict=True))[:MOST_ARMS])
        marks = "dot: a run; line: fit; band: 95% interval"
        return [finished(axes, "relation", title=f"{y} against {x}", marks=marks)]


def curve_plots(analysis: Analysis) -> list[Plot]:
    """Plot the measures logged during training over steps, FLOPs and time, without step 0."""
    plots = []
    for measure in analysis.study.columns:
        rows = without_repeated_curves(analysis.full_size, measure)
        by_steps = {row.name: found for row in rows if (found := row.looks(measure.name))}
        if not by_steps:
            continue
        plots.append(_curves(analysis, measure, "steps", by_steps))
        for cost in ("flops", time_of_curves(analysis.cells, measure)):
            by_cost = curves_of(analysis.cells, measure, cost, by="")
            if by_cost.keys() >= by_steps.keys():
                plots.append(_curves(analysis, measure, cost, {n: by_cost[n] for n in by_steps}))
    return plots


def _curves(analysis: Analysis, measure: Measure, over: str, curves: CostCurves) -> Plot:
    name, cost, label = f"curves-{measure.name}-{over}", cost_of(over), axis_label(measure)
    cells = [cell for cell in analysis.full_size if cell.name in curves]
    colours = [analysis.colour(cell) for cell in cells]
    # The rows of a scaling curve share a colour elsewhere, but here each needs its own.
    numbers = colours if len(set(colours)) == len(cells) else range(len(cells))
    series = [(cell.name, look_of(number)) for cell, number in zip(cells, numbers, strict=True)]
    x = f"steps of the stage {measure.stage}" if over == "steps" else _cost_label(over)
    with drawing(name, x=x, y=label) as axes:
        values: list[float] = []
        for row, look in series:
            # The mean ends with the shortest curve, since the longer ones alone would bias it.
            points = list(zip(*curves[row].values(), strict=False))
            places = [cost.factor * fmean(at for at, _ in seeds) for seeds in points]
            scores = [[value for _, value in seeds] for seeds in points]
            means_with_band(axes, places, scores, look)
            values += [value for seeds in scores for value in seeds]
        linear_axis(axes)
        value_axis(axes, values)
        legend(axes, series)
        marks = "line: mean over seeds; band: 95% interval"
        return finished(axes, name, title=f"{label} over {cost.name}", marks=marks)
