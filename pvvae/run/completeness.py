"""Whether a finished run still has its results: scratch disks delete old files one by one.

A run that has lost a file no longer counts as finished, so the same command makes the file again.
The exception is a training run without any whole checkpoint. Training it anew may take days, and
later stages may not need it any more, so that is left to the user.
"""

import functools
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any

from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_json
from pvvae.stored.runs import expected_files

FINISHED = "finished.json"
FILES = ".files.json"
"""In a finished folder: the files that belong to it."""
MANIFEST = "manifest.json"
"""In a checkpoint: its step, and its files with their checksums."""
CHECKPOINT = re.compile(r"step_\d{8}")
"""Name of a checkpoint's folder: its step in eight digits, so that names sort as steps do."""
RESULTS = ("*.json", "metrics.jsonl", "clips/**/*", "samples/**/*", "train/*", "held_out/*")
"""Patterns of the files that a stage without training steps produces."""
NOTES = (FINISHED, "progress.json", "provenance.json", "inputs.json", "data_seen.json", "data.json")
"""Files that describe how a run went, and that no reader of its results needs."""


def record_files(folder: Path, patterns: Iterable[str] = ("**/*",)) -> None:
    """Note the files that ``folder`` has now, except hidden ones, for :func:`missing_file`."""
    _record(folder, _files(folder, patterns))


def record_results(run: Path, facts: dict[str, Any]) -> None:
    """Note the results of a run that is about to finish with ``facts``."""
    patterns = ("*.json", "baseline/*") if _last_step(facts) is not None else RESULTS
    _record(run, _files(run, ("config.yaml", *patterns)) - set(NOTES))


def missing_file(folder: Path) -> str | None:
    """The first recorded file that is gone, relative to ``folder``; None without a record."""
    return _first_missing(folder, recorded_files(folder))


def recorded_files(folder: Path) -> list[str]:
    """The files that a folder had when it was finished.

    Raises:
        NewerFormatError: if a later release has noted them.
    """
    names = formats.check(_object(folder / FILES), folder / FILES).get("files")
    return list(map(str, names)) if isinstance(names, list) else []


def missing_part(checkpoint: Path) -> str | None:
    """The first file that a checkpoint lacks. Contents are not read."""
    files = _object(checkpoint / MANIFEST).get("files")
    return _first_missing(checkpoint, [MANIFEST, *(files if isinstance(files, dict) else ())])


def lost_file(run: Path) -> str | None:
    """A file that a finished run has lost and can make again, relative to ``run``."""
    facts = _object(run / FINISHED)
    if not facts:
        return None
    if (step := _last_step(facts)) is not None:
        return None if lost_weights(run) else _lost_part(run, step) or missing_file(run)
    if (run / FILES).exists():
        return missing_file(run)
    return _first_missing(run, expected_files(run, facts))


def lost_weights(run: Path) -> str | None:
    """A file of the last checkpoint, if a finished training run has no whole checkpoint left."""
    step = _last_step(_object(run / FINISHED))
    if step is None or (lost := _lost_part(run, step)) is None:
        return None
    older = filter(CHECKPOINT.fullmatch, names_in(run / "checkpoints"))
    return lost if all(missing_part(run / "checkpoints" / name) for name in older) else None


def _last_step(facts: dict[str, Any]) -> int | None:
    step = facts.get("steps")
    return step if len(facts) == 1 and isinstance(step, int) else None


def _lost_part(run: Path, step: int) -> str | None:
    folder = f"checkpoints/step_{step:08d}"
    part = missing_part(run / folder)
    return part and f"{folder}/{part}"


def _files(folder: Path, patterns: Iterable[str]) -> set[str]:
    found = (p.relative_to(folder) for one in patterns for p in folder.glob(one) if p.is_file())
    return {p.as_posix() for p in found if not any(part.startswith(".") for part in p.parts)}


def _record(folder: Path, names: set[str]) -> None:
    write_json(folder / FILES, {"files": sorted(names)} | formats.stamp())


def _first_missing(folder: Path, names: Any) -> str | None:
    """The first missing file, or None. Each folder is listed once, as network disks are slow."""
    listed = functools.cache(names_in)
    for name in names if isinstance(names, Iterable) else ():
        path = PurePosixPath(str(name))
        if path.name not in listed(folder / path.parent):
            return str(name)
    return None


def _object(path: Path) -> dict[str, Any]:
    """The content of a JSON file; empty if it cannot be read."""
    with suppress(ConfigError, OSError):
        return read_object(path)
    return {}
