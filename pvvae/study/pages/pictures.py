"""The pictures of a study: each row's reconstructions, predictions and samples, side by side.

They come from the clips that evaluations keep in their run folders, so a study whose runs are gone
has none. Each figure is made once as players for the page, and once as stills for a paper.
"""

import textwrap
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from html import escape
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np
from matplotlib.patches import Rectangle
from numpy.lib.stride_tricks import sliding_window_view

from pvvae.config.reading import read_object
from pvvae.data.video.video import Frames
from pvvae.denoiser.samples import read_sample
from pvvae.errors import ConfigError
from pvvae.metrics.results import FILE
from pvvae.pages import film
from pvvae.report.comparison_figure import MARK, SIDE, enlarged
from pvvae.study.analysis import Analysis
from pvvae.study.cells import Condition, listed
from pvvae.study.outcomes import is_reference
from pvvae.study.pages.drawing import Plot, drawing, finished, shortened
from pvvae.study.spec.entries import references
from pvvae.study.wording import named

MOST_ROWS = 12
"""The most rows in a figure. Ours: each then has half an inch of a paper's page."""
ZOOM = 4
"""How often a crop fits into the shorter side of a frame. Ours."""
LEAST_CROP = 16
"""The smallest side of a crop, in pixels, unless that is over half a frame. Ours: one cell."""
ORIGINAL = "Original"
Runs = Mapping[str, Path]
"""A run folder for each row, by the heading of its column."""


@dataclass(frozen=True, kw_only=True)
class Shown:
    """One clip of a figure, in every row's version."""

    title: str
    original: Frames | None = None
    made: Mapping[str, Frames]
    observed: int = 0
    """The frames that were given to a prediction, and are not scored."""

    @property
    def shape(self) -> tuple[int, ...]:
        """Its frames, height and width."""
        return next(iter(self.made.values())).shape[:3]

    @property
    def frame(self) -> int:
        """The frame that is printed: the middle of the scored ones."""
        return (self.observed + self.shape[0]) // 2

    @property
    def psnr(self) -> float:
        """The mean over the rows."""
        assert self.original is not None
        truth = self.original[self.observed :]
        return fmean(film.clip_psnr(clip[self.observed :], truth) for clip in self.made.values())

    def score(self, name: str) -> str:
        """One row's PSNR in words; empty without an original."""
        if self.original is None:
            return ""
        return film.psnr_caption(self.made[name][self.observed :], self.original[self.observed :])

    @property
    def crop(self) -> film.Square:
        """The square of ``frame`` in which the rows err most, or without an original its centre."""
        _, height, width = self.shape
        side = min(max(min(height, width) // ZOOM, LEAST_CROP), (min(height, width) + 1) // 2)
        if self.original is None:
            return (height - side) // 2, (width - side) // 2, side
        stills = np.stack([clip[self.frame] for clip in self.made.values()]).astype(np.int64)
        error = ((stills - self.original[self.frame]) ** 2).sum(axis=(0, 3))
        for axis in (0, 1):
            error = sliding_window_view(error, side, axis=axis).sum(axis=-1)
        top, left = divmod(int(error.argmax()), error.shape[1])
        return top, left, side


def picture_plots(analysis: Analysis) -> list[Plot]:
    """The figures of reconstructions, predictions and samples, as far as their clips are there."""
    stage = analysis.study.reconstructing
    plots = [_compared(analysis, stage, kind) for kind in ("reconstruction", "prediction") if stage]
    return [plot for plot in (*plots, _samples(analysis)) if plot is not None]


# --- Choosing the clips


def _compared(analysis: Analysis, stage: str, kind: str) -> Plot | None:
    """A typical and a bad clip beside each row's ``kind`` of it."""
    seed, runs = _runs(analysis, stage)
    results = {name: _results(run) for name, run in runs.items()}
    if kind == "prediction":  # the note says that a decoder was not trained to predict
        errors = {n: one.get("metrics", {}).get("predicted_mse") for n, one in results.items()}
        runs = {
            name: runs[name] for name, error in errors.items() if error and not error.get("note")
        }
    kept = {name: found for name, run in runs.items() if (found := _kept(run, kind))}
    if not kept:
        return None
    first = next(iter(kept.values()))
    kept = {name: clips for name, clips in kept.items() if _has_originals(clips, first)}
    observed = max(results[n].get("prediction", {}).get("observed", 0) for n in kept)
    clips = {
        key: Shown(
            title=f"clip {int(key.name)}",
            original=original,
            made={name: own[key][1] for name, own in kept.items()},
            observed=observed * (kind == "prediction"),
        )
        for key, (original, _) in first.items()
        if all(key in own for own in kept.values())
    }
    if not clips:
        return None
    ranked = sorted(clips, key=lambda key: clips[key].psnr)
    drawn = [key for key in ranked if key.parent.name == "clips"] or ranked
    chosen = {drawn[len(drawn) // 2]: "Typical", ranked[0]: "Bad"}
    shown = [
        replace(clips[key], title=f"{word} ({clips[key].title})") for key, word in chosen.items()
    ]
    pool = "among them"
    if hard := len(ranked) - len(drawn):
        pool = f"among them and the {hard} others with the most detail and motion"
    rule = (
        f"The typical clip has the median PSNR of the first {len(drawn)} that were drawn, and the "
        f"bad one has the lowest {pool}, by the mean over the rows. The enlarged square is where "
        f"the rows err most in frame {shown[0].frame + 1} of {shown[0].shape[0]}."
    )
    what = "Reconstructions"
    if kind == "prediction":
        what = f"Predictions from the first {observed} frames"
    return _plot(f"{kind}s", shown, f"{what}, with seed {seed}. {rule}{_lacking(analysis, shown)}")


def _samples(analysis: Analysis) -> Plot | None:
    """Each row's typical and least real sample, as the evaluation of its gFVD has ranked them."""
    study = analysis.study
    scoring = next((m.stage for m in study.columns if (m.value, m.of) == ("fvd", None)), None)
    stage = scoring and next(references(study.stages[scoring].set.get("samples")), None)
    if not (scoring and stage):
        return None
    seed, runs = _runs(analysis, stage)
    scores = _runs(analysis, scoring, seed=seed)[1]
    ranks = {name: _results(run).get("ranked_samples") for name, run in scores.items()}
    is_ranked = all(ranks.get(name) for name in runs)
    shown = []
    for key, title in (
        {"median": "Typical", "last": "Bad"} if is_ranked else {"": "First"}
    ).items():
        made = {}
        for name, run in runs.items():
            with suppress(ConfigError, IndexError):
                paths = sorted(run.glob("clips/[!.]*.npy"))
                made[name] = read_sample(paths[(ranks.get(name) or {}).get(key, 0)])
        alike = {
            n: clip for n, clip in made.items() if clip.shape == next(iter(made.values())).shape
        }
        shown += [Shown(title=f"{title} sample", made=alike)] * bool(alike)
    if not shown or shown[0].made.keys() != shown[-1].made.keys():
        return None
    rule = (
        " Each row's samples are ranked by the distance of their I3D features from those of the "
        "nearest real clip. The typical one is the median, and the bad one is the last."
    )
    where = f"The enlarged square is the centre of frame {shown[0].frame + 1}."
    return _plot("samples", shown, f"Samples, with seed {seed}.{rule * is_ranked} {where}")


def _runs(analysis: Analysis, stage: str, *, seed: int | None = None) -> tuple[int, Runs]:
    """The first of the seeds at which the most rows have a run of ``stage``, and those runs."""
    by_seed: dict[int, dict[str, Path]] = {}
    rows = [
        *analysis.full_size[: max(MOST_ROWS - len(analysis.references), 1)],
        *analysis.references,
    ]
    for cell in rows:
        for outcome in (one for one in cell.sound if stage in one.runs):
            run = Path(outcome.runs[stage])
            places = Path(analysis.study.folder, *run.parts[-3:]), run  # the study may have moved
            if found := next(filter(Path.is_dir, places), None):
                by_seed.setdefault(outcome.seed, {})[_heading(cell)] = found
    if seed is None:
        seed = min(by_seed, key=lambda one: (-len(by_seed[one]), one), default=0)
    return seed, by_seed.get(seed, {})


def _heading(cell: Condition) -> str:
    return cell.name + " (reference)" * is_reference(cell.arm)


def _results(run: Path) -> dict[str, Any]:
    with suppress(ConfigError):
        return read_object(run / FILE)
    return {}


def _kept(run: Path, kind: str) -> dict[Path, tuple[Frames, Frames]]:
    """The readable clips that an evaluation has kept, with their ``kind``, by folder and number."""
    found = {}
    for path in sorted(run.glob("*clips/[0-9]*_original.npy")):
        number = path.name.partition("_")[0]
        with suppress(ConfigError):
            made = read_sample(path.with_name(f"{number}_{kind}.npy"))
            found[Path(path.parent.name, number)] = read_sample(path), made
    return found


def _has_originals(*both: Mapping[Path, tuple[Frames, Frames]]) -> bool:
    """Whether two evaluations were of the same clips."""
    one, other = both
    common = one.keys() & other.keys()
    return bool(common) and all(np.array_equal(one[key][0], other[key][0]) for key in common)


def _lacking(analysis: Analysis, shown: Sequence[Shown]) -> str:
    """A sentence that names the rows which a figure leaves out."""
    rows = (*analysis.full_size, *analysis.references)
    names = [named(cell.name) for cell in rows if _heading(cell) not in shown[0].made]
    who = listed(names) if len(names) <= 4 else f"{len(names)} rows"
    return f" The figure leaves out {who}." if names else ""


# --- Drawing them

PAGE, WIDEST = 6.8, 1.1
"""In inches: the width of a paper's page, and the greatest width of one picture."""
GAP, LINE, LETTER = 0.03, 0.125, 0.062
"""In inches: the space between pictures, the height of a line of text, and a letter's width."""


def _plot(name: str, shown: Sequence[Shown], caption: str) -> Plot:
    """Stills in a column for each row, with each crop below its frame; and their players."""
    columns = [ORIGINAL] * (shown[0].original is not None) + list(shown[0].made)
    _, rows, pixels = shown[0].shape
    side = min(WIDEST, (PAGE - 2 * LINE) / len(columns) - GAP)
    heads = [textwrap.wrap(shortened(one), int(side / LETTER)) for one in columns]
    tall, top = side * rows / pixels, LINE * max(map(len, heads)) + GAP
    band = tall + side + 2 * GAP + LINE * (1 + 0.3 * (ORIGINAL in columns))
    width, height = 1.5 * LINE + len(columns) * (side + GAP), top + len(shown) * band
    with drawing(name, x="") as axes:
        axes.figure.set(layout_engine="none", size_inches=(width, height))
        axes.set(position=(0, 0, 1, 1), xlim=(0, width), ylim=(height, 0), autoscale_on=False)
        axes.set_axis_off()
        lefts = [1.5 * LINE + number * (side + GAP) for number in range(len(columns))]
        for x, lines in zip(lefts, heads, strict=True):
            axes.text(x + side / 2, top - GAP, "\n".join(lines), ha="center", va="bottom")
        for number, one in enumerate(shown):
            y, crop = top + number * band, one.crop
            middle = y + (tall + side) / 2
            axes.text(0.7 * LINE, middle, one.title, rotation=90, ha="center", va="center")
            clips = [] if one.original is None else [(one.original, "")]
            clips += [(clip, one.score(row)) for row, clip in one.made.items()]
            for x, (clip, score) in zip(lefts, clips, strict=True):
                _draw_still(axes, clip[one.frame], crop, x=x, y=y, side=side)
                axes.text(x + side / 2, y + tall + side + 2 * GAP, score, ha="center", va="top")
        plot = finished(axes, name, title=name)
    players = "".join(_player(f"{name}{number}", one) for number, one in enumerate(shown))
    if not film.is_exact(*shown[0].shape):
        players += '<p class="caption">These videos are compressed, and the PDF is not.</p>'
    return replace(plot, players=players, caption=caption)


def _draw_still(
    axes: Any, still: Frames, crop: film.Square, *, x: float, y: float, side: float
) -> None:
    """Draw a frame of width ``side`` with its crop outlined, and below it the crop as wide."""
    top, left, size = crop
    inch = side / still.shape[1]
    below = y + inch * len(still) + GAP
    square = still[top : top + size, left : left + size]
    for picture, ends in ((still, (below - GAP, y)), (square, (below + side, below))):
        sharp = enlarged(picture, max(1, SIDE // picture.shape[1]))  # some viewers smooth pixels
        axes.imshow(sharp, extent=(x, x + side, *ends), interpolation="none", aspect="auto")
    look: dict[str, Any] = {"fill": False, "color": np.divide(MARK, 255), "linewidth": 0.7}
    axes.add_patch(Rectangle((x + left * inch, y + top * inch), size * inch, size * inch, **look))


def _player(key: str, shown: Shown) -> str:
    def screen(name: str, clip: Frames, score: str) -> film.Screen:
        head = f"{escape(name)}<small>{score or '&nbsp;'}</small>"
        return film.Screen(head=head, words=f"{shown.title}: {name}", clip=clip, group=name)

    truth = None if shown.original is None else screen(ORIGINAL, shown.original, "")
    made = [screen(name, clip, shown.score(name)) for name, clip in shown.made.items()]
    observed = shown.observed or None
    player = film.player(key, truth, made, observed=observed, stills=(), zoom=shown.crop)
    return f"<h3>{escape(shown.title)}</h3>{player}"
