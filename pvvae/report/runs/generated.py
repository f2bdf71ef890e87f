"""The report's sections of generated video: samples from noise, and continued clips."""

from collections.abc import Sequence
from html import escape
from pathlib import Path

import cv2
import numpy as np

from pvvae.config.reading import read_json
from pvvae.data.video.video import Frames
from pvvae.evaluate.nearest_clips import (
    Nearest,
    copies_sentence,
    nearest_path,
    read_nearest,
)
from pvvae.pages import film
from pvvae.pages.film import alone
from pvvae.report.runs.run_records import RunGroup, RunRecord
from pvvae.report.runs.summary import name
from pvvae.report.tables.scores import at
from pvvae.toy.shapes import BOX
from pvvae.toy.tracking import ball_scores, track_ball

MOST_SAMPLES = 48
"""The number of samples that all runs share on a page. Ours: nobody looks at more one by one."""
MOST_PAIRS = 12
"""The most samples of a run shown beside a training clip; they fill rows of 2, 3 or 4 evenly."""
MOST_PATHS = 10
"""Samples of one run whose paths are drawn: two rows of the page."""

LONGEST_PROMPT = 600
"""Characters under a sample. Ours: about the 120 tokens that are encoded."""

Samples = tuple[RunGroup, RunRecord, list[Path]]
"""A run of stage generate, with its clips."""


def samples(groups: Sequence[RunGroup]) -> tuple[str, str]:
    """The samples that open the page, and those of all other runs."""
    runs = [
        (group, record, paths)
        for group in groups
        for record in group.records
        if record.output == "samples" and not record.damage
        if (paths := sorted((record.folder / "clips").glob("[!.]*.npy")))
    ]
    runs.sort(key=lambda run: not read_nearest(_searcher(*run[:2])))  # stable
    most = max(min(16, MOST_SAMPLES // max(len(runs), 1)), 1)
    parts = [_samples(f"s{i}", run, most=most) for i, run in enumerate(runs)]
    return "".join(parts[:1]), "".join(parts[1:])


def _samples(key: str, run: Samples, *, most: int) -> str:
    group, record, paths = run
    searcher = _searcher(group, record)
    labels, nearest = _labels(record.folder), read_nearest(searcher)
    if record.status != "finished":  # with a lost file, samples and neighbours no longer pair up
        nearest = []
    cells = []
    for i, path in enumerate(paths[: min(most, len(nearest), MOST_PAIRS) or most]):
        clip, caption = np.load(path), escape(labels.get(path.stem, ""))
        words = f"Sample {path.stem}"
        if nearest:
            clip = film.beside([clip, np.load(nearest_path(searcher, i))])
            words, caption = f"{words} and its nearest training clip", _pair(caption, nearest[i])
        screen = alone(f"{key}-{path.stem}", clip, words=words)
        cells.append(f"<figure>{screen}<figcaption>{caption or '&nbsp;'}</figcaption></figure>")
    sampler = record.config.get("sampler") or {}
    facts = f"{len(paths)} samples, {sampler['steps']} sampler steps" if "steps" in sampler else ""
    balls = _generates_balls(group)
    memorised = f'<p class="under">{copies_sentence(nearest, balls=balls)}</p>' if nearest else ""
    return (
        f'<div data-run="{escape(group.name)}"><h3>{name(group)} <small>{escape(facts)}</small>'
        f'</h3>{memorised}<div class="grid samples{" twos" if nearest else ""}">{"".join(cells)}'
        "</div></div>"
    )


def _searcher(group: RunGroup, record: RunRecord) -> Path:
    """The run that looked for the nearest training clips of these samples: it or its evaluation."""
    evaluations = (
        other.folder
        for other in group.records
        if other.status == "finished" and other.results
        if other.config.get("samples") == record.config.get("run")
    )
    return next(filter(read_nearest, (record.folder, *evaluations)), record.folder)


def _pair(label: str, nearest: Nearest) -> str:
    return _captions(
        f"generated{f': {label}' if label else ''}",
        f"nearest training clip, {nearest.psnr:.0f}&nbsp;dB",
    )


def _captions(left: str, right: str) -> str:
    return f"<span>{left}</span><span>{right}</span>"


def _labels(run: Path) -> dict[str, str]:
    """Prompts or class names by the clip's file name; empty while the samples are unfinished."""
    path = run / "prompts.json" if (run / "prompts.json").exists() else run / "labels.json"
    names = read_json(path) if path.exists() else []
    texts = (text[:LONGEST_PROMPT] + "…" * (len(text) > LONGEST_PROMPT) for text in map(str, names))
    return {f"{i:06d}": text for i, text in enumerate(texts)}


def ball_paths(groups: Sequence[RunGroup]) -> str:
    """HTML of bouncing ball samples, with the tracked and the nearest physically valid path."""
    parts: list[str] = []
    for group in groups:
        record = group.holding("samples")
        if record is None or record.damage or not _generates_balls(group):
            continue
        cells = []
        for path in sorted((record.folder / "clips").glob("[!.]*.npy"))[:MOST_PATHS]:
            clip = np.load(path)
            if len(clip) > 1 and clip.shape[1] == clip.shape[2]:
                cells.append(_path_figure(f"p{len(parts)}-{path.stem}", clip))
        parts.append(
            f'<div data-run="{escape(group.name)}"><h3>{name(group)}</h3>'
            f'<div class="grid samples">{"".join(cells)}</div></div>'
        )
    return "".join(parts)


def _generates_balls(group: RunGroup) -> bool:
    return any("path_error" in line for record in group.records for line in record.metrics)


def _path_figure(key: str, clip: Frames) -> str:
    track, frames = track_ball(clip), np.ascontiguousarray(film.enlarged(clip))
    for path, colour in ((track.nearest_path()[0], film.PREDICTED), (track.centres, (255,) * 3)):
        points = (np.stack([path.real, path.imag], axis=1) * frames.shape[1] / BOX).astype(np.int32)
        for frame in frames:
            cv2.polylines(frame, [points], False, colour, 1, cv2.LINE_AA)
    error = ball_scores(clip)["path_error"]
    caption = f"path error {error:.2f} px" if track.shows_ball else "no single round ball"
    screen = alone(key, frames, words=f"A sample with its paths: {caption}")
    return f"<figure>{screen}<figcaption>{caption}</figcaption></figure>"


def continuations(groups: Sequence[RunGroup]) -> str:
    """Held-out clips as each denoiser continues them, beside the real ones."""
    parts: list[str] = []
    for group in groups:
        for record in group.records:
            files = [record.folder / "clips" / f"{kind}.npy" for kind in ("generated", "real")]
            if record.output != "continuation_scores" or not record.results:
                continue
            if not all(file.exists() for file in files):
                continue
            seen = int(record.results["protocol"]["observed"])
            cells = []
            for i, pair in enumerate(zip(*map(np.load, files), strict=True)):
                clip = film.with_bar(film.beside(pair), observed=seen)
                screen = alone(
                    f"c{len(parts)}-{i}", clip, words=f"Clip {i + 1}, continued and real"
                )
                caption = _captions("generated", "real")
                cells.append(f"<figure>{screen}<figcaption>{caption}</figcaption></figure>")
            parts.append(
                f'<div data-run="{escape(group.name)}"><h3>{name(group)} <small>'
                f"{escape(record.folder.name)}{_motion(record)}</small></h3>"
                f'<div class="grid samples twos">{"".join(cells)}</div></div>'
            )
    return "".join(parts)


def _motion(record: RunRecord) -> str:
    found = {"run": record.results}
    is_tracked = at("run", "metrics", "displacement_explained", "value")(found) is not None
    what = "displacement" if is_tracked else "motion"
    ours, start, best = (
        at("run", "metrics", f"{prefix}{what}_explained", "value")(found)
        for prefix in ("", "untrained_", "reconstruction_")
    )
    if ours is None or best is None:
        return ""
    before = "" if start is None else f"{start:z.2f} at step 0, "
    return (
        f": the {what} explained is {ours:z.2f}, compared with {before}0 for a frozen frame and "
        f"{best:z.2f} for the reconstructions"
    )
