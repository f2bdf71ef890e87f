"""Plots of a joint law: the held-out loss over videos, parameters and tokens seen."""

from collections.abc import Callable, Sequence
from functools import partial
from statistics import fmean
from typing import Any

import matplotlib as mpl
import numpy as np
from matplotlib import ticker
from matplotlib.figure import Figure

from pvvae.report.study.plots import Plot
from pvvae.report.svg import INK, STYLE, stand_in, svg_of, tick_label
from pvvae.study.answers.law_analysis import LawAnalysis
from pvvae.study.answers.law_runs import LawRun
from pvvae.study.answers.law_sentences import count
from pvvae.study.outcomes import plain_name
from pvvae.study.spec.law_study import LOSS, PCA
from pvvae.study.statistics.training_law import TrainingLaw

SIZE = (3.9, 3.4)
"""Inches; three plots in a row of the page."""
DOTS = {"linestyle": "", "marker": "o", "markersize": 3.5, "markeredgewidth": 0}


def law_plots(law: LawAnalysis) -> list[Plot]:
    """Three plots; the law is drawn only if the loss falls with all three quantities."""
    if not law.runs:
        return []
    panels = {
        "videos": ("at the chosen length", "distinct videos", _over_videos),
        "parameters": ("at the chosen length", "parameters", _over_parameters),
        "tokens": ("of the widest fitted model", "tokens seen", _over_tokens),
    }
    return [_plot(law, key, *rest) for key, rest in panels.items()]


def _plot(
    law: LawAnalysis, key: str, title: str, x: str, panel: Callable[[Any, LawAnalysis], list[float]]
) -> Plot:
    name = f"law-{plain_name(law.design.name)}-{key}"
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure = Figure(figsize=SIZE)
        axes = figure.add_axes((0.13, 0.13, 0.83, 0.7), xscale="log", yscale="log")
        ticks = sorted(set(panel(axes, law)))
        axes.set_xticks(ticks, [f"{x:,.0f}" if x < 1e4 else count(x) for x in ticks])
        axes.set_xlabel(x, color=INK, labelpad=2)
        low, high = axes.get_ylim()
        wide = ticker.LogLocator(subs=(1.0, 2.0, 5.0))
        axes.yaxis.set_major_locator(wide if high > 4 * low else ticker.MaxNLocator(5))
        axes.yaxis.set_major_formatter(ticker.FuncFormatter(tick_label))
        for axis in (axes.xaxis, axes.yaxis):
            axis.set_minor_locator(ticker.NullLocator())
        figure.legend(loc="upper center", ncols=3, frameon=False, fontsize=7, labelcolor=INK)
        marks = "dot: a run"
        if law.fitted is not None and not law.flat:
            marks += "; line: the law" + ("; band: its interval" if law.identified else "")
        return Plot(
            name=name,
            title=f"Held-out {law.design.loss} {title}",
            svg=svg_of(figure, name),
            marks=marks,
        )


def _best(law: LawAnalysis, parameters: float, videos: float) -> Callable[[TrainingLaw], float]:
    """A law's loss at the best of the study's lengths."""
    tokens = [outcome.data["tokens"] for outcome in law.runs[0].lengths]
    return lambda one: float(one.loss(parameters, tokens, videos).min())


def _line(
    axes: Any,
    law: LawAnalysis,
    places: Sequence[float],
    loss: Callable[[float], Callable[[TrainingLaw], float]],
    colour: str,
) -> None:
    """The law and its band between the outer ``places``."""
    if law.fitted is None or law.flat:
        return
    xs = np.geomspace(min(places), max(places), 24)
    found = [law.fitted.positive(loss(x)) for x in xs]
    axes.plot(xs, [one.value for one in found], color=colour, linewidth=1.2)
    if law.identified:
        low, high = ([one.low for one in found], [one.high for one in found])
        axes.fill_between(xs, low, high, color=colour, alpha=0.16, linewidth=0)


def _chosen(runs: Sequence[LawRun]) -> list[float]:
    return [run.chosen.values[LOSS] for run in runs]


def _over_videos(axes: Any, law: LawAnalysis) -> list[float]:
    videos = [run.videos for run in law.runs]
    for number, size in enumerate(dict.fromkeys(run.size for run in law.runs)):
        runs, ink = [run for run in law.runs if run.size == size], stand_in(number)
        label = f"width {size.width}"
        axes.plot([run.videos for run in runs], _chosen(runs), color=ink, label=label, **DOTS)
        _line(axes, law, videos, partial(_best, law, size.parameters), ink)
    _reference(axes, law, lambda run: run.start, "step 0", "--")
    _reference(axes, law, lambda run: run.chosen.values.get(PCA), "PCA", ":")
    return videos + _withheld(axes, law, lambda parameters, videos: videos)


def _reference(
    axes: Any, law: LawAnalysis, value: Callable[[LawRun], float | None], name: str, dashes: str
) -> None:
    found: dict[float, list[float]] = {}
    for run in sorted(law.runs, key=lambda run: run.videos):
        if loss := value(run):
            found.setdefault(run.videos, []).append(loss)
    if found:
        means = list(map(fmean, found.values()))
        axes.plot(list(found), means, dashes, color=INK, linewidth=1.0, label=name)


def _over_parameters(axes: Any, law: LawAnalysis) -> list[float]:
    sizes = [float(run.size.parameters) for run in law.runs]
    for videos, runs, style in _by_videos(law.runs):
        axes.plot([run.size.parameters for run in runs], _chosen(runs), **style)
        _line(axes, law, sizes, partial(_best, law, videos=videos), style["color"])
    return sizes + _withheld(axes, law, lambda parameters, videos: parameters)


def _over_tokens(axes: Any, law: LawAnalysis) -> list[float]:
    widest = law.runs[-1].size

    def at(videos: float, tokens: float) -> Callable[[TrainingLaw], float]:
        return lambda one: float(one.loss(widest.parameters, tokens, videos))

    for videos, runs, style in _by_videos([run for run in law.runs if run.size == widest]):
        points = [run.point(one) for run in runs for one in run.lengths]
        axes.plot([p.tokens for p in points], [p.loss for p in points], **style)
        fitted = [one.data["tokens"] for run in runs for one in run.fitted]
        _line(axes, law, fitted, partial(at, videos), style["color"])
    return [one.data["tokens"] for one in law.runs[-1].lengths]


def _by_videos(runs: Sequence[LawRun]) -> list[tuple[float, list[LawRun], dict[str, Any]]]:
    """Each number of videos, its runs, and the style of their dots."""
    return [
        (
            videos,
            [run for run in runs if run.videos == videos],
            DOTS | {"color": stand_in(number), "label": f"{videos:,.0f} videos"},
        )
        for number, videos in enumerate(sorted({run.videos for run in runs}))
    ]


def _withheld(axes: Any, law: LawAnalysis, place: Callable[[float, float], float]) -> list[float]:
    """Draw the forecast and the withheld runs; where they stand."""
    if (forecast := law.forecast) is None:
        return []
    x, loss = place(forecast.parameters, forecast.videos), forecast.loss
    if forecast.identified:
        axes.plot([x, x], [loss.low, loss.high], color=INK, linewidth=1.0)
    axes.plot([x], [loss.value], "D", color=INK, markerfacecolor="none", label="forecast")
    if law.withheld:
        axes.plot([x] * len(law.withheld), _chosen(law.withheld), "x", color=INK, label="withheld")
    return [x]
