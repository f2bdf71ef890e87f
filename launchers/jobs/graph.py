"""The job graph: what pipelines, tables and studies produce.

``pipelines/problems.py`` checks a graph, ``pipelines/costs.py`` estimates its cost, ``runner.py``
runs it on this machine, and ``slurm/batches.py`` submits it. Pipelines, tables and studies choose
their own folder names, and what happens after a failure.
"""

import re
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from arch.plugins import VARIABLE
from launchers.jobs.command import Command, ConsoleCommand, StageCommand, typed
from pvvae.arch_edits import RELEASED
from pvvae.errors import ConfigError
from pvvae.packages import ARCH_VARIABLE
from pvvae.run.copies import Snapshot
from pvvae.run.declarations import NamedInput, interface_of
from pvvae.run.inputs import inputs_of
from pvvae.run.interface import Interface
from pvvae.run.origins import leave_changes
from pvvae.run.own_code import keep_code
from stages import program

if TYPE_CHECKING:
    from launchers.jobs.preparation import Preparation


State = Literal["new", "continues", "finished", "outdated", "kept", "restored", "repeats"]
"""``kept`` is outdated but accepted, and ``restored`` is a finished run that is brought back.
``repeats`` means that the command always runs, because it tracks its own progress."""


@dataclass(frozen=True, kw_only=True, eq=False)
class Job:
    """One command, and what is known of it before it runs."""

    name: str
    """Its run folder, or the command if it has none."""
    command: Command
    after: tuple[int, ...] = ()
    """Positions of the earlier jobs that it waits for."""
    folder: Path | None = None
    """Where it writes, if that is known."""
    config: Any = None
    """The config of a stage. It is None for other commands, or if it cannot be loaded."""
    problem: str = ""
    preparation: Preparation | None = None
    state: State = "new"
    why: str = ""
    advice: str = ""
    """For an outdated run, a sentence on how to keep what it has learned."""
    changes: bool = False
    """Whether running this job makes the results that depend on its output outdated."""
    earlier: Path | None = None
    """The replaced run that is moved back into its folder before any job starts."""
    trunk_step: int | None = None
    """If it continues for more steps than its schedule had: the step from which it branches."""
    array: str = ""
    """Jobs with the same name here form one Slurm array."""
    task: str = ""
    """Its line in the array's file of tasks."""
    alone: bool = False
    """Whether nothing may run beside it on this machine."""

    @cached_property
    def plain(self) -> dict[str, Any]:
        """The resolved config; empty if it has none."""
        return {} if self.config is None else program.resolved(self.config)

    @property
    def done(self) -> bool:
        """Whether the job can be skipped, because it is finished, kept or restored."""
        return self.state in ("finished", "kept", "restored")

    @cached_property
    def interface(self) -> Interface:
        """The declared inputs, output and hardware of the job's stage."""
        return interface_of(self.plain)

    @property
    def trains(self) -> bool:
        """Whether it is a stage that trains a network."""
        return self.interface.trains

    @property
    def branches(self) -> bool:
        """Whether its run is moved aside, and a longer one takes over from a checkpoint of it."""
        return self.trunk_step is not None and self.state == "continues" and not self.earlier

    @property
    def needs_consent(self) -> bool:
        """Whether running it would replace trained weights."""
        return self.state == "outdated" and self.trains and Path(self.name, "checkpoints").exists()

    @property
    def batch(self) -> str:
        """The name of its Slurm array, or its own name if it is in none."""
        return self.array or self.name

    @property
    def file_name(self) -> str:
        """Its label, made safe for a log's file name."""
        return re.sub(r"[^\w.-]+", "_", self.label)[:60]

    @property
    def label(self) -> str:
        """A short name, such as ``latte`` or ``data prepare``."""
        command = self.command
        return command.kind if isinstance(command, ConsoleCommand) else Path(self.name).name


@dataclass(frozen=True, kw_only=True)
class Graph(ABC):
    """The jobs of a pipeline, table or study, with their dependencies and shared settings."""

    path: Path
    """The file that describes them."""
    folder: Path
    """The folder of its logs and records, and usually of its runs."""
    slurm: Mapping[str, Any]
    """Options of sbatch for a training job; ``resources`` derives those of the others."""
    gpu: str | None = None
    """The GPU that its size is made for, as ``pvvae plan`` names it, or ``cpu``, if known."""
    problems: tuple[str, ...] = ()
    """Faults of the data that were found while it was read."""
    survives_failures: bool = False
    """Whether a Slurm job starts even if earlier ones failed. It then checks its inputs itself."""
    skips_unreadable: bool = False
    """Whether a stage that picks clips may go on without annotations that cannot be read."""

    @cached_property
    @abstractmethod
    def jobs(self) -> list[Job]:
        """The jobs, each listed after those that it waits for."""

    def refusal(self) -> str:
        """A line about what the user must decide before it can start; empty if there is nothing."""
        return ""

    @cached_property
    def code(self) -> Snapshot:
        """The user's code, from which all jobs run whatever is edited meanwhile."""
        return Snapshot(job.plain for job in self.jobs)

    @cached_property
    def code_place(self) -> Path:
        """The folder for the copy of that code."""
        return self.code.place_in(self.folder)

    @property
    def code_variables(self) -> dict[str, str]:
        """The environment variables that give a job the copy of that code."""
        if not self.code.files:
            return {ARCH_VARIABLE: RELEASED}
        return dict.fromkeys((VARIABLE, ARCH_VARIABLE), str(self.code_place))

    def keep_code(self) -> None:
        """Store the copy that the jobs will use."""
        keep_code(self.code, self.code_place)

    def get_ready(self) -> None:
        """Write what must be on disk before the first job starts."""
        from launchers.recipe.prepared import note_origin

        self.keep_code()
        for job in self.jobs:
            if job.preparation and isinstance(job.command, ConsoleCommand):
                note_origin(job.command.arguments, typed=job.command.words[2])
            starts = job.plain and (job.state in ("new", "outdated") or job.branches)
            if starts and isinstance(job.command, StageCommand) and job.command.changes:
                leave_changes(Path(job.name), job.command.all_changes)


def jobs_of(commands: Sequence[Command]) -> list[Job]:
    """The jobs of commands that were written to run in this order.

    A stage waits for the jobs that write its inputs. Any other command waits for everything above
    it, and everything below waits for it.
    """
    jobs: list[Job] = []
    for command in commands:
        job = stage_job(command) if isinstance(command, StageCommand) else command_job(command)
        if not job.plain and any(other.name == job.name for other in jobs):
            job = replace(job, name=f"{job.name} (command {len(jobs) + 1})")
        writers = {number for _, number in input_writers(job, jobs)}
        after = [n for n, one in enumerate(jobs) if n in writers or not (job.plain and one.plain)]
        jobs.append(replace(job, after=tuple(after)))
    return jobs


def input_writers(job: Job, earlier: Sequence[Job]) -> list[tuple[NamedInput, int]]:
    """The inputs that are at or inside an earlier job's folder, each with that job's position."""
    folders = defaultdict(list)
    for number, other in enumerate(earlier):
        if other.folder:
            folders[other.folder.resolve()].append(number)
    return writers_among(job, folders)


def writers_among(job: Job, folders: Mapping[Path, Sequence[int]]) -> list[tuple[NamedInput, int]]:
    """:func:`input_writers`, given the positions of the jobs that write each resolved folder."""
    found = []
    for one in dict.fromkeys(inputs_of(job.plain, unrecorded=True).values()):
        path = Path(one.name).resolve()
        numbers = sorted(n for folder in (path, *path.parents) for n in folders.get(folder, ()))
        found += [(one, number) for number in numbers]
    return found


def stage_job(command: StageCommand) -> Job:
    """Build the job for a stage's command. A config error is recorded in its ``problem``."""
    try:
        config = command.load()
    except ConfigError as error:
        folder = command.config
        with suppress(ConfigError):
            folder = program.run_folder(command.config, command.sets)
        return Job(name=str(folder), command=command, folder=folder, problem=str(error))
    return Job(name=config.run, command=command, folder=Path(config.run), config=config)


def command_job(command: ConsoleCommand) -> Job:
    """Build the job for a ``pvvae`` command other than ``train``."""
    from launchers.jobs.preparation import preparation_of  # imports torch

    found, out = preparation_of(command), vars(command.arguments).get("out")
    job = Job(name=typed(command), command=command, folder=Path(out) if out else None)
    if found is None:
        return replace(job, state="new" if out and not Path(out).exists() else "repeats")
    changes = found.state == "outdated" and not found.has_new_captions
    return replace(job, preparation=found, state=found.state, why=found.why, changes=changes)
