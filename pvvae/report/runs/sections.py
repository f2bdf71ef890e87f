"""The report's sections of clips and curves; each is empty where there are none."""

import re
from collections.abc import Iterable, Sequence
from html import escape
from pathlib import Path

import numpy as np
from jinja2 import Template

from pvvae.config.reading import read_object
from pvvae.data.video.video import Frames
from pvvae.pages import film
from pvvae.pages.film import NARROWEST, Screen, player
from pvvae.report.runs import curves
from pvvae.report.runs.run_records import RunGroup
from pvvae.report.runs.summary import name
from pvvae.run.declarations import stage_order
from pvvae.run.interface import VAES
from pvvae.vae import TEACHER_COMPARISON

# --- Before and after training

SHOWN = 2
"""Clips of each VAE; the section of reconstructions has more."""


def before_and_after(groups: Sequence[RunGroup]) -> str:
    """One card for each clip and VAE; empty for runs that kept no baseline."""
    cards = []
    for number, group in enumerate(groups):
        runs = [run.folder for output in VAES[1:] if (run := group.holding(output)) and run.steps]
        for index in range(SHOWN if runs else 0):
            cards.append(_card(f"b{number}-{index}", group, index, first=runs[0], last=runs[-1]))
    return "".join(cards)


def _card(key: str, group: RunGroup, index: int, *, first: Path, last: Path) -> str:
    def path(run: Path, kind: str) -> Path:
        return run / "clips" / f"{index:06d}_{kind}.npy"

    inputs = path(first, "original"), path(last, "original")
    if not all(file.exists() for file in inputs):
        return ""
    earlier, truth = (np.load(file) for file in inputs)
    files = {
        "PCA": path(last, "baseline"),
        "before": path(first if np.array_equal(earlier, truth) else last, "start"),
        "after": path(last, "reconstruction"),
    }
    if not all(file.exists() for file in files.values()):
        return ""
    clips = {label: np.load(file) for label, file in files.items()}
    made = [(label, f", {group.name}: {label}", group.name, clip) for label, clip in clips.items()]
    return (
        f'<figure class="card wide">{_beside_input(key, index, truth, made)}'
        f"<figcaption>{name(group)}, clip {index + 1}</figcaption></figure>"
    )


def _beside_input(
    key: str, index: int, truth: Frames, made: Iterable[tuple[str, str, str, Frames]]
) -> str:
    """A player of a clip beside its reconstructions, each with its head, description and group."""
    screens = [
        Screen(
            head=f"{head} <small>{film.psnr_caption(clip, truth)}</small>",
            words=f"Clip {index + 1}{words}",
            clip=clip,
            group=group,
        )
        for head, words, group, clip in made
    ]
    original = Screen(head="input", words=f"Clip {index + 1}", clip=truth)
    return player(key, original, screens, observed=None, stills=())


# --- Teacher and student

DECODERS = ("teacher", "student")
DISTILLATION_CARD = """<div data-run="{{ group }}"><h3>{{ run }} <small>step {{ found.step }},
{{ found.clips }} clips, fp32 on {{ found.device }}</small></h3>
<div class="scroll"><table><thead><tr><th>Decoder</th><th>PSNR (dB)</th>
<th>LPIPS ({{ found.lpips_net }})</th><th>ms per clip</th><th>Speed</th></tr></thead><tbody>
{% for name in decoders %}{% set row = found[name] %}<tr><th>{{ name }}</th>
<td>{{ "%.2f" % row.psnr }}</td><td>{{ "%.3f" % row.lpips }}</td>
<td>{{ "%.1f" % (1000 * row.seconds) }}</td>
<td>{{ "%.1f" % (found.teacher.seconds / row.seconds) }}&times;</td></tr>{% endfor %}
</tbody></table></div>
{% for clips in players if clips %}<figure class="card wide">{{ clips | safe }}
<figcaption>Clip {{ loop.index }}</figcaption></figure>{% endfor %}</div>"""


def teacher_and_student(groups: Sequence[RunGroup]) -> str:
    """A table and clips for each finished distillation; empty if there is none."""
    runs = [(group.name, record.folder) for group in groups for record in group.records]
    return "".join(
        Template(DISTILLATION_CARD, autoescape=True).render(
            group=group,
            run=run.name,
            found=read_object(run / TEACHER_COMPARISON),
            decoders=DECODERS,
            players=[_player(f"t{number}-{i}", run, i, group=group) for i in range(SHOWN)],
        )
        for number, (group, run) in enumerate(runs)
        if (run / TEACHER_COMPARISON).is_file()
    )


def _player(key: str, run: Path, index: int, *, group: str) -> str:
    files = [run / "clips" / f"{index:06d}_{kind}.npy" for kind in ("original", *DECODERS)]
    if not all(file.is_file() for file in files):
        return ""
    truth, *clips = (np.load(file) for file in files)
    named = zip(DECODERS, clips, strict=True)
    made = [(name, f", decoded by the {name}", group, clip) for name, clip in named]
    return _beside_input(key, index, truth, made)


# --- Predictions, reconstructions and curves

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
            head=f"{name(group)} <small>{film.psnr_caption(clip[observed:], truth[observed:])} "
            f"after frame {observed}</small>",
            words=f"Clip {index + 1} as {group.name} predicts it",
            clip=clip,
            group=group.name,
        )
        for group, clip in shown
    ]
    input = Screen(
        head=f"real clip <small>{film.psnr_caption(repeated, truth[observed:])} if frame "
        f"{observed} is repeated</small>",
        words=f"Clip {index + 1}",
        clip=truth,
    )
    chosen = film.strip_frames(frames, observed=observed)
    clips = player(key, input, made, observed=observed, stills=chosen)
    return (
        f'<figure class="card wide">{clips}<figcaption>Clip {index + 1}: the encoder saw frames '
        f"1–{observed} of {frames}.</figcaption></figure>"
    )


def reconstructions(groups: Sequence[RunGroup]) -> str:
    """HTML cards that show each input clip beside every group's reconstruction."""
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
    made = [(name(g), f" as {g.name} reconstructs it", g.name, clip) for g, clip in shown]
    return (
        f'<figure class="card">{_beside_input(key, index, truth, made)}'
        f"<figcaption>Clip {index + 1}</figcaption></figure>"
    )


def plots(groups: Sequence[RunGroup]) -> str:
    """Curves of the evaluation, then of every training stage, all groups overlaid."""
    legend = "".join(f"<span>{name(group)}</span>" for group in groups)
    parts = [_plot_row("Evaluation", curves.evaluation_plots(groups), legend)]
    stages = {r.stage for g in groups for r in g.records if r.log.training}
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
    """The groups' outputs for clip ``index``, with one row for each distinct input clip."""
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
