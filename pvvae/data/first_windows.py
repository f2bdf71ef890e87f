"""Latents from before pvvae 0.5, which encoded only the first clip of each stored video."""

import shlex
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pvvae.data.shards.index import ShardIndex
from pvvae.data.windows import count_clips
from pvvae.errors import ConfigError
from pvvae.run.folder import is_begun, read_config
from pvvae.run.migrations import migrated_settings
from pvvae.run.places import path_in_run

TOLD = ".told_first_windows"
"""In such a run, once its user has been told."""
WINDOWED_STAGES = ("extract_latents", "evaluate_generation", "evaluate_reconstruction")


def missed_clips(run: Path) -> tuple[int, int] | None:
    """The clips that such a run could take, and all that there are; None if it missed none."""
    with suppress(ConfigError):
        stored = read_config(run) if is_begun(run) else {}
        if stored.get("stage") == "extract_latents" and "windows" in migrated_settings(run, stored):
            local = path_in_run(run, stored["train"])
            index = ShardIndex.open(local if local.exists() else stored["train"], cut=True)
            clips = count_clips(index, frames=stored["frames"], fps=stored.get("fps"))
            if clips > len(index):
                return len(index), clips
    return None


def first_windows_note(runs: Iterable[Path], *, remember: bool = True) -> str:
    """What the latents among ``runs`` miss and how to redo them; empty if nothing, or if told."""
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
            return str(stored.get("windows", "first"))
    return None
