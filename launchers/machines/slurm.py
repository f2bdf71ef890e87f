"""A pipeline as Slurm jobs that wait for one another.

A command waits for the runs that its config names: predictive training for image pretraining, the
latents for the VAE that encodes them. What has no run folder (``pvvae data``, ``pvvae report``)
waits for everything above it, and everything below waits for it. A preparation is an array of
jobs, and one more that joins their parts and does whatever they left.
"""

import math
import re
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

from launchers.machines import resources
from launchers.machines.command import ConsoleCommand, StageCommand, typed
from launchers.machines.nodes import SWITCH, check_nodes, cores_option
from launchers.machines.pipeline import Pipeline
from launchers.machines.preparation import Preparation, preparation_of
from launchers.machines.queue import JOBS, check_free, need_sbatch, queued_jobs, read_jobs
from launchers.machines.shipped_configs import as_typed
from launchers.machines.submission import Record, locked, post_guard, submit_record
from launchers.recipe.sizes import MOST_GPUS
from pvvae.errors import ConfigError, one_line
from pvvae.files import write_json
from pvvae.run.resume import check_same_config, is_done
from stages import program

SCRIPT = Path(__file__).parents[1] / "slurm.sbatch"
DOCTOR = "doctor"
"""Key of ``slurm:`` that is no option of sbatch: whether a job's nodes are examined first."""
ALWAYS = ("--requeue", "--open-mode=append", "--kill-on-invalid-dep=yes")
MOST_PARTS = 64
"""Tasks of a preparation's array. Ours: 512 cores, and far below Slurm's limit on an array."""
GUARD_HOURS = 0.5


@dataclass(frozen=True, kw_only=True)
class Job:
    """One command of a pipeline."""

    name: str
    """The run folder, or the command that has none."""
    words: tuple[str, ...]
    """What sbatch is given after its options."""
    after: tuple[int, ...]
    """The jobs it waits for."""
    done: bool = False
    options: tuple[str, ...] = ()
    """Options of sbatch that are this job's own."""
    facts: Mapping[str, Any]
    """Stage, number of steps, processes on a node; of a run."""
    slurm: Mapping[str, Any] | None = None
    """What it uses of the pipeline's options; None is all of them."""
    parts: int = 0
    """Tasks of the array that goes before a preparation."""
    shared: Path | None = None
    """File through which pipelines share the job."""


def plan(
    pipeline: Pipeline,
    *,
    hours: Mapping[int, float] | None = None,
    preparations: Mapping[int, Preparation] | None = None,
) -> list[Job]:
    """The jobs of a pipeline, in its order.

    Args:
        pipeline: whose commands they are.
        hours: that commands are expected to take, by their place; for time limits.
        preparations: by their place, if their sources have been looked at already.

    Raises:
        ConfigError: for anything wrong with a config, or two commands with one run folder.
    """
    check(pipeline)
    jobs: list[Job] = []
    for number, command in enumerate(pipeline.commands):
        if isinstance(command, StageCommand):
            jobs.append(_run_job(command, jobs, pipeline, hours=(hours or {}).get(number)))
        else:
            found = (preparations or {}).get(number) or preparation_of(command)
            jobs.append(_other_job(command, pipeline, after=tuple(range(number)), found=found))
    return jobs


def check(pipeline: Pipeline) -> None:
    """Refuse options that cannot be given to sbatch.

    Raises:
        ConfigError: naming the key.
    """
    resources.most_gpus(pipeline.slurm)
    for own in (pipeline.slurm, resources.for_cpus(pipeline.slurm)):
        options(own)
        exports(own)


def submit(jobs: Sequence[Job], pipeline: Pipeline) -> None:
    """Submit what is neither finished nor queued, and a guard for all that is left.

    Raises:
        ConfigError: if there is no sbatch, or it refuses a job.
    """
    need_sbatch()
    path = pipeline.folder / JOBS
    with locked(path):
        records = {record["name"]: record for record in read_jobs(path)}
        queue = queued_jobs()
        ids: dict[int, str] = {}
        for number, job in enumerate(jobs):
            if job.done:
                print(f"{job.name}: finished already")
                continue
            known = records.get(job.name, {}).get("job")
            if known in queue:
                ids[number] = known
                records[job.name] = records.pop(job.name)  # the guard needs them in this order
                print(f"{job.name}: queued already, job {known}")
                continue
            if "stage" in job.facts:
                check_free(Path(job.name))
            first = _record(_array_of(job), number, pipeline) if job.parts else None
            after = [ids[k] for k in job.after if k in ids]
            record = submit_record(_record(job, number, pipeline), after, first=first)
            records.pop(job.name, None)
            records[job.name], ids[number] = record, record["job"]
            write_json(path, list(records.values()))
        if set(ids.values()) - queue.keys():
            write_json(path, list(records.values()))
            post_guard(path, _guard(pipeline), list(ids.values()))


def script(jobs: Sequence[Job], pipeline: Pipeline) -> Iterator[str]:
    """Lines of a shell script that would submit the same, without the guard."""
    check(pipeline)
    yield from script_header(pipeline.folder)
    for number, job in enumerate(jobs):
        if job.done:
            yield f"# {one_line(job.name)}: finished already"
            continue
        after = [f"job{k + 1}" for k in job.after if not jobs[k].done]
        if job.parts:
            array = shell_words(sbatch(_array_of(job), number, pipeline, after=after), jobs=after)
            yield f"parts{number + 1}=$({array})"
            waits = [f"afterok:${name}" for name in after] + [f"afterany:$parts{number + 1}"]
            record = _record(job, number, pipeline)
            start, end = shlex.join(record["sbatch"]), shlex.join(record["words"])
            command = f"{start} --dependency={','.join(waits)} {end}"
        else:
            command = shell_words(sbatch(job, number, pipeline, after=after), jobs=after)
        yield f"job{number + 1}=$({command})"


def shell_words(command: Sequence[str], *, jobs: Sequence[str]) -> str:
    """A command of sbatch as a shell takes it: all quoted, but for the variables of its jobs.

    Args:
        command: in words; what it waits for are the ``jobs``, and the word is its own.
        jobs: names of variables, which the shell fills in.
    """
    ending, filled = "".join(f":{name}" for name in jobs), "".join(f":${name}" for name in jobs)
    known = {
        f"--dependency={when}{ending}": f"--dependency={when}{filled}"
        for when in ("afterok", "afterany")
        if jobs
    }
    return " ".join(known.get(word) or shlex.quote(word) for word in command)


def sbatch(job: Job, number: int, pipeline: Pipeline, *, after: Sequence[str]) -> list[str]:
    """The command that submits a job."""
    own = pipeline.slurm if job.slurm is None else job.slurm
    ending = "%A_%a" if any(word.startswith("--array=") for word in job.options) else "%j"
    processes = job.facts.get("processes")
    variables = [f"PVVAE_PROCESSES={processes}"] if processes else []
    return sbatch_command(
        job.words,
        name=job.name,
        log=(pipeline.folder / JOBS).with_name(f"{number + 1:02d}_{_plain(job.name)}-{ending}.log"),
        restart=restart_options(own, variables=variables),
        resources=[*options(own), *job.options],
        after=after,
        when="afterok",
    )


def sbatch_command(
    words: Sequence[str],
    *,
    name: str,
    log: Path,
    resources: Sequence[str],
    after: Sequence[str],
    when: Literal["afterok", "afterany"],
    restart: Sequence[str] = (),
) -> list[str]:
    """The sbatch command of any job of a pipeline or a study. Later options override earlier."""
    dependency = [f"--dependency={when}:{':'.join(after)}"] if after else []
    named = [f"--job-name={name}", f"--output={_pattern(log)}"]
    return ["sbatch", "--parsable", *restart, *named, *resources, *dependency, *words]


def _pattern(log: Path) -> str:
    """A log's path for sbatch, which is to fill in ``%j`` and the like in the file's name alone."""
    if re.search(r"[%\\]", str(Path.cwd())):  # Slurm puts it in front before it fills in
        log = log.absolute()
    if "\\" in str(log):  # a backslash turns all filling in off, and must be doubled
        return str(log).replace("\\", "\\\\")
    return str(Path(str(log.parent).replace("%", "%%"), log.name))


def restart_options(slurm: Mapping[str, Any], *, variables: Sequence[str] = ()) -> list[str]:
    """The options and environment of a job that can be requeued."""
    export = ["ALL", f"PVVAE_PYTHON={sys.executable}", *variables, *exports(slurm)]
    return [*ALWAYS, f"--export={','.join(export)}"]


def script_header(folder: Path) -> Iterator[str]:
    """The first lines of a shell script that submits the jobs of ``folder``."""
    yield "#!/usr/bin/env bash"
    yield from (f"# {line}".rstrip() for line in [f"{SCRIPT}:", *SCRIPT.read_text().splitlines()])
    yield "set -e"
    yield shlex.join(["mkdir", "-p", str((folder / JOBS).parent)])


def options(slurm: Mapping[str, Any]) -> list[str]:
    """The pipeline's ``slurm:`` mapping as words.

    Raises:
        ConfigError: for what YAML has made something else of.
    """
    words = []
    for name, value in slurm.items():
        if name in (DOCTOR, resources.CPU, MOST_GPUS):
            continue  # no options of sbatch
        if name == "time" and type(value) is int:
            raise ConfigError(
                f"slurm.time: {value} has no unit; write hours:minutes:seconds, like 24:00:00"
            )
        if isinstance(value, list | dict) or value is None:
            raise ConfigError(f"slurm.{name}: must be one value, as in --{name}=value of sbatch")
        if value is not False:
            words.append(f"--{name}" if value is True else f"--{name}={value}")
    return words


def exports(slurm: Mapping[str, Any]) -> list[str]:
    """What a job is told of the ``slurm:`` mapping by its environment.

    Raises:
        ConfigError: for a ``doctor`` that is neither true nor false.
    """
    if not isinstance(asked := slurm.get(DOCTOR, True), bool):
        raise ConfigError(f"slurm.{DOCTOR}: must be true or false, got {asked!r}")
    return [] if asked else [f"{SWITCH}=0"]


def _run_job(
    command: StageCommand, jobs: Sequence[Job], pipeline: Pipeline, *, hours: float | None
) -> Job:
    if command.hostfile is not None:
        raise ConfigError(f"{pipeline.path}: Slurm chooses the machines; leave --hostfile out")
    config = command.load()
    plain = program.resolved(config)
    same = [number for number, job in enumerate(jobs) if _same(job.name, config.run)]
    if same:
        raise ConfigError(
            f"{pipeline.path}: commands {same[0] + 1} and {len(jobs) + 1} write one run folder, "
            f"{config.run}; give one of them another run=..."
        )
    check_same_config(Path(config.run), plain, config)
    check_nodes(config, pipeline.slurm, command.processes)
    own, processes = resources.for_stage(
        pipeline.slurm, plain, processes=command.processes, hours=hours
    )
    named = set(_texts(plain))
    after = [
        number
        for number, job in enumerate(jobs)
        if "stage" not in job.facts or any(_same(job.name, text) for text in named)
    ]
    return Job(
        name=config.run,
        words=(str(SCRIPT), as_typed(command.config), *command.overrides),
        after=tuple(after),
        done=is_done(Path(config.run), plain),
        options=tuple(cores_option([plain], own, processes)),
        facts={"stage": plain["stage"], "steps": plain.get("steps"), "processes": processes},
        slurm=own,
    )


def _other_job(
    command: ConsoleCommand,
    pipeline: Pipeline,
    *,
    after: tuple[int, ...],
    found: Preparation | None,
) -> Job:
    own = resources.for_command(pipeline.slurm, command.words)
    # With exec, Slurm sees the signal that kills the command, and not the shell's status.
    words = (f"--wrap=exec {shlex.join(command.line)}",)
    job = Job(name=typed(command), words=words, after=after, facts={}, slurm=own)
    if found is None:
        return job
    out = found.out.absolute()
    return replace(
        job,
        done=found.done,
        parts=parts_of(found, own),
        shared=out.with_name(f".{out.name}.jobs"),
    )


def parts_of(found: Preparation, own: Mapping[str, Any]) -> int:
    """Tasks of a preparation's array: enough that each takes about an hour; 0 is no array."""
    if not found.divisible or (found.sources < 2 and not found.problem):
        return 0
    hours = (found.core_hours or 0.0) / resources.cores_of(own)
    return min(max(math.ceil(hours), 2), max(found.sources, 2), MOST_PARTS)


def _array_of(job: Job) -> Job:
    """The array that goes before a preparation."""
    *others, wrap = job.words
    return replace(
        job,
        name=f"{job.name} --part K/{job.parts}",
        words=(*others, f'{wrap} --part "$SLURM_ARRAY_TASK_ID/{job.parts}"'),
        options=(*job.options, f"--array=1-{job.parts}"),
        shared=None,
    )


def _record(job: Job, number: int, pipeline: Pipeline) -> Record:
    """All that is needed to submit a job, but what it waits for."""
    command = sbatch(job, number, pipeline, after=())
    return {
        "name": job.name,
        **job.facts,
        "sbatch": command[: -len(job.words)],
        "words": list(job.words),
        "with_gpu": resources.one_gpu_instead(pipeline.slurm, job.slurm or pipeline.slurm),
        **({} if job.shared is None else {"shared": str(job.shared)}),
    }


def _guard(pipeline: Pipeline) -> Record:
    own = resources.for_cpus(pipeline.slurm, cores=1, hours=GUARD_HOURS) | {"cpus-per-task": 1}
    command = sbatch_command(
        (),
        name=f"{pipeline.folder}/guard",
        log=(pipeline.folder / JOBS).with_name("guard-%j.log"),
        restart=restart_options(own),
        resources=options(own),
        after=(),
        when="afterany",
    )
    longest = {"time": pipeline.slurm.get("time", False)}
    return {
        "sbatch": command,
        "with_gpu": resources.one_gpu_instead(pipeline.slurm, own),
        "longest": options(longest),
    }


def _same(one: str, other: str) -> bool:
    return Path(one).absolute() == Path(other).absolute()


def _texts(value: Any) -> Iterator[str]:
    """All texts in plain data."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping):
        for part in value.values():
            yield from _texts(part)
    elif isinstance(value, Sequence):
        for part in value:
            yield from _texts(part)


def _plain(name: str) -> str:
    """A name that a file can have, and sbatch leaves alone."""
    command = re.match(r"pvvae (data \S+|\S+)", name)
    return re.sub(r"[^\w.-]+", "_", command[1] if command else Path(name).name)[:60]
