"""One attempt at a study's run, on this machine or as a task of a Slurm array."""

import json
import os
import platform
import subprocess
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

import yaml

from launchers.closing import counted
from launchers.jobs.command import ConsoleCommand, typed
from launchers.jobs.local import UNFINISHED, exit_status, stage_command, start_command
from launchers.slurm.queue import JOBS, NOISE, log_path
from launchers.studies.request import StudyRequest
from pvvae.config import apply_values, decode
from pvvae.distributed import visible_cores
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_text
from pvvae.outages import OUTAGE
from pvvae.run.data_seen import value_at
from pvvae.run.folder import is_finished, read_config
from pvvae.run.processes import STOP_FILE_VARIABLE, STOPPED
from pvvae.study.outcomes import is_complete, mark_complete
from pvvae.study.runs.journal import Attempt, Journal
from pvvae.study.runs.kept_rows import arch_variables
from pvvae.study.runs.rate_choice import DIVERGED, choose, further_run
from pvvae.study.spec.entries import referred
from pvvae.study.spec.expansion import Task
from pvvae.study.spec.variations import RATE, Sweep, scaled_rate

# --- On this machine

LOGS = "logs"
"""The folder in a study with the output of each run."""
MISTAKE = 2
"""The exit status of a user error, which a retry would only repeat."""
ENDED = (130, STOPPED)
"""Statuses of a run that was ended from outside, which is no failure."""
LOWER_RATE = "a lower optimizer.lr"
"""The advice in a run's error message that identifies divergence or collapse."""
LONGEST = 240
"""The most characters of a failure's message that are kept. Ours: three lines of the page."""


@dataclass(frozen=True, kw_only=True)
class Ended:
    """The result of one attempt at a study's run: its duration, exit status and any error."""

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
        process = start_command(command, os.environ | dict(environment), log=file)
        status = exit_status(
            _wait_unless_stopped(process) if "command" in task.plain else process.wait()
        )
    if status == 0 and "command" not in task.plain and not is_finished(task.folder):
        status = UNFINISHED
    seconds = time.monotonic() - began
    failed = last_word(log, status) if status else ""
    if status == 0 and "command" in task.plain:
        status, failed = marked(task.folder)
    return Ended(task=task, seconds=seconds, status=status, failed=failed)


def _wait_unless_stopped(process: subprocess.Popen[bytes]) -> int:
    """Wait for a command. It does not look for the stop file, so it gets SIGTERM instead."""
    while not os.path.exists(os.environ.get(STOP_FILE_VARIABLE, "")):
        with suppress(subprocess.TimeoutExpired):
            return process.wait(0.5)
    process.terminate()
    return process.wait() and STOPPED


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
    """A failed run's error message: pvvae's own line, or else the last line of the log."""
    text = log.read_text(errors="replace") if log.is_file() else ""
    lines = [line.strip() for line in text.splitlines()]
    lines = [line for line in lines if line and not NOISE.match(line)]
    own = [line.removeprefix("pvvae: ") for line in lines if line.startswith("pvvae: ")]
    said = (
        own[-1]
        if own and status in (MISTAKE, OUTAGE)
        else lines[-1]
        if lines
        else "it said nothing"
    )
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


# --- As a task of a Slurm array

CONFIGS = "configs"
"""The folder, beside a study's Slurm logs, with the configs that its tasks run."""


@dataclass(frozen=True, kw_only=True)
class ArrayTask:
    """Everything that a Slurm task needs in order to make one run.

    A job may wait for days, so it runs the config that was stored at submission and ignores later
    edits of the study's YAML. It starts only if the runs that it builds on are complete, and it
    records its outcome in the study's journal.
    """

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
    rate_times: float = 1.0
    """The multiple of that learning rate which it takes."""
    part_of: Sweep | None = None
    """The sweep that it belongs to, if that may need further runs."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """Environment variables in which it differs from the rest of its array."""

    @property
    def line(self) -> str:
        """This task as a line of a file of tasks."""
        plain = asdict(self)
        # Queued jobs are recognised by their lines, so these keys are left out at their defaults.
        if not self.variables:
            del plain["variables"]
        if self.rate_times == 1:
            del plain["rate_times"]
        if self.part_of is None:
            del plain["part_of"]
        if self.sweep and not self.sweep.extends:
            del plain["sweep"]["extends"]
        return json.dumps(plain)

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

    def further(self, sweep: Sweep) -> ArrayTask | None:
        """The further run that a sweep needs now, as a task that writes to the log of this one."""
        if (run := further_run(sweep, Journal(Path(self.study)))) is None:
            return None
        config = read_config(Path(sweep.folders[0]))
        sets: dict[str, Any] = {"run": str(run.folder), RATE: run.rate}
        if name := value_at(config, "tracking.name"):
            sets["tracking.name"] = name.replace(f"rate {sweep.rates[0]:g}", f"rate {run.rate:g}")
        config = apply_values(config, sets)
        return replace(self, address=run.address, run=str(run.folder), config=config, sweep=None)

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
            config = apply_values(config, {RATE: scaled_rate(rate, self.rate_times)})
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
        rate_times=task.rate_times,
        variables=arch_variables(task.sets),
        part_of=asked.expansion.extending.get(task.address),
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
    sweeps = {key: decode(Sweep, plain[key]) for key in ("sweep", "part_of") if plain.get(key)}
    return ArrayTask(**{**plain, "words": tuple(plain["words"]), **sweeps})


def _config(task: Task, asked: StudyRequest) -> Mapping[str, Any]:
    tasks = asked.expansion.tasks
    folders = {stage: str(tasks[address].folder) for stage, address in task.needs.items()}
    seed = {} if task.seed is None else {"seed": task.seed}
    plain = {**referred(task.plain, folders), "run": str(task.folder), **seed}
    return apply_values(plain, asked.comparable(task) | asked.tuning(task) | asked.tracking(task))
