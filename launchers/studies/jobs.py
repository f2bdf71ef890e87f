"""A study as a job graph: an array for each stage, and last the job that writes its page."""

from dataclasses import dataclass, replace
from functools import cached_property

from launchers.machines.job_graph import Graph, Job
from launchers.studies.array_task import array_task
from launchers.studies.request import StudyRequest
from pvvae.errors import ConfigError
from pvvae.study.runs.gathering import is_done
from pvvae.study.spec.expansion import Task
from stages import program


@dataclass(frozen=True, kw_only=True)
class StudyGraph(Graph):
    """Its jobs are in the order of the study's tasks."""

    asked: StudyRequest
    survives_failures: bool = True

    @classmethod
    def of(cls, asked: StudyRequest) -> "StudyGraph":
        """The graph of the cells that were asked for."""
        slurm = asked.study.slurm
        return cls(path=asked.path, folder=asked.folder, slurm=slurm, gpu=asked.gpu, asked=asked)

    @cached_property
    def jobs(self) -> list[Job]:
        """One for each run, and the report."""
        tasks = self.asked.expansion.tasks
        numbers = {address: number for number, address in enumerate(tasks)}
        jobs = [self._job(t, tuple(numbers[a] for a in t.waits_for)) for t in tasks.values()]
        report = self.asked.asking(self.asked.seeds, "--report")
        return [*jobs, Job(name="report", command=report, after=tuple(numbers.values()))]

    def _job(self, task: Task, after: tuple[int, ...]) -> Job:
        line = array_task(self.asked, task)
        job = Job(
            name=str(task.folder),
            command=self.asked.command(task),
            after=after,
            folder=task.folder,
            done=is_done(task),
            array=task.stage,
            task=line.line,
            alone=self.asked.study.stages[task.stage].alone,
        )
        if job.done or line.config is None:
            return job
        try:
            return replace(job, config=program.decode(line.config, task.folder)[1])
        except ConfigError as error:
            return replace(job, problem=str(error))
