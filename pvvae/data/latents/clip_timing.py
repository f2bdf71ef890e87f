"""Which frames stored latents were made from: their windows, overlap and frame rate.

Releases before 0.5 encoded only the first window (clip) of each stored video.
"""

import shlex
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import numpy as np

from pvvae import distributed, formats
from pvvae.config.reading import expected_form, read_object
from pvvae.data.latents.captions import clips_of
from pvvae.data.shards.index import RECORDS, ShardIndex
from pvvae.data.video.video import VIDEO_SUFFIXES, probe
from pvvae.data.windows import count_clips
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_begun, is_run, read_config
from pvvae.stored.runs import migrated_settings
from pvvae.stored.steps import WINDOWED_STAGES

# --- Latents of first windows only

TOLD = ".told_first_windows"
"""Marks a run whose user has been shown :func:`first_windows_note`."""


def missed_clips(run: Path) -> tuple[int, int] | None:
    """The numbers of encoded and available clips of a pre-0.5 run; None if it missed none."""
    with suppress(ConfigError):
        stored = read_config(run) if is_begun(run) else {}
        if stored.get("stage") == "extract_latents" and "windows" in migrated_settings(run):
            local = path_in_run(run, stored["train"])
            index = ShardIndex.open(local if local.exists() else stored["train"], cut=True)
            clips = count_clips(index, frames=stored["frames"], fps=stored.get("fps"))
            if clips > len(index):
                return len(index), clips
    return None


def first_windows_note(runs: Iterable[Path], *, remember: bool = True) -> str:
    """A one-time warning about latents that miss clips, with a fix; empty if none is due."""
    untold = (run for run in runs if not (run / TOLD).exists())
    missed = {run: found for run in untold if (found := missed_clips(run))}
    if not missed:
        return ""
    for run in missed if remember else ():
        with suppress(OSError):
            (run / TOLD).touch()
    run, (taken, clips) = next(iter(missed.items()))
    redo = ["pvvae", "train", str(run / "config.yaml"), f"run={run}", "windows=all", "--overwrite"]
    others = f", likewise for {len(missed) - 1} more runs" if len(missed) > 1 else ""
    return (
        f"{run}: an earlier release took one clip of each stored video, {taken:,} of {clips:,}. "
        f"These latents are kept. To use all clips, run `{shlex.join(redo)}`{others}, and train "
        "the denoiser anew"
    )


def comparable_sets(stage: str, run: Path, *, among: Iterable[Path]) -> dict[str, str]:
    """Overrides that give a run of a study or table the same clips as the runs ``among`` had."""
    if stage not in WINDOWED_STAGES:
        return {}
    if is_begun(run):
        is_first = read_config(run).get("windows") == "first"
    elif stage == "extract_latents":
        is_first = any(missed_clips(other) or _limited_to_first(other) for other in among)
    else:
        is_first = any(_windows(other, stage) == "first" for other in among)
    return {"windows": "first"} if is_first else {}


def _limited_to_first(run: Path) -> bool:
    return _windows(run, "extract_latents") == "first" and bool(read_config(run).get("num"))


def _windows(run: Path, stage: str) -> str | None:
    with suppress(ConfigError):
        if is_begun(run) and (stored := read_config(run)).get("stage") == stage:
            return str(stored["windows"])
    return None


# --- Overlapping clips

COUNT_FILE = "overlapping_clips.json"
"""In a run of extract_latents with ``clip_step``: its training clips, before crops and flips."""


def keep_clip_count(run: Path, clips: int, *, shards: str) -> None:
    """Record the number of overlapping clips, or check it when a run continues; a collective call.

    That number depends on the records beside an index, which a run's fingerprints leave out.

    Raises:
        ConfigError: if it has changed, since the remaining files would then get other clips.
    """

    def recorded() -> int | None:
        if not ((run / COUNT_FILE).is_file() and any((run / "train").glob("*.safetensors"))):
            write_json(run / COUNT_FILE, {"clips": clips} | formats.stamp())
        return overlapping_clips_of(run)

    begun = distributed.from_main(recorded)
    for found in distributed.gather_objects(clips):
        if found != begun:
            raise ConfigError(
                f"clip_step: {run} began with {begun} clips, but {shards} now gives {found}; "
                f"restore its {RECORDS}, or start again with --overwrite"
            )


def overlapping_clips_of(run: Path) -> int | None:
    """The number that :func:`keep_clip_count` recorded; None if the run's clips do not overlap."""
    path = run / COUNT_FILE
    if not path.is_file():
        return None
    with expected_form(path):
        return int(formats.check(read_object(path), path)["clips"])


def require_whole_videos(latents: Path, subset: str) -> None:
    """Refuse a subset that has only parts of videos, for a folder of overlapping latents.

    Raises:
        ConfigError: if it has, since its clips would reach into footage that it leaves out.
    """
    encoded = clips_of(latents)
    if encoded is None:
        return
    chosen = ShardIndex.open(subset, cut=True)
    of_its_videos = np.isin(encoded.column("source"), chosen.column("source"))
    if not np.isin(encoded.column("key")[of_its_videos], chosen.column("key")).all():
        raise ConfigError(
            f"subset: {subset} has only parts of some videos, but the clips of {latents} overlap "
            "with the other parts; make it with `pvvae data subset --videos`"
        )


# --- Frame rate

RATE_FILE = "rate.json"
"""In a run of extract_latents: the frame rate of its clips, at which samples are played."""


def stored_rate(index: ShardIndex) -> float | None:
    """The median frame rate of the clips in ``index``; None for images and bare arrays."""
    rates = index.column("fps")
    if (known := rates[rates > 0]).size:
        return float(np.quantile(known, 0.5, method="lower"))  # one that a clip really has
    if f".{index.sample(0).extension}" in VIDEO_SUFFIXES:  # other programs' shards state none
        with suppress(ConfigError):
            return probe(index.read(0)).fps or None
    return None


def keep_rate(run: Path, index: ShardIndex) -> None:
    """Record the rate of the clips that a run of extract_latents has encoded."""
    if distributed.is_main():
        write_json(run / RATE_FILE, {"fps": stored_rate(index)} | formats.stamp())


def rate_of_latents(run: Path) -> float | None:
    """The frame rate that :func:`keep_rate` recorded, or else that of the run's clips, if any."""
    path = run / RATE_FILE
    if path.is_file():
        with expected_form(path):
            fps = formats.check(read_object(path), path)["fps"]
            return None if fps is None else float(fps)
    return rate_of_shards(run, read_config(run).get("train")) if is_run(run) else None


def rate_of_shards(run: Path, shards: object) -> float | None:
    """The rate of shards that the config of ``run`` names; None if they cannot be opened."""
    if isinstance(shards, str):
        with suppress(ConfigError):
            local = path_in_run(run, shards)
            return stored_rate(ShardIndex.open(local if local.exists() else shards, cut=True))
    return None
