"""Finding, pairing and measuring the clips of two folders, and formatting the results as a table.

All clips are checked first, so that a mistake shows within minutes, not after an hour of I3D.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
import torch
from tabulate import tabulate

from pvvae import seeding
from pvvae.artefacts.findings import SOURCE
from pvvae.artefacts.summary import KEY, artefact_row, sentences
from pvvae.artefacts.watcher import watched
from pvvae.data.prepare.clip_files import (
    clip_length,
    find_clip_files,
    is_lossless,
    known_length,
    read_clip_file,
)
from pvvae.data.prepare.sources import Source
from pvvae.data.video.pixels import clip_digest, to_pixels
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.evaluate.folder_comparison.settings import (
    FIRST16,
    OF_FRAMES,
    OF_PAIRS,
    OF_SETS,
    ComparisonSettings,
)
from pvvae.metrics.fvd import FVD
from pvvae.metrics.i3d import MIN_FRAMES
from pvvae.metrics.inception_score import C3D, NUM_FRAMES
from pvvae.metrics.lpips import LPIPS
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.pixel_errors import flat_frames, frame_psnr, frame_ssim
from pvvae.metrics.results import Results, Value
from pvvae.metrics.score_catalog import ARTEFACTS
from pvvae.run.folder import SAMPLED
from pvvae.run.items import ItemRow
from pvvae.run.progress import progress

# --- Finding and pairing clips

ClipPair = tuple[Source | None, Source | None]
"""A clip of A and one of B that are measured in one go; None where only one side is."""
Shape = tuple[int, int, int]
"""T, H, W of a clip as it is measured."""


@dataclass(frozen=True, kw_only=True)
class ClipSet:
    """The clips of one of the two folders."""

    folder: Path
    kind: str
    """The format of its clips, such as "videos", for messages."""
    clips: dict[str, Source]
    """The clips, keyed and sorted by name without suffix."""
    lossless: bool


@dataclass(frozen=True, kw_only=True)
class ClipSets:
    """The real and the generated clips, checked and ready to be measured."""

    real: ClipSet
    generated: ClipSet
    shape: Shape | None
    """Shape of every clip; None if they differ, which only metrics of pairs allow."""

    @property
    def same_names(self) -> bool:
        """Whether every clip has a partner of its name."""
        return self.real.clips.keys() == self.generated.clips.keys()

    def tasks(self, question: ComparisonSettings) -> list[ClipPair]:
        """What there is to measure: pairs, or clips of one side and then of the other."""
        real, generated = self.real.clips, self.generated.clips
        if question.paired:
            return [(real[name], generated[name]) for name in generated]
        originals = real.values() if question.needs_real else ()
        return [(clip, None) for clip in originals] + [(None, clip) for clip in generated.values()]


def open_sets(question: ComparisonSettings) -> ClipSets:
    """List, sample and check the clips of both folders.

    Raises:
        ConfigError: for a folder, name, clip or number of clips that cannot be measured.
    """
    real, generated = (
        _open(one, paired=question.paired) for one in (question.real, question.generated)
    )
    if question.paired:
        _check_pairs(real, generated)
    real, generated = (_drawn(side, question) for side in (real, generated))
    least = 2 if question.asks(*OF_SETS, "is") else 1
    for side in (real, generated):
        if len(side.clips) < least:
            raise ConfigError(
                f"{side.folder}: has {len(side.clips)} clip; these metrics compare "
                "sets and need 2 or more"
            )
    return ClipSets(real=real, generated=generated, shape=_check_shapes(question, real, generated))


def _open(folder: Path, *, paired: bool) -> ClipSet:
    if not paired and (folder / SAMPLED / "clips").is_dir():
        folder = folder / SAMPLED / "clips"  # the samples before compression, without their sheet
    kind, sources = find_clip_files(folder)
    clips: dict[str, Source] = {}
    for source in sources:
        name = _name(folder, source)
        if name in clips:
            raise ConfigError(
                f"{folder}: {clips[name].name} and {source.name} differ only in "
                "their ending, so pairs are not clear; rename one"
            )
        clips[name] = source
    clips = {name: clips[name] for name in sorted(clips)}
    lossless = all(is_lossless(source) for source in sources)
    return ClipSet(folder=folder, kind=kind, clips=clips, lossless=lossless)


def _name(folder: Path, source: Source) -> str:
    """The path below the folder, without suffix; a folder that is itself a clip has none."""
    relative = source.path.relative_to(folder)
    return (relative if source.path.is_dir() else relative.with_suffix("")).as_posix()


def _check_pairs(real: ClipSet, generated: ClipSet) -> None:
    for side, other in ((generated, real), (real, generated)):
        alone = sorted(side.clips.keys() - other.clips.keys())
        if alone:
            raise ConfigError(
                f"{side.folder}: {len(alone)} of {len(side.clips)} clips have no partner in "
                f"{other.folder}; the first: {alone[0]}. "
                f"{', '.join(OF_PAIRS)} compare clips of one name; other metrics need no pairs"
            )


def _drawn(side: ClipSet, question: ComparisonSettings) -> ClipSet:
    """Sample ``num`` clips by a hash of their names, so that pairs stay together."""
    num = question.num
    if num is None:
        return side
    if num > len(side.clips):
        raise ConfigError(
            f"{side.folder}: has {len(side.clips)} clips, --num asks for {num}; use "
            f"{len(side.clips)} or fewer"
        )
    drawn = sorted(side.clips, key=lambda name: seeding.key(question.seed, "evaluation", name))
    clips = {name: side.clips[name] for name in sorted(drawn[:num])}
    return ClipSet(folder=side.folder, kind=side.kind, clips=clips, lossless=side.lossless)


def _check_shapes(question: ComparisonSettings, real: ClipSet, generated: ClipSet) -> Shape | None:
    """Check every clip, and return their common shape, or None if their shapes differ."""
    sides = (real, generated) if question.needs_real else (generated,)
    shapes: dict[Path, Shape] = {}
    clips = [clip for side in sides for clip in side.clips.values()]
    with progress("looking at clips", len(clips)) as bar:
        for clip in clips:
            shapes[clip.path] = _look(clip, question)
            bar.update()
    if question.paired:
        for name, clip in generated.clips.items():
            _same(real.clips[name], clip, shapes, "a pair")
    if question.asks(*OF_SETS, "is"):
        _check_video_shapes(question, clips, shapes)
    fewest = min(shape[0] for shape in shapes.values())
    if question.observed is not None and question.observed >= fewest:
        raise ConfigError(
            f"--observed: the shortest clip has {fewest} frames, so {question.observed} leave "
            f"none that was predicted; use {fewest - 1} or fewer"
        )
    kinds = set(shapes.values())
    return kinds.pop() if len(kinds) == 1 else None


def _look(clip: Source, question: ComparisonSettings) -> Shape:
    """The shape of a clip, from its first frame and, where possible, its header."""
    first = read_clip_file(clip, frames=1, size=question.size)
    wanted = question.wanted
    if wanted is None:
        return clip_length(clip), first.shape[1], first.shape[2]
    known = known_length(clip)
    if known is not None and known < wanted:
        raise ConfigError(f"{clip.path}: has {known} frames, {wanted} are needed")
    return wanted, first.shape[1], first.shape[2]


def _check_video_shapes(
    question: ComparisonSettings, clips: Sequence[Source], shapes: dict[Path, Shape]
) -> None:
    """Refuse clips that differ in shape, or are too short for I3D or C3D."""
    for clip in clips:
        _same(clips[0], clip, shapes, "FVD, KVD and IS")
    frames, (name, least) = shapes[clips[0].path][0], ("I3D", MIN_FRAMES)
    if question.c3d is not None:
        name, least = "C3D", NUM_FRAMES
    if frames < least:
        raise ConfigError(f"{clips[0].path}: {name} needs {least} frames at least, got {frames}")


def _same(one: Source, other: Source, shapes: dict[Path, Shape], what: str) -> None:
    a, b = shapes[one.path], shapes[other.path]
    if a != b:
        option = "--size HxW resizes all" if a[0] == b[0] else "--frames N takes the first of each"
        raise ConfigError(
            f"{one.path} has {_in_words(a)} and {other.path} {_in_words(b)} (width x height); "
            f"{what} must be of one shape: {option}"
        )


def _in_words(shape: Shape) -> str:
    frames, height, width = shape
    return f"{frames} frames of {width} x {height} pixels"


# --- Measuring clips

REAL, GENERATED = "real", "generated"
"""The keys for folders A and B in per-clip measurements and in results."""
C3D_LOGITS = "c3d"
FEATURES, DIGEST, CONSTANT = "features_", "digest_", "constant_"
"""Prefixes of the keys in a row: see :meth:`ClipMeasurer.row`."""


def videos_of(question: ComparisonSettings, *, device: str = "cpu") -> FVD:
    """An FVD with the comparison's I3D weights and choice of frames."""
    rule = FIRST16 if question.frames == FIRST16 else "all"
    return FVD(file=question.i3d, device=device, frames=rule)


def c3d_of(question: ComparisonSettings) -> C3D | None:
    """The network of the usual Inception Score, if its weights are named.

    Raises:
        ConfigError: if they are not its weights.
    """
    if question.c3d is None or not question.asks("is"):
        return None
    return C3D(file=question.c3d, mean=question.c3d_mean)


def features(rows: Sequence[ItemRow], kind: str) -> Iterator[torch.Tensor]:
    """Features (1, K) of every clip that has this kind of them."""
    return (row[f"{FEATURES}{kind}"] for row in rows if f"{FEATURES}{kind}" in row)


PIXELS_AT_ONCE = 17 * 256 * 256
"""The most pixels of a pair that are compared in one batch, which is one of the paper's clips."""


class ClipMeasurer:
    """Reads clips and measures them."""

    def __init__(self, question: ComparisonSettings, *, device: str) -> None:
        """C3D is loaded now, other networks when they are needed, which is at the first clip.

        Raises:
            ConfigError: see :func:`c3d_of`.
        """
        self.question, self.device = question, device
        self.videos = videos_of(question, device=device)
        c3d = c3d_of(question)
        self.c3d = None if c3d is None else c3d.to(device)

    @cached_property
    def perceptual(self) -> LPIPS:
        """LPIPS as papers evaluate with it."""
        return LPIPS("alex").to(self.device)

    @torch.inference_mode()
    def row(self, real: Source | None, generated: Source | None) -> ItemRow:
        """Measure one clip, or a pair of clips.

        For each side S: ``digest_S`` (32,) uint8 of its pixels; ``constant_S`` (), whether all
        pixels are equal; ``features_S`` (1, 400) of I3D, if sets are compared; ``features_c3d``
        (1, 101) of B. Of a pair ``psnr ssim lpips`` (1, T), those that are asked for, and
        the measurements of :func:`artefact_row`.

        Raises:
            ConfigError: if a clip cannot be read.
        """
        row: dict[str, torch.Tensor] = {}
        clips: list[Frames] = []
        for side, source in ((REAL, real), (GENERATED, generated)):
            if source is None:
                continue
            clip = read_clip_file(source, frames=self.question.wanted, size=self.question.size)
            clips.append(clip)
            row |= self._of_clip(clip, side)
        if len(clips) == 2 and self.question.asks(*OF_FRAMES):
            row |= self._of_pair(*clips)
        if len(clips) == 2 and self.question.asks("artefacts"):
            row |= artefact_row(watched(*clips))
        return row

    def _of_clip(self, clip: Frames, side: str) -> dict[str, torch.Tensor]:
        digest = np.frombuffer(bytes.fromhex(clip_digest(clip)), np.uint8)
        row = {
            f"{DIGEST}{side}": torch.from_numpy(digest.copy()),
            f"{CONSTANT}{side}": torch.tensor(bool((clip == clip[0, 0, 0]).all())),
        }
        whole = torch.from_numpy(clip)[None]
        needed = (*OF_SETS, "is") if side == GENERATED else OF_SETS
        if self.question.asks(*needed):
            row[f"{FEATURES}{side}"] = self.videos.features_of(whole)
        if side == GENERATED and self.c3d is not None:
            row[f"{FEATURES}{C3D_LOGITS}"] = self.c3d(whole).cpu()
        return row

    def _of_pair(self, real: Frames, generated: Frames) -> dict[str, torch.Tensor]:
        """The per-frame metrics, from a few frames at a time, since floats take much memory."""
        step = max(PIXELS_AT_ONCE // real[0, ..., 0].size, 1)
        cuts = range(step, len(real), step)
        parts = list(
            map(self._of_frames, np.split(real, cuts), np.split(generated, cuts), strict=True)
        )
        return {name: torch.cat([part[name] for part in parts], dim=-1) for name in parts[0]}

    def _of_frames(self, real: Frames, generated: Frames) -> dict[str, torch.Tensor]:
        x, recon = (to_pixels(clip).to(self.device) for clip in (real, generated))
        row, units = {}, (to_unit(recon), to_unit(x))
        if self.question.asks("psnr"):
            row["psnr"] = frame_psnr(*units)
            row["flat"] = flat_frames(real)
        if self.question.asks("ssim"):
            row["ssim"] = frame_ssim(*units)
        if self.question.asks("lpips"):
            row["lpips"] = self.perceptual(recon, x)
        return row


# --- The printed table


def table(results: Results) -> str:
    """Format the results as a text table, with each note printed once below it."""
    rows = [("metric", "value", "95% interval", "clips")]
    rows += [
        (name, _number(value.value), _interval(value), _clips(name, results))
        for name, value in results.metrics.items()
        if not name.startswith(SOURCE)
    ]
    floor = results.facts.get("floor")
    if floor is not None:
        half = floor["clips"]
        rows.append(("A against A", _number(floor["fvd"]), "", f"{half} + {half}, FVD"))
    lines = [tabulate(rows, tablefmt="plain", disable_numparse=True, colalign=("left", "right"))]
    if KEY in results.facts:
        lines += sentences(results.facts[KEY])
    return "\n".join([*lines, *_notes(results), f"protocol {results.plain()['protocol_hash']}"])


def _number(value: float | None) -> str:
    return "-" if value is None else f"{value:z.4f}"


def _interval(value: Value) -> str:
    return "" if value.interval is None else "{:z.4f} to {:z.4f}".format(*value.interval)


def _clips(name: str, results: Results) -> str:
    generated = results.counts[GENERATED]
    if source := results.metrics.get(SOURCE + name):
        return f"{generated} pairs; A has {_number(source.value)}"
    if name.partition("_")[0] in OF_PAIRS or name in ARTEFACTS:
        return f"{generated} pairs"
    if name.startswith("is_"):
        return f"{generated} of B"
    return f"{results.counts[REAL]} of A, {generated} of B"


def _notes(results: Results) -> list[str]:
    """Each note once, with the metrics that it is about."""
    about: dict[str, list[str]] = {}
    for name, value in results.metrics.items():
        for note in value.note.split("; ") if value.note else ():
            about.setdefault(note, []).append(name)
    every = len(results.metrics)
    return [
        f"note: {note}" if len(names) == every else f"note on {', '.join(names)}: {note}"
        for note, names in about.items()
    ]
