"""One task of a study's Slurm array, which runs the config that was stored at submission.

A job may wait for days, so it ignores later edits of the study's YAML. It starts only if the runs
that it builds on are complete, and it records its outcome in the study's journal.
"""

import json
import os
import subprocess
import time
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import yaml

from launchers.machines.command import ConsoleCommand, typed
from launchers.machines.local import exit_status
from launchers.machines.queue import JOBS, log_path
from launchers.studies.attempt import ENDED, MISTAKE, last_word, machine, marked
from launchers.studies.request import StudyRequest
from pvvae.config import apply_values, decode
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_text
from pvvae.workflows.study.outcomes import is_complete
from pvvae.workflows.study.runs.journal import Attempt, Journal, choose
from pvvae.workflows.study.spec.entries import referred
from pvvae.workflows.study.spec.expansion import Task
from pvvae.workflows.study.spec.variations import RATE, Sweep

CONFIGS = "configs"
"""The folder, beside a study's Slurm logs, with the configs that its tasks run."""


@dataclass(frozen=True, kw_only=True)
class ArrayTask:
    """Everything that a Slurm task needs in order to make one run."""

    study: str
    """The study's folder."""
    stage: str
    address: str
    run: str
    needs: Mapping[str, bool]
    """Folders of the runs that it builds on, and whether a command makes them."""
    config: Mapping[str, Any] | None
    """The resolved config, with its run folder and seed. None for a command."""
    words: tuple[str, ...]
    """Words of a command, without ``pvvae``."""
    retries: int
    sweep: Sweep | None = None
    """The sweep that chooses the learning rate of ``config`` when the task starts."""

    @property
    def line(self) -> str:
        """This task as a line of a file of tasks."""
        return json.dumps(asdict(self))

    @property
    def done(self) -> bool:
        """Whether its run is complete."""
        return is_complete(Path(self.run), command=self.config is None)

    @property
    def log(self) -> Path:
        """The file to which Slurm writes this task's output."""
        return log_path(
            Path(self.study),
            self.stage,
            array=os.environ.get("SLURM_ARRAY_JOB_ID", ""),
            task=os.environ.get("SLURM_ARRAY_TASK_ID", ""),
        )

    def check_needs(self) -> None:
        """Refuse to start if a run that this one builds on is incomplete.

        Raises:
            ConfigError: naming it.
        """
        for folder, command in self.needs.items():
            names_in(Path(folder))  # another node has written them
            if not is_complete(Path(folder), command=command):
                raise ConfigError(
                    f"{self.run}: not started, because it builds on {folder}, which is not "
                    "complete; look there for the reason, then run the study again"
                )

    def write_config(self) -> Path:
        """Write the YAML file to run, and return its path.

        Raises:
            ConfigError: if its sweep gives no learning rate.
        """
        config = self.config
        if config is not None and self.sweep is not None:
            try:
                rate = choose(self.sweep, Journal(Path(self.study))).rate
            except ConfigError as error:
                self.note(MISTAKE, seconds=0.0, why=str(error))
                raise ConfigError(f"{self.run}: not started: {error}") from None
            config = apply_values(config, {RATE: rate})
        path = Path(self.study, JOBS).parent / CONFIGS / f"{self.address}.yaml"
        write_text(path, yaml.safe_dump(config, sort_keys=False))
        return path

    def give(self) -> int:
        """Run the command. Retry after a failure, but not after a user error or a stop."""
        for _ in range(self.retries + 1):
            began = time.monotonic()
            self.begin()
            command = ConsoleCommand(words=self.words)
            print(typed(command), flush=True)
            status = exit_status(subprocess.run(command.line, stdin=subprocess.DEVNULL).returncode)
            status, why = (status, "") if status else marked(Path(self.run))
            self.note(status, seconds=time.monotonic() - began, stopped=status in ENDED, why=why)
            if status in (0, MISTAKE, *ENDED):
                break
        return status

    def begin(self) -> None:
        """Record the start of an attempt, since a killed attempt leaves no other record."""
        Journal(Path(self.study)).begin(self.address)

    def note(self, status: int, *, seconds: float, stopped: bool = False, why: str = "") -> None:
        """Add an attempt to the journal. The reason for a failure is read from its log."""
        failed = (why or last_word(self.log, status)) if status and not stopped else ""
        nodes = int(os.environ.get("SLURM_JOB_NUM_NODES", 1))
        Journal(Path(self.study)).add(
            Attempt(
                address=self.address,
                stage=self.stage,
                run=self.run,
                seconds=round(seconds, 1),
                machine=f"{nodes} nodes of {machine()}" if nodes > 1 else machine(),
                failed=failed,
                stopped=stopped,
            )
        )


def array_task(asked: StudyRequest, task: Task) -> ArrayTask:
    """The array task that makes one run of a study."""
    command = "command" in task.plain
    tasks = asked.expansion.tasks
    needed = [tasks[address] for address in task.needs.values()]
    return ArrayTask(
        study=str(asked.folder),
        stage=task.stage,
        address=task.address,
        run=str(task.folder),
        needs={str(other.folder): "command" in other.plain for other in needed},
        config=None if command else _config(task, asked),
        words=asked.command(task).words if command else (),
        retries=asked.study.retries,
        sweep=task.sweep,
    )


def read_array_task(path: Path) -> ArrayTask:
    """Read this Slurm task's line from the array's file of tasks.

    Raises:
        ConfigError: if there is none.
    """
    number = int(os.environ.get("SLURM_ARRAY_TASK_ID", -1))
    lines = path.read_text().splitlines()
    if not 0 <= number < len(lines):
        raise ConfigError(f"{path}: has no line for task {number} of an array")
    plain = json.loads(lines[number])
    sweep = plain.get("sweep") and decode(Sweep, plain["sweep"])
    return ArrayTask(**{**plain, "words": tuple(plain["words"]), "sweep": sweep})


def _config(task: Task, asked: StudyRequest) -> Mapping[str, Any]:
    tasks = asked.expansion.tasks
    folders = {stage: str(tasks[address].folder) for stage, address in task.needs.items()}
    seed = {} if task.seed is None else {"seed": task.seed}
    plain = {**referred(task.plain, folders), "run": str(task.folder), **seed}
    return apply_values(plain, asked.comparable(task) | asked.tuning(task))
