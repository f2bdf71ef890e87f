"""Reading run folders: config, progress, metrics. Imports nothing heavy."""

import hashlib
import json
import os
import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from types import NoneType
from typing import Any, BinaryIO

from pvvae.config.reading import expected_form, parse_json, read_object, read_text, read_yaml_text
from pvvae.errors import ConfigError, quoted
from pvvae.files import default_cache, find_below, is_file, is_folder, names_in, write_json
from pvvae.outages import waited, waiting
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


@waiting
def read_metrics(folder: Path, kind: str | None = None) -> list[dict[str, Any]]:
    """Lines of metrics.jsonl, of one kind or all; none if there is no such file.

    The last line of a killed run may be cut, and is passed over.

    Raises:
        ConfigError: for any other malformed line; the message has its number.
    """
    return [line for line in metrics_lines(folder) if kind in (None, line["kind"])]


def metrics_lines(folder: Path) -> Iterator[dict[str, Any]]:
    """Yield all lines of :func:`read_metrics`, without holding them. No outage is waited for."""
    path = folder / "metrics.jsonl"
    if not is_file(path):
        return
    with _opened(path) as file:
        for number, text in enumerate(file, 1):
            if not text.endswith(b"\n"):
                with suppress(ConfigError):
                    yield parse_metrics(text, str(path))
            elif not text.isspace():
                yield parse_metrics(text, f"{path}:{number}")


@contextmanager
def _opened(path: Path) -> Iterator[BinaryIO]:
    try:
        with path.open("rb", buffering=2**20) as file:
            yield file
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None


def parse_metrics(text: str | bytes, where: str) -> dict[str, Any]:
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
    return isinstance(values, dict) and {*map(type, values.values())} <= {
        int,
        float,
        bool,
        NoneType,
    }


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

KIND = re.compile(rb'\{.*?"kind": "(\w+)"')
"""Captures the kind of a line of metrics.jsonl."""
TRAIN, CALM = b'"kind": "train"', b'"skipped": 0, "spikes": 0,'
"""What nearly all lines have. Those that do need no closer look."""
COUNTED = re.compile(rb'"(skipped|spikes)": (\d+)')
LONG_LOG = 2**22
"""Bytes from which the scan of a log is cached. Ours: reading as many takes ten milliseconds."""
ENDS = 2**12
"""Bytes at each end of what was scanned, by which a log is recognised again."""


@dataclass(kw_only=True)
class _Scan:
    """What the whole lines within the first ``size`` bytes of a log say."""

    size: int = 0
    ends: str = ""
    last: dict[str, int] = field(default_factory=dict)
    """Where the last line of each kind begins."""
    counts: dict[str, int] = field(default_factory=dict)

    def go_on(self, file: BinaryIO) -> bool:
        """Add the further lines of the log; False if one of them was not understood."""
        at, last, counts = file.seek(self.size), self.last, Counter(self.counts)
        is_understood = True
        for text in file:
            is_whole = text.endswith(b"}\n") and text.startswith(b"{")
            if is_whole and TRAIN in text and CALM in text:
                last["train"] = at
            elif is_whole and (found := KIND.match(text)):
                last[kind := found[1].decode()] = at
                counts["rolled back"] += kind == "rollback"
                for name, count in COUNTED.findall(text):
                    counts[name.decode()] += int(count)
            elif not text.endswith(b"\n"):
                break
            elif not text.isspace():
                is_understood = False
            at += len(text)
        self.size, self.ends, self.counts = at, _ends(file, at), dict(counts)
        return is_understood


def _ends(file: BinaryIO, size: int) -> str:
    places = (0, max(size - ENDS, 0))
    parts = (os.pread(file.fileno(), min(size, ENDS), place) for place in places)
    return hashlib.sha256(b"".join(parts)).hexdigest()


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
        return waited(lambda: cls._of_log(path), path) if is_file(path) else cls({}, {})

    @classmethod
    def _of_log(cls, path: Path) -> NewestMetrics:
        name = hashlib.sha256(os.fsencode(path.resolve())).hexdigest()[:32]
        note, scan, lines = default_cache() / "logs" / f"{name}.json", _Scan(), {}
        with _opened(path) as file:
            with suppress(ConfigError, TypeError):  # there is none, or it is damaged
                known = _Scan(**read_object(note))
                scan = known if known.ends == _ends(file, known.size) else scan
            before = scan.size
            if not scan.go_on(file):
                read_metrics(path.parent, "")  # says which line is damaged
            for kind, at in sorted(scan.last.items(), key=lambda item: item[1]):
                file.seek(at)
                try:
                    lines[kind] = parse_metrics(file.readline(), str(path))
                except ConfigError:
                    read_metrics(path.parent, "")
                    raise
        if scan.size - before >= LONG_LOG:
            with suppress(ConfigError):  # a cache that cannot be written only costs time
                write_json(note, asdict(scan), shared=True)
        names = ("skipped", "rolled back", "spikes")
        return cls(lines, {name: count for name in names if (count := scan.counts.get(name))})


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


@waiting
def _added_up(folder: Path, weight: Callable[[Mapping[str, Any]], float]) -> dict[int, float]:
    total, before = {0: 0.0}, 0
    for line in metrics_lines(folder):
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
