"""The report's sections of clips and curves; each is empty where there are none."""

import re
from collections.abc import Sequence
from html import escape

import numpy as np

from pvvae.data.video.video import Frames
from pvvae.report.runs import curves, film, generated
from pvvae.report.runs.player import NARROWEST, Screen, player
from pvvae.report.runs.run_records import RunGroup
from pvvae.report.runs.summary import name
from pvvae.run.declarations import stage_order

RunSamples = tuple[RunGroup, Frames]
"""A clip (T, H, W, 3) and the group whose VAE made it."""


def predictions(groups: Sequence[RunGroup]) -> str:
    """Predicted futures beside the truth: clips that play in step, and stills of them."""
    by_observed: dict[int, list[RunGroup]] = {}
    for group in groups:
        if group.observed is not None and group.clips is not None:
            by_observed.setdefault(group.observed, []).append(group)
    rows = [
        (index, observed, *row)
        for observed, members in by_observed.items()
        for index in _shown(members, "prediction")
        for row in _by_truth(members, index, "prediction")
    ]
    return "".join(_prediction_card(f"p{i}", *row) for i, row in enumerate(rows))


def _prediction_card(
    key: str, index: int, observed: int, truth: Frames, shown: Sequence[RunSamples]
) -> str:
    frames = len(truth)
    repeated = np.repeat(truth[observed - 1 : observed], frames - observed, axis=0)
    made = [
        Screen(
            head=f"{name(group)} <small>{_psnr(clip[observed:], truth[observed:])} beyond frame "
            f"{observed}</small>",
            words=f"Clip {index + 1} as {group.name} continues it",
            clip=clip,
            group=group.name,
        )
        for group, clip in shown
    ]
    input = Screen(
        head=f"what happened <small>{_psnr(repeated, truth[observed:])} if frame {observed} is "
        "repeated</small>",
        words=f"Clip {index + 1}",
        clip=truth,
    )
    chosen = film.strip_frames(frames, observed=observed)
    clips = player(key, input, made, observed=observed, stills=chosen)
    return (
        f'<figure class="card wide">{clips}<figcaption>Clip {index + 1}: the encoder saw frames '
        f"1–{observed} of {frames}.</figcaption></figure>"
    )


def _psnr(clip: Frames, truth: Frames) -> str:
    return film.psnr_caption(clip, truth)


def reconstructions(groups: Sequence[RunGroup]) -> str:
    """Inputs beside what each group rebuilds of them."""
    rows = [
        (index, *row)
        for index in _shown(groups, "reconstruction")
        for row in _by_truth(groups, index, "reconstruction")
    ]
    cards = [_reconstruction_card(f"r{i}", *row) for i, row in enumerate(rows)]
    if not cards:
        return ""
    widths = [(1 + len(shown)) * max(truth.shape[2], NARROWEST) for _, truth, shown in rows]
    return f'<div class="grid pairs" style="--least:{max(widths)}px">{"".join(cards)}</div>'


def _reconstruction_card(key: str, index: int, truth: Frames, shown: Sequence[RunSamples]) -> str:
    made = [
        Screen(
            head=f"{name(group)} <small>{_psnr(clip, truth)}</small>",
            words=f"Clip {index + 1} as {group.name} rebuilds it",
            clip=clip,
            group=group.name,
        )
        for group, clip in shown
    ]
    input = Screen(head="input", words=f"Clip {index + 1}", clip=truth)
    return (
        f'<figure class="card">{player(key, input, made, observed=None, stills=())}'
        f"<figcaption>Clip {index + 1}</figcaption></figure>"
    )


def samples(groups: Sequence[RunGroup]) -> str:
    """The generated clips of all runs."""
    return "".join(generated.samples(groups))


def plots(groups: Sequence[RunGroup]) -> str:
    """Curves of the evaluation, then of every training stage, all groups overlaid."""
    legend = "".join(f"<span>{name(group)}</span>" for group in groups)
    parts = [_plot_row("Evaluation", curves.evaluation_plots(groups), legend)]
    stages = {
        r.stage for g in groups for r in g.records if any(x["kind"] == "train" for x in r.metrics)
    }
    for stage in sorted(stages, key=stage_order):
        note = f"{legend}<span>line: training</span>"
        note += "" if all(group.memorises for group in groups) else "<span>dot: held out</span>"
        drawn, timed = curves.stage_plots(groups, stage), curves.cost_plots(groups, stage)
        parts.append(_plot_row(stage, drawn, note, timed=timed))
    return "".join(parts)


def _plot_row(
    title: str,
    drawn: Sequence[tuple[str, str]],
    legend: str,
    *,
    timed: Sequence[tuple[str, str]] = (),
) -> str:
    """A row of plots; those that are ``timed`` depend on the clock."""
    if not drawn:
        return ""
    figures = "".join(
        f"<figure class='{kind}'><figcaption>{escape(title)}</figcaption>"
        f"{_named(svg, title)}</figure>"
        for kind, some in (("plot", drawn), ("plot time", timed))
        for title, svg in some
    )
    return (
        f'<h3>{escape(title)} <small class="legend">{legend}</small></h3>'
        f'<div class="grid plots">{figures}</div>'
    )


def _named(svg: str, title: str) -> str:
    """A plot that screen readers call by its title."""
    return re.sub(r'aria-label="[^"]*"', lambda _: f'aria-label="{escape(title)}"', svg, count=1)


def _shown(groups: Sequence[RunGroup], kind: str) -> list[int]:
    """Numbers of the clips that any group has of this kind."""
    names = [p.stem for g in groups if g.clips for p in g.clips.glob(f"[!.]*_{kind}.npy")]
    return sorted({int(stem.split("_")[0]) for stem in names})


def _by_truth(
    groups: Sequence[RunGroup], index: int, kind: str
) -> list[tuple[Frames, list[RunSamples]]]:
    """What the groups made of clip ``index``; those that saw another clip stand by themselves."""
    rows: list[tuple[Frames, list[RunSamples]]] = []
    for group in groups:
        truth, made = _clip(group, index, "original"), _clip(group, index, kind)
        if truth is None or made is None:
            continue
        same = next((row for row in rows if np.array_equal(row[0], truth)), None)
        if same is None:
            rows.append((truth, [(group, made)]))
        else:
            same[1].append((group, made))
    return rows


def _clip(group: RunGroup, index: int, kind: str) -> Frames | None:
    path = group.clips / f"{index:06d}_{kind}.npy" if group.clips else None
    if path is None or not path.exists():
        return None
    clip: Frames = np.load(path)
    return clip
