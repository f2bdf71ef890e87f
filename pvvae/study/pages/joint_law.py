"""The page of a study of joint laws: its plots, its tables and the size files that it advises."""

import shlex
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict
from functools import partial
from itertools import chain, zip_longest
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np
import yaml

from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS, find_config
from pvvae.files import write_text
from pvvae.report.tables.formats import csv_table
from pvvae.report.tables.grid import ABSENT, Grid, GridCell, line_of
from pvvae.run.data_seen import value_at
from pvvae.run.fingerprints import digest_of
from pvvae.study.analysis import SUMMARY_LINES
from pvvae.study.answers.doubts import CANNOT_TELL
from pvvae.study.answers.learning_rates import law_edge_warnings
from pvvae.study.cells import cells_of, standing
from pvvae.study.outcomes import Outcome, arm_name, plain_name
from pvvae.study.pages.document import Document, Part, setting_of, write_document
from pvvae.study.pages.drawing import (
    GREY,
    INK,
    WIDTH,
    Look,
    Plot,
    band,
    drawing,
    finished,
    legend,
    look_of,
    size_axis,
    value_axis,
)
from pvvae.study.pages.tables import without_nan
from pvvae.study.scaling.joint_law import Estimate, TrainingLaw
from pvvae.study.scaling.joint_law_analysis import (
    AXES,
    Advice,
    LawAnalysis,
    LawRun,
    analyse_law,
    measured_falls,
)
from pvvae.study.scaling.joint_law_sentences import (
    digits,
    interval,
    law_answer,
    law_sentences,
    percent,
)
from pvvae.study.spec.law_study import (
    LOSS,
    MODEL,
    PCA,
    PSNR,
    STEPS,
    TRUNK,
    VALIDATION,
    LawDesign,
    LawStudy,
)
from pvvae.study.spec.variations import at_length, near_width, scaled_rate
from pvvae.study.wording import capitalised

# --- Plots

PLOT_SIZE = (WIDTH, 2.4)
"""The width of a figure, and its height without the legend, in inches."""


def law_plots(law: LawAnalysis) -> list[Plot]:
    """Plot the loss over videos, parameters and tokens; the law is drawn if it falls with all."""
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
    name, y = f"law-{plain_name(law.design.name)}-{key}", f"held-out {law.design.loss}"
    with drawing(name, x=x, y=y, height=PLOT_SIZE[1]) as axes:
        size_axis(axes, set(panel(axes, law)))
        series = [line for line in axes.lines if not line.get_label().startswith("_")]
        value_axis(axes, [value for line in series for value in line.get_ydata()], log=True)
        legend(axes, [(line.get_label(), _look_of_line(line)) for line in series])
        marks = "dot: a run"
        if law.fitted is not None and not law.flat:
            marks += "; line: the law" + ("; band: its interval" if law.identified else "")
        return finished(axes, name, title=f"{law.design.name}: {y} {title}", marks=marks)


def _look_of_line(line: Any) -> Look:
    look = {"color": line.get_color(), "marker": line.get_marker(), "linestyle": line.get_ls()}
    return look | {"markerfacecolor": line.get_markerfacecolor()}


def _dots(number: int, label: str) -> Look:
    """The look of the runs of one series."""
    return look_of(number) | {"linestyle": "", "markersize": 3, "label": label}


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
    """Draw the fitted law and its confidence band over the range of the x values ``places``."""
    if law.fitted is None or law.flat:
        return
    xs = np.geomspace(min(places), max(places), 24)
    found = [law.fitted.positive(loss(x)) for x in xs]
    axes.plot(xs, [one.value for one in found], color=colour, linewidth=1.2)
    if law.identified:
        band(axes, xs.tolist(), [(one.low, one.high) for one in found], {"color": colour})


def _chosen(runs: Sequence[LawRun]) -> list[float]:
    return [run.chosen.values[LOSS] for run in runs]


def _over_videos(axes: Any, law: LawAnalysis) -> list[float]:
    videos = [run.point(run.chosen).videos for run in law.runs]
    for number, size in enumerate(dict.fromkeys(run.size for run in law.runs)):
        runs, look = [r for r in law.runs if r.size == size], _dots(number, f"Width {size.width}")
        axes.plot([run.point(run.chosen).videos for run in runs], _chosen(runs), **look)
        _line(axes, law, videos, partial(_best, law, size.parameters), look["color"])
    _pca(axes, law)
    return videos + _withheld(axes, law, lambda parameters, videos: videos)


def _pca(axes: Any, law: LawAnalysis) -> None:
    found: dict[float, list[float]] = {}
    for run in sorted(law.runs, key=lambda run: run.videos):
        if loss := run.chosen.values.get(PCA):
            found.setdefault(run.videos, []).append(loss)
    if found:
        means = list(map(fmean, found.values()))
        axes.plot(list(found), means, ":", color=GREY, linewidth=1.0, label="PCA")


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
            _dots(number, f"{videos:,.0f} videos"),
        )
        for number, videos in enumerate(sorted({run.videos for run in runs}))
    ]


def _withheld(axes: Any, law: LawAnalysis, place: Callable[[float, float], float]) -> list[float]:
    """Draw the forecast and the withheld runs, and return their position on the x axis."""
    if (forecast := law.forecast) is None:
        return []
    x, loss = place(forecast.parameters, forecast.videos), forecast.loss
    if forecast.identified:
        axes.plot([x, x], [loss.low, loss.high], color=INK, linewidth=1.0)
    axes.plot(
        [x], [loss.value], "*", color=INK, markersize=7, markerfacecolor="none", label="Forecast"
    )
    if law.withheld:
        axes.plot([x] * len(law.withheld), _chosen(law.withheld), "x", color=INK, label="Withheld")
    return [x]


# --- Tables

FORMULA = "L = E + A n^−alpha + B t^−beta + C n^kappa t^delta v^−gamma"


def law_grids(law: LawAnalysis) -> list[Grid]:
    """The tables of a law's values, its forecast and its runs, without the empty ones."""
    return [grid for make in (_values, _forecast, _runs) if (grid := make(law)).lines]


def _grid(
    title: str, head: Iterable[str], rows: Iterable[Iterable[str | GridCell]], *remarks: str
) -> Grid:
    lines = tuple(map(line_of, rows))
    return Grid(title=title, head=line_of(head), lines=lines, num_labels=1, remarks=remarks)


def _entry(estimate: Estimate, form: Callable[[float], str]) -> GridCell:
    return GridCell(text=form(estimate.value), interval=interval(estimate, form))


def falls_grid(laws: Sequence[LawAnalysis]) -> Grid:
    """The opening table: for each law and quantity, its exponent and how far the loss falls."""
    rows = [
        (
            f"{law.design.name}, {axis}",
            _entry(law.values[AXES[axis]], "{:.2f}".format),
            _entry(fall, percent),
            ", ".join(map(percent, measured_falls(law.sound)[axis])) or ABSENT,
        )
        for law in laws
        for axis, fall in law.falls.items()
    ]
    return _grid(
        "",
        ("Law, quantity", "Exponent", "Fall by the law", "Measured fall by seed"),
        rows,
        "A fall is that of the held-out loss over the fitted range of one quantity, with the other "
        "two at their largest. Brackets are 90% intervals.",
    )


def _values(law: LawAnalysis) -> Grid:
    if law.fitted is None:
        return _grid("", (), ())
    parameters, tokens, videos = law.fitted.law.largest

    def form(value: float) -> str:
        return f"{round(value, 6):.3g}"

    return _grid(
        "The law" if law.identified else "The law, which is not identified",
        ("Parameter", "Value"),
        [(name, _entry(one, form)) for name, one in law.values.items()],
        f"{FORMULA}, where n is the number of parameters divided by {parameters:,.0f}, t is the "
        f"number of tokens seen divided by {tokens:,.0f}, and v is the number of distinct videos "
        f"seen divided by {videos:,.0f}. A token is one position of a latent.",
        "Each run is fitted up to one length past the one that its validation clips chose.",
    )


def _forecast(law: LawAnalysis) -> Grid:
    rows = []
    for steps, expected in law.forecast.by_steps.items() if law.forecast else ():
        lengths = (one for run in law.withheld for one in run.lengths)
        found = [one.values[LOSS] for one in lengths if one.arm[STEPS] == steps]
        error = percent(expected / fmean(found) - 1) if found else ABSENT
        rows.append((steps, digits(expected), ", ".join(map(digits, found)) or ABSENT, error))
    return _grid("The withheld run", ("Steps", "Forecast", "Result by seed", "Error"), rows)


def _runs(law: LawAnalysis) -> Grid:
    cells: dict[tuple[int, float], list[LawRun]] = {}
    for run in (*law.runs, *law.withheld):
        cells.setdefault((run.size.width, run.videos), []).append(run)
    columns: dict[str, Callable[[LawRun], float | None]] = {
        "At step 0": lambda run: run.start,
        "PCA": lambda run: run.chosen.values.get(PCA),
        "PSNR (dB)": lambda run: run.chosen.values.get(PSNR),
    }
    columns = {name: of for name, of in columns.items() if any(map(of, law.runs))}

    def row(runs: Sequence[LawRun]) -> list[str]:
        first, choice = runs[0], runs[0].chosen.sweeps.get(TRUNK)
        times = law.design.rate_times_of(first.chosen.arm[MODEL])
        known = ([value for run in runs if (value := of(run))] for of in columns.values())
        return [
            f"{first.size.width}{' (withheld)' if first in law.withheld else ''}",
            f"{first.size.parameters:,}",
            ABSENT if choice is None else f"{scaled_rate(choice.rate, times):g}",
            f"{first.videos:,.0f}",
            ", ".join(run.chosen.arm[STEPS] for run in runs),
            ", ".join(digits(run.chosen.values[LOSS]) for run in runs),
            *(digits(fmean(values)) if values else ABSENT for values in known),
        ]

    formula = ""
    if one := law.design.rate_formula:
        formula = f" The rate is proportional to width^{one.width:g} x steps^{one.steps:g}."
    head = ("Width", "Parameters", "Rate", "Videos", "Steps by seed", "Loss by seed", *columns)
    return _grid(
        "Runs",
        head,
        map(row, cells.values()),
        f"Steps are chosen on the validation clips, and the {law.design.loss} is that of the other "
        f"held-out clips.{formula}",
    )


def laws_csv(laws: Sequence[LawAnalysis]) -> str:
    """A line for each length of each finished run."""
    facts, measures = ("videos", "steps", "tokens"), (VALIDATION, LOSS, PCA, PSNR)
    head = ("law", "withheld", "width", "parameters", "seed", "chosen", *facts, *measures)
    rows: list[Sequence[object]] = [head]
    for law in laws:
        for run in (*law.runs, *law.withheld):
            model = (law.design.name, run in law.withheld, run.size.width, run.size.parameters)
            rows += [
                (
                    *model,
                    one.seed,
                    one is run.chosen,
                    *(int(one.data[name]) for name in facts),
                    *(one.values.get(name, "") for name in measures),
                )
                for one in run.lengths
            ]
    return csv_table(rows)


# --- Size files for ``pvvae pipeline size=FILE``

BATCH = ("data.buckets", "data.slots", "batch", "slots")
"""Keys that decide the tokens of a step."""
SIZE_FILE_HEADER = """\
# A scaling law's advice for at most {hours:g} hours of training in {stages}.
# Learning rates are extrapolated from the study's sweeps. Other stages keep their steps and rates.
"""


def write_sizes(study: LawStudy, laws: Sequence[LawAnalysis], folder: Path) -> list[str]:
    """Write a size file for each budget from the laws' advice; return the pipeline commands.

    A file is named after its content, so a later fit never changes what a pipeline is running.
    """
    variables = {name: str(value) for name, value in study.variables.items()}
    if "size" not in variables:
        return []
    size, backbone = variables["size"], variables.get("backbone")
    is_shipped = (SHIPPED_CONFIGS / "sizes" / f"{size}.yaml").is_file()
    base = f"configs/sizes/{size}.yaml" if is_shipped else str(find_config(size).resolve())
    budgets: dict[float, dict[str, tuple[LawDesign, Advice]]] = {}
    for law in laws:
        for advice in law.advice:
            budgets.setdefault(advice.hours, {}).setdefault(law.design.part, (law.design, advice))
    commands = []
    for hours, parts in sorted(budgets.items()):
        network = parts["backbone"][0].network["name"] if "backbone" in parts else backbone
        # A size's keys for one of the paper's networks win over its general ones.
        is_papers = network in ("cnn", "vit") and backbone in (None, network)
        section = f"networks.{network}" if is_papers else "set"
        keys = {f"{section}.{k}": v for part in parts.values() for k, v in _keys(*part).items()}
        data = codec.apply_values({"extends": base}, keys)
        path = folder / f"size_{hours:g}h_{digest_of(data)[:6]}.yaml"
        stages = " and as many in ".join(design.plain["stage"] for design, _ in parts.values())
        if not path.exists():
            text = yaml.safe_dump(data, sort_keys=False, default_flow_style=None)
            write_text(path, SIZE_FILE_HEADER.format(hours=hours, stages=stages) + text)
        words = [f"{name}={value}" for name, value in (variables | {"size": path}).items()]
        pipeline = f"configs/{network if is_papers else 'vit'}/pipeline.yaml"
        commands.append(shlex.join(["pvvae", "pipeline", pipeline, *words]))
    return commands


def _keys(design: LawDesign, advice: Advice) -> dict[str, Any]:
    """The advised overrides: a backbone applies to all stages, the rest only to the law's stage."""
    plain = design.plain
    network = {**design.network, **near_width(design.network, advice.width)}
    network.pop("num_classes", None)  # a pipeline takes them from its videos
    own = {key: value for key in BATCH if (value := value_at(plain, key)) is not None}
    own |= at_length(plain, advice.built_steps)
    own |= {f"optimizer.{key}": value for key, value in plain["optimizer"].items()}
    own["optimizer.lr"] = advice.rate
    keys = {f"{design.part}.{key}": value for key, value in network.items()}
    if design.part == "denoiser":  # sizes set it for its stage, which wins over a general key
        keys, own = {}, keys | own
    return keys | {f"{plain['stage']}.{key}": value for key, value in own.items()}


# --- The page

ADVISED = "Train the advised size"
MARKS = "Each mark is a run, and the lines are the law."
LEAD = (
    f"{MARKS} Bands and brackets are 90% intervals, which take the law's form and the held-out "
    "clips as given. Hours are those of training steps, at the pace of these runs."
)


def answer_of_laws(study: LawStudy, laws: Sequence[LawAnalysis]) -> list[str]:
    """The opening sentences: each law's first, then each law's second, as far as there is room."""
    if study.inconclusive:
        return [f"{CANNOT_TELL}: {study.inconclusive.strip()}"]
    answers = [
        [f"For {law.design.name}, {line[0].lower()}{line[1:]}" for line in law_answer(law)]
        for law in laws
    ]
    return list(filter(None, chain(*zip_longest(*answers))))[:SUMMARY_LINES]


def write_law_page(
    study: LawStudy, outcomes: Sequence[Outcome], folder: Path, *, command: str = ""
) -> Path:
    """As ``write_study_page``, for a study with ``laws``."""
    laws = [analyse_law(study, design, outcomes) for design in study.designs]
    cells = cells_of(study, outcomes)
    unsound = [o for cell in cells for o in cell.outcomes.values() if o.failed or o.stale]
    problems = [f"{arm_name(o.arm)}, seed {o.seed}: {o.failed or o.stale}" for o in unsound]
    advised = write_sizes(study, laws, folder)
    parts = [
        Part(
            key=f"law-{plain_name(law.design.name)}",
            head=capitalised(law.design.name),
            lead=LEAD,
            sentences=law_sentences(law),
            grids=law_grids(law),
            plots=law_plots(law),
            is_for_papers=True,
        )
        for law in laws
    ]
    plain = {"title": study.title, "command": command, "laws": [_plain(law) for law in laws]}
    table = falls_grid(laws)
    document = Document(
        title=study.title,
        answer=answer_of_laws(study, laws),
        plot=next((plot for part in parts for plot in part.plots), None),
        caption=f"{MARKS} Bands are 90% intervals.",
        table=table if table.lines else None,
        standing=standing(cells),
        setting=setting_of(study),
        is_whole=all(len(law.runs) >= law.planned for law in laws),
        warnings=law_edge_warnings(study, cells),
        note=study.note,
        parts=[
            *parts,
            Part(key="advised", head=ADVISED, commands=advised),
            Part(key="problems", head="Failed or stale runs", sentences=problems),
            Part(key="again", head="Make it again", commands=list(filter(None, [command]))),
        ],
        colours=max(max(len(law.design.videos), len(law.design.models)) for law in laws),
        plain=without_nan(plain) | {"pipelines": advised},
        csv=laws_csv(laws),
    )
    return write_document(document, folder)


def _plain(law: LawAnalysis) -> dict[str, Any]:
    return {
        "name": law.design.name,
        "sentences": law_sentences(law),
        "identified": law.identified,
        "units": None if law.fitted is None else law.fitted.law.largest,
        "values": {name: asdict(one) for name, one in law.values.items()},
        "falls": {name: asdict(one) for name, one in law.falls.items()},
        "measured_falls": measured_falls(law.sound),
        "misfit": law.misfit and asdict(law.misfit),
        "diverged": [asdict(one) for one in law.fitted.diverged] if law.fitted else [],
        "next_runs": law.next_runs and asdict(law.next_runs),
        "advice": [asdict(one) for one in law.advice],
        "forecast": None if law.forecast is None else asdict(law.forecast),
    }
