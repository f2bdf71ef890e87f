"""Reading run folders for the report, however far each run has come."""

import os
import re
from array import array
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from itertools import groupby
from pathlib import Path
from typing import Any

import numpy as np

from pvvae.config.reading import expected_form, read_json, read_object
from pvvae.errors import ConfigError, shown
from pvvae.metrics.results import FILE, SHOWN_CLIPS_FILE
from pvvae.metrics.score_catalog import plugin_labels
from pvvae.outages import waiting
from pvvae.report.tables.result_files import read_results
from pvvae.run.completeness import lost_file
from pvvae.run.declarations import interface_of, stage_order
from pvvae.run.folder import (
    device_hours,
    is_finished,
    metrics_lines,
    read_config,
    runs_below,
)
from pvvae.run.interface import VAES, Output
from pvvae.run.outdated import why_outdated

# --- A run's log


@dataclass(kw_only=True)
class Log:
    """What the report needs of metrics.jsonl. The many lines of training are kept as arrays."""

    lines: list[dict[str, Any]] = field(default_factory=list)
    """The lines of all other kinds."""
    training: dict[str, array[float]] = field(default_factory=dict)
    """For each number that training has logged, its steps and values in turn."""
    steps: set[int] = field(default_factory=set)
    seconds: float = 0.0
    damage: str = ""


@waiting
def _read_log(folder: Path) -> Log:
    training: dict[str, array[float]] = defaultdict(lambda: array("d"))
    log, before = Log(), 0
    for line in metrics_lines(folder):
        step, times = line["step"], line.get("times", {})
        log.steps.add(step)
        if (pace := times.get("seconds_per_step")) is not None:
            log.seconds, before = log.seconds + pace * (step - before), step
        log.seconds += times.get("seconds") or 0.0
        if line["kind"] != "train":
            log.lines.append(line)
            continue
        for name, value in line.items():
            if type(value) is float or type(value) is int:
                training[name].fromlist([step, value])
    log.training = dict(training)
    return log


# --- Detecting damaged run folders

PROVENANCE: Mapping[str, type] = {
    "command": str,
    "commit": str,
    "python": str,
    "packages": dict,
    "processes": int,
    "started": str,
}
"""The type of each key of ``provenance.json``; any of them may be missing or null."""
BATCHES = ("source", "real", "generated")
"""Files with several clips each, of the stages pick_clips and evaluate_continuation."""


def _checked_log(folder: Path) -> Log:
    """A run's log, or else the error message for its first malformed file."""
    try:
        read_config(folder)
        log = _read_log(folder)
        plugin_labels(folder, validation=True)
        _check_provenance(folder / "provenance.json")
        _check_labels(folder / "labels.json")
        _check_labels(folder / "prompts.json")
        _check_clips(folder / "clips")
    except ConfigError as error:
        return Log(damage=str(error))
    return log


def _check_provenance(path: Path) -> None:
    if not path.exists():
        return
    data = read_object(path)
    for key, kind in PROVENANCE.items():
        value = data.get(key)
        if value is not None and not isinstance(value, kind):
            raise ConfigError(f"{path}: damaged: {key} is {shown(value)}")
    if not all(isinstance(number, str) for number in (data.get("packages") or {}).values()):
        raise ConfigError(f"{path}: damaged: a package's version is not text")


def _check_labels(path: Path) -> None:
    if path.exists() and not isinstance(read_json(path), list):
        raise ConfigError(f"{path}: damaged: it must hold a list of classes")


def _check_clips(folder: Path) -> None:
    """Check the header of every clip, and that files with the same number have the same shape."""
    shapes: dict[str, tuple[int, ...]] = {}
    for path in sorted(folder.glob("[!.]*.npy")):
        with expected_form(path, OSError, EOFError):
            clip: Any = np.load(path, mmap_mode="r", allow_pickle=False)
            axes = "NTHW3" if path.stem in BATCHES else "THW3"
            if clip.dtype != np.uint8 or clip.ndim != len(axes) or clip.shape[-1] != 3:
                raise ValueError(f"{clip.dtype} {clip.shape}, not uint8 ({', '.join(axes)})")
            if not re.fullmatch(r"\d+(_\w+)?", path.stem, re.ASCII):
                continue
            number = path.stem.split("_")[0]
            if shapes.setdefault(number, clip.shape) != clip.shape:
                raise ValueError(
                    f"{clip.shape}, but the other files of clip {number} have {shapes[number]}"
                )


# --- Runs and groups of runs

NUM_COLOURS = 6
"""Colours of the page's style sheet; a seventh group takes the first again."""


@dataclass(frozen=True, kw_only=True)
class RunRecord:
    """One run folder."""

    folder: Path
    name: str
    """Path below the folder that is reported on."""

    @cached_property
    def log(self) -> Log:
        """Its log; empty if the run is damaged."""
        return _checked_log(self.folder)

    @property
    def damage(self) -> str:
        """What is wrong with its files, if anything. A damaged run has no config or results."""
        return self.log.damage

    @cached_property
    def outdated(self) -> str:
        """Which of its inputs have changed since it was made; empty if none has."""
        return why_outdated(self.folder)

    @property
    def is_left_out(self) -> bool:
        """Whether the report omits this run, because its samples or scores are outdated."""
        return self.output.endswith(("samples", "scores", "pictures")) and bool(self.outdated)

    @cached_property
    def config(self) -> dict[str, Any]:
        """The resolved config."""
        return {} if self.damage else read_config(self.folder)

    @property
    def metrics(self) -> list[dict[str, Any]]:
        """The lines of metrics.jsonl, except those of training."""
        return self.log.lines

    @cached_property
    def results(self) -> dict[str, Any]:
        """results.json of an evaluation; empty where there is none, or none that is understood."""
        if self.damage or self.misunderstood or self.is_left_out or not self._results.exists():
            return {}
        return read_results(self._results)

    @cached_property
    def misunderstood(self) -> str:
        """What is wrong with results.json; empty if nothing is, or if there is none."""
        try:
            if self._results.exists():
                read_results(self._results)
        except ConfigError as error:
            return str(error)
        return ""

    @property
    def _results(self) -> Path:
        return self.folder / FILE

    @cached_property
    def provenance(self) -> dict[str, Any]:
        """Command, versions and number of processes."""
        path = self.folder / "provenance.json"
        return {} if self.damage or not path.exists() else read_object(path)

    @property
    def beside(self) -> list[str]:
        """Names of the runs in the same folder that its config builds on, in the config's order."""
        here = Path(str(self.config.get("run", ""))).parent
        paths = [Path(value) for value in self.config.values() if isinstance(value, str)]
        return [
            path.name for path in paths if path.parent == here and path.name != self.folder.name
        ]

    @cached_property
    def stage(self) -> str:
        """The stage that made the run; of a damaged one, if its config still says so."""
        with suppress(ConfigError):
            return str(read_config(self.folder)["stage"])
        return "unknown"

    @cached_property
    def output(self) -> Output:
        """The kind of output that the run's stage declares, such as ``samples``."""
        return interface_of({"stage": self.stage}, None if self.damage else self.folder).output

    @property
    def network(self) -> str:
        """Registered name of the backbone or denoiser that the run trains; empty if none."""
        network = self.config.get("backbone") or self.config.get("denoiser")
        return str(network.get("name", "")) if isinstance(network, dict) else ""

    @property
    def status(self) -> str:
        """``finished``, ``damaged``, a file that it has lost, or how far the run has come."""
        if self.damage:
            return "damaged"
        if lost := lost_file(self.folder):
            return f"has lost {lost}"
        if is_finished(self.folder):
            return "finished"
        steps = self.config.get("steps")
        return f"step {self.steps} of {steps}" if steps else "unfinished"

    @property
    def steps(self) -> int:
        """Steps taken, as far as they are logged; 0 for a stage that takes none."""
        return max(self.log.steps, default=0)

    @property
    def seconds(self) -> float:
        """Time in the training loop, as far as it is logged."""
        return self.log.seconds

    @cached_property
    def device_hours(self) -> dict[int, float]:
        """Cumulative training hours by step, summed over processes, without evaluations."""
        return {} if self.damage else device_hours(self.folder)


@dataclass(frozen=True, kw_only=True)
class RunGroup:
    """The runs of one VAE: those side by side in one folder, unless several were trained there."""

    name: str
    colour: int
    """Number of its colour, the same everywhere on the page."""
    records: tuple[RunRecord, ...]
    divided: bool = False
    """Whether its folder holds other groups too, whose stages then do not count as missing."""
    left_out: tuple[RunRecord, ...] = ()
    """Outdated samples and evaluations, which are not among ``records``."""

    def of(self, stage: str) -> RunRecord | None:
        """The group's run of a stage; if there are several, the first finished one."""
        found = [record for record in self.records if record.stage == stage]
        return min(found, key=lambda record: record.status != "finished", default=None)

    @property
    def backbone(self) -> str:
        """Registered name of its VAE's network; empty if it trained none."""
        return _backbone(self.records)

    @cached_property
    def memorises(self) -> bool:
        """Whether it is an overfitting test, whose scores on held-out clips mean nothing."""
        return bool(self.holding("picked_clips"))

    def holding(self, *outputs: str) -> RunRecord | None:
        """As :meth:`of`, for the first of these outputs that one of its runs holds."""
        stages = (r.stage for output in outputs for r in self.records if r.output == output)
        return self.of(next(stages, ""))

    def results(self, output: str) -> dict[str, Any]:
        """Results of an evaluation; empty where there are none yet."""
        record = self.holding(output)
        return record.results if record else {}

    @property
    def observed(self) -> int | None:
        """Frames that the evaluation showed before prediction: the first half of the groups.

        Without an evaluation, those of the validation during training; None if both are unknown.
        """
        looked = self.clips.parent / SHOWN_CLIPS_FILE if self.clips else None
        if looked is not None and looked.exists():
            seen = read_object(looked).get("observed")
            return int(seen) if seen else None
        results = self.results("reconstruction_scores")
        if "prediction" in results:
            return int(results["prediction"]["observed"])
        intervals = len(results.get("latent_distance", {}).get("raw", []))
        if self.stride is None:
            return None
        groups = intervals + 1
        return 1 + (groups - groups // 2 - 1) * self.stride

    @property
    def stride(self) -> int | None:
        """The VAE's temporal stride, from the evaluation's numbers of frames and latents."""
        results = self.results("reconstruction_scores")
        frames = len(results.get("curves", {}).get("psnr", []))
        intervals = len(results.get("latent_distance", {}).get("raw", []))
        return (frames - 1) // intervals if frames and intervals else None

    @property
    def has_synthetic_motion(self) -> bool:
        """Whether pans and zooms were added to the clips that it shows."""
        shown = (r.config for r in self.records if self.clips == r.folder / "clips")
        return any(
            config.get("added_camera_motion")
            or (config.get("data") or {}).get("held_out_camera_motion")
            for config in shown
        )

    @property
    def clips(self) -> Path | None:
        """Folder of the clips that the evaluation of reconstruction kept.

        While there is none, those that the last stage of the VAE's training looked at.
        """
        for record in map(self.holding, ("reconstruction_scores", *reversed(VAES))):
            if record and not record.damage and (record.folder / "clips").is_dir():
                return record.folder / "clips"
        return None


def find_records(folder: Path) -> list[RunRecord]:
    """Every run at or below ``folder``, in the order of the method within each parent folder.

    Raises:
        ConfigError: if there is no such folder, or no run in it.
    """
    found = runs_below(folder)
    records = [RunRecord(folder=run, name=run.relative_to(folder).as_posix()) for run in found]
    return sorted(records, key=lambda r: (r.folder.parent, stage_order(r.stage), r.name))


def find_groups(folder: Path) -> list[RunGroup]:
    """Every run below ``folder``, by parent folder, and there by the training that it is about.

    Raises:
        ConfigError: as :func:`find_records`.
    """
    by_parent = groupby(find_records(folder), key=lambda record: record.folder.parent)
    parts: list[tuple[Path, list[RunRecord], bool]] = []
    for parent, beside in by_parent:
        found = by_training(list(beside))
        several = len(found) > 1
        parts += [(part[0].folder if several else parent, part, several) for part in found]
    names = short_names([path for path, _, _ in parts])
    full = [_in_full(name, _backbone(part[1])) for name, part in zip(names, parts, strict=True)]
    names = full if len(set(full)) == len(full) else names
    return [
        RunGroup(
            name=name,
            colour=i % NUM_COLOURS,
            records=tuple(r for r in records if not r.is_left_out),
            divided=several,
            left_out=tuple(r for r in records if r.is_left_out),
        )
        for i, (name, (_, records, several)) in enumerate(zip(names, parts, strict=True))
    ]


def _backbone(records: Sequence[RunRecord]) -> str:
    return next((record.network for record in records if record.output in VAES), "")


def _in_full(name: str, backbone: str) -> str:
    """Name a group by its full backbone, so ``lapped_cnn`` is not taken for the paper's CNN."""
    above, last = os.path.split(name)
    return os.path.join(above, backbone) if backbone.endswith(f"_{last}") else name


def by_training(records: Sequence[RunRecord]) -> list[list[RunRecord]]:
    """Split the runs of one folder into a group for each VAE that was trained there.

    The stages of one VAE stay together: each stage once, and all but the first begun from a run
    beside it. Otherwise every training stands alone, with the runs that build on it.

    Args:
        records: the runs of one folder, in the order of their stages.
    """
    trainings = [record for record in records if record.output in VAES]
    first = [r for r in trainings if "init" in r.config and not _goes_on(r)]
    if len({record.stage for record in trainings}) == len(trainings) and len(first) <= 1:
        return [list(records)]
    parts = {record.folder.name: [record] for record in trainings}
    for record in records:
        if record not in trainings:
            part = next((parts[name] for name in record.beside if name in parts), [])
            part.append(record)
            parts[record.folder.name] = part
    return list({id(part): part for part in parts.values()}.values())


def _goes_on(training: RunRecord) -> bool:
    """Whether a run was initialised from a sibling run, even one that has since been deleted."""
    return Path(str(training.config["init"])).name in training.beside


def short_names(folders: Sequence[Path]) -> list[str]:
    """The shortest ends of paths that tell them apart."""
    parts = [Path(os.path.abspath(folder)).parts for folder in folders]  # a link keeps its name
    for length in range(1, max(map(len, parts), default=1) + 1):
        names = [os.path.join(*p[-length:]) for p in parts]
        if len(set(names)) == len(names):
            return names
    return [str(folder) for folder in folders]
