"""The page about latents, and its printed table."""

from collections.abc import Callable, Mapping, Sequence
from html import escape
from pathlib import Path
from typing import Any

import numpy as np
from matplotlib.ticker import MaxNLocator
from tabulate import tabulate

from pvvae.lab.latents.analysis import AnalysedVAE
from pvvae.lab.latents.catalog import ANALYSIS, GROUPS, ExplainedScore
from pvvae.lab.latents.pictures import Picture, trajectory_plot
from pvvae.metrics.results import Value
from pvvae.pages import film
from pvvae.pages.html_shell import Section, plot_grid, wide_table, write_index
from pvvae.pages.svg import INK, scale, small_plot, stand_in, svg_of

# --- Notes on the statistics


def notes_on(found: Sequence[AnalysedVAE], *, named: Callable[[str], str]) -> list[str]:
    """One line for each note, naming its statistics and, unless it concerns all, its VAEs.

    Args:
        found: at least one VAE.
        named: gives a statistic's display name from its key in ``ANALYSIS``.
    """
    notes: dict[str, dict[str, list[str]]] = {}
    for name in ANALYSIS:
        for one in found:
            value = one.results.metrics.get(name)
            if value is not None and value.note:
                notes.setdefault(value.note, {}).setdefault(named(name), []).append(one.label)
    lines = []
    for note, numbers in notes.items():
        listed = [
            number if len(labels) == len(found) else f"{number} ({', '.join(labels)})"
            for number, labels in numbers.items()
        ]
        lines.append(f"{'; '.join(listed)}: {note}.")
    return [*_on_sizes(found), *lines]


def shape_of(one: AnalysedVAE) -> str:
    """Channels, groups, rows and columns of a VAE's latents."""
    return " × ".join(map(str, one.results.facts["latent_shape"]))


def _on_sizes(found: Sequence[AnalysedVAE]) -> list[str]:
    if len({shape_of(one) for one in found}) == 1:
        return []
    sizes = ", ".join(f"{one.label} {shape_of(one)}" for one in found)
    return [f"These latents differ in size ({sizes}): numbers that depend on it do not compare."]


# --- Plots: Figures 5c and 5d, and spectra

Facts = Mapping[str, Mapping[str, Any]]
"""The data for each VAE's plots (``Results.facts``), by label."""
BINS = 24
"""Bins of the histogram. Ours: a thousand clips leave some forty in a bin."""


def plots(facts: Facts) -> list[tuple[str, str]]:
    """All plots of the latent statistics, as pairs of title and SVG."""
    return [
        ("Distance between adjacent groups (Figure 5c)", _plot("ltd-histogram", _histogram, facts)),
        ("… by groups apart, adjacent = 1 (Figure 5d)", _plot("ltd-growth", _growth, facts)),
        ("Variance over channels", _plot("channels", _spectrum("channels"), facts)),
        ("Variance over cells of a frame", _plot("cells", _spectrum("space"), facts)),
        ("Variance over groups of a clip", _plot("groups", _spectrum("time"), facts)),
        ("Energy over frequency; dashed: the pixels’", _plot("frequencies", _rings, facts)),
        ("Energy over frequency in time", _plot("time-frequencies", _time, facts)),
        ("KL of each channel, largest first", _plot("channel-kl", _channel_kl, facts)),
    ]


def _plot(name: str, draw: Callable[[Any, Facts], None], facts: Facts) -> str:
    with small_plot(name) as axes:
        draw(axes, facts)
        return svg_of(axes.figure, name)


def _histogram(axes: Any, facts: Facts) -> None:
    values = {label: one["latent_distance"]["adjacent"] for label, one in facts.items()}
    everything = [value for each in values.values() for value in each]
    edges = np.linspace(min(everything), max(everything) or 1.0, BINS + 1)
    for colour, each in enumerate(values.values()):
        share, _ = np.histogram(each, edges)
        axes.stairs(share / len(each), edges, color=stand_in(colour), linewidth=1.4)
    axes.set_xlabel("distance", color=INK, labelpad=2)
    axes.yaxis.set_major_locator(MaxNLocator(4))


def _growth(axes: Any, facts: Facts) -> None:
    for colour, one in enumerate(facts.values()):
        curve = one["latent_distance"]["normalised"]
        axes.plot(range(1, len(curve) + 1), curve, color=stand_in(colour), marker="o", markersize=3)
        first = one["latent_distance"]["raw"][0]
        ends = [interval for interval in one["latent_distance"]["intervals"] if interval]
        if len(ends) == len(curve) and first:
            low, high = (np.array([end[side] for end in ends]) / first for side in (0, 1))
            axes.fill_between(
                range(1, len(curve) + 1), low, high, color=stand_in(colour), alpha=0.15
            )
    axes.set_xlabel("groups apart", color=INK, labelpad=2)
    axes.xaxis.set_major_locator(MaxNLocator(5, integer=True))


def _spectrum(axis: str) -> Callable[[Any, Facts], None]:
    def draw(axes: Any, facts: Facts) -> None:
        _curves(axes, [one["spectra"][axis]["eigenvalues"] for one in facts.values()])
        axes.set_xlabel("direction, largest first", color=INK, labelpad=2)

    return draw


def _rings(axes: Any, facts: Facts) -> None:
    for colour, one in enumerate(facts.values()):
        for name, dash in (("rings", "solid"), ("pixel_rings", "dashed")):
            values = np.asarray(one["spectra"][name])
            share = values / values.sum()
            places = (np.arange(len(share)) + 0.5) / len(share)
            axes.plot(places, share, color=stand_in(colour), linestyle=dash, linewidth=1.3)
    axes.set_yscale("log")
    axes.set_xlabel("frequency, of the highest", color=INK, labelpad=2)


def _time(axes: Any, facts: Facts) -> None:
    _curves(axes, [one["spectra"]["time_frequencies"] for one in facts.values()], first=0)
    axes.set_xlabel("half waves in a clip", color=INK, labelpad=2)


def _channel_kl(axes: Any, facts: Facts) -> None:
    _curves(axes, [sorted(one["channel_kl"], reverse=True) for one in facts.values()])
    axes.set_xlabel("channel", color=INK, labelpad=2)


def _curves(axes: Any, curves: Sequence[Sequence[float]], *, first: int = 1) -> None:
    """Plot curves against their index, on a log scale if values are positive and far apart."""
    for colour, values in enumerate(curves):
        places = range(first, first + len(values))
        axes.plot(places, values, color=stand_in(colour), linewidth=1.4, marker="o", markersize=2)
    scale(axes, [value for values in curves for value in values], log=True)
    axes.xaxis.set_major_locator(MaxNLocator(6, integer=True))


# --- The page and the table

ARROWS = {"higher": "↑", "lower": "↓", None: ""}


def write_page(
    found: Sequence[AnalysedVAE],
    made: Sequence[Picture],
    out: Path,
    *,
    components: Sequence[Picture] = (),
) -> Path:
    """Write OUT/index.html.

    Args:
        found: at least one VAE.
        made: clips beside their latents.
        out: the output folder.
        components: clips beside what single components add to them.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    protocol = found[0].results.protocol
    clips = found[0].results.counts["clips"]
    lead = (
        f"{clips:,} clips of {escape(str(protocol['size']))}, encoded by each VAE; latents as a "
        "denoiser meets them: drawn from the posterior, every channel with mean 0 and deviation 1. "
        f"Motion is {escape(str(protocol['flow']))}."
    )
    facts = {one.label: one.results.facts for one in found}
    drawn = [*plots(facts), ("The first clip’s trajectory", trajectory_plot(found))]
    sections = [
        Section(
            key="colours",
            head="Latents in colours",
            body=_cards(made),
            lead="The clip, how its pixels move, and the three principal components of each VAE’s "
            "latents as red, green and blue.",
        ),
        Section(
            key="components",
            head="Single components, decoded",
            body=_cards(components),
            lead="What a rebuilt clip loses without one component, on grey, twice as strong: of "
            "the component’s mean over time, and of its changes. Numbers are root mean squares, "
            "in levels of 255.",
        ),
        Section(key="numbers", head="Numbers", body=_numbers(found)),
        Section(key="curves", head="Curves", body=plot_grid(drawn, facts)),
    ]
    over, heading = ", ".join(facts), "What the latents look like"
    return write_index(
        out, sections, title="latents", over=over, heading=heading, lead=f"<p>{lead}</p>"
    )


def text_table(found: Sequence[AnalysedVAE]) -> str:
    """The statistics and their notes as a table for the terminal."""
    rows = [["", *(one.label for one in found)]]
    for name, score in ANALYSIS.items():
        values = [one.results.metrics.get(name) for one in found]
        if any(value is not None for value in values):
            rows.append([name, *(_plain(value, score) for value in values)])
    lines = [tabulate(rows, tablefmt="plain", disable_numparse=True)]
    return "\n".join(lines + [f"note: {line}" for line in notes_on(found, named=str)])


def _plain(value: Value | None, score: ExplainedScore) -> str:
    if value is None or value.value is None:
        return "-"
    text = format(value.value, score.entry.form)
    if value.interval is not None:
        low, high = (format(end, score.entry.form) for end in value.interval)
        text += f" ({low} to {high})"
    return text


def _cards(made: Sequence[Picture]) -> str:
    cards = []
    for picture in made:
        whole = picture.film
        captions = "".join(f"<span>{escape(label)}</span>" for label in picture.columns)
        stills = "".join(
            f'<img src="{film.picture_uri(whole[still])}" alt="frame {still + 1}">'
            for still in picture.stills
        )
        cards.append(
            f'<figure class="card">{film.video(whole)}'
            f'<figcaption class="row">{captions}</figcaption>'
            f"<details><summary>{escape(picture.title)}, frames "
            f"{' and '.join(str(still + 1) for still in picture.stills)}</summary>"
            f'<div class="stills">{stills}</div></details></figure>'
        )
    return f'<div class="grid pairs">{"".join(cards)}</div>' if cards else ""


def _numbers(found: Sequence[AnalysedVAE]) -> str:
    head = "".join(
        f'<th class="b{colour % 6}">{escape(one.label)}<small>{escape(shape_of(one))}</small></th>'
        for colour, one in enumerate(found)
    )
    body = []
    for title, group in GROUPS.items():
        rows = "".join(_row(name, score, found) for name, score in group.items())
        if rows:
            body.append(f'<tr><th class="name" colspan="{1 + len(found)}">{title}</th></tr>{rows}')
    notes = notes_on(found, named=lambda name: ANALYSIS[name].entry.label)
    listed = "".join(f"<li>{escape(line)}</li>" for line in notes)
    return wide_table(f"<th></th>{head}", body) + (
        '<p class="caption">In brackets 95% intervals over clips. An arrow says which way went '
        "with better samples over image tokenizers, or which way the paper’s latents went; whether "
        f'it holds for these is not known yet.</p><ul class="notes">{listed}</ul>'
    )


def _row(name: str, score: ExplainedScore, found: Sequence[AnalysedVAE]) -> str:
    values = [one.results.metrics.get(name) for one in found]
    if not any(value is not None for value in values):
        return ""
    cells = "".join(f"<td>{_cell(value, score)}</td>" for value in values)
    arrow = ARROWS[score.entry.better]
    return (
        f"<tr><th>{escape(score.entry.label)} <i class='arrow'>{arrow}</i>"
        f"<br><small style='margin:0'>{escape(score.says)}</small></th>{cells}</tr>"
    )


def _cell(value: Value | None, score: ExplainedScore) -> str:
    text, *rest = _plain(value, score).replace("-", "−").split(" (", 1)
    return text + (f' <small class="interval">({rest[0]}</small>' if rest else "")
