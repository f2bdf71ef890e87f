"""A job graph as Slurm jobs that wait for one another.

The runs of a study's stage are one array. It is submitted to wait for the arrays that it builds on,
and each task is then told to wait only for its own inputs. A preparation is an array too, and one
more job that joins its parts and does whatever they left.
"""

import hashlib
import math
import os
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from graphlib import CycleError, TopologicalSorter
from itertools import batched
from pathlib import Path
from typing import Any

from launchers.jobs.command import StageCommand
from launchers.jobs.graph import Graph, Job
from launchers.jobs.preparation import Preparation
from launchers.recipe.sizes import MOST_GPUS
from launchers.shipped_configs import as_typed
from launchers.slurm import resources
from launchers.slurm.environment import (
    SCRIPT,
    SETTINGS,
    chosen_settings,
    copied_script,
    environment_variables,
    wrapped,
)
from launchers.slurm.nodes import PROCESSES, SWITCH, check_nodes, cores_option, gpus_per_node
from launchers.slurm.queue import JOBS, Record, log_path, need_sbatch
from launchers.slurm.resources import with_memory
from launchers.slurm.site import MOST_TASKS, Site, nodes_can_submit
from launchers.slurm.site_fit import fitted
from launchers.slurm.submission import RESERVED, dependency, dispatch, narrowing, parts_command
from pvvae.accelerator import GIVEN
from pvvae.config import apply_values, read_yaml
from pvvae.errors import ConfigError, one_line
from pvvae.files import write_text
from pvvae.plan.cost import Cost
from pvvae.run.fingerprints import digest_of

DOCTOR = "doctor"
"""The key of ``slurm:`` that says whether a job checks its nodes first. sbatch never sees it."""
ALWAYS = ("--requeue", "--open-mode=append", "--kill-on-invalid-dep=yes", "--export=ALL")
"""Options of every job. Its variables go into sbatch's environment: naming them under ``--export``
makes the node start a login shell first, and hold the job if that is slow or fails."""
ANY_GPU = {"gpus-per-node": 1}
MOST_PARTS = 64
"""Maximum tasks in a data preparation array. Ours: 512 cores, far below Slurm's array limit."""
GUARD_HOURS = 0.5
AT_ONCE = 8
"""Tasks of an array that run at the same time. Ours: one for each GPU of a node."""
LIMITS = {"at_once": 1, "most_jobs": RESERVED + 1}
"""Keys of ``slurm:`` that limit an array and the user's whole queue, with their least values."""


@dataclass(frozen=True, kw_only=True)
class Batch:
    """What one call of sbatch submits: a job, or an array."""

    name: str
    records: Sequence[Record] = ()
    """A submission record for each unfinished job."""
    after: Sequence[str] = ()
    """Names of the batches that it waits for."""
    slurm: Mapping[str, Any] | None = None
    """The options of sbatch that it requests."""
    tasks: str = ""
    """For an array, the content of its file of tasks, which its last argument names."""


def plan(
    graph: Graph, *, costs: Mapping[str, Cost] | None = None, site: Site | None = None
) -> list[Batch]:
    """The batches of a graph, in order. ``costs``, by job, refine their time and memory.

    With a ``site``, each request is within the limits of its own partition.

    Raises:
        ConfigError: for anything wrong with a config, or two commands with one run folder.
    """
    check(graph)
    _check_jobs(graph)
    groups: dict[str, list[Job]] = {}
    for job in graph.jobs:
        groups.setdefault(job.batch, []).append(job)
    needs = {
        name: list(dict.fromkeys(graph.jobs[k].batch for job in jobs for k in job.after))
        for name, jobs in groups.items()
    }
    order = _in_order(needs) if any(job.array for job in graph.jobs) else list(needs)
    batches: list[Batch] = []
    for name in order:
        left = [job for job in groups[name] if not job.done]
        # Slurm limits the indices of an array, so a larger stage becomes several.
        parts = list(batched(left, site.most_tasks if site else MOST_TASKS, strict=False))
        found = [_batch(part, graph, costs or {}, site, arrays=len(parts)) for part in parts]
        after = sorted(needs[name], key=None if found and found[0].tasks else order.index)
        batches += (replace(batch, after=after) for batch in found or [Batch(name=name)])
    return batches


def _in_order(needs: Mapping[str, Sequence[str]]) -> list[str]:
    sorter, order = TopologicalSorter(needs), []
    try:
        sorter.prepare()
    except CycleError as error:
        raise ConfigError(
            "--slurm: stages follow one another in different orders in different rows: "
            + ", ".join(error.args[1][1:])
        ) from None
    while ready := sorter.get_ready():
        order += [name for name in needs if name in ready]
        sorter.done(*ready)
    return order


def check(graph: Graph) -> None:
    """Refuse options that cannot be given to sbatch.

    Raises:
        ConfigError: naming the key.
    """
    resources.most_gpus(graph.slurm)
    for own in (graph.slurm, resources.for_cpus(graph.slurm)):
        options(own)
        job_variables(own)
    for key, least in LIMITS.items():
        if type(value := graph.slurm.get(key, least)) is not int or value < least:
            raise ConfigError(f"slurm.{key}: must be {least} or more, got {value}")


def _check_jobs(graph: Graph) -> None:
    writers: dict[Path, int] = {}
    for number, job in enumerate(graph.jobs, start=1):
        if job.problem:
            raise ConfigError(job.problem)
        if not (job.plain and isinstance(job.command, StageCommand)):
            continue
        if job.command.hostfile is not None:
            raise ConfigError(f"{graph.path}: Slurm chooses the machines; leave --hostfile out")
        if (first := writers.setdefault(Path(job.name).absolute(), number)) != number:
            raise ConfigError(
                f"{graph.path}: commands {first} and {number} write one run folder, "
                f"{job.name}; give one of them another run=..."
            )
        if not job.done:
            own, processes = resources.for_job(graph.slurm, job)
            check_nodes(job.config, own, processes or resources.processes_per_node(own))


def _batch(
    jobs: Sequence[Job], graph: Graph, costs: Mapping[str, Cost], site: Site | None, *, arrays: int
) -> Batch:
    def demand(one: Job) -> tuple[int, int]:
        asked = gpus_per_node(resources.for_job(graph.slurm, one)[0])
        return one.plain.get("sequence_parallel", 1), asked

    job = max(jobs, key=demand)
    cost = max((costs.get(one.name, Cost()) for one in jobs), key=lambda one: one.host_memory)
    own, processes = resources.for_job(graph.slurm, job, hours=None if job.array else cost.hours)
    own = fitted(own, site)[0]
    desk, name, tasks = (graph.folder / JOBS).parent, job.name, ""
    log = desk / f"{graph.jobs.index(job) + 1:02d}_{job.file_name}-%j.log"
    cores = cores_option((one.plain for one in jobs), own, processes)
    own = with_memory(graph.slurm, own, processes=processes, offloaded=cost.host_memory)
    asked, copy = options(own), _script_copy(graph, own)
    if job.array:
        name = f"{graph.folder.name}/{job.array}"
        log = log_path(graph.folder, job.array, array="%A", task="%a")
        tasks = "\n".join(one.task for one in jobs)
        # Named by its content, because jobs that were submitted earlier may still read theirs.
        file = desk / f"{job.array}-{hashlib.sha256(tasks.encode()).hexdigest()[:8]}.txt"
        words = [copy or str(SCRIPT), "--tasks", str(file)]
        at_once = max(own.get("at_once", AT_ONCE) // arrays, 1)
        asked = [f"--array=0-{len(jobs) - 1}%{at_once}", *asked, *cores]
    elif isinstance(job.command, StageCommand):
        words = [copy or str(SCRIPT), as_typed(job.command.config), *job.command.overrides]
        asked += cores
    else:
        if graph.survives_failures and not job.preparation:  # a study's report
            name, log = f"{graph.folder.name}/{name}", desk / f"{name}-%j.log"
        words = [wrapped("launchers", job.command.words, script=copy)]
    common: Record = {
        "sbatch": sbatch(name, log, resources=asked),
        "variables": job_variables(own)
        | _device_variables(job, own, processes, site)
        | graph.code_variables,
        "longest": _longest(graph.slurm, own, site),
        "words": words,
        **_fallbacks(graph.slurm, own),
        "when": "afterany" if graph.survives_failures else "afterok",
    }
    if (found := job.preparation) and not job.array:
        shared = found.out.absolute().with_name(f".{found.out.absolute().name}.jobs")
        common |= {"parts": parts_of(found, own), "shared": str(shared)}
    records = [_record(one, graph, index) | common for index, one in enumerate(jobs)]
    return Batch(name=job.batch, records=records, slurm=own, tasks=tasks)


def _script_copy(graph: Graph, *slurms: Mapping[str, Any]) -> str | None:
    """The copy of the batch script through which jobs run, if they have their own environment."""
    slurms = slurms or (graph.slurm, resources.for_cpus(graph.slurm))
    if not any(chosen_settings(environment_variables(one)) for one in slurms):
        return None
    return str(copied_script((graph.folder / JOBS).parent))


def _device_variables(
    job: Job, own: Mapping[str, Any], processes: int | None, site: Site | None
) -> dict[str, str]:
    """Variables that keep a job to the GPUs and processes that were planned for it.

    Slurm may give more: a whole node, or a view of other jobs' GPUs where it hides no devices.
    """
    has_gpus = resources.asks_for_gpus(own)
    if has_gpus and isinstance(job.command, StageCommand):
        processes = processes or resources.processes_per_node(own)
    found = {PROCESSES: str(processes)} if processes else {}
    # With PVVAE_PROCESSES, the user says that the nodes have GPUs which no option requests.
    needs_none = not resources.asks_for_gpus(resources.for_job(ANY_GPU, job)[0])
    gets_none = site is not None and site.manages_gpus and PROCESSES not in os.environ
    return found | ({GIVEN: ""} if not has_gpus and (needs_none or gets_none) else {})


def _longest(slurm: Mapping[str, Any], own: Mapping[str, Any], site: Site | None) -> list[str]:
    """The time limit with which a job is submitted again after it has run out of time."""
    return options({"time": fitted({**own, "time": slurm.get("time", False)}, site)[0]["time"]})


def _record(job: Job, graph: Graph, index: int) -> Record:
    record = {"name": job.name, "job": "", "needs": [graph.jobs[k].name for k in job.after]}
    stage = job.array or job.plain.get("stage")
    facts = {"stage": stage, "steps": job.plain.get("steps")} if stage else {}
    if isinstance(command := job.command, StageCommand) and not job.array:
        facts["settings"] = digest_of(apply_values(read_yaml(command.config), command.sets))
    return record | facts | ({"index": index} if job.array else {})


def submit(batches: Sequence[Batch], graph: Graph, *, site: Site | None = None) -> None:
    """Submit the jobs that are not finished or queued, and a guard job to resubmit killed ones.

    Raises:
        ConfigError: if there is no sbatch, or it refuses a job.
    """
    need_sbatch()
    if copy := _script_copy(graph):
        write_text(Path(copy), SCRIPT.read_text(), shared=True)
    for batch in batches:
        if not batch.records:
            print(f"{batch.name}: finished already")
        elif batch.tasks:
            write_text(Path(batch.records[0]["words"][-1]), f"{batch.tasks}\n")
    records = [record for batch in batches for record in batch.records]
    dispatch(graph.folder / JOBS, records, _guard(graph, site))


def script(batches: Sequence[Batch], graph: Graph) -> Iterator[str]:
    """The lines of an equivalent shell script. It submits all jobs at once, and no guard."""
    check(graph)
    yield "#!/usr/bin/env bash"
    header = SCRIPT.read_text().partition("\n\n")[0]
    yield from (f"# {line}".rstrip() for line in [f"{SCRIPT}:", *header.splitlines()])
    yield "set -e"
    if outdated := [job.name for job in graph.jobs if job.state == "outdated" and job.plain]:
        yield f"# First move these outdated runs away: {one_line(shlex.join(outdated))}"
    for job in (job for job in graph.jobs if job.earlier):
        yield one_line(f"# First move {job.earlier} back, in place of {job.name}")
    for job in (job for job in graph.jobs if job.branches):
        yield one_line(f"# {job.name} must first branch; run the command without --dry-run")
    yield shlex.join(["mkdir", "-p", str((graph.folder / JOBS).parent)])
    if copy := _script_copy(graph):
        yield f"cat > {shlex.quote(copy)} <<'EOF'\n{SCRIPT.read_text()}EOF"
    variables: dict[str, list[str]] = {}  # by batch
    tasks: dict[str, dict[str, str]] = {}  # ids, by batch and name
    for number, batch in enumerate(batches, start=1):
        if not batch.records:
            yield f"# {one_line(batch.name)}: finished already"
            continue
        record, after = batch.records[0], [v for b in batch.after for v in variables.get(b, ())]
        waits = dependency(record["when"], after)
        if batch.tasks:
            yield from (f"cat > {shlex.quote(record['words'][-1])} <<'EOF'", batch.tasks, "EOF")
        if record.get("parts"):
            yield f"parts{number}=$({_line(parts_command(record), waits)})"
            waits = dependency(record["when"], after, parts=f"$parts{number}")
        is_last = graph.survives_failures and batch is batches[-1]
        yield _line(record, waits) if is_last else f"job{number}=$({_line(record, waits)})"
        variables.setdefault(batch.name, []).append(f"$job{number}")
        if batch.tasks:
            ids = {r["name"]: f"${{job{number}}}_{r['index']}" for r in batch.records}
            earlier = {name: job for b in batch.after for name, job in tasks.get(b, {}).items()}
            yield from (f"{' '.join(w)} || true" for w in narrowing(batch.records, ids, earlier))
            tasks.setdefault(batch.name, {}).update(ids)


def _line(record: Record, waits: Sequence[str]) -> str:
    """A shell line that calls sbatch. Only the variables in ``waits`` are left unquoted."""
    variables = [f"{name}={shlex.quote(value)}" for name, value in record["variables"].items()]
    return " ".join([*variables, shlex.join(record["sbatch"]), *waits, shlex.join(record["words"])])


def sbatch(name: str, log: Path, *, resources: Sequence[str]) -> list[str]:
    """The start of an sbatch command, without dependencies or script. Later options win."""
    named = [f"--job-name={name}", f"--output={_pattern(log)}"]
    return ["sbatch", "--parsable", *ALWAYS, *named, *resources]


def _pattern(log: Path) -> str:
    """Escape a log's path, so that sbatch expands ``%j`` only in the file's name."""
    if re.search(r"[%\\]", str(Path.cwd())):  # Slurm puts it in front before it fills in
        log = log.absolute()
    if "\\" in str(log):  # a backslash turns all filling in off, and must be doubled
        return str(log).replace("\\", "\\\\")
    return str(Path(str(log.parent).replace("%", "%%"), log.name))


def options(slurm: Mapping[str, Any]) -> list[str]:
    """Convert a ``slurm:`` mapping to arguments of sbatch.

    Raises:
        ConfigError: for a value that YAML has read as a number, a list or null.
    """
    words = []
    for name, value in slurm.items():
        if name in (DOCTOR, resources.CPU, MOST_GPUS, *LIMITS, *SETTINGS):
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


def job_variables(slurm: Mapping[str, Any]) -> dict[str, str]:
    """The variables that every job with this ``slurm:`` mapping gets.

    Raises:
        ConfigError: for a ``doctor`` that is neither true nor false.
    """
    if not isinstance(asked := slurm.get(DOCTOR, True), bool):
        raise ConfigError(f"slurm.{DOCTOR}: must be true or false, got {asked!r}")
    return environment_variables(slurm) | ({} if asked else {SWITCH: "0"})


def parts_of(found: Preparation, own: Mapping[str, Any]) -> int:
    """The number of array tasks to split a preparation into, about an hour each; 0 for no array."""
    if not found.divisible or (found.sources < 2 and not found.problem):
        return 0
    hours = (found.core_hours or 0.0) / resources.cores_of(own)
    return min(max(math.ceil(hours), 2), max(found.sources, 2), MOST_PARTS)


def _guard(graph: Graph, site: Site | None) -> Record:
    own = resources.for_cpus(graph.slurm, cores=1, hours=GUARD_HOURS) | {"cpus-per-task": 1}
    own = with_memory(graph.slurm, fitted(own, site)[0])
    name, log = f"{graph.folder}/guard", (graph.folder / JOBS).with_name("guard-%j.log")
    return {
        "sbatch": sbatch(name, log, resources=options(own)),
        "variables": job_variables(own),
        **({"script": copy} if (copy := _script_copy(graph, own)) else {}),
        "can_submit": site is None or nodes_can_submit(site, own, graph.slurm),
        **_fallbacks(graph.slurm, own),
        "longest": options({"time": graph.slurm.get("time", False)}),
        "most_jobs": graph.slurm.get("most_jobs"),
        "at_once": graph.slurm.get("at_once", AT_ONCE),
    }


def _fallbacks(slurm: Mapping[str, Any], own: Mapping[str, Any]) -> Record:
    """What may change if Slurm refuses a job: a GPU is added, or our default memory left out."""
    is_ours = "mem" in own and "mem" not in (*slurm, *slurm.get(resources.CPU, ()))
    memory = f"--mem={own['mem']}" if is_ours else None
    return {"with_gpu": resources.one_gpu_instead(slurm, own), "memory": memory}
