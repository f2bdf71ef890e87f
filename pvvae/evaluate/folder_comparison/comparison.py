"""Running or resuming a comparison of two folders of clips, and computing its final scores."""

import json
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any

import torch

from pvvae import seeding
from pvvae.artefacts.summary import KEY, summarise_rows
from pvvae.artefacts.temporal import psnr_flicker
from pvvae.artefacts.watcher import CELL
from pvvae.data.prepare.sources import Source
from pvvae.data.video.images import frames_in_folder
from pvvae.data.video.pixels import set_digest
from pvvae.evaluate.clip_set import RESIZE
from pvvae.evaluate.folder_comparison.clips import (
    C3D_LOGITS,
    CONSTANT,
    DIGEST,
    GENERATED,
    REAL,
    ClipMeasurer,
    ClipPair,
    ClipSet,
    ClipSets,
    c3d_of,
    features,
    open_sets,
    videos_of,
)
from pvvae.evaluate.folder_comparison.settings import (
    OF_FRAMES,
    OF_SETS,
    ComparisonSettings,
)
from pvvae.metrics.fvd import kernel_distance
from pvvae.metrics.inception_score import C3D, I3D_K400, InceptionScore
from pvvae.metrics.intervals import jackknife_interval, mean_interval
from pvvae.metrics.per_frame import GROUP, PerFrame
from pvvae.metrics.pixel_errors import psnr_protocol, without_trivial
from pvvae.metrics.results import FRAME_PROTOCOL, Results, Value
from pvvae.metrics.score_catalog import SCORES
from pvvae.metrics.weight_catalog import LPIPS_ALEX
from pvvae.metrics.weight_loading import weights_digest
from pvvae.run.items import ItemResults, ItemRow
from pvvae.run.progress import progress

# --- The summary of each folder


@dataclass(frozen=True, kw_only=True)
class FolderReading:
    """A summary of the clips that were read from one folder."""

    folder: str
    kind: str
    lossless: bool
    num: int
    sha256: str
    """Digest of all clips' pixels, which does not depend on their order."""
    constant: int
    """Clips whose pixels are all equal."""
    letter: str
    """The folder's name in the command's output: A or B."""

    @property
    def note(self) -> str | None:
        """A warning for every score, if some clips are of a single colour."""
        if not self.constant:
            return None
        return f"{self.constant} of {self.num} clips of {self.letter} are of one colour"

    def plain(self) -> dict[str, Any]:
        """This summary as an entry of results.json."""
        return {
            "folder": self.folder,
            "kind": self.kind,
            "sha256": self.sha256,
            "constant": self.constant,
        }


def readings(
    question: ComparisonSettings, sets: ClipSets, rows: Sequence[ItemRow]
) -> dict[str, FolderReading]:
    """The summary of each folder that was read. The Inception Score alone does not read A."""
    sides = {REAL: ("A", sets.real), GENERATED: ("B", sets.generated)}
    return {
        side: _reading(letter, clips, side, rows)
        for side, (letter, clips) in sides.items()
        if side == GENERATED or question.needs_real
    }


def _reading(letter: str, clips: ClipSet, side: str, rows: Sequence[ItemRow]) -> FolderReading:
    digests = [row[f"{DIGEST}{side}"] for row in rows if f"{DIGEST}{side}" in row]
    constant = [bool(row[f"{CONSTANT}{side}"]) for row in rows if f"{CONSTANT}{side}" in row]
    return FolderReading(
        folder=str(clips.folder),
        kind=clips.kind,
        lossless=clips.lossless,
        num=len(digests),
        sha256=set_digest(bytes(digest.tolist()).hex() for digest in digests),
        constant=sum(constant),
        letter=letter,
    )


# --- Final scores

LOSSY = "B is not lossless, and its codec counts as error (x264 at crf 18: FVD 14)"
"""We measured that FVD between 64 real clips of 17 frames and their copies encoded with x264."""


@dataclass(kw_only=True)
class Conclusion:
    """The parts of the results, which each group of metrics adds to."""

    metrics: dict[str, Value] = field(default_factory=dict)
    protocol: dict[str, Any] = field(default_factory=dict)
    facts: dict[str, Any] = field(default_factory=dict)
    weights: dict[str, str] = field(default_factory=dict)


def conclude(
    question: ComparisonSettings, sets: ClipSets, rows: Sequence[ItemRow], *, seconds: float
) -> Results:
    """The final scores over all clips. Interrupting and resuming does not change them.

    Args:
        rows: the results of :meth:`ClipMeasurer.row`, in the order of ``sets.tasks``.
        seconds: the time since the comparison was started or last resumed.

    Raises:
        ConfigError: if a distance is not defined on these clips.
    """
    found = Conclusion()
    sides = readings(question, sets, rows)
    found.protocol["size"] = _size(sets)
    found.protocol["clips"] = _clips(question, sides)
    found.facts["sets"] = {side: reading.plain() for side, reading in sides.items()}
    _distances(found, question, sets, rows)
    _scores(found, question, rows)
    _frames(found, question, sets, rows)
    _artefacts(found, question, sets, rows)
    notes = [] if sets.generated.lossless else [LOSSY]
    notes += [reading.note for reading in sides.values() if reading.note]
    return Results(
        metrics={name: _with_notes(value, notes) for name, value in found.metrics.items()},
        protocol=found.protocol,
        counts={side: reading.num for side, reading in sides.items()},
        seeds={"clips": question.seed, "intervals": question.seed},
        weights=found.weights,
        facts=found.facts,
        times={"seconds": seconds},
    )


def _distances(
    found: Conclusion, question: ComparisonSettings, sets: ClipSets, rows: Sequence[ItemRow]
) -> None:
    """FVD and KVD between the sets, rFVD of the pairs; those that are asked for."""
    if not question.asks(*OF_SETS):
        return
    assert sets.shape is not None  # checked when the sets were opened
    videos = videos_of(question)
    for side in (REAL, GENERATED):
        for row in features(rows, side):
            videos.add(row, frames=sets.shape[0], real=side == REAL)
    values: dict[str, Value] = {}
    for paired, names in ((False, ("fvd", "kvd")), (True, ("rfvd",))):
        if question.asks(*names):
            distance = videos.compute(paired=paired, seed=question.seed)
            values |= distance.values()
            found.protocol["fvd"] = distance.protocol
            found.facts["floor"] = {"fvd": distance.floor, "clips": distance.num_floor}
    if "kvd" in values and sets.same_names:  # B's clips may be reconstructions of A's
        kvd = partial(kernel_distance, paired=True)
        pairs = videos.collected(real=True), videos.collected(real=False)
        value = kvd(*pairs)
        ends = jackknife_interval(value, kvd, *pairs, paired=True, seed=question.seed)
        values["kvd"] = Value(value=value, interval=ends)
    found.metrics |= {name: value for name, value in values.items() if question.asks(name)}
    found.weights["i3d"] = videos_of(question).weights_digest()


def _scores(found: Conclusion, question: ComparisonSettings, rows: Sequence[ItemRow]) -> None:
    """IS of B over I3D's classes, and over C3D's if its weights were named."""
    if not question.asks("is"):
        return
    scores = {GENERATED: InceptionScore(I3D_K400)}
    c3d: C3D | None = c3d_of(question)
    if c3d is not None:
        scores[C3D_LOGITS] = InceptionScore(c3d.classifier)
        found.weights |= c3d.classifier.weights
    for kind, score in scores.items():
        for row in features(rows, kind):
            score.add(row)
        found.metrics |= score.compute(seed=question.seed)
        found.protocol[score.classifier.metric] = score.protocol()
    found.weights["i3d"] = videos_of(question).weights_digest()


def _frames(
    found: Conclusion, question: ComparisonSettings, sets: ClipSets, rows: Sequence[ItemRow]
) -> None:
    """Add the requested PSNR, SSIM and LPIPS to ``found``, split into observed and predicted
    frames, with per-frame curves if all clips are equally long."""
    seen = None if question.observed is None else torch.tensor([question.observed])
    curves, flicker = {}, {}
    for name in OF_FRAMES:
        if not question.asks(name):
            continue
        frames = PerFrame(lambda recon, x: recon)  # measured already
        for row in rows:
            frames.add(row[name], observed=seen)
        found.metrics |= frames.values(name, seed=question.seed)
        found.protocol[name] = dict(FRAME_PROTOCOL[name])
        curve = frames.curve(larger_is_better=SCORES[name].better == "higher").plain()
        curves[name] = curve.pop("frames")
        flicker[name] = curve
    parts = {
        "psnr_observed": slice(question.observed),
        "psnr_predicted": slice(question.observed, None),
    }
    for name, part in {"psnr": slice(None), **parts}.items():
        found.metrics |= without_trivial(found.metrics, name, rows, seed=question.seed, frames=part)
    if "psnr" in curves:
        found.protocol["psnr"] = psnr_protocol(rows)
    if curves:
        found.facts |= {"curves": curves, "flicker": flicker}
    if "lpips" in curves:
        found.weights["lpips_alex"] = weights_digest(LPIPS_ALEX)


def _artefacts(
    found: Conclusion, question: ComparisonSettings, sets: ClipSets, rows: Sequence[ItemRow]
) -> None:
    """Add the artefact metrics if requested, or else only PSNR flicker if PSNR is requested."""
    if question.asks("artefacts"):
        names = list(sets.generated.clips)
        artefacts = summarise_rows(rows, group=GROUP, cell=CELL, seed=question.seed, names=names)
        found.metrics |= artefacts.metrics
        found.facts[KEY] = artefacts.facts
    elif question.asks("psnr") and question.observed is None:
        clips = (row["psnr"][0].cpu().numpy() for row in rows)
        each = (psnr_flicker(psnr, group=GROUP) for psnr in clips if len(psnr) > 2 * GROUP)
        if values := [value for value in each if value is not None]:
            interval = mean_interval(values, seed=question.seed)
            found.metrics["psnr_flicker"] = Value(value=fmean(values), interval=interval)


def _size(sets: ClipSets) -> str:
    return "various" if sets.shape is None else "x".join(map(str, sets.shape))


def _clips(question: ComparisonSettings, sides: Mapping[str, FolderReading]) -> dict[str, Any]:
    """The protocol of the clips: how they were read, and the checksum of the reference set A.

    ``--num``, ``--seed`` and ``--frames`` are left out, since the checksum covers their effect.
    """
    clips: dict[str, Any] = {
        "resize": "none" if question.size is None else RESIZE,
        "lossless": {side: reading.lossless for side, reading in sides.items()},
    }
    if question.observed is not None:
        clips["observed"] = question.observed
    if REAL in sides:
        clips["sha256"] = sides[REAL].sha256
    return clips


def _with_notes(value: Value, notes: Sequence[str]) -> Value:
    return replace(value, note="; ".join([*([value.note] if value.note else []), *notes]) or None)


# --- Running and resuming


def measure_sets(question: ComparisonSettings, *, device: str, out: Path | None = None) -> Results:
    """Compare the two folders, and write the results to ``out`` if it is given.

    Until then, each clip's measurements are kept in ``OUT.measured``. A later call reuses them if
    the files and the settings are unchanged.

    Raises:
        ConfigError: if something cannot be measured, or a file cannot be written.
    """
    began = time.monotonic()
    sets = open_sets(question)
    tasks = sets.tasks(question)
    kept = None if out is None else ItemResults(out.with_name(f"{out.name}.measured"))
    rows = _rows(question, tasks, device, kept)
    results = conclude(question, sets, rows, seconds=time.monotonic() - began)
    if out is not None and kept is not None:
        results.write(out)
        kept.discard()
    return results


def _rows(
    question: ComparisonSettings, tasks: list[ClipPair], device: str, kept: ItemResults | None
) -> list[ItemRow]:
    """Measure each clip or pair in order, reusing the measurements stored in ``kept``."""
    measure = ClipMeasurer(question, device=device)
    keys = [_key(question, task, device) for task in tasks]
    left = [i for i, key in enumerate(keys) if kept is None or not kept.has(key)]
    rows: dict[int, ItemRow] = {}
    with progress("measuring", len(tasks), start=len(tasks) - len(left)) as bar:
        for i in left:
            row = measure.row(*tasks[i])
            if kept is None:
                rows[i] = row
            else:
                kept.keep(keys[i], row)
            bar.update()
    return [rows[i] for i in range(len(tasks))] if kept is None else kept.rows(keys)


def _key(question: ComparisonSettings, task: ClipPair, device: str) -> int:
    """The cache key of a task's measurements, derived from the settings and the files."""
    how = [question.metrics, question.frames, question.size, device]
    files = [question.c3d, question.c3d_mean]
    for clip in task:
        files += [None] if clip is None else _files(clip)
    return seeding.key("row", json.dumps([how, [_state(file) for file in files]]))


def _files(clip: Source) -> list[Path]:
    return frames_in_folder(clip.path) if clip.path.is_dir() else [clip.path]


def _state(file: Path | None) -> list[str | int]:
    """A file's path, size and modification time, to detect changes."""
    if file is None:
        return []
    facts = file.stat()
    return [str(file), facts.st_size, facts.st_mtime_ns]
