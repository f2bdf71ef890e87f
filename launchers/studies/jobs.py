"""A study as a job graph: an array for each stage, and last the job that writes its page."""

import itertools
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, cached_property
from pathlib import Path

from launchers.jobs.command import ConsoleCommand, StageCommand, typed
from launchers.jobs.graph import Graph, Job, command_job, writers_among
from launchers.pipelines.states import by_progress
from launchers.studies.attempt import array_task
from launchers.studies.request import StudyRequest
from pvvae.config.overrides import write_override
from pvvae.errors import ConfigError
from pvvae.run.copies import Snapshot
from pvvae.run.declarations import interface_of
from pvvae.study.outcomes import arm_name
from pvvae.study.runs.gathering import is_done
from pvvae.study.runs.rate_choice import sweep_runs
from pvvae.study.spec.expansion import RUNS, Task
from pvvae.study.spec.variations import SWEEP
from stages import program


@dataclass(frozen=True, kw_only=True)
class StudyGraph(Graph):
    """Runs are keyed by a hash of their config, so a change starts new runs and outdates no job.
    The old results are marked as stale instead."""

    asked: StudyRequest
    survives_failures: bool = True
    on_slurm: bool = False
    processes: int | None = None
    """The number of processes of each run on this machine."""

    @classmethod
    def of(
        cls, asked: StudyRequest, *, on_slurm: bool = False, processes: int | None = None
    ) -> StudyGraph:
        """The graph of the cells that were asked for."""
        return cls(
            path=asked.path,
            folder=asked.folder,
            slurm=asked.study.slurm,
            gpu=asked.gpu,
            asked=asked,
            on_slurm=on_slurm,
            processes=processes,
        )

    @cached_property
    def jobs(self) -> list[Job]:
        """One job for each task, in order, and a last job that writes the report, if any.

        As in a pipeline, a stage waits for the jobs that write its declared inputs. It also waits
        for what only the study knows: its sweep, and other stages that its entry names.
        """
        folders: dict[Path, list[int]] = {}
        jobs: list[Job] = []
        numbers: dict[str, int] = {}
        for address, task in self.asked.expansion.tasks.items():
            job = self._job(task, tuple(numbers[other] for other in task.waits_for))
            declared = (number for _, number in writers_among(job, folders))
            job = replace(job, after=tuple(dict.fromkeys((*job.after, *declared))))
            if self.on_slurm and job.preparation and job.preparation.sources and not job.done:
                # As in a pipeline, an array does the work; the task then finds it done.
                jobs.append(replace(job, name=typed(job.command), array="", task=""))
                job = replace(job, preparation=None, why="", after=(len(jobs) - 1,))
            numbers[address] = len(jobs)
            for folder in _written_by(job):
                folders.setdefault(folder, []).append(len(jobs))
            jobs.append(job)
        if self.asked.is_measuring:
            return jobs
        report, after = self.asked.asking(self.asked.seeds, "--report"), tuple(numbers.values())
        return [*jobs, Job(name="report", command=report, after=after, state="repeats")]

    @cached_property
    def code(self) -> Snapshot:
        """The code of all rows, since the last job reads the whole study."""
        tasks = (*self.asked.whole.tasks.values(), *self.asked.expansion.others)
        return Snapshot([{"plugins": self.asked.study.plugins}, *(task.plain for task in tasks)])

    def keep_code(self) -> None:
        """Store the copy that the jobs will use, which must be what their hashes were made from."""
        super().keep_code()
        self.asked.versions.check_unchanged()

    def get_ready(self) -> None:
        """Store the FLOP counts, which fix the steps, and the runs that ``status`` counts."""
        self.asked.keep_counts()
        finished = (task for task in self.asked.whole.tasks.values() if is_done(task))
        self.asked.journal.plan(t.folder for t in (*finished, *self.asked.expansion.tasks.values()))
        of_sweep = cache(lambda sweep: sweep_runs(sweep, self.asked.journal))
        uses = (
            (run.folder, arm_name(cell.arm))
            for cell in self.asked.whole.cells
            for task in cell.runs.values()
            for run in (task, *(of_sweep(task.sweep) if task.sweep else ()))
        )
        self.asked.journal.name_rows(uses, swept=self.asked.folder.glob(f"{RUNS}/*{SWEEP}/*"))
        super().get_ready()

    def _fresh_command(self) -> str:
        """The command that repeats the study in a new folder, without reusing any run."""
        names = (f"{self.folder}_{number}" for number in itertools.count(2))
        folder = write_override("folder", next(n for n in names if not Path(n).exists()))
        asked = replace(
            self.asked, overrides=(*self.asked.overrides, folder, "shares=[]", "pipelines=[]")
        )
        return typed(asked.asking(asked.seeds, "--pilot", *["--slurm"] * self.on_slurm))

    def _job(self, task: Task, after: tuple[int, ...]) -> Job:
        line, command = array_task(self.asked, task), self.asked.command(task)
        if isinstance(command, StageCommand):
            command = replace(command, processes=self.processes)
        job = Job(
            name=str(task.folder),
            command=command,
            after=after,
            folder=task.folder,
            state="finished" if is_done(task) else "new",
            array=task.stage,
            task=line.line,
            alone=self.asked.study.stages[task.stage].alone,
        )
        if isinstance(command, ConsoleCommand) and task.stage in self.asked.preparations:
            found = command_job(command)
            job = replace(job, preparation=found.preparation, folder=found.folder)
            if job.done and found.state == "outdated":
                fresh = self._fresh_command()
                anew = f"the study keeps its clips, and `{fresh}` trains on the new ones"
                return replace(job, state="kept", why=f"{found.why}; {anew}")
            if not job.done and not found.done:
                job = replace(job, state=found.state, why=found.why)
        if line.config is None or (job.done and interface_of(task.plain).output != "latents"):
            return job
        try:
            return by_progress(replace(job, config=program.decode(line.config, task.folder)[1]))
        except ConfigError as error:
            return job if job.done else replace(job, problem=str(error))


def _written_by(job: Job) -> set[Path]:
    """A job's own folder, and that which the output argument of a command names."""
    folders = [job.folder]
    if isinstance(job.command, ConsoleCommand) and not job.done:
        with suppress(ConfigError):  # the command reports its own mistakes
            folders.append(vars(job.command.arguments).get("out"))
    return {Path(folder).resolve() for folder in folders if folder}
