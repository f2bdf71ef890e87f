"""The pages about probes and tracers, with their tables and pictures."""

from collections.abc import Sequence
from dataclasses import replace
from html import escape
from pathlib import Path

import cv2
import numpy as np
import torch
from einops import rearrange
from torch import Tensor

from pvvae.data.video.video import Frames
from pvvae.files import write_text
from pvvae.lab.clips import AnalysedClips
from pvvae.lab.flow import in_colours
from pvvae.lab.probes.tracers import (
    ALL,
    KEPT,
    MOVING,
    SCORES,
    STAYING,
    TRACED,
    TracedPoints,
)
from pvvae.lab.probes.tracking import TrackingTask
from pvvae.lab.probes.training import (
    FLOOR,
    HEADS,
    MATCHED,
    OWN,
    ProbedSource,
    ProbeQuestion,
    differences,
)
from pvvae.metrics.score_catalog import PROBES, ScoreEntry
from pvvae.pages import film
from pvvae.pages.html_shell import Section, wide_table, write_index
from pvvae.report.tables.formats import (
    html_table,
    latex_table,
    markdown_table,
    text_table,
)
from pvvae.report.tables.grid import upright
from pvvae.report.tables.scores import Score, declared, metric
from pvvae.report.tables.table import ScoredSubject, Table, make_table

# --- Pictures of predictions

DOTS = 24
"""The most points drawn on a picture. Ours: more would hide the frame."""
FASTEST = 99
"""Percentile of the true speed that has full colour: the very fastest are a few pixels. Ours."""


def answer_pictures(
    found: Sequence[ProbedSource], question: ProbeQuestion, number: int
) -> list[tuple[str, Frames]]:
    """Captioned pictures (H, W, 3) of a frame, the ground truth and each source's prediction.

    Flow is that of the middle pair of frames, in the colours of the true speed; points are those of
    the first frame, in the last one.
    """
    frames = question.test.frames(number)
    truth = question.task.truth(question.test, number, frames)
    seen = question.task.seen(frames)
    answers = [("truth", truth), *((one.label, one.answers[number]) for one in found)]
    if isinstance(question.task, TrackingTask):
        return _points(frames, truth, answers)
    if truth.shape[0] == 2:
        middle = truth.shape[1] // 2
        speed = np.hypot(*truth[:, middle].numpy())
        fastest = max(1.0, float(np.percentile(speed, FASTEST)))
        shown = [("frame", seen[middle])]
        return shown + [
            (words, in_colours(_last(answer[:, middle]), fastest=fastest))
            for words, answer in answers
        ]
    return [("last seen", seen[-1])] + [
        (words, np.rint(_last(answer[:, 0]).clip(0, 1) * 255).astype(np.uint8))
        for words, answer in answers
    ]


def _points(
    frames: Frames, truth: Tensor, answers: Sequence[tuple[str, Tensor]]
) -> list[tuple[str, Frames]]:
    """Pictures of the first frame's points that are visible in the last, and their predictions."""
    y, x = (truth[2, -1] > 0.5).nonzero(as_tuple=True)
    start = torch.stack([x, y], dim=1).float()
    places = [(words, start + answer[:2, -1, y, x].T.float()) for words, answer in answers]
    return followed(("first frame", frames[0]), frames[-1], start, places)


def followed(
    first: tuple[str, Frames],
    last: Frames,
    start: Tensor,
    answers: Sequence[tuple[str, Tensor]],
) -> list[tuple[str, Frames]]:
    """Draw the query points on the first frame, and each method's predictions on the last.

    Args:
        first: its caption, and the frame (H, W, 3).
        last: (H, W, 3).
        start: (N, 2) x and y in the first.
        answers: by caption, (N, 2) x and y in the last.
    """
    chosen = torch.linspace(0, max(len(start) - 1, 0), min(DOTS, len(start))).long()
    start = start[chosen]
    turns = in_colours((start - start.mean(dim=0)).numpy(), fastest=1.0)
    words, frame = first
    shown = [(words, _dotted(frame, start, turns))]
    for words, places in answers:
        shown.append((f"last: {words}", _dotted(last, places[chosen], turns)))
    return shown


def _dotted(frame: Frames, places: Tensor, colours: Frames) -> Frames:
    """A frame (H, W, 3), enlarged, with a dot at each place (N, 2), in pixels of the frame."""
    large = np.ascontiguousarray(film.enlarged(frame[None])[0])
    times = len(large) / len(frame)
    for place, colour in zip(places.tolist(), colours.tolist(), strict=True):
        at = [round((side + 0.5) * times) for side in place]
        cv2.circle(large, at, 5, (255, 255, 255), -1, cv2.LINE_AA)
        cv2.circle(large, at, 4, colour, -1, cv2.LINE_AA)
    return large


def _last(answer: Tensor) -> np.ndarray:
    """(C, H, W) -> (H, W, C)."""
    return rearrange(answer.float().numpy(), "c h w -> h w c")


# --- The table of probes

SOURCE = "probe"
"""The key under which a table row holds a probe's metrics."""
WORDS = {
    "zero": "no motion",
    "mean": "mean of the clips learned from",
    "dis": "OpenCV's DIS",
    "repeated": "last frame repeated",
    "staying": "points stay where they are",
    FLOOR: "its VAE's own reconstruction",
    MATCHED: "without a head, by likeness",
}
OF_EACH = (FLOOR, MATCHED)
"""Baselines that are computed separately for each source."""


def probe_table(found: Sequence[ProbedSource], *, title: str) -> Table:
    """A table with a row for each source, the best marked, and the baselines in grey."""
    names = [_split(name)[1] for name in found[0].results.metrics if _split(name)[0] == OWN]
    subjects = [
        ScoredSubject(name=f"{one.label} ({one.about})", found=_row(one, OWN), colour=place % 6)
        for place, one in enumerate(found)
    ]
    for who, words in WORDS.items():
        if who in OF_EACH:
            each = [(one, f"{words}: {one.label}") for one in found]
            subjects += [_rival(one, who, name) for one, name in each if _row(one, who)]
        elif _row(found[0], who):
            subjects.append(_rival(found[0], who, words))
    counts = found[0].results.counts
    heads = "one head each" if counts["heads"] == 1 else f"means of {counts['heads']} heads"
    remarks = (
        f"{counts['clips']} clips; heads fitted on {counts['fitted_on']} others; {heads}; "
        "95% intervals over clips.",
        *_heads_apart(found, PROBES[names[0]]),
        *_differences(found, PROBES[names[0]]),
    )
    columns = [declared(PROBES[name], SOURCE, metric(SOURCE, name)) for name in names]
    return make_table(
        columns, subjects, title=title, remarks=remarks, references="Without features"
    )


def _heads_apart(found: Sequence[ProbedSource], entry: ScoreEntry) -> list[str]:
    """A remark that lists each head's mean score; empty if there is only one head."""
    if found[0].results.counts["heads"] == 1:
        return []
    each = "; ".join(
        f"{one.label} "
        + ", ".join(format(head[0], entry.form) for head in one.results.facts[HEADS])
        for one in found
    )
    return [f"{entry.label} of each head: {each}."]


def _differences(found: Sequence[ProbedSource], entry: ScoreEntry) -> list[str]:
    """A remark that gives the paired difference between every two sources."""
    seed = found[0].results.seeds["intervals"]
    sentences = []
    for pair, (value, *_) in differences(found, seed=seed).items():
        if value.value is None or value.interval is None:
            continue
        low, high = (format(end, entry.form) for end in value.interval)
        sentences.append(f"{pair}: {format(value.value, entry.form)} [{low}, {high}]")
    return [f"{entry.label} on the same clips, {'; '.join(sentences)}."] if sentences else []


def _rival(one: ProbedSource, who: str, words: str) -> ScoredSubject:
    return ScoredSubject(name=words, found=_row(one, who), reference=True)


def _row(one: ProbedSource | TracedPoints, who: str) -> dict[str, dict[str, object]]:
    """The scores of one answer, such as a baseline's, as tables read them; empty without any."""
    own = {
        name.removeprefix(f"{who}_"): value.plain()
        for name, value in one.results.metrics.items()
        if name.startswith(f"{who}_")
    }
    return {SOURCE: {"metrics": own}} if own else {}


def _split(name: str) -> tuple[str, str]:
    """Split a metric's name into the probe or baseline, and the score."""
    who, _, score = name.partition("_")
    return who, score


# --- The page of probes

MARKDOWN, LATEX = "table.md", "table.tex"
HEADINGS = {
    "flow": "What features know of motion",
    "next-frame": "What features know of the next frame",
    "tracking": "What features know of where points go",
}
TITLES = {
    "flow": "Optical flow read off frozen features",
    "next-frame": "The next frame read off frozen features",
    "tracking": "Points followed by frozen features",
}


def write_page(
    found: Sequence[ProbedSource], question: ProbeQuestion, out: Path
) -> tuple[str, Path]:
    """Write index.html, table.md and table.tex; return the table as text and the page's path.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    name = question.task.name
    protocol = found[0].results.protocol
    pictures = [answer_pictures(found, question, n) for n in range(len(found[0].answers))]
    return _write(
        out,
        probe_table(found, title=TITLES[name]),
        "A small network of 3D convolutions and pixel shuffle learns to answer from features that "
        "stay as they are; in grey, answers that need none.",
        Section(key="answers", head="Answers", body=cards(pictures, question.test)),
        Section(key="sweep", head="Blocks and noise", body="".join(map(_sweep, found))),
        title=f"probe {name}",
        over=", ".join(one.label for one in found),
        heading=HEADINGS[name],
        lead=f"{found[0].results.counts['clips']:,} clips of {protocol['size']} that no head has "
        f"learned from: {protocol['task']}.",
    )


def _write(
    out: Path, table: Table, about: str, *sections: Section, lead: str, **titles: str
) -> tuple[str, Path]:
    """Write a table in all formats, and a page that begins with it. Return text and path."""
    grid = upright(table)
    write_text(out / MARKDOWN, markdown_table(grid))
    write_text(out / LATEX, latex_table(grid))
    first = Section(
        key="table", head="Numbers", body=html_table(grid, look=["upright"]), lead=about
    )
    page = write_index(out, [first, *sections], lead=f"<p>{escape(lead)}</p>", **titles)
    return text_table(grid), page


def cards(pictures: Sequence[Sequence[tuple[str, Frames]]], clips: AnalysedClips) -> str:
    """A row of pictures with their captions for each clip."""
    made = []
    for number, columns in enumerate(pictures):
        captions = "".join(f"<span>{escape(words)}</span>" for words, _ in columns)
        picture = _beside([frame for _, frame in columns])
        made.append(
            f'<figure class="card"><img src="{film.picture_uri(picture)}" '
            f'width="{picture.shape[1]}" height="{picture.shape[0]}" '
            f'alt="{escape(clips.title(number))}">'
            f'<figcaption class="row">{captions}</figcaption></figure>'
        )
    return f'<div class="grid pairs">{"".join(made)}</div>' if made else ""


def _beside(frames: Sequence[Frames]) -> Frames:
    clips = [film.enlarged(np.ascontiguousarray(one[None])) for one in frames]
    row: Frames = film.beside(clips)[0]
    return row


def _sweep(one: ProbedSource) -> str:
    """A table of validation errors by block and noise level, darker where they are smaller."""
    cells = one.results.facts.get("sweep")
    if not cells:
        return ""
    errors = {(cell["block"], cell["time"]): cell["error"] for cell in cells}
    low, high = min(errors.values()), max(errors.values())
    blocks, times = (sorted({key[place] for key in errors}) for place in (0, 1))
    head = "".join(f"<th>noise {time:g}</th>" for time in times)
    rows = "".join(
        f"<tr><th>block {block}</th>"
        + "".join(_cell(errors[block, time], low=low, high=high) for time in times)
        + "</tr>"
        for block in blocks
    )
    return (
        f"<h3>{escape(one.label)}</h3>"
        f"{wide_table(f'<th></th>{head}', [rows], look='measured upright')}"
        '<p class="caption">Error of the first head on clips that choose and fit no head; the '
        "smallest stands in the table above.</p>"
    )


def _cell(error: float, *, low: float, high: float) -> str:
    share = round(45 * (high - error) / (high - low)) if high > low else 0
    ground = f"background: color-mix(in srgb, var(--b0) {share}%, var(--card))"
    best = ' class="best"' if error == low else ""
    return f'<td{best} style="{ground}"><span>{error:.4g}</span></td>'


# --- The page of tracers

TRACER_RIVALS = {STAYING: "points stay where they are", KEPT: "points keep their true velocity"}
TRACER_TITLE = "Points followed by the predictive decoder alone"


def write_tracer_page(
    found: Sequence[TracedPoints], clips: AnalysedClips, out: Path
) -> tuple[str, Path]:
    """Write index.html, table.md and table.tex; return the table as text and the page's path.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    protocol = found[0].results.protocol
    return _write(
        out,
        tracer_table(found),
        "A spot is laid on a point of the last frame that the encoder sees; the point is where the "
        "decoder’s future then differs. In grey, answers that need no VAE.",
        Section(key="answers", head="Answers", body=cards(_pictures(found, clips), clips)),
        title="probe tracers",
        over=", ".join(one.label for one in found),
        heading="Where a predictive decoder takes things",
        lead=f"{len(clips):,} clips of {protocol['size']}: {protocol['task']}.",
    )


def tracer_table(found: Sequence[TracedPoints]) -> Table:
    """A table with a row for each VAE, the best marked, and the baselines in grey."""
    subjects = [
        ScoredSubject(name=one.label, found=_row(one, TRACED), colour=place % 6)
        for place, one in enumerate(found)
    ]
    alike = len({one.results.protocol["observed"] for one in found}) == 1
    for who, words in TRACER_RIVALS.items():
        for one in found[:1] if alike else found:
            name = words if alike else f"{words}, as {one.label} sees them"
            subjects.append(ScoredSubject(name=name, found=_row(one, who), reference=True))
    counts = found[0].results.counts
    seen = ", ".join(dict.fromkeys(str(one.results.protocol["observed"]) for one in found))
    remark = (
        f"{counts['clips']} clips, {counts['points']:,} points, {seen} frames seen; "
        "95% intervals over clips."
    )
    columns = [_tracer_column(score, which) for which in (ALL, MOVING) for score in SCORES]
    return make_table(
        columns, subjects, title=TRACER_TITLE, remarks=[remark], references="Without a network"
    )


def _tracer_column(score: str, which: str) -> Score:
    name = f"{score}_{which}"
    one = declared(PROBES[score], SOURCE, metric(SOURCE, name))
    return replace(one, title=f"{one.title}, moving") if which == MOVING else one


def _pictures(
    found: Sequence[TracedPoints], clips: AnalysedClips
) -> list[list[tuple[str, Frames]]]:
    """Draw each shown clip's query points, and their true and predicted final positions."""
    made = []
    for number, (points, _) in enumerate(found[0].shown):
        frames, observed = clips.frames(number), found[0].results.protocol["observed"]
        there = points.visible[:, -1]
        answers = [("truth", points.tracks[there, -1])]
        answers += [
            (one.label, places[there, -1])
            for one in found
            if one.results.protocol["observed"] == observed
            for places in [one.shown[number][1]]
        ]
        start = torch.from_numpy(points.tracks[there, observed - 1]).float()
        said = [(words, torch.from_numpy(places).float()) for words, places in answers]
        made.append(followed(("last seen", frames[observed - 1]), frames[-1], start, said))
    return made
