"""One attempt at a study's run: its process, its log and its outcome."""

import os
import platform
import subprocess
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from launchers.closing import counted
from launchers.machines.command import ConsoleCommand
from launchers.machines.local import UNFINISHED, exit_status, stage_command
from launchers.machines.priority import pass_on_niceness
from launchers.studies.request import StudyRequest
from pvvae.distributed import visible_cores
from pvvae.errors import ConfigError
from pvvae.run.folder import is_finished
from pvvae.run.processes import STOPPED
from pvvae.workflows.study.outcomes import mark_complete
from pvvae.workflows.study.runs.journal import DIVERGED
from pvvae.workflows.study.spec.expansion import Task

LOGS = "logs"
"""The folder in a study with the output of each run."""
MISTAKE = 2
"""The exit status of a user error, which a retry would only repeat."""
ENDED = (130, STOPPED)
"""Statuses of a run that was ended from outside, which is no failure."""
SLURM = ("srun: ", "slurmstepd: ")
"""Prefixes of the lines that Slurm appends after a run's own error message."""
LOWER_RATE = "a lower optimizer.lr"
"""What a run advises when its steps are not finite, or its network has stopped learning."""
LONGEST = 240
"""The most characters of a failure's message that are kept. Ours: three lines of the page."""


@dataclass(frozen=True, kw_only=True)
class Ended:
    """An attempt that is over."""

    task: Task
    seconds: float
    status: int
    failed: str
    """The reason for its failure; empty if it succeeded."""


def attempt(
    task: Task, asked: StudyRequest, *, processes: int, environment: Mapping[str, str]
) -> Ended:
    """Run a task's command, and wait for it to end."""
    log = asked.folder / LOGS / f"{task.stage}-{task.folder.name}.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    try:
        command = _command(task, asked, processes=processes, environment=environment)
    except ConfigError as error:  # tuning may raise this, or be interrupted
        return Ended(task=task, seconds=0.0, status=MISTAKE, failed=str(error))
    except KeyboardInterrupt:
        return Ended(task=task, seconds=0.0, status=ENDED[0], failed="interrupted")
    began = time.monotonic()
    with log.open("ab") as file:
        # In a session of its own: Ctrl-C would make every process of it print a traceback.
        process = subprocess.Popen(
            command,
            env=os.environ | dict(environment),
            stdin=subprocess.DEVNULL,
            stdout=file,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        pass_on_niceness(process.pid)
        status = exit_status(process.wait())
    if status == 0 and "command" not in task.plain and not is_finished(task.folder):
        status = UNFINISHED
    seconds = time.monotonic() - began
    failed = last_word(log, status) if status else ""
    if status == 0 and "command" in task.plain:
        status, failed = marked(task.folder)
    return Ended(task=task, seconds=seconds, status=status, failed=failed)


def marked(folder: Path) -> tuple[int, str]:
    """Mark a command's folder as complete. Returns an exit status, and the reason for a failure."""
    try:
        mark_complete(folder)
    except ConfigError as error:
        return MISTAKE, str(error)
    return 0, ""


def _command(
    task: Task, asked: StudyRequest, *, processes: int, environment: Mapping[str, str]
) -> list[str]:
    command = asked.command(task)
    if isinstance(command, ConsoleCommand):
        return command.line
    command = command.tuned(processes=processes, environment=environment)
    return stage_command(command.config, command.overrides, processes=processes)


def last_word(log: Path, status: int) -> str:
    """A failed run's error message: pvvae's own line if there is one, or else the log's last
    line."""
    text = log.read_text(errors="replace") if log.is_file() else ""
    lines = [line.strip() for line in text.splitlines()]
    lines = [line for line in lines if line and not line.startswith(SLURM)]
    own = [line.removeprefix("pvvae: ") for line in lines if line.startswith("pvvae: ")]
    said = own[-1] if own and status == MISTAKE else lines[-1] if lines else "it said nothing"
    said = DIVERGED + said if status == MISTAKE and LOWER_RATE in said else said
    return f"{said[:LONGEST]} (status {status}, see {log})"


def machine() -> str:
    """A description of this machine for the study's page."""
    import torch

    if torch.cuda.is_available():
        try:
            return f"{torch.cuda.device_count()} x {torch.cuda.get_device_name()}"
        except RuntimeError:  # the run itself says why, and its outcome must still be recorded
            return f"{torch.cuda.device_count()} GPUs that torch cannot use"
    return f"{counted(visible_cores(), 'CPU core')}, {platform.machine()}"
