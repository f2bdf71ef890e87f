"""The demo page's scores: PSNR, and prediction error against baselines."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from html import escape
from statistics import fmean

from matplotlib.ticker import MaxNLocator

from pvvae.autoencoder.long_video import through
from pvvae.data.video.video import Frames
from pvvae.evaluate.futures import (
    EXTRAPOLATED,
    REPEATED,
    Horizon,
    against,
    predicted,
    repeated,
)
from pvvae.lab.demo.clips import OBSERVED
from pvvae.lab.demo.networks import Actor, Group
from pvvae.lab.scenes.held_out import Clip, horizon
from pvvae.metrics.score_catalog import SCORES
from pvvae.model import PredictiveVAE
from pvvae.pages.film import clip_psnr
from pvvae.pages.html_shell import plot_grid, tags, wide_table
from pvvae.pages.svg import INK, scale, small_plot, stand_in, svg_of

PSNR = SCORES["psnr"]
MOVES, STILL, REAL = "what moves", "what stands still", "real video, every pixel"


@dataclass(frozen=True)
class Verdicts:
    """The scores of all VAEs and baselines on the page."""

    horizons: Mapping[str, Mapping[str, Horizon]]
    """Errors by kind of pixel, then by predictor. Only scenes have the true-velocity baseline."""
    psnr: Mapping[str, tuple[float, float]]
    """dB on scenes and on real clips, by label."""
    scenes: int
    real: int
    references: Mapping[str, tuple[float, float]] = field(default_factory=dict)
    """The same PSNRs of the baselines, by label."""


def judge(
    scenes: Sequence[Clip],
    real: Sequence[Clip],
    actors: Mapping[str, Actor],
    *,
    references: Mapping[str, PredictiveVAE] | None = None,
) -> Verdicts:
    """Measure each actor's reconstruction and prediction, on scenes and on real clips."""
    vaes = {label: actor.predicts for label, actor in actors.items()}
    made: dict[str, dict[str, list[Frames]]] = {}
    for where, clips in (("scenes", scenes), ("real", real)):
        made[where] = {
            label: [predicted(vae, clip.frames, observed=OBSERVED) for clip in clips]
            for label, vae in vaes.items()
        }
        made[where][REPEATED] = [repeated(clip.frames, observed=OBSERVED) for clip in clips]
    made["scenes"][EXTRAPOLATED] = [clip.extrapolated for clip in scenes]
    kinds: dict[str, tuple[Sequence[Clip], str, bool | None]] = {
        MOVES: (scenes, "scenes", True),
        STILL: (scenes, "scenes", False),
        REAL: (real, "real", None),
    }
    return Verdicts(
        horizons={
            kind: {
                label: horizon(clips, frames, moves=moves, observed=OBSERVED)
                for label, frames in made[where].items()
            }
            for kind, (clips, where, moves) in kinds.items()
        },
        psnr={label: (_psnr(actor, scenes), _psnr(actor, real)) for label, actor in actors.items()},
        scenes=len(scenes),
        real=len(real),
        references={
            label: (_psnr(Actor(vae, vae), scenes), _psnr(Actor(vae, vae), real))
            for label, vae in (references or {}).items()
        },
    )


def _psnr(actor: Actor, clips: Sequence[Clip]) -> float:
    return fmean(clip_psnr(through(actor.rebuilds, c.frames), c.frames) for c in clips)


def tiles(found: Verdicts, groups: Mapping[str, Group]) -> str:
    """HTML cards with each shown VAE's headline scores: PSNR and prediction error."""
    boxes = []
    shown = {label for group in groups.values() for label in group}
    for colour, label in enumerate(found.psnr):
        if label not in shown:
            continue
        of_scenes, of_real = found.psnr[label]
        moving = found.horizons[MOVES]
        ours, _ = against(moving[label], moving[REPEATED])
        boxes.append(
            f'<div class="headline c{colour % 6}"><h3>{escape(label)}</h3>'
            + _tile(f"{of_real:.1f}", PSNR.unit, f"{PSNR.label}, real video{_beside(found, 1)}")
            + _tile(f"{of_scenes:.1f}", PSNR.unit, f"{PSNR.label}, scenes{_beside(found, 0)}")
            + _tile(
                _percent(ours),
                "",
                "prediction error on moving pixels of synthetic scenes, against the last frame",
            )
            + "</div>"
        )
    return f'<div class="grid headlines">{"".join(boxes)}</div>'


def _beside(found: Verdicts, place: int) -> str:
    """The references' PSNR, on scenes (0) or on real video (1)."""
    return "".join(f"; {escape(name)} {dB[place]:.1f}" for name, dB in found.references.items())


def _tile(value: str, unit: str, words: str) -> str:
    mark = f"<i>{unit}</i>" if unit else ""
    return f'<div class="tile"><b>{value}{mark}</b><span>{words}</span></div>'


def table(found: Verdicts) -> str:
    """A table of each predictor's error relative to repeating the last frame, with intervals."""
    rows = (
        f"<tr><th>{escape(label)}</th>"
        f"{tags('td', (_cell(of, label) for of in found.horizons.values()))}</tr>"
        for label in found.horizons[MOVES]
        if label != REPEATED
    )
    head = tags("th", ["error against repeating the last frame", *found.horizons])
    return wide_table(head, rows) + (
        f'<p class="caption">Below zero is better than repeating; in brackets 95% intervals over '
        f"{found.scenes} scenes, {found.real} real clips of one video. What moves in real video is "
        "not known, so every pixel counts there.</p>"
    )


def _cell(horizons: Mapping[str, Horizon], label: str) -> str:
    if label not in horizons:
        return "–"
    return in_words(*against(horizons[label], horizons[REPEATED]))


def in_words(value: float, interval: tuple[float, float] | None) -> str:
    """A share as percent, with its interval."""
    text = _percent(value)
    if interval is not None:
        ends = f"({_percent(interval[0])} to {_percent(interval[1])})"
        text += f' <small class="interval">{ends}</small>'
    return text


def _percent(share: float) -> str:
    return f"{share:+.0%}".replace("-", "−")


def plots(found: Verdicts) -> str:
    """Curves of error over the horizon, on what moves and on what stands still."""
    figures = []
    for kind, horizons in found.horizons.items():
        curves = {label: of.by_frame for label, of in horizons.items()}
        name = f"horizon-{kind.replace(',', '').replace(' ', '-')}"
        plot = horizon_plot(curves, name=name, first=OBSERVED + 1)
        figures.append((f"Squared error, {kind}", plot))
    return plot_grid(figures, found.horizons[MOVES]) + (
        f'<p class="caption">Means over pixels on [0, 1]; the encoder saw frames 1–{OBSERVED}. '
        f"“{EXTRAPOLATED.capitalize()}” is told the true motion of every pixel in the last frame "
        "seen, which whatever has to estimate it does not know.</p>"
    )


def horizon_plot(curves: Mapping[str, Sequence[float]], *, name: str, first: int) -> str:
    """An SVG plot of per-frame errors that starts at frame ``first``, counted from 1."""
    with small_plot(name) as axes:
        for colour, values in enumerate(curves.values()):
            frames = range(first, first + len(values))
            axes.plot(
                frames, values, color=stand_in(colour), linewidth=1.6, marker="o", markersize=3
            )
        axes.set_xlabel("frame", color=INK, labelpad=2)
        axes.xaxis.set_major_locator(MaxNLocator(5, integer=True))
        scale(axes, [value for values in curves.values() for value in values], log=False)
        axes.set_ylim(bottom=0)
        return svg_of(axes.figure, name)
