"""The page about predicted futures, and its printed table."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from html import escape
from pathlib import Path
from typing import Any

import numpy as np
from matplotlib.ticker import MaxNLocator
from tabulate import tabulate

from pvvae import distributed
from pvvae.autoencoder.long_video import through
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.evaluate.futures import repeated
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.latents.analysis import Sources, opened
from pvvae.lab.prediction.analysis import (
    EXTRAPOLATED,
    MAKERS,
    PIXELS,
    PREDICTED,
    REBUILT,
    REPEATED,
    AnalysedPrediction,
    Future,
    future_of,
    split_of,
)
from pvvae.metrics.results import Value
from pvvae.pages import film
from pvvae.pages.html_shell import Section, plot_grid, tags, wide_table, write_index
from pvvae.pages.svg import INK, scale, small_plot, stand_in, svg_of

# --- Error against horizon

WORDS = {
    PREDICTED: "predicted",
    REPEATED: "last frame repeated",
    EXTRAPOLATED: "motion kept going",
    REBUILT: "its own reconstruction",
}
"""The captions of the prediction and of each baseline."""
ErrorCurve = Sequence[float | None]


def horizon_plot(facts: Mapping[str, Mapping[str, Any]], pixels: str, *, name: str) -> str:
    """Plot error against horizon, for moving or for still pixels.

    Each VAE has a line with dots for what it predicts and a dashed one for what it rebuilds; the
    last frame repeated is dotted, its motion kept going dash-dotted, and both are of no VAE.
    """
    with small_plot(name, height=2.4) as axes:
        shown: list[float] = []
        for colour, one in enumerate(facts.values()):
            curves, first = one["curves"][pixels], one["observed"] + 1
            ink = stand_in(colour % 6)
            shown += _draw(axes, curves[PREDICTED], first, color=ink, marker="o", markersize=3)
            shown += _draw(axes, curves[REBUILT], first, color=ink, linestyle="dashed")
        some = next(iter(facts.values()))
        rivals, first = some["curves"][pixels], some["observed"] + 1
        shown += _draw(axes, rivals[REPEATED], first, color=INK, linestyle="dotted")
        shown += _draw(axes, rivals[EXTRAPOLATED], first, color=INK, linestyle="dashdot")
        axes.set_xlabel("frame", color=INK, labelpad=2)
        axes.xaxis.set_major_locator(MaxNLocator(5, integer=True))
        scale(axes, shown or [0.0], log=False)
        axes.set_ylim(bottom=0)
        return svg_of(axes.figure, name)


def _draw(axes: Any, curve: ErrorCurve, first: int, **look: Any) -> list[float]:
    """Plot a curve from frame ``first`` (counted from 1), and return the plotted values."""
    known = [(first + k, value) for k, value in enumerate(curve) if value is not None]
    axes.plot([at for at, _ in known], [value for _, value in known], linewidth=1.5, **look)
    return [value for _, value in known]


# --- Videos of predictions and baselines


@dataclass(frozen=True)
class Column:
    """Two captioned clips (T, H, W, 3), shown one above the other."""

    upper: tuple[str, Frames]
    lower: tuple[str, Frames]


@dataclass(frozen=True)
class Film:
    """A captioned video that compares one clip's predictions with the truth and the baselines."""

    title: str
    captions: Sequence[Sequence[str]]
    """Words below each row of clips, from left to right."""
    frames: Frames


def films(
    sources: Sources, clips: AnalysedClips, found: Sequence[AnalysedPrediction], *, shown: int
) -> dict[int, list[Film]]:
    """A comparison video for each shown clip, by the number of observed frames.

    Its columns are the truth, two baselines that need no VAE, and each VAE's prediction above its
    own reconstruction; bars turn amber where the encoder saw nothing.
    """
    made: dict[int, list[Film]] = {}
    for observed in dict.fromkeys(one.observed for one in found):
        futures = [future_of(clips, n, observed=observed) for n in range(min(shown, len(clips)))]
        columns = [_rivals(future, observed) for future in futures]
        for one in found:
            if one.observed != observed:
                continue
            vae = opened(sources, one.label)
            dropped, _ = split_of(vae, clips, observed, one.label)
            for future, of_clip in zip(futures, columns, strict=True):
                predicted = through(vae, future.frames, dropped=dropped, seed=clips.question.seed)
                rebuilt = through(vae, future.frames)
                of_clip.append(
                    Column((f"{one.label} predicts", predicted), (f"{one.label} rebuilds", rebuilt))
                )
        made[observed] = [
            _film(clips.title(number), future.frames, of_clip, observed=observed)
            for number, (future, of_clip) in enumerate(zip(futures, columns, strict=True))
        ]
    return made


def _rivals(future: Future, observed: int) -> list[Column]:
    truth = ("truth", future.frames)
    moved = (WORDS[EXTRAPOLATED], future.extrapolated)
    return [
        Column(truth, truth),
        Column(moved, (WORDS[REPEATED], repeated(future.frames, observed=observed))),
    ]


def _film(title: str, truth: Frames, columns: Sequence[Column], *, observed: int) -> Film:
    rows = [[column.upper for column in columns], [column.lower for column in columns]]
    pictures = [film.beside([film.enlarged(clip) for _, clip in row]) for row in rows]
    barred = [film.with_bar(picture, observed=observed) for picture in pictures]
    captions = [
        [_caption(words, clip[observed:], truth[observed:]) for words, clip in row] for row in rows
    ]
    return Film(title, captions, np.concatenate(barred, axis=1))


def _caption(words: str, later: Frames, truth: Frames) -> str:
    return words if words == "truth" else f"{words} {film.clip_psnr(later, truth):z.1f} dB"


def write_films(made: Mapping[int, Sequence[Film]], folder: Path) -> None:
    """Each film as FOLDER/OBSERVED_NN.mp4.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    if not distributed.is_main():
        return
    for observed, each in made.items():
        for number, one in enumerate(each):
            write_video(folder / f"{observed}_{number:02d}.mp4", one.frames, fps=SAMPLE_FPS)


# --- The page and the table

KINDS = dict(zip(PIXELS, ("what moves", "what stands still"), strict=True))


def write_page(
    found: Sequence[AnalysedPrediction],
    made: Mapping[int, Sequence[Film]],
    out: Path,
) -> Path:
    """Write OUT/index.html.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    protocol, clips = found[0].results.protocol, found[0].results.counts["clips"]
    lead = (
        f"{clips:,} clips of {escape(str(protocol['size']))}: the encoder sees the first frames, "
        f"the decoder makes all. Motion is {escape(str(protocol['flow']))}; a pixel moves where it "
        "shows something that moved half a pixel or more since the frame before."
    )
    sections = []
    for observed in dict.fromkeys(one.observed for one in found):
        here = [one for one in found if one.observed == observed]
        sections.append(
            Section(
                key=f"observed-{observed}",
                head=f"{observed} frames seen",
                body=_cards(made.get(observed, [])) + _plots(here, observed) + _table(here),
            )
        )
    return write_index(
        out,
        sections,
        title="prediction",
        over=", ".join(dict.fromkeys(one.label for one in found)),
        heading="What becomes of frames that were not seen",
        lead=f"<p>{lead}</p>",
    )


def text_table(found: Sequence[AnalysedPrediction]) -> str:
    """All metrics as a table for the terminal."""
    rows = [["", *(f"{one.label}, {one.observed} seen" for one in found)]]
    for name in found[0].results.metrics:
        rows.append([name, *(_plain(one.results.metrics[name], name) for one in found)])
    return tabulate(rows, tablefmt="plain", disable_numparse=True)


def _plain(value: Value, name: str) -> str:
    if value.value is None:
        return "-"
    form = ".6f" if name.endswith("_mse") else "+.1%"
    text = format(value.value, form)
    if value.interval is not None:
        text += " ({} to {})".format(*(format(end, form) for end in value.interval))
    return text


def _cards(made: Sequence[Film]) -> str:
    cards = []
    for one in made:
        rows = "".join(
            f'<div class="row">{tags("span", map(escape, x))}</div>' for x in one.captions
        )
        video = film.video(one.frames, title=one.title)
        cards.append(f'<figure class="card">{video}<figcaption>{rows}</figcaption></figure>')
    return f'<div class="grid pairs">{"".join(cards)}</div>' if cards else ""


def _plots(found: Sequence[AnalysedPrediction], observed: int) -> str:
    facts = {one.label: one.results.facts for one in found}
    figures = (
        (
            f"Squared error, {title}",
            horizon_plot(facts, pixels, name=f"horizon-{observed}-{pixels}"),
        )
        for pixels, title in KINDS.items()
    )
    return (
        f"<h3>Error over the horizon</h3>{plot_grid(figures, facts, 'halves')}"
        '<p class="caption">Dots: predicted. Dashed: the '
        "VAE’s own reconstruction of the whole clip, below which it cannot come. Dotted: the last "
        "frame seen, repeated. Dash-dotted: that frame, moved on at its own velocity.</p>"
    )


def _table(found: Sequence[AnalysedPrediction]) -> str:
    head = "".join(
        f'<th class="b{colour % 6}">{escape(one.label)}</th>' for colour, one in enumerate(found)
    )
    body = []
    for pixels, title in KINDS.items():
        body.append(
            f'<tr><th class="name" colspan="{1 + len(found)}">{title.capitalize()}</th></tr>'
        )
        for rival in MAKERS[1:]:
            cells = []
            for one in found:
                value = one.results.metrics[f"predicted_against_{rival}_{pixels}"]
                text, *rest = _plain(value, rival).replace("-", "−").split(" (", 1)
                small = f' <small class="interval">({rest[0]}</small>' if rest else ""
                cells.append(f"<td>{text}{small}</td>")
            body.append(f"<tr><th>against {WORDS[rival]}</th>{''.join(cells)}</tr>")
    return (
        f"<h3>Against the rivals</h3>{wide_table(f'<th>error of prediction</th>{head}', body)}"
        '<p class="caption">Below zero the prediction '
        "is nearer to the truth; in brackets 95% intervals over clips.</p>"
    )
