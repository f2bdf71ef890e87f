"""The run folder: config, metrics and checkpoints; the same command resumes the run.

Every run has config.yaml, metrics.jsonl, provenance.json, inputs.json and, in the end,
finished.json. Some also have checkpoints/, samples/, data.json, progress.json, quarantine.jsonl,
measured/, code_copy/, stalls/ or profile/.
"""

import dataclasses
import json
import os
import platform
import subprocess
import sys
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass
from importlib.metadata import version
from pathlib import Path
from types import ModuleType
from typing import IO, Any, Literal

import yaml

from arch import registry
from arch.plugins import COPY, copy_of
from arch.ranges import Seed
from arch.registry import file_name
from pvvae import config as codec
from pvvae import distributed, formats
from pvvae.arch_edits import name_in_arch
from pvvae.config.layers import ORIGINS, with_origins
from pvvae.errors import without_passwords
from pvvae.files import append_text, is_file, write_json, write_text
from pvvae.run.code import Imports, classes_of, imported_files
from pvvae.run.completeness import FINISHED, lost_file, record_results
from pvvae.run.copies import Snapshot
from pvvae.run.data_seen import DATA_SEEN, data_named, data_seen, index_digest
from pvvae.run.declarations import (
    INTERFACE,
    NETWORK_INPUTS,
    NEW_DATA_STEP,
    PROVENANCE,
    declared_inputs,
    interface_of,
    read_provenance,
    registered_texts,
)
from pvvae.run.fingerprints import INPUTS, PLUGIN_PLACES
from pvvae.run.folder import (
    INHERITED,
    QUARANTINE,
    is_begun,
    is_finished,
    lines_until,
    newest_step,
    run_of,
)
from pvvae.run.inputs import GENERATOR, keep_inputs, notes_on_inputs
from pvvae.run.interface import DECLARED
from pvvae.run.origins import forget_changes
from pvvae.run.own_code import keep_code
from pvvae.run.processes import lock_folder, unlock_folder
from pvvae.run.progress import say
from pvvae.run.readers import STARTED_AT, note_reader
from pvvae.run.resume import (
    CURRENT_CHANGES,
    CURRENT_REQUEST,
    changes,
    check_same_config,
    check_samples_whole,
    is_done,
    is_longer,
    other_data,
)
from pvvae.run.scored import ScoreOn
from pvvae.run.tracking import Tracker, TrackingConfig
from pvvae.run.trust import remember
from pvvae.stored.runs import going_on
from pvvae.stored.steps import CLEAN_AVERAGE, STOPS_COLLAPSE

# --- The code that a run uses


def unused_plugins(config: Any, plain: Mapping[str, Any]) -> set[str]:
    """The plugins that only define networks, losses or stages which ``config`` does not choose.

    They are not recorded as inputs, so editing them outdates nothing. A stage that evaluates a
    trained network may need any plugin but a metric to rebuild it.
    """
    reads_network = any(one.holds in NETWORK_INPUTS for one in declared_inputs(plain).values())
    rebuilds = reads_network and not interface_of(plain).trains
    if interface_of(plain).output == "denoiser" and plain.get("sampler"):
        config = dataclasses.replace(config, sampler=None)  # training only recommends that one
    used, unused = {one.__module__ for one in classes_of(config)}, set()
    for name in config.plugins:
        with suppress(FileNotFoundError):
            choices = _choices(registry.load_plugin(Path(name)), name)
            may_need = rebuilds and not all(hasattr(one, "only_measures") for one in choices)
            if choices and used.isdisjoint(one.__module__ for one in choices) and not may_need:
                unused.add(name)
    return unused


def used_modules(config: Any, unused: Collection[str]) -> set[Path]:
    """The source files that ``config`` uses beside its plugins, but for those of ``unused``."""
    texts = registered_texts(codec.encode(config))
    found = {name: Imports(name, texts) for name in config.plugins}
    plugins = {one.plugin for name, one in found.items() if name not in unused}
    imported = {file for one in found.values() for file in one.files}  # any may import a class
    classes = {file for one in set(classes_of(config)) for file in _files_of(one)}
    chosen = {file for file in classes if file in imported or name_in_arch(file)}
    chosen -= {found[name].plugin for name in unused}
    files = {file for name, one in found.items() if name not in unused for file in one.files}
    return (files | imported_files(chosen - files, texts)) - plugins


def _files_of(kind: type) -> set[Path]:
    """The file that defines a class, and its original if it is a copy."""
    if (file := registry.module_file(kind.__module__)) is None:
        return set()
    return {file, copy.original_of(file)} if (copy := copy_of(kind)) else {file}


def _choices(module: ModuleType, name: str) -> list[type]:
    """The stages and registered configs that a plugin defines, or else those that its modules do.

    With none, it may affect any run.
    """
    classes = (one for one in vars(module).values() if isinstance(one, type))
    own = (one for one in classes if one.__module__ == module.__name__)
    if found := [one for one in own if one.__name__ == "Config" or "name" in vars(one)]:
        return found
    imported = Imports(name)
    files = {file for file in imported.files - {imported.plugin} if not name_in_arch(file)}
    return [one for one in registry.added().values() if files & _files_of(one)]


# --- The run

HANG_SECONDS = 600.0
"""Seconds that a step of training may take on several GPUs. Ours: the slowest step compiles kernels
for minutes."""


@dataclass(frozen=True, kw_only=True)
class RunConfig:
    """The base class of every stage's config, with the settings that all stages share."""

    run: str
    """Output folder of the run; repeating the command resumes from it."""
    seed: Seed = 0
    """Seed of all random draws in the run."""
    plugins: tuple[str, ...] = ()
    """Python files with networks, losses or stages, relative to the YAML that names them. Editing
    one outdates the runs that used it."""
    tracking: TrackingConfig = TrackingConfig()
    accept_data: str | None = None
    """Hash that lets a run continue although its input data has changed; the error that reports the
    change prints the value to use. Separate several by commas."""
    score_on: ScoreOn = "test"
    """The held-out videos that are scored: ``test`` reports the test videos and makes choices on
    the validation videos, ``validation`` is for a pilot and scores no others, and ``all`` uses
    every clip for both, even one that was trained on."""
    psnr_frames: Literal["nontrivial", "all"] = "nontrivial"
    """The frames that a PSNR averages: all but flat or exact ones (nontrivial), or all."""

    @property
    def longest_step(self) -> float | None:
        """Seconds that a step may take before a run on several GPUs counts as hung; None is no
        limit."""
        return HANG_SECONDS

    def check(self, processes: int) -> None:
        """Refuse a config that this many processes cannot run, before anything is launched.

        Raises:
            ConfigError: naming the key or the folder.
        """

    def inherited(self) -> dict[str, Any] | None:
        """Facts about the initial weights that the run folder has to keep, if there are any."""
        return None


class Run:
    """One run folder, which this process holds until it finishes or closes the run.

    Use it in a ``with`` block. An error then releases the folder at once, and the same process can
    resume the run even while a traceback still refers to this object.
    """

    def __init__(self, config: RunConfig, *, stage: str | None = None) -> None:
        """Open or create the folder. All processes check it, and only the main one writes.

        ``stage`` defaults to the name of the file that defines the config's class.

        Raises:
            ConfigError: if the folder was made with another config, or another process holds it.
        """
        self.folder = Path(config.run)
        self.stage = stage or file_name(type(config))
        self._plain = {"stage": self.stage, **codec.encode(config)}
        self._unused = unused_plugins(config, self._plain)
        self._tracker: Tracker | None = None
        self._lock: IO[str] | None = None
        check_same_config(self.folder, self._plain, config)
        if not self.finished:
            check_samples_whole(self._plain)
        goes_on = is_begun(self.folder) and not is_done(self.folder, self._plain)
        self._other = other_data(self.folder, self._plain) if goes_on else {}
        try:
            distributed.from_main(lambda: self._open(config, goes_on=goes_on))
        except BaseException:
            self._release()
            raise

    def __enter__(self) -> Run:
        return self

    def __exit__(self, *error: object) -> None:
        """Release the folder. Trackers stay open, so that they record a failure as a failure."""
        self._release()

    def _release(self) -> None:
        if self._lock is not None:
            unlock_folder(self._lock)
            self._lock = None

    @property
    def title(self) -> str:
        """The run's display name: its folder's name, followed by the stage if that differs."""
        name = self.folder.name
        return name if name == self.stage else f"{name}, {self.stage}"

    def _open(self, config: RunConfig, *, goes_on: bool) -> None:
        """Lock the folder, write its config and records, and start tracking; main process only."""
        if lost := lost_file(self.folder):
            say(f"{self.folder}: {lost} is missing, so it is made again")
        self._lock = lock_folder(self.folder)
        remember(self._plain)
        if lost:
            (self.folder / FINISHED).unlink(missing_ok=True)
        if not is_begun(self.folder):  # what a failed start left may be of another config
            for name in (DATA_SEEN, PROVENANCE, INHERITED, GENERATOR, INPUTS):
                (self.folder / name).unlink(missing_ok=True)
        else:
            shards = data_named(self._plain).values()
            for line in going_on(self.folder, self._plain, shards, goes_on=goes_on):
                say(line)
        if not (self.folder / INHERITED).exists() and (inherited := config.inherited()):
            write_json(self.folder / INHERITED, inherited)
        changed = changes(self.folder, self._plain)
        changed += [f"{path}: other data, {digest}" for path, digest in self._other.items()]
        if changed:
            self._record_changes(changed)
        write_text(self.folder / "config.yaml", yaml.safe_dump(self._plain, sort_keys=False))
        if not (self.folder / "provenance.json").exists():
            if sources := CURRENT_CHANGES.get():
                write_text(self.folder / ORIGINS, with_origins(self._plain, sources))
            forget_changes(self.folder)
            interface = DECLARED.get(file_name(type(config)))
            declared = {INTERFACE: asdict(interface)} if interface else {}
            facts: dict[str, Any] = {STOPS_COLLAPSE: True, STARTED_AT: os.path.abspath(self.folder)}
            facts[CLEAN_AVERAGE] = _has_clean_average(self._plain)
            if typed := [name for name in config.plugins if not os.path.isabs(name)]:
                facts[PLUGIN_PLACES] = {name: os.path.abspath(name) for name in typed}
            write_json(self.folder / PROVENANCE, provenance() | declared | facts)
        if not self.finished:  # a run that is complete asks no server
            self._record_data()
            for line in notes_on_inputs(self.folder, self._plain):
                say(line)
            keep_code(Snapshot([self._plain]), self.folder / COPY)
            modules = used_modules(config, self._unused)
            keep_inputs(self.folder, self._plain, unused=self._unused, modules=modules)
            note_reader(self.folder)
        # A tracker that is opened for a finished run would never be closed.
        tracking = TrackingConfig() if self.finished else config.tracking
        self._tracker = Tracker(tracking, folder=self.folder, settings=self._plain)

    def _record_changes(self, changed: list[str]) -> None:
        """Record in the provenance that the run continues with a changed config."""
        path = self.folder / "provenance.json"
        known = json.loads(path.read_text()) if path.exists() else provenance()
        line = {"command": without_passwords(" ".join(sys.argv)), "at": _clock(), "keys": changed}
        if self._other and (step := newest_step(self.folder)):
            known[NEW_DATA_STEP] = step
        write_json(path, known | {"changes": [*known.get("changes", []), line]})
        for key in changed:
            if not key.startswith("accept_data:"):  # data that did change has a line of its own
                say(f"{self.folder}: goes on with another {key}")
        if is_longer(self.folder, self._plain):
            (self.folder / FINISHED).unlink(missing_ok=True)

    def _record_data(self) -> None:
        """Record the digests of the shards, so that the run recognises them after a move."""
        seen = data_seen(self.folder)
        named = data_named(self._plain).items()
        new = {path: index_digest(where) for path, where in named if path not in seen}
        found = {path: digest for path, digest in new.items() if digest is not None}
        if found | self._other:
            write_json(self.folder / DATA_SEEN, seen | found | self._other)

    @property
    def checkpoints(self) -> Path:
        """Folder of checkpoints."""
        return self.folder / "checkpoints"

    @property
    def finished(self) -> bool:
        """Whether the run is complete."""
        return is_finished(self.folder)

    def log(self, step: int, kind: str, values: dict[str, Any], *, times: dict[str, float]) -> None:
        """Append one line to metrics.jsonl. Values that depend on the clock go into ``times``."""
        if not distributed.is_main():
            return
        line = {"step": step, "kind": kind, **values, "times": times}
        append_text(self.folder / "metrics.jsonl", json.dumps(line) + "\n")
        assert self._tracker is not None
        self._tracker.log(
            step, {f"{kind}/{name}": value for name, value in (values | times).items()}
        )

    def log_video(self, step: int, name: str, path: Path) -> None:
        """Send a sample video to the trackers, such as wandb."""
        if self._tracker is not None:
            self._tracker.video(step, name, path)

    def rewind(self, step: int) -> None:
        """Delete the metrics and unusable clips after ``step``, since those steps are repeated."""
        for path in (self.folder / "metrics.jsonl", self.folder / QUARANTINE):
            if distributed.is_main() and is_file(path):
                write_text(path, lines_until(path, step))

    def write_metrics(self, lines: list[dict[str, Any]]) -> None:
        """Replace metrics.jsonl by ``lines``: for stages whose lines come out of order."""
        if distributed.is_main():
            write_text(self.folder / "metrics.jsonl", "".join(json.dumps(x) + "\n" for x in lines))

    def finish(self, facts: dict[str, Any]) -> None:
        """Mark the run complete, with the facts worth keeping."""
        if distributed.is_main():
            # Weights that were downloaded meanwhile had no fingerprint at the start.
            keep_inputs(self.folder, self._plain, only_new=True, unused=self._unused)
            record_results(self.folder, facts)
            write_json(self.folder / FINISHED, facts)
        self.close()

    def close(self) -> None:
        """Release the folder's lock, and close the trackers."""
        if self._tracker is not None:
            self._tracker.close()
        self._release()


def _has_clean_average(plain: Mapping[str, Any]) -> bool:
    """Whether a new run's average is free of initial weights. A branch continues its trunk's."""
    trunk = plain.get("branch")
    return not trunk or read_provenance(run_of(Path(trunk))).get(CLEAN_AVERAGE) is True


def provenance() -> dict[str, Any]:
    """Where a run comes from: command, code, versions, machine."""
    packages = ("torch", "deepspeed", "numpy", "lpips", "webdataset")
    request = CURRENT_REQUEST.get()
    return {
        **formats.stamp(),
        **({"request": codec.encode(request)} if request else {}),
        "command": without_passwords(" ".join(sys.argv)),
        "commit": _commit(),
        "python": platform.python_version(),
        "packages": {name: version(name) for name in packages},
        "processes": distributed.world_size(),
        "started": _clock(),
    }


def _clock() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def _commit() -> str | None:
    """The project's git commit; None outside a checkout, or without git."""
    root = Path(__file__).resolve().parents[2]
    if not (root / ".git").exists():  # an environment may lie inside the user's own repository
        return None
    words = ["git", "-C", str(root), "rev-parse", "HEAD"]
    try:
        found = subprocess.run(words, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return None
    return found.stdout.strip() or None
