"""Reading run folders: config, progress, metrics. Imports nothing heavy."""

import json
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae.config.reading import parse_json, read_text, read_yaml_text
from pvvae.errors import ConfigError, quoted
from pvvae.files import find_below
from pvvae.run.completeness import CHECKPOINT, FINISHED, lost_file
from pvvae.run.fingerprints import INPUTS
from pvvae.run.inputs import GENERATOR
from pvvae.run.provenance_file import read_provenance

READ_BY_OTHERS: Mapping[str, tuple[type, str]] = {
    "stage": (str, "a text"),
    "steps": (int, "a whole number"),
    "data": (dict, "a mapping"),
    "sampler": (dict, "a mapping"),
}
"""The keys of a run's config that other code reads too, with the types that they must have."""
INHERITED = "inherited.json"
"""In the run folder: facts that came with the weights that the run began with."""
BEGUN = (
    *("config.yaml", "provenance.json", "data.json", "data_seen.json", "progress.json"),
    *("wandb", "wandb_id", "stalls", "profile", "baseline", INHERITED, GENERATOR, INPUTS),
)
"""What a run may write before its first result."""
QUARANTINE = "quarantine.jsonl"
"""In the run folder: clips that could not be used, and which took their places."""
BEST = '"kind": "best"'
"""Marks the line of metrics.jsonl with which early stopping ends a run."""
STAGE = re.compile(rb"^stage:", re.MULTILINE)


def checkpoint_folders(folder: Path) -> list[Path]:
    """The checkpoints in a ``checkpoints/`` folder, oldest first."""
    found = (p for p in folder.glob("step_*") if CHECKPOINT.fullmatch(p.name))
    return sorted(path for path in found if path.is_dir())


def step_of_folder(path: Path) -> int:
    """Step of a checkpoint, by the name of its folder."""
    return int(path.name.removeprefix("step_"))


def newest_step(run: Path) -> int:
    """The step of a run's newest checkpoint; 0 if it has none."""
    return max(map(step_of_folder, checkpoint_folders(run / "checkpoints")), default=0)


def is_finished(folder: Path) -> bool:
    """Whether ``folder`` holds a run that has ended, and has no file to make again."""
    return (folder / FINISHED).exists() and lost_file(folder) is None


def is_run(folder: Path) -> bool:
    """Whether ``folder`` is one that a stage has made."""
    return (folder / "config.yaml").is_file()


def run_of(path: Path) -> Path:
    """The run whose checkpoint ``path`` is; any other path as it is."""
    is_checkpoint = (
        path.parent.name == "checkpoints" and path.name.removeprefix("step_").isdecimal()
    )
    return path.parent.parent if is_checkpoint and is_run(path.parent.parent) else path


def read_config(folder: Path) -> dict[str, Any]:
    """The resolved config of a run.

    Raises:
        ConfigError: if ``folder`` is no run folder, or its config is damaged.
    """
    path = folder / "config.yaml"
    if not path.is_file():
        if str(folder).startswith(("box:", "hub:")):
            raise ConfigError(
                f"{folder}: names weights, but a run folder is needed here; set `init: {folder}` "
                "to train from them"
            )
        what = (
            "not a run folder (it has no config.yaml)" if folder.exists() else "no such run folder"
        )
        remedy = "`pvvae train` makes one, `pvvae status` lists them"
        if len(folder.parts) == 2 and not folder.parent.exists() and folder.parts[0] != "runs":
            remedy += f"; a model on the Hugging Face hub is written hub:{folder}"
        elif folder.exists() and (run := next(filter(is_run, folder.parents), None)):
            remedy = f"name its run, {run}"
        raise ConfigError(f"{folder}: {what}; {remedy}")
    read_provenance(folder)  # refuses a run from a newer release
    data = read_yaml_text(path)
    if not isinstance(data, dict) or not all(isinstance(key, str) for key in data):
        raise ConfigError(f"{path}: damaged: a run's config is a mapping of words")
    for key, (kind, words) in READ_BY_OTHERS.items():
        value = data.get(key)
        if key == "sampler" and value is None:  # a denoiser need not recommend one
            continue
        if key in data and (not isinstance(value, kind) or isinstance(value, bool)):
            raise ConfigError(f"{path}: damaged: {key} must be {words}, got {quoted(value)}")
    return data


def read_metrics(folder: Path, kind: str | None = None) -> list[dict[str, Any]]:
    """Lines of metrics.jsonl, of one kind or all; none if there is no such file.

    The last line of a killed run may be cut, and is passed over.

    Raises:
        ConfigError: for any other line that no run writes; the message has its number.
    """
    path = folder / "metrics.jsonl"
    if not path.exists():
        return []
    texts = read_text(path).split("\n")
    lines = [
        parse_metrics(text, f"{path}:{n}") for n, text in enumerate(texts[:-1], 1) if text.strip()
    ]
    with suppress(ConfigError):
        lines.append(parse_metrics(texts[-1], str(path)))
    return [line for line in lines if kind in (None, line["kind"])]


def parse_metrics(text: str, where: str) -> dict[str, Any]:
    """A line of metrics.jsonl.

    Raises:
        ConfigError: if no run writes such a line.
    """
    data = parse_json(text, where)
    if (
        not isinstance(data, dict)
        or not _is_whole(data.get("step"))
        or not isinstance(data.get("kind"), str)
        or not _are_numbers(data.get("times", {}))
    ):
        raise ConfigError(f"{where}: damaged: no line of a run's metrics")
    return data


def _is_whole(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def _are_numbers(values: Any) -> bool:
    return isinstance(values, dict) and all(
        isinstance(value, int | float | None) for value in values.values()
    )


def step_of(line: str) -> int | None:
    """The step of a line of metrics.jsonl; None if the line is not whole."""
    try:
        return int(json.loads(line)["step"])
    except (ValueError, TypeError, LookupError, RecursionError, OverflowError):
        return None  # the last line of a killed run


def lines_until(path: Path, step: int) -> str:
    """The text of a run's log up to ``step``, without the line ``best``, which ends a run."""
    lines = path.read_text().splitlines(keepends=True)
    kept = [line for line in lines if (at := step_of(line)) is not None and at <= step]
    return "".join(line for line in kept if BEST not in line)


def is_begun(folder: Path) -> bool:
    """Whether the folder holds a run that has written more than its initial files."""
    if not is_run(folder):
        return False
    return any(p.name not in BEGUN and not p.name.startswith(".") for p in folder.iterdir())


def runs_below(folder: Path) -> list[Path]:
    """Run folders at or below ``folder``, in order of their paths, damaged ones among them.

    Raises:
        ConfigError: if there is none.
    """
    if not folder.is_dir():
        raise ConfigError(
            f"{folder}: no such folder; name the one that holds your runs, usually `runs`"
        )
    configs = find_below(folder, "config.yaml")
    found = sorted(path.parent for path in configs if _is_shown(path, folder))
    runs = [path for path in found if _may_be_run(path)]
    if not runs:
        raise ConfigError(f"{folder}: no runs in it yet; `pvvae train CONFIG` makes one")
    return runs


def _is_shown(path: Path, folder: Path) -> bool:
    """Whether the path has no hidden folder. Commands keep their temporary work in those."""
    return not any(part.startswith(".") for part in path.relative_to(folder).parts)


def _may_be_run(folder: Path) -> bool:
    """Whether the folder's config names a stage, or is too damaged to tell."""
    with suppress(OSError):
        if STAGE.search((folder / "config.yaml").read_bytes()):
            return True  # the rest of the config is parsed only if the run is shown
    try:
        return "stage" in read_config(folder)
    except ConfigError:
        return True
