"""Calls of sbatch, and what its refusals mean."""

import os
import re
import sys
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path

from launchers.machines.queue import Record
from launchers.slurm_client import PAUSE, listed, patiently, told
from pvvae.accelerator import CHOSEN
from pvvae.errors import ConfigError

TRIES = 4
"""Calls for one job while the controller does not answer."""
SILENT = re.compile(
    r"timed out|unable to contact|temporarily|connection (refused|reset)|zero bytes", re.I
)
FULL = re.compile(r"(Max|Grp)Submit")
NEEDS_GPU = re.compile(
    r"MinGRES|(requi|request|must|need|without|only|non-)[^;]*(gpu|gres)|(gpu|gres)[^;]*requi", re.I
)
NO_MEMORY = re.compile(r"memory|MaxMem|--mem|node configuration is not available", re.I)
BUSY = re.compile(r"\(down, drained|nodes are busy|not available for scheduling", re.I)
"""Reasons for which a job cannot start now, but may later."""
UNKNOWN_GPU = re.compile(r"invalid generic resource", re.I)
TOPICS = {
    "account": r"\baccounts?\b|\bproject\b",
    "type": r"(gpu|gres)[^;]*\b(type|model)|\b(type|model)\b[^;]*(gpu|gres)",
    "partition": r"partition",
    "qos": r"(?<!accounting/)\bqos\b|quality of service",
}
"""What a refusal may be about. Sites word their own rules freely, so these are only hints."""

ELSEWHERE = "slurm.cpu.partition=NAME sends jobs without GPUs elsewhere"


class QueueFullError(ConfigError):
    """The user may not queue this many more jobs."""


def submitted(
    record: Record,
    waits: Sequence[str] = (),
    *,
    known: Collection[str] = (),
    variables: Mapping[str, str] | None = None,
) -> str:
    """Submit a job, and return its id. Changes that the site requires are saved in ``record``.

    Args:
        record: the job's options and command.
        waits: options that say when it starts.
        known: ids of the jobs that were in the queue before.
        variables: further environment variables.

    Raises:
        ConfigError: if Slurm refuses the job, or does not answer.
    """
    # A login node usually has no GPU, so its choice of accelerator must not reach the job.
    environment = {k: v for k, v in os.environ.items() if k != CHOSEN}
    environment |= {**record.get("variables", {}), **(variables or {})}
    tries = 0
    while True:
        try:
            answer = told([*record["sbatch"], *waits, *record["words"]], environment)
            return answer.strip().split(";")[0]
        except ConfigError as error:
            if not SILENT.search(str(error)):
                print(f"pvvae: {_comply(record, error)} ({error})", file=sys.stderr)
                continue
            time.sleep(PAUSE)
            if job := _find_submitted(record, known):
                return job
            if (tries := tries + 1) == TRIES:
                raise ConfigError(f"{error}; repeat the command when Slurm answers") from None


def refusal_of(record: Record, *, strict: bool = False) -> ConfigError | None:
    """Why Slurm would never run a job, even with the changes that :func:`submitted` may make.

    With ``strict``, a refusal also counts if it may pass, as when the queue is full.
    """
    record = dict(record)
    while True:
        try:
            told([*record["sbatch"], "--test-only", "--wrap=true"])
        except ConfigError as error:
            if any(pattern.search(str(error)) for pattern in (SILENT, FULL, BUSY)):
                return error if strict else None
            try:
                _comply(record, error)
            except ConfigError:
                return error
        else:
            return None


def topics_of(refusal: str) -> list[str]:
    """Those of ``TOPICS`` that a refusal mentions."""
    return [topic for topic, words in TOPICS.items() if re.search(words, refusal, re.I)]


def usual_remedy(record: Record, error: ConfigError) -> str:
    """What the user can do about a refusal, judging by Slurm's words alone."""
    if NEEDS_GPU.search(str(error)) and (gpu := record.get("with_gpu")):
        consent = " ".join(word.replace("--", "slurm.cpu.", 1) for word in gpu)
        return f"{ELSEWHERE}, and `{consent}` gives each of them a GPU"
    if UNKNOWN_GPU.search(str(error)):
        return "slurm.gres=gpu:TYPE:N names the GPUs; slurm.gpus-per-node=false requests none"
    if topics := topics_of(str(error)):
        keys = ("slurm.gres=gpu:TYPE:N" if t == "type" else f"slurm.{t}=NAME" for t in topics)
        return f"ask the cluster's admin what to give as {' or '.join(keys)}"
    return "slurm.OPTION=VALUE changes an option of sbatch"


def _job_name(record: Record) -> str:
    names = [word.partition("=")[2] for word in record["sbatch"] if word.startswith("--job-name=")]
    return str(names[-1])


def _find_submitted(record: Record, known: Collection[str]) -> str | None:
    """The job's id, if the controller took it although its answer was lost."""
    before = {job.partition("_")[0] for job in known}
    rows = patiently(lambda: listed("%F|%Z %j"))
    own = f"{Path.cwd()} {_job_name(record)}"
    return next((job for job, what in rows if what == own and job not in before), None)


def _comply(record: Record, error: ConfigError) -> str:
    """Change a refused job as the site requires, and describe the change. Raise if none is safe."""
    if FULL.search(str(error)):
        raise QueueFullError(str(error))
    if NO_MEMORY.search(str(error)) and (memory := record.get("memory")) in record["sbatch"]:
        record["sbatch"] = [word for word in record["sbatch"] if word != memory]
        return f"{memory} was refused, so the job names no memory; slurm.mem=SIZE sets another"
    is_array = any(word.startswith("--array=") for word in record["sbatch"])
    if NEEDS_GPU.search(str(error)) and (gpu := record.get("with_gpu")) and not is_array:
        record |= {"sbatch": [*record["sbatch"], *gpu], "with_gpu": []}
        return f"the partition demands a GPU, so the job takes one; {ELSEWHERE}"
    raise ConfigError(f"{_job_name(record)}: {error}; {usual_remedy(record, error)}") from None


def dependency(when: str, after: Sequence[str], *, parts: str = "") -> list[str]:
    """The option with which a job waits for others, and for the array of its ``parts``."""
    waits = [f"{when}:{':'.join(after)}"] * bool(after) + [f"afterany:{parts}"] * bool(parts)
    return [f"--dependency={','.join(waits)}"] if waits else []


def parts_command(record: Record) -> Record:
    """The record of the array whose tasks each prepare one part of the data."""
    parts, name = record["parts"], f"{record['name']} --part K/{record['parts']}"
    named = (f"--job-name={name}" if w.startswith("--job-name=") else w for w in record["sbatch"])
    command = [*(re.sub(r"%j\.log$", "%A_%a.log", word) for word in named), f"--array=1-{parts}"]
    words = [f'{record["words"][0]} --part "$SLURM_ARRAY_TASK_ID/{parts}"']
    return record | {"name": name, "sbatch": command, "words": words, "parts": 0}


def narrowing(
    tasks: Sequence[Record], ids: Mapping[str, str], earlier: Mapping[str, str]
) -> Iterator[list[str]]:
    """The scontrol commands that make each task wait only for its own inputs."""
    for task in tasks:
        if len(own := [earlier[name] for name in task["needs"] if name in earlier]) < len(earlier):
            waits = f"afterany:{':'.join(own)}" if own else ""
            yield ["scontrol", "update", f"JobId={ids[task['name']]}", f"Dependency={waits}"]


def array_command(tasks: Sequence[Record]) -> Record:
    """The record of an array that contains only these tasks."""
    numbers = groupby(enumerate(task["index"] for task in tasks), lambda pair: pair[1] - pair[0])
    runs = ([number for _, number in run] for _, run in numbers)
    option = "--array=" + ",".join(f"{run[0]}-{run[-1]}" for run in runs)
    return tasks[0] | {"sbatch": [re.sub(r"^--array=[^%]*", option, w) for w in tasks[0]["sbatch"]]}
