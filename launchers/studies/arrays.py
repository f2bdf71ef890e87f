"""A study on Slurm: an array of jobs for each stage, a set number of its tasks at once.

An array is submitted to wait for those of the stages that it builds on, however they end. Each of
its tasks is then told to wait only for its own inputs. When it begins, it asks whether they are
complete, and does nothing if not: a run that failed costs its own cells alone
(:mod:`launchers.studies.array_task`). The last job writes the page.
"""

import hashlib
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launchers.machines import resources
from launchers.machines.nodes import check_nodes, cores_option
from launchers.machines.queue import JOBS, need_sbatch, queued_jobs, read_jobs, submitted, told
from launchers.machines.slurm import (
    SCRIPT,
    options,
    restart_options,
    sbatch_command,
    script_header,
    shell_words,
)
from launchers.studies.array_task import array_task, log_path
from launchers.studies.request import StudyRequest
from launchers.studies.show import counted
from pvvae.errors import ConfigError, one_line
from pvvae.files import write_json, write_text
from pvvae.study.runs.gathering import is_done
from pvvae.study.spec.expansion import Task
from stages import program

AT_ONCE = 8
"""Tasks of an array at the same time. Ours: a node of eight GPUs, one each."""
REPORT = "report"
"""The job that writes the page."""


@dataclass(frozen=True, kw_only=True)
class Array:
    """The runs of a stage that are to be submitted."""

    stage: str
    tasks: tuple[Task, ...]
    lines: tuple[str, ...]
    """The command line of each task."""
    path: Path
    """File that holds the lines. Its name is a digest of them, because jobs that were submitted
    earlier may still read theirs."""
    after: tuple[str, ...]
    """Stages that it builds on."""
    command: bool


def arrays(asked: StudyRequest, queued: Sequence[str] = ()) -> list[Array]:
    """What is neither finished nor queued (run folders), stage by stage.

    Raises:
        ConfigError: if two stages build on one another in different cells.
    """
    groups: dict[str, list[Task]] = {}
    for task in asked.expansion.tasks.values():
        groups.setdefault(task.stage, []).append(task)
    return [
        _array(asked, stage, groups[stage], queued)
        for stage in _in_order({s: _needs(asked, tasks) for s, tasks in groups.items()})
    ]


def submit(asked: StudyRequest) -> None:
    """Submit what is neither finished nor queued, and the page after all of it.

    Raises:
        ConfigError: if there is no sbatch, or it refuses a job.
    """
    need_sbatch()
    path = asked.folder / JOBS
    queue = queued_jobs()
    records = {r["name"]: r for r in read_jobs(path) if r["job"] in queue}
    jobs: dict[str, list[str]] = {}  # ids by stage
    tasks = asked.expansion.tasks.values()
    for task in tasks:
        if str(task.folder) in records:
            jobs.setdefault(task.stage, []).append(records[str(task.folder)]["job"])
    for array in arrays(asked, tuple(records)):
        if not array.tasks:
            continue
        write_text(array.path, "".join(f"{line}\n" for line in array.lines))
        after = [job for stage in array.after for job in jobs.get(stage, [])]
        with_gpu = resources.one_gpu_instead(asked.study.slurm, _options(asked, array)[0])
        job = submitted(_sbatch(asked, array, after), with_gpu=with_gpu)
        jobs.setdefault(array.stage, []).append(job)
        for number, task in enumerate(array.tasks):
            facts = {"stage": task.stage, "steps": task.plain.get("steps")}
            name = str(task.folder)
            records[name] = {"name": name, "job": f"{job}_{number}", "after": after, **facts}
        write_json(path, list(records.values()))
        earlier = [t for t in tasks if t.stage in array.after and str(t.folder) in records]
        _narrow(array, job, {task.address: records[str(task.folder)]["job"] for task in earlier})
        print(f"{array.stage}: job {job}, {counted(len(array.tasks), 'task')}", flush=True)
    everything = [job for ids in jobs.values() for job in ids]
    with_gpu = resources.one_gpu_instead(asked.study.slurm, resources.for_cpus(asked.study.slurm))
    print(f"{REPORT}: job {submitted(_report(asked, everything), with_gpu=with_gpu)}", flush=True)


def script(asked: StudyRequest) -> Iterator[str]:
    """Lines of a shell script that would submit the same."""
    yield from script_header(asked.folder)
    variables: dict[str, str] = {}
    ids: dict[str, dict[str, str]] = {}  # by stage and address
    for array in arrays(asked):
        if not array.tasks:
            yield f"# {one_line(array.stage)}: finished already"
            continue
        yield f"cat > {shlex.quote(str(array.path))} <<'EOF'"
        yield from array.lines
        yield "EOF"
        after = [variables[stage] for stage in array.after if stage in variables]
        variables[array.stage] = f"job{len(variables) + 1}"
        command = shell_words(_sbatch(asked, array, after), jobs=after)
        yield f"{variables[array.stage]}=$({command})"
        job = f"${{{variables[array.stage]}}}"
        earlier = {a: one for stage in array.after for a, one in ids.get(stage, {}).items()}
        for task, inputs in _own_inputs(array, job, earlier).items():
            yield f"{' '.join(_narrowing(task, inputs))} || true"
        ids[array.stage] = {task.address: f"{job}_{n}" for n, task in enumerate(array.tasks)}
    everything = list(variables.values())
    yield shell_words(_report(asked, everything), jobs=everything)


def _array(asked: StudyRequest, stage: str, tasks: Sequence[Task], queued: Sequence[str]) -> Array:
    left = [t for t in tasks if not is_done(t) and str(t.folder) not in queued]
    command = asked.study.stages[stage].command is not None
    given = [array_task(asked, task) for task in left]
    for each in given:
        if each.config is not None:
            check_nodes(program.decode(each.config, Path(each.run))[1], asked.study.slurm, None)
    lines = tuple(each.line for each in given)
    digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()[:8]
    return Array(
        stage=stage,
        tasks=tuple(left),
        lines=lines,
        path=(asked.folder / JOBS).parent / f"{stage}-{digest}.txt",
        after=tuple(sorted(_needs(asked, tasks))),
        command=command,
    )


def _needs(asked: StudyRequest, tasks: Sequence[Task]) -> set[str]:
    every = asked.expansion.tasks
    return {every[address].stage for task in tasks for address in task.waits_for}


def _own_inputs(array: Array, job: str, jobs: Mapping[str, str]) -> dict[str, list[str]]:
    """By task of ``job``, the tasks that it needs, where the array waits for more than those.

    Args:
        array: submitted as ``job``, to wait for all of ``jobs``.
        job: its id.
        jobs: by address, the ids of the unfinished tasks of the stages in ``array.after``.
    """
    needed = [[jobs[a] for a in task.waits_for if a in jobs] for task in array.tasks]
    return {f"{job}_{n}": ids for n, ids in enumerate(needed) if len(ids) < len(jobs)}


def _narrowing(task: str, after: Sequence[str]) -> list[str]:
    dependency = f"afterany:{':'.join(after)}" if after else ""
    return ["scontrol", "update", f"JobId={task}", f"Dependency={dependency}"]


def _narrow(array: Array, job: str, jobs: Mapping[str, str]) -> None:
    """Let each task begin after its own inputs. If Slurm refuses, it begins after all of them."""
    refused = []
    for task, after in _own_inputs(array, job, jobs).items():
        try:
            told(_narrowing(task, after))
        except ConfigError as error:
            refused.append(str(error))
    if refused:
        print(
            f"pvvae: {array.stage}: {counted(len(refused), 'task')} will wait for all runs of "
            f"{', '.join(array.after)} ({refused[0]})",
            file=sys.stderr,
        )


def _in_order(needs: Mapping[str, set[str]]) -> list[str]:
    """Stages, each after those that any of its runs builds on."""
    order: list[str] = []
    while len(order) < len(needs):
        ready = [s for s in needs if s not in order and needs[s] <= set(order)]
        if not ready:
            rest = ", ".join(s for s in needs if s not in order)
            raise ConfigError(
                f"--slurm: stages follow one another in different orders in different cells: {rest}"
            )
        order += ready
    return order


def _options(asked: StudyRequest, array: Array) -> tuple[dict[str, Any], int | None]:
    """What the tasks of an array use of the study's options, and their processes on a node."""
    slurm = {key: value for key, value in asked.study.slurm.items() if key != "at_once"}
    if array.command:
        return resources.for_command(slurm, asked.command(array.tasks[0]).words), None
    largest = max(array.tasks, key=lambda task: task.plain.get("sequence_parallel", 1))
    return resources.for_stage(slurm, largest.plain, processes=None)


def _sbatch(asked: StudyRequest, array: Array, after: Sequence[str]) -> list[str]:
    at_once = asked.study.slurm.get("at_once", AT_ONCE)
    if not isinstance(at_once, int) or at_once < 1:
        raise ConfigError(f"slurm.at_once: must be 1 or more, got {at_once}")
    slurm, processes = _options(asked, array)
    variables = [f"PVVAE_PROCESSES={processes}"] if processes else []
    return sbatch_command(
        [str(SCRIPT), "--tasks", str(array.path)],
        name=f"{asked.folder.name}/{array.stage}",
        log=log_path(asked.folder, array.stage, array="%A", task="%a"),
        restart=restart_options(slurm, variables=variables),
        resources=[
            f"--array=0-{len(array.tasks) - 1}%{at_once}",
            *options(slurm),
            *cores_option((task.plain for task in array.tasks), slurm, processes),
        ],
        after=after,
        when="afterany",
    )


def _report(asked: StudyRequest, after: Sequence[str]) -> list[str]:
    command = asked.asking(asked.seeds, "--report")
    slurm = {key: value for key, value in asked.study.slurm.items() if key != "at_once"}
    return sbatch_command(
        [f"--wrap={shlex.join(command.line)}"],
        name=f"{asked.folder.name}/{REPORT}",
        log=(asked.folder / JOBS).parent / f"{REPORT}-%j.log",
        resources=options(resources.for_command(slurm, command.words)),
        after=after,
        when="afterany",
    )
