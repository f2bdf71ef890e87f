"""Which statistic of latents predicts the quality of samples: a page, and a printed table."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from html import escape
from pathlib import Path

import numpy as np
from matplotlib.ticker import FuncFormatter, MaxNLocator
from tabulate import tabulate

from pvvae import formats
from pvvae.files import write_json
from pvvae.lab.latents.catalog import ANALYSIS, PATHS
from pvvae.lab.predictors.analysis import RATIO, Gathered, Predictor, RatedRun, predictor
from pvvae.metrics.score_catalog import HELD_OUT, SCORES
from pvvae.pages.html_shell import Section, plot_grid, tags, wide_table, write_index
from pvvae.pages.svg import INK, LINE, small_plot, stand_in, svg_of
from pvvae.study.pages.tables import without_nan
from pvvae.study.statistics.correlation import Estimate

COLOURS = 6
"""The number of colours in the page's palette."""


def scatter(runs: Sequence[RatedRun], name: str) -> str:
    """A scatter plot of FVD against a statistic, both relative to their block's mean.

    Args:
        runs: the runs, each drawn as a dot in its study's colour.
        name: the statistic's key in ``numbers``.
    """
    blocks: dict[tuple[str, int], list[RatedRun]] = defaultdict(list)
    for run in runs:
        if name in run.numbers:
            blocks[run.study, run.seed].append(run)
    studies = sorted({run.study for run in runs})
    with small_plot(name, height=2.4) as axes:
        for (study, _), some in sorted(blocks.items()):
            if len(some) < 2:
                continue
            x = np.array([run.numbers[name] for run in some])
            y = np.log([run.quality for run in some])
            ink = stand_in(studies.index(study) % COLOURS)
            axes.plot(
                x - x.mean(), np.exp(y - y.mean()), color=ink, marker="o", markersize=3.5, ls=""
            )
        axes.axhline(1.0, color=LINE, linewidth=0.8)
        axes.axvline(0.0, color=LINE, linewidth=0.8)
        axes.set_xlabel("less the mean at equal study and seed", color=INK, labelpad=2)
        axes.set_ylabel("gFVD over its mean there", color=INK, labelpad=2)
        axes.xaxis.set_major_locator(MaxNLocator(4))
        axes.yaxis.set_major_locator(MaxNLocator(4))
        axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:.3g}"))
        return svg_of(axes.figure, name)


FILE = "analysis.json"
LABELS = {name: SCORES[name].label for name in ("psnr", "ssim", "lpips", "rfvd")} | {
    "ltd": SCORES["latent_distance.adjacent_median"].label,
    "predicted": SCORES["predicted_mse"].label,
    RATIO: HELD_OUT["prediction_ratio"].label,
    "heldout": f"held-out {HELD_OUT['mse'].study_label}",
    "flow": f"held-out {HELD_OUT['flow'].study_label} (needs the denoiser)",
}
"""Labels of scores, by the names that studies of this project give to measures."""
HEADS = {
    "spearman": "Rank correlation",
    "pearson": "Correlation",
    "pairs": "Pairs ranked correctly",
    "explained": "Explained",
    "pooled_spearman": "Rank correlation, pooled",
    "pooled_pearson": "Correlation, pooled",
}
"""Columns: fields of a Predictor."""
LEAD = (
    "What was measured of a VAE, against the log of gFVD of samples that a denoiser made with it. "
    "Correlations are at equal study and seed, where nothing else differs; pooled ones take all "
    "runs together, though studies differ. Pairs ranked correctly: how often the number says which "
    "of two VAEs of one study and seed has the better samples, its direction taken from the other "
    "studies; half is guessing. Explained: share of the variance that the other studies’ line "
    "predicts; zero or less is nothing. In brackets 95% intervals over seeds. "
    "Numbers of latents depend on their shape, and a study may compare shapes."
)

Predictors = Mapping[str, Predictor]


def predictors(gathered: Gathered) -> Predictors:
    """Rate every statistic, and order them by the strength of their rank correlation."""
    names = sorted({name for run in gathered.runs for name in run.numbers})
    found = {name: predictor(gathered.runs, name) for name in names}
    known = {name: one for name, one in found.items() if one is not None}
    return dict(sorted(known.items(), key=lambda pair: -_strength(pair[1])))


def write_page(gathered: Gathered, found: Predictors, out: Path) -> Path:
    """Write OUT/index.html and OUT/analysis.json.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    runs = [asdict(run) for run in gathered.runs]
    numbers = {name: without_nan(asdict(one)) for name, one in found.items()}
    write_json(
        out / FILE,
        {
            "kind": "predictors",
            "numbers": numbers,
            "runs": runs,
            "left_out": [*gathered.left_out],
            "notes": [*gathered.notes],
            **formats.stamp(),
        },
    )
    studies = sorted({run.study for run in gathered.runs})
    notes = "".join(f"<li>{escape(line)}</li>" for line in gathered.left_out)
    said = "".join(f"<p>{escape(line)}.</p>" for line in gathered.notes)
    plots = [(label(name), scatter(gathered.runs, name)) for name in found]
    sections = [
        Section(key="table", head="Numbers", body=_table(found)),
        Section(key="plots", head="Runs", body=plot_grid(plots, studies)),
        Section(key="left", head="Left out", body=f"<ul>{notes}</ul>" if notes else ""),
    ]
    return write_index(
        out,
        sections,
        title="predictors",
        over=f"{len(gathered.runs)} runs of {len(studies)} studies",
        heading="What predicts the quality of samples",
        lead=f"<p>{LEAD}</p>{said}",
    )


def text_table(found: Predictors) -> str:
    """A table for the terminal, with a row for each statistic."""
    rows = [["", "runs", "studies", *(HEADS[key] for key in HEADS)]]
    for name, one in found.items():
        cells = [_words(getattr(one, key)) for key in HEADS]
        rows.append([label(name), str(one.runs), str(one.studies), *cells])
    return tabulate(rows, tablefmt="plain", disable_numparse=True)


def label(name: str) -> str:
    """The display name of a statistic."""
    kind, _, plain = name.partition(".")
    known = {"latents": ANALYSIS, "paths": PATHS}.get(kind, {})
    if plain in known:
        return f"{known[plain].entry.label} ({plain})"
    return LABELS.get(name, name)


def _strength(one: Predictor) -> float:
    return 0.0 if math.isnan(one.spearman.value) else abs(one.spearman.value)


def _words(one: Estimate) -> str:
    if math.isnan(one.value):
        return "–"
    ends = "" if one.interval is None else " [{:z.2f}, {:z.2f}]".format(*one.interval)
    return f"{one.value:z.2f}{ends}".replace("-", "−")


def _table(found: Predictors) -> str:
    rows = []
    for name, one in found.items():
        cells = [str(one.runs), str(one.studies), *(_cell(getattr(one, key)) for key in HEADS)]
        rows.append(f"<tr><th>{escape(label(name))}</th>{tags('td', cells)}</tr>")
    return wide_table(tags("th", ["", "Runs", "Studies", *HEADS.values()]), rows)


def _cell(one: Estimate) -> str:
    value, *ends = _words(one).split(" ", 1)
    return value + (f'<br><small class="interval">{ends[0]}</small>' if ends else "")
