"""Reading run folders: config, progress, metrics. Imports nothing heavy."""

import json
import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae.config.reading import expected_form, parse_json, read_object, read_text, read_yaml_text
from pvvae.errors import ConfigError, quoted
from pvvae.files import find_below, is_file, is_folder, names_in
from pvvae.outages import waited
from pvvae.run.completeness import CHECKPOINT, FINISHED, lost_file
from pvvae.run.declarations import read_provenance
from pvvae.run.fingerprints import INPUTS
from pvvae.run.inputs import GENERATOR
from pvvae.stored.steps import undivided, upgraded

READ_BY_OTHERS: Mapping[str, tuple[type, str]] = {
    "stage": (str, "a text"),
    "steps": (int, "a whole number"),
    "data": (dict, "a mapping"),
    "sampler": (dict, "a mapping"),
}
"""The keys of a run's config that other code reads too, with the types that they must have."""
SAMPLED = ".run"
"""The hidden run that ``pvvae sample`` keeps beside its videos."""
INHERITED = "inherited.json"
"""In the run folder: facts that came with the weights that the run began with."""
BEGUN = (
    *("config.yaml", "provenance.json", "data.json", "data_seen.json", "progress.json"),
    *("wandb", "wandb_id", "stalls", "profile", "baseline", INHERITED, GENERATOR, INPUTS),
    *("tracked.json", "deepspeed", "origins.yaml", "code_copy"),
)
"""The files and folders that a run may write before its first result."""
QUARANTINE = "quarantine.jsonl"
"""In the run folder: clips that could not be used, and which took their places."""
BEST = '"kind": "best"'
"""Marks the line of metrics.jsonl with which early stopping ends a run."""
ABANDONED = "abandoned_"
"""In ``checkpoints/``: the prefix of the folders with the steps that a run went back on."""
STAGE = re.compile(rb"^stage:", re.MULTILINE)


def checkpoint_folders(folder: Path) -> list[Path]:
    """The checkpoints in a ``checkpoints/`` folder, oldest first."""
    found = (folder / name for name in names_in(folder) if CHECKPOINT.fullmatch(name))
    return sorted(filter(is_folder, found))


def abandoned_folders(folder: Path) -> list[Path]:
    """The checkpoints in a ``checkpoints/`` folder that the run has gone back on."""
    attempts = sorted(folder.glob(f"{ABANDONED}*"))
    return [path for attempt in attempts for path in checkpoint_folders(attempt)]


def step_of_folder(path: Path) -> int:
    """Step of a checkpoint, by the name of its folder."""
    return int(path.name.removeprefix("step_"))


def newest_step(run: Path) -> int:
    """The step of a run's newest checkpoint; 0 if it has none."""
    return max(map(step_of_folder, checkpoint_folders(run / "checkpoints")), default=0)


def is_finished(folder: Path) -> bool:
    """Whether ``folder`` holds a finished run that has no lost files to regenerate."""
    return is_file(folder / FINISHED) and lost_file(folder) is None


def is_run(folder: Path) -> bool:
    """Whether ``folder`` is one that a stage has made."""
    return is_file(folder / "config.yaml")


def run_of(path: Path) -> Path:
    """The run folder of the checkpoint ``path``. Any other path is returned unchanged."""
    folder = path.parent.parent if path.parent.name.startswith(ABANDONED) else path.parent
    is_checkpoint = folder.name == "checkpoints" and path.name.removeprefix("step_").isdecimal()
    return folder.parent if is_checkpoint and is_run(folder.parent) else path


def read_config(folder: Path, *, as_written: bool = False) -> dict[str, Any]:
    """The resolved config of a run, in today's form.

    ``as_written`` leaves out the keys that are newer than the run, to compare only its own.
    Those whose defaults have changed since are always there.

    Raises:
        ConfigError: if ``folder`` is no run folder, or its config is damaged.
    """
    path = folder / "config.yaml"
    if not is_file(path):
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
    return undivided(data) if as_written else upgraded("run_config", data)


def read_metrics(folder: Path, kind: str | None = None) -> list[dict[str, Any]]:
    """Lines of metrics.jsonl, of one kind or all; none if there is no such file.

    The last line of a killed run may be cut, and is passed over.

    Raises:
        ConfigError: for any other malformed line; the message has its number.
    """
    path = folder / "metrics.jsonl"
    if not is_file(path):
        return []
    texts = read_text(path).split("\n")
    lines = [
        parse_metrics(text, f"{path}:{n}") for n, text in enumerate(texts[:-1], 1) if text.strip()
    ]
    with suppress(ConfigError):
        lines.append(parse_metrics(texts[-1], str(path)))
    return [line for line in lines if kind in (None, line["kind"])]


def parse_metrics(text: str, where: str) -> dict[str, Any]:
    """Parse and validate one line of metrics.jsonl.

    Raises:
        ConfigError: if the line is malformed.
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
    except ValueError, TypeError, LookupError, RecursionError, OverflowError:
        return None  # the last line of a killed run


def lines_until(path: Path, step: int) -> str:
    """The text of a run's log up to ``step``, without the line ``best``, which ends a run."""
    lines = read_text(path).splitlines(keepends=True)
    kept = [line for line in lines if (at := step_of(line)) is not None and at <= step]
    return "".join(line for line in kept if BEST not in line)


def is_begun(folder: Path) -> bool:
    """Whether the folder holds a run that has written more than its initial files."""
    if not is_run(folder):
        return False
    names = waited(lambda: os.listdir(folder), folder)
    return any(name not in BEGUN and not name.startswith(".") for name in names)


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


# --- Summaries of the metrics

KIND = re.compile(r'^\{.*?"kind": "(\w+)".*\}$')
"""Matches a complete line of metrics.jsonl, and captures its kind."""
COUNTED = ("skipped", "spikes")


@dataclass(frozen=True)
class NewestMetrics:
    """The latest state of a run, read without parsing the earlier lines of its metrics.jsonl."""

    lines: dict[str, dict[str, Any]]
    """The last line of each kind, by kind, in the order in which these stand in the file."""
    trouble: dict[str, int]
    """The numbers of skipped steps, rollbacks and spikes in the whole run."""

    @property
    def step(self) -> int:
        """Step of the last line; 0 if there is none."""
        return int([*self.lines.values()][-1]["step"]) if self.lines else 0

    @classmethod
    def read(cls, folder: Path) -> NewestMetrics:
        """Read a run folder, which may have no metrics yet.

        Raises:
            ConfigError: for a malformed line.
        """
        path = folder / "metrics.jsonl"
        if not path.exists():
            return cls({}, {})
        text = read_text(path)
        *whole, _ = text.split("\n")
        rows = [(KIND.match(row), number) for number, row in enumerate(whole) if row]
        if not all(match for match, _ in rows):
            read_metrics(folder)  # says which line is damaged
        last = {match[1]: number for match, number in rows if match}
        newest = sorted(last.items(), key=lambda item: item[1])
        lines = {kind: parse_metrics(whole[n], f"{path}:{n + 1}") for kind, n in newest}
        counts = {name: sum(map(int, re.findall(rf'"{name}": (\d+)', text))) for name in COUNTED}
        rollbacks = sum(match[1] == "rollback" for match, _ in rows if match)
        trouble = {
            "skipped": counts["skipped"],
            "rolled back": rollbacks,
            "spikes": counts["spikes"],
        }
        return cls(lines, {name: count for name, count in trouble.items() if count})


def device_hours(folder: Path) -> dict[int, float]:
    """For each logged step, the hours that all processes together have trained up to it.

    Evaluations, checkpoints and interruptions are left out.

    Args:
        folder: the run. A line of its log that gives no number of processes gets the number it
            was begun with.

    Raises:
        ConfigError: if its files are damaged.
    """
    path, begun_with = folder / "provenance.json", 1
    if path.exists():
        with expected_form(path):
            begun_with = int(read_object(path).get("processes") or 1)
    return _added_up(folder, lambda times: (times.get("processes") or begun_with) / 3600)


def training_seconds(folder: Path) -> dict[int, float]:
    """For each logged step, the seconds on the clock that a run has trained up to it.

    Start-up, evaluations, checkpoints and interruptions are left out.

    Raises:
        ConfigError: if its log is damaged.
    """
    return _added_up(folder, lambda times: 1.0)


def _added_up(folder: Path, weight: Callable[[Mapping[str, Any]], float]) -> dict[int, float]:
    total, before = {0: 0.0}, 0
    for line in read_metrics(folder):
        times = line.get("times", {})
        if (pace := times.get("seconds_per_step")) is not None:
            total[line["step"]] = total[before] + pace * (line["step"] - before) * weight(times)
            before = line["step"]
    return total


# --- Overfitting tests

ORIGINS = "clips/source.json"
"""In the run that picks the test's clips: where each of them is from."""


def is_in_overfitting_test(run: Path) -> bool:
    """Whether a run is a stage of an overfitting test, whose picked clips lie beside it.

    The test names their folder after its stage. Clips that a user picked into another do not count.
    """
    for origins in run.parent.glob(f"*/{ORIGINS}"):
        picked = origins.parents[1]
        with suppress(ConfigError):
            if read_config(picked).get("stage") == picked.name:
                return True
    return False
