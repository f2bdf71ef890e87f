"""Plots of the values that runs logged and evaluated, for the report and as SVG files."""

import json
import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from html import escape
from pathlib import Path
from typing import Any, Literal

import matplotlib as mpl
import numpy as np
from matplotlib import ticker
from matplotlib.figure import Figure
from numpy.typing import NDArray

from pvvae.files import write_text
from pvvae.metrics.results import FVD_FEATURES
from pvvae.metrics.score_catalog import BALL_SCORES, ENDS, HELD_OUT, SCORES, plugin_labels
from pvvae.pages.svg import (
    AMBER,
    INK,
    STYLE,
    captioned,
    scale,
    stand_alone,
    stand_in,
    svg_of,
)
from pvvae.report.runs.run_records import RunGroup, find_groups
from pvvae.report.tables.scores import BY_FLOW, RECONSTRUCTION, SUPERSEDED, at
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import stage_order
from pvvae.vae import TERM_PREFIX

# --- Values shown under the pointer

MOST_HOVER_POINTS = 200
"""The most points of a line whose values show on hover. Ours: a plot is about 250 pixels wide."""


def with_values(svg: str, axes: Any, lines: Sequence[Series]) -> str:
    """Embed the evenly thinned values of ``lines`` in an SVG, for the script that shows them."""
    start, end = axes.get_xlim()
    place = axes.get_position()
    values = {
        "from": _short(start),
        "to": _short(end),
        "left": _short(place.x0),
        "width": _short(place.width),
        "lines": [_line(one) for one in lines],
    }
    text = escape(json.dumps(values, separators=(",", ":")))
    return svg.replace("<svg", f'<svg data-values="{text}"', 1)


def _line(one: Series) -> dict[str, Any]:
    every = -(-len(one.x) // MOST_HOVER_POINTS)
    return {
        "name": one.name,
        "colour": one.colour,
        "x": [_short(value) for value in one.x[::every]],
        "y": [_short(value) for value in one.y[::every]],
    }


def _short(value: float) -> float | None:
    """Round a float to four significant digits; NaN and infinity become None."""
    if isinstance(value, int):
        return value
    return float(f"{value:.4g}") if math.isfinite(value) else None


# --- Plots

SIZE = (3.1, 2.0)
"""The width and height of a plot in inches. Ours: four fit side by side on the page."""
NARROWEST = 0.01
"""The least height of a plot beside its values, so that rounding does not look like a trend."""
MOST_POINTS = 1_000
"""The points to which a longer curve is thinned. Ours: four for each pixel of a plot."""
FRAME = "frame (lines separate the groups)"
Drawn = Literal["line", "points", "both", "floor", "real"]
LEGEND = {"line": "line: training", "points": "dot: held out", "both": "dot: held out"}


@dataclass(frozen=True, kw_only=True)
class Series:
    """One plotted curve of one group of runs."""

    colour: int
    x: Sequence[float]
    y: Sequence[float]
    drawn: Drawn
    """Training values are a line and held-out values are points, which are joined (``both``) if
    there is no training line. ``floor`` is a dashed control, and ``real`` the dotted real clips."""
    name: str = ""
    intervals: Sequence[tuple[float, float, float]] = ()
    """The x, the lower end and the upper end of each interval that is drawn."""


@dataclass(frozen=True, kw_only=True)
class Ground:
    """The background of a plot over frames, which marks groups of frames and predicted frames."""

    starts: tuple[int, ...]
    """First frame, from 1, of every group of frames but the first."""
    observed: int | None
    """Frames that the encoder saw, where the others are predicted."""


@dataclass(frozen=True, kw_only=True)
class Panel:
    """A logged value as it is plotted."""

    title: str
    name: str
    """Key in metrics.jsonl; training lines, held-out lines or both may have it."""
    log: bool = False
    floor: str | None = None
    """Second key, drawn as a dashed line in the same plot."""
    real: str | None = None
    """The key of real clips' value, drawn as a dotted line."""
    costly: bool = False
    """Whether the value is also plotted over GPU-hours."""


_PSNR = HELD_OUT["psnr"]
PANELS = (
    *(
        Panel(
            title=f"{score.label}{score.unit and f' ({score.unit})'}; dashed: reconstructions; "
            "dotted: real clips",
            name=name,
            log=score.better == "lower",
            floor=f"reconstruction_{name}",
            real=f"real_{name}",
            costly=True,
        )
        for name, score in BALL_SCORES.items()
    ),
    Panel(
        title="Error of the predicted position (px); dashed: frozen frame",
        name="position_error",
        log=True,
        floor="frozen_position_error",
        costly=True,
    ),
    Panel(title=HELD_OUT["mse"].label, name="mse", log=True),
    Panel(title=HELD_OUT["diff"].label, name="diff", log=True),
    Panel(title=HELD_OUT["lpips"].label, name="lpips"),
    Panel(
        title=f"{_PSNR.label}, held out ({_PSNR.unit}); dashed: PCA", name="psnr", floor="pca_psnr"
    ),
    Panel(
        title="Displacement explained by the prediction; dashed: frozen frame",
        name="predicted_displacement_explained",
        floor="frozen_displacement_explained",
    ),
    Panel(
        title="Motion explained by the prediction; dashed: frozen frame",
        name="predicted_motion_explained",
        floor="frozen_motion_explained",
    ),
    Panel(
        title=f"{HELD_OUT['prediction_mse'].label} (MSE), held out",
        name="prediction_mse",
        log=True,
    ),
    *(
        Panel(title=f"{HELD_OUT[name].label}, held out", name=name)
        for name in ("prediction_ratio", "latent_rank", "latent_sec", "latent_ltd")
    ),
    *(
        Panel(title=f"{HELD_OUT[name].label}, held out ({HELD_OUT[name].unit})", name=name)
        for name in ("cell_pattern", "flicker", "psnr_flicker", "first_frame_shift")
    ),
    Panel(title=HELD_OUT["kl"].label, name="kl", log=True),
    Panel(title="Share of the codebook in use", name="code_usage"),
    Panel(title="Perplexity of the codes", name="code_perplexity", log=True),
    Panel(title="GAN loss of the decoder", name="gan"),
    Panel(title="Discriminator loss", name="discriminator"),
    Panel(title=HELD_OUT["flow"].label, name="flow", log=True),
    Panel(
        title="Gain from captions; dashed: its lower bound", name="text_gain", floor="text_gain_low"
    ),
    Panel(title="Largest attention logit", name="attention_logit", log=True),
    Panel(
        title="FVD of samples; dashed: reconstructions",
        name="fvd",
        log=True,
        floor="fvd_floor",
        costly=True,
    ),
    Panel(
        title="Motion distance of samples; dashed: reconstructions",
        name="motion_distance",
        log=True,
        floor="motion_distance_floor",
        costly=True,
    ),
    Panel(
        title="Track distance of samples; dashed: reconstructions",
        name="track_distance",
        log=True,
        floor="track_distance_floor",
        costly=True,
    ),
)


def stage_plots(groups: Sequence[RunGroup], stage: str) -> list[tuple[str, str]]:
    """(title, SVG) of every value that a training stage logged."""
    plots = []
    for panel in (*PANELS, *_plugin_panels(groups, stage)):
        series = [s for group in groups for s in _logged(group, stage, panel)]
        if any(value for s in series for value in s.y):
            svg = draw(series, name=f"{stage}-{panel.name}", xlabel="step", log=panel.log)
            dashed = any(one.drawn == "floor" for one in series)
            title = panel.title if dashed else panel.title.partition("; dashed")[0]
            plots.append((title.replace("FVD of samples", _fvd(groups, stage)), svg))
    return plots + _metric_plots(groups, stage)


def _fvd(groups: Sequence[RunGroup], stage: str) -> str:
    """What the FVD of a stage's validation is called, with the number of its samples if few."""
    records = [one for group in groups if (one := group.of(stage))]
    counts = [value_at(one.config, "early.num") for one in records]
    counts += [line.get("samples") for one in records for line in one.metrics if "fvd" in line]
    fewest = min(filter(None, counts), default=FVD_FEATURES)
    return f"FVD of {fewest} samples" if fewest < FVD_FEATURES else "FVD of samples"


def _metric_plots(groups: Sequence[RunGroup], stage: str) -> list[tuple[str, str]]:
    """(title, SVG) of each metric plugin of the validation, beside its controls."""
    records = [one for group in groups if (one := group.of(stage)) and not one.damage]
    labels = {
        k: v for one in records for k, v in plugin_labels(one.folder, validation=True).items()
    }
    is_denoiser = any(record.output == "denoiser" for record in records)
    prefix, control = ("reconstruction_", "reconstructions") if is_denoiser else ("pca_", "PCA")
    legend = {"floor": f"; dashed: {control}", "real": "; dotted: real clips"}
    plots = []
    for name, words in labels.items():
        unit = words["unit"] and f" ({words['unit']})"
        title = f"{words['label']}{unit}, {words['better']} is better"
        panel = Panel(title=title, name=name, floor=prefix + name, real=f"real_{name}")
        if series := [one for group in groups for one in _logged(group, stage, panel)]:
            title += "".join(dict.fromkeys(legend.get(one.drawn, "") for one in series))
            plots.append((title, draw(series, name=f"{stage}-{name}", xlabel="step")))
    return plots


def _plugin_panels(groups: Sequence[RunGroup], stage: str) -> list[Panel]:
    """A panel for each loss that a plugin of the objective logged."""
    records = [record for group in groups if (record := group.of(stage))]
    names = {name for record in records for line in record.metrics for name in line}
    names |= {name for record in records for name in record.log.training}
    return [
        Panel(title=f"Loss: {name.removeprefix(TERM_PREFIX)}", name=name)
        for name in sorted(names)
        if name.startswith(TERM_PREFIX) and name.isidentifier()
    ]


def cost_plots(groups: Sequence[RunGroup], stage: str) -> list[tuple[str, str]]:
    """(title, SVG) of the ``costly`` panels, over the GPU-hours spent in training steps.

    They depend on the clock.
    """
    plots = []
    for panel in PANELS:
        series = [
            replace(one, x=[hours[int(step)] for step in one.x])
            for group in groups
            for one in (_logged(group, stage, panel) if panel.costly else ())
            if (hours := _hours(group, stage))
        ]
        if series:
            name = f"{stage}-{panel.name}-hours"
            svg = draw(
                series, name=name, xlabel="GPU-hours of training", log=panel.log, whole=False
            )
            plots.append((panel.title, svg))
    return plots


def _hours(group: RunGroup, stage: str) -> dict[int, float]:
    """The GPU-hours up to each step; empty if any logged step was not timed."""
    record = group.of(stage)
    hours = record.device_hours if record else {}
    return hours if record and record.log.steps <= hours.keys() else {}


def _logged(group: RunGroup, stage: str, panel: Panel) -> list[Series]:
    """A panel's lines of one group; its floor comes first, so that it lies beneath."""
    if (record := group.of(stage)) is None:
        return []
    lines = [] if group.memorises else record.metrics
    if panel.name in BY_FLOW and _points(lines, "held_out", "position_error"):
        return []
    if panel.name in SUPERSEDED and _points(lines, "held_out", SUPERSEDED[panel.name]):
        return []
    trained = np.reshape(record.log.training.get(panel.name, ()), (-1, 2))
    found = {"train": _thinned(trained), "held_out": _points(lines, "held_out", panel.name)}
    drawn: dict[str, Drawn] = {"train": "line", "held_out": "points"}
    if not found["train"]:
        drawn["held_out"] = "both"
    series = [(drawn[kind], points) for kind, points in found.items() if points]
    if panel.floor and series:
        series.insert(0, ("floor", _points(lines, "held_out", panel.floor)))
    if panel.real and series:
        series.insert(0, ("real", _points(lines, "held_out", panel.real)))
    low, high = (dict(_points(lines, "held_out", end + panel.name)) for end in ENDS)
    ends = [(step, low[step], high[step]) for step in low if step in high]
    return [
        Series(
            colour=group.colour,
            x=[*steps],
            y=[*values],
            drawn=kind,
            name=group.name,
            intervals=ends if kind == "both" else (),
        )
        for kind, points in series
        if points
        for steps, values in [zip(*_thinned(points), strict=True)]
    ]


def _thinned(points: Sequence[tuple[int, float]] | NDArray[np.float64]) -> list[tuple[int, float]]:
    """Pairs of step and value. Of many, the ends and each stretch's extremes keep every spike."""
    if len(points) > MOST_POINTS:
        points = np.asarray(points, float)
        kept, values = {0, len(points) - 1}, points[:, 1]
        size = math.ceil(len(values) / (MOST_POINTS // 2 - 1))
        for first in range(0, len(values), size):
            part = values[first : first + size]
            kept.update((first + int(part.argmin()), first + int(part.argmax())))
        points = points[sorted(kept)]
    return [(int(step), float(value)) for step, value in points]


def _points(lines: Sequence[dict[str, Any]], kind: str, name: str) -> list[tuple[int, float]]:
    """(step, value) of the lines of one kind that have it."""
    return [
        (line["step"], line[name])
        for line in lines
        if name in line and line["kind"] == kind and isinstance(line[name], int | float)
    ]


def evaluation_plots(groups: Sequence[RunGroup]) -> list[tuple[str, str]]:
    """(title, SVG) over the frames of a clip, and over the interval between latents."""
    plots = []
    for title, xlabel, keys in EVALUATED:
        series = []
        for group in groups:
            y: Any = at(RECONSTRUCTION, *keys)({RECONSTRUCTION: group.results(RECONSTRUCTION)})
            if y and not group.memorises:
                x = range(1, 1 + len(y))
                y = [math.nan if value is None else value for value in y]
                series.append(Series(colour=group.colour, x=x, y=y, drawn="both", name=group.name))
        if series:
            ground = _ground(groups, keys, frames=max(len(one.x) for one in series))
            svg = draw(series, name="-".join(keys), xlabel=xlabel, ground=ground)
            plots.append((title, svg))
    return plots


EVALUATED: tuple[tuple[str, str, tuple[str, ...]], ...] = (
    *(
        (f"{SCORES[name].label}{words}{unit}", FRAME, (*place, name))
        for words, place in (
            (" of each frame", ["curves"]),
            (" with the future predicted", ["prediction", "curves"]),
        )
        for name, unit in (("psnr", f" ({SCORES['psnr'].unit})"), ("ssim", ""), ("lpips", ""))
    ),
    (
        "Latent distance relative to adjacent groups (Fig. 5d)",
        "interval in groups",
        ("latent_distance", "normalised"),
    ),
)
"""Title, name of the axis and place in results.json."""


def _ground(groups: Sequence[RunGroup], keys: Sequence[str], *, frames: int) -> Ground | None:
    """A per-frame plot's background: group boundaries and predicted frames, if the runs agree."""
    strides = {group.stride for group in groups} - {None}
    seen = {group.observed for group in groups} - {None}
    if "latent_distance" in keys or len(strides) != 1:
        return None
    starts = tuple(range(2, frames + 1, strides.pop() or 1))
    predicted = "prediction" in keys and len(seen) == 1
    return Ground(starts=starts, observed=seen.pop() if predicted else None)


def draw(
    series: Sequence[Series],
    *,
    name: str,
    xlabel: str,
    log: bool = False,
    whole: bool = True,
    ground: Ground | None = None,
) -> str:
    """Draw the series as a reproducible SVG; ``whole`` puts the x ticks at integers."""
    with mpl.rc_context(STYLE | {"svg.hashsalt": name}):
        figure = Figure(figsize=SIZE)
        axes = figure.add_axes((0.14, 0.19, 0.83, 0.77))
        if ground is not None:
            _lay(axes, ground, frames=max(len(one.x) for one in series))
        for one in series:
            look: dict[str, Any] = {"color": stand_in(one.colour), "linewidth": 1.5}
            if one.drawn == "floor":
                look |= {"linewidth": 1.0, "linestyle": (0, (3, 3))}
            elif one.drawn == "real":
                look |= {"linewidth": 1.0, "linestyle": (0, (1, 2))}
            elif one.drawn != "line" or len(one.x) == 1:  # a line through one point is invisible
                size = 4.5 if len(one.x) < 12 else 2.5
                look |= {"marker": "o", "markersize": size, "markeredgewidth": 0}
            if one.drawn == "points":
                look["linestyle"] = "none"
            axes.plot(one.x, one.y, **look)
            if one.intervals:
                axes.vlines(*zip(*one.intervals, strict=True), color=look["color"], alpha=0.4)
        axes.set_xlabel(xlabel, color=INK, labelpad=2)
        if ground is None:
            axes.xaxis.set_major_locator(ticker.MaxNLocator(5, integer=whole))
        scale(axes, [value for one in series for value in one.y], log=log)
        low, high = axes.get_ylim()
        if high - low < (least := NARROWEST * abs(high)):
            axes.set_ylim((low + high - least) / 2, (low + high + least) / 2)
        marks = [LEGEND[one.drawn] for one in series if one.drawn in LEGEND]
        marks += ["bar: 95% interval" for one in series if one.intervals]
        svg = captioned(svg_of(figure, name), "; ".join(dict.fromkeys(marks)))
        return with_values(svg, axes, series)


def _lay(axes: Any, ground: Ground, *, frames: int) -> None:
    """Lines between groups of frames, in place of the grid; what was predicted is tinted."""
    axes.grid(visible=False, axis="x")
    axes.set_xlim(0.3, frames + 0.7)
    axes.set_xticks([1, *ground.starts][:: 1 + len(ground.starts) // 8])
    if ground.observed is not None:
        axes.axvspan(ground.observed + 0.5, frames + 0.7, color=AMBER, alpha=0.14, linewidth=0)
    for start in ground.starts:
        axes.axvline(start - 0.5, color=INK, linewidth=0.6, alpha=0.6)


WIDTH = 480
"""The width of a stand-alone plot in pixels. Ours: it fits a document's column."""


def write_plots(runs: Path, out: Path) -> list[Path]:
    """Write OUT/STAGE-VALUE.svg of every value that training stages below ``runs`` logged.

    FVD over GPU-hours is STAGE-fvd-hours.svg.

    Raises:
        ConfigError: if ``runs`` holds no run folder.
    """
    groups = find_groups(runs)
    paths = []
    for stage in sorted({record.stage for g in groups for record in g.records}, key=stage_order):
        named = [group for group in groups if group.of(stage)]
        for title, svg in [*stage_plots(groups, stage), *cost_plots(groups, stage)]:
            name = re.findall(r'aria-label="([^"]+)"', svg)[0]
            paths.append(out / f"{name}.svg")
            write_text(paths[-1], alone(svg, title=title, groups=named))
    return paths


def alone(svg: str, *, title: str, groups: Sequence[RunGroup]) -> str:
    """A plot of the page as a whole document: light colours, its title and a legend."""
    colours = [(group.name, f"var(--b{group.colour})") for group in groups]
    svg = captioned(svg, title).replace("<svg", f'<svg width="{WIDTH}"', 1)
    return stand_alone(svg, names=[one for one in colours if one[1] in svg])
