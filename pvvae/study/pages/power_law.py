"""The figures of a scaling study: its laws and forecasts, its other measures, and their gains."""

import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from pvvae.study.analysis import Analysis
from pvvae.study.answers.doubts import sized_cells
from pvvae.study.cells import listed
from pvvae.study.outcomes import size_name
from pvvae.study.pages.drawing import (
    GREY,
    INK,
    Look,
    Plot,
    axis_label,
    band,
    drawing,
    finished,
    legend,
    look_of,
    means_with_band,
    shortened,
    size_axis,
    value_axis,
)
from pvvae.study.scaling.gains import Gain
from pvvae.study.scaling.power_law import residuals, sample_of
from pvvae.study.scaling.power_law_analysis import Scaling
from pvvae.study.scaling.power_law_sentences import identified
from pvvae.study.scaling.stored_forecasts import SizeForecast
from pvvae.study.spec.entries import Measure

FORECAST = {"color": INK, "marker": "_", "markersize": 13, "linestyle": ""}
"""The look of a forecast. It is a wide bar, so that the result on top of it stays visible."""
TRIVIAL = {"color": GREY, "linewidth": 0.8, "linestyle": (0, (1, 1.5))}
"""The look of the trivial forecast, which repeats the loss of the largest fitted size."""
APART = 0.022
"""The share of the axis between the intervals of two curves' forecasts."""


def scaling_plots(analysis: Analysis) -> list[Plot]:
    """Plot each measure over the size, beginning with the laws; then the gain, and the fits."""
    if analysis.laws is None:
        return []
    study = analysis.study
    plots = [_over_sizes(analysis, one) for one in dict.fromkeys((study.drawn, *study.scores))]
    gains = [g for g in analysis.laws.gains if g.measure == study.answer.y and not g.left_out]
    plots[1:1] = [_gains(analysis, gains)] if gains else []
    if laws := {name: law for name, law in analysis.laws.found.items() if identified(law)}:
        plots += [_misses(analysis, laws), _excess(analysis, laws)]
    return [plot for plot in plots if plot is not None]


def _size_label(analysis: Analysis) -> str:
    x = analysis.study.answer.x
    return f"{size_name(x)} seen" if x in ("videos", "unique_samples") else size_name(x)


def _looks(analysis: Analysis) -> dict[str, Look]:
    """The look of each curve."""
    names = dict.fromkeys(analysis.study.answer.curve_of(cell.arm) for cell in analysis.cells)
    return {name: look_of(analysis.colour_of_curve(name)) for name in names if name is not None}


def _named(looks: Mapping[str, Look]) -> list[tuple[str, Look]]:
    """The entries of a legend; a study's only curve needs none."""
    return list(looks.items()) if len(looks) > 1 else []


def _over_sizes(analysis: Analysis, measure: Measure) -> Plot | None:
    """A measure's means over the size. That of the laws also has them and their forecasts."""
    assert analysis.laws is not None
    study, looks = analysis.study, _looks(analysis)
    curves = {name: sized_cells(name, study, analysis.cells, measure=measure) for name in looks}
    if not any(curves.values()):
        return None
    is_main, label = measure.name == study.answer.y, axis_label(measure)
    laws = {name: law for name, law in analysis.laws.found.items() if is_main and identified(law)}
    forecasts = [test.forecast for test in analysis.laws.forecasts if is_main]
    name = "scaling-law" if is_main else f"sizes-{measure.name}"
    with drawing(name, x=_size_label(analysis), y=label) as axes:
        values: list[float] = []
        for curve, rows in ((curve, rows) for curve, rows in curves.items() if rows):
            sizes = [size for size, _ in rows]
            seeds = [list(cell.values(measure.name).values()) for _, cell in rows]
            _runs(axes, sizes, seeds, looks[curve])
            if curve in laws:
                _law(axes, laws[curve], looks[curve])
                axes.plot(sizes, list(map(np.mean, seeds)), **looks[curve] | {"linestyle": ""})
            else:
                means_with_band(axes, sizes, seeds, looks[curve])
            values += [value for one in seeds for value in one]
        places = [size for rows in curves.values() for size, _ in rows]
        places += [forecast.seen for forecast in forecasts]
        for forecast in forecasts:
            if _named(looks):  # side by side, so that their intervals do not hide each other
                place = list(looks).index(forecast.curve) - (len(looks) - 1) / 2
                aside = (max(places) / min(places)) ** (APART * place)
                values += _forecast(axes, forecast, looks[forecast.curve], aside=aside)
            else:
                values += _forecast(axes, forecast, FORECAST)
        size_axis(axes, _ticks(analysis, places))
        value_axis(axes, values, log=True if laws else None)
        series = _named(looks)
        if forecasts:
            series = series or [("Measured", look | {"linestyle": ""}) for look in looks.values()]
            series += [("Forecast", FORECAST), *[("Trivial forecast", TRIVIAL)] * (len(looks) < 2)]
        legend(axes, series)
        marks = "line: the law; band: its 90% interval" if laws else "band: 95% interval"
        title = f"{label} over the {size_name(study.answer.x)}"
        return finished(axes, name, title=title, marks=f"dot: mean, among its runs; {marks}")


def _runs(axes: Any, sizes: Sequence[float], seeds: Sequence[Sequence[float]], look: Look) -> None:
    points = [(size, value) for size, one in zip(sizes, seeds, strict=True) for value in one]
    xs, ys = zip(*points, strict=True)
    axes.plot(xs, ys, "o", color=look["color"], markersize=2.2, markeredgewidth=0, alpha=0.5)


def _law(axes: Any, law: Scaling, look: Look) -> None:
    if law.band:
        band(axes, [size for size, *_ in law.band], [ends for _, *ends in law.band], look)
    line = _line(law)
    axes.plot(line, [law.at(size) for size in line], **look | {"marker": ""})


def _line(law: Scaling) -> list[float]:
    """Sizes at which a law is drawn: over the range that it was fitted to."""
    sizes: list[float] = np.geomspace(law.smallest, law.fitted[-1].size, 60).tolist()
    return sizes


def _forecast(
    axes: Any, forecast: SizeForecast, look: Look, *, aside: float | None = None
) -> list[float]:
    """Draw a forecast with its interval, and return the losses that the axis should hold.

    Among several curves, its interval stands ``aside`` by a factor, and a line leads to it.
    """
    loss, colour = forecast.loss, {"color": look["color"]}
    ends = [loss.low, loss.high] if math.isfinite(loss.high) else []
    axes.plot([forecast.seen * (aside or 1)] * len(ends), ends, "_-", linewidth=0.7, **colour)
    axes.plot([forecast.seen], [loss.value], zorder=1.5, **FORECAST | colour)
    line = [max(run.size for run in forecast.fitted), forecast.seen]
    end, style = (forecast.trivial, TRIVIAL) if aside is None else (loss.value, TRIVIAL | colour)
    axes.plot(line, [forecast.trivial, end], zorder=1.5, **style)
    return [loss.value, *(end for end in ends if 0.5 < end / loss.value < 2)]


def _ticks(analysis: Analysis, sizes: Sequence[float]) -> set[float]:
    """Where to mark a size. Networks differ in their parameters, so those get round numbers."""
    if analysis.study.answer.x != "parameters":
        return set(sizes)
    low, high = min(sizes), max(sizes)
    times = (1, 2, 5) if high > 10 * low else (1, 2, 3, 4, 6, 8)
    round_ones = {float(one * 10**power) for power in range(13) for one in times}
    return {size for size in round_ones if low / 1.1 < size < 1.1 * high} or {low, high}


def _gains(analysis: Analysis, gains: Sequence[Gain]) -> Plot:
    """The gain of each curve over the one that all are compared with."""
    measure, looks, values = analysis.study.drawn, _looks(analysis), [0.0]
    factor, unit = (100.0, "%") if gains[0].trend.relative else (1.0, measure.unit)
    y = f"{measure.label} against {shortened(gains[0].against)}" + (f" ({unit})" if unit else "")
    with drawing("scaling-gain", x=_size_label(analysis), y=y) as axes:
        axes.axhline(0.0, color=GREY, linewidth=0.8)
        for gain in gains:
            look = looks[gain.curve]
            ends = [one.interval or (one.change, one.change) for one in gain.effects]
            band(axes, gain.sizes, np.multiply(factor, ends).tolist(), look)
            seeds = [[factor * change for change in one.changes] for one in gain.effects]
            _runs(axes, gain.sizes, seeds, look)
            axes.plot(gain.sizes, [factor * one.change for one in gain.effects], **look)
            values += [value for one in seeds for value in one]
        size_axis(axes, _ticks(analysis, [size for gain in gains for size in gain.sizes]))
        value_axis(axes, values)
        legend(axes, _named({gain.curve: looks[gain.curve] for gain in gains}))
        title = f"{listed([gain.curve for gain in gains])} compared with {gains[0].against}"
        marks = "dot: mean, among its seeds; band: 95% interval"
        return finished(axes, "scaling-gain", title=title, marks=marks)


def _misses(analysis: Analysis, laws: Mapping[str, Scaling]) -> Plot:
    name, looks, values = "scaling-residuals", _looks(analysis), [0.0]
    with drawing(name, x=_size_label(analysis), y="mean above the law (%)") as axes:
        axes.axhline(0.0, color=GREY, linewidth=0.8)
        for curve, law in laws.items():
            sample = sample_of(law.fitted)
            axes.plot(sample.sizes, shares := 100 * residuals(sample, sample.law()), **looks[curve])
            values += shares.tolist()
        size_axis(axes, _ticks(analysis, [run.size for law in laws.values() for run in law.fitted]))
        value_axis(axes, values)
        legend(axes, [(curve, look) for curve, look in _named(looks) if curve in laws])
        return finished(axes, name, title="The errors of the law")


def _excess(analysis: Analysis, laws: Mapping[str, Scaling]) -> Plot:
    """The losses minus the floor, where a law is straight. Runs below the floor are not shown."""
    name, looks, values = "scaling-excess", _looks(analysis), []
    y = f"{axis_label(analysis.study.drawn)} above the floor"
    with drawing(name, x=_size_label(analysis), y=y) as axes:
        for curve, law in laws.items():
            line, above = _line(law), [run for run in law.fitted if run.loss > law.floor]
            axes.plot(line, [law.at(x) - law.floor for x in line], **looks[curve] | {"marker": ""})
            excess = [run.loss - law.floor for run in above]
            axes.plot([run.size for run in above], excess, **looks[curve] | {"linestyle": ""})
            values += excess
        size_axis(axes, _ticks(analysis, [run.size for law in laws.values() for run in law.fitted]))
        value_axis(axes, values, log=True)
        legend(axes, [(curve, look) for curve, look in _named(looks) if curve in laws])
        return finished(axes, name, title=y, marks="dot: a run; line: the law")
