"""Reading Slurm's queue, and which job a run folder belongs to."""

import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

from pvvae.config.reading import read_json, read_text
from pvvae.errors import ConfigError

DESK = ".slurm"
"""Folder in a run folder: who writes the run, its hosts, the wish to stop."""
JOBS = "slurm/jobs.json"
"""In a pipeline's folder: what was submitted, for ``pvvae status`` and for the same line again."""
TIMEOUT = 60.0  # seconds; ours: a controller that does not answer by then is taken for absent
TRIES = 20
"""Times that a job asks a controller that does not answer. Ours: with the pauses, longer than a
controller takes to start anew."""
PAUSE = 15.0
"""Seconds between them."""
T = TypeVar("T")
Record = dict[str, Any]
"""A job in ``jobs.json``: ``name``; ``job``, its id, which is empty while it waits for room in the
queue; the names that it ``needs`` and ``when``; and what submits it: ``sbatch``, ``words``,
``variables`` and ``with_gpu``. A task of an array has an ``index``, a preparation ``parts`` and
``shared``, and a job that the guard has dealt with is ``ended``."""


@dataclass(frozen=True)
class Queued:
    """A job that Slurm has not done with."""

    state: str
    """PENDING, RUNNING, COMPLETING, …"""
    reason: str
    """Why it is pending."""


def need_sbatch() -> None:
    """Refuse to submit where nothing can be submitted.

    Raises:
        ConfigError: if there is no sbatch.
    """
    if shutil.which("sbatch") is None:
        raise ConfigError(
            "--slurm: there is no sbatch here; give the command on a login node of a Slurm "
            "cluster, or with --dry-run to see what it would submit"
        )


def queued_jobs() -> dict[str, Queued]:
    """This user's jobs that are pending or running, by id; none where there is no Slurm."""
    if shutil.which("squeue") is None:
        return {}
    parts = listed("%i|%T|%r", "--array")
    return {job: Queued(state, reason) for job, state, reason in parts}


def listed(form: str, *options: str) -> list[list[str]]:
    """Fields of this user's jobs, also in hidden partitions, whatever their shell tells squeue."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith("SQUEUE_")}
    command = ["squeue", "--me", "--all", *options, "--noheader", f"--format={form}"]
    rows = (line.split("|", form.count("|")) for line in told(command, environment).splitlines())
    return [row for row in rows if len(row) > form.count("|")]


def told(
    command: Sequence[str],
    environment: Mapping[str, str] | None = None,
    *,
    timeout: float = TIMEOUT,
) -> str:
    """What a Slurm command prints, in this process's environment or another.

    Raises:
        ConfigError: with its errors, if it fails.
    """
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=timeout, env=environment
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ConfigError(f"{command[0]}: {error}") from None
    if done.returncode:
        lines = done.stderr.strip().splitlines() or [f"status {done.returncode}"]
        # A cluster's own rules speak first, and the last line only says that they did.
        said = [line for line in lines if "error: " in line] or lines[-1:]
        what = "; ".join(line.removeprefix(f"{command[0]}: ") for line in said)
        raise ConfigError(f"{command[0]}: {what}")
    return done.stdout


def patiently(ask: Callable[[], T]) -> T:
    """What ``ask`` gives, asked again while it fails: a controller may be away for minutes.

    Raises:
        ConfigError: what it raised last.
    """
    for _ in range(TRIES - 1):
        try:
            return ask()
        except ConfigError as error:
            print(f"pvvae: {error}; trying again", file=sys.stderr, flush=True)
            time.sleep(PAUSE)
    return ask()


def log_path(study: Path, stage: str, *, array: str, task: str) -> Path:
    """Where a task's output goes; Slurm fills in %A and %a."""
    return (study / JOBS).parent / f"{stage}-{array}_{task}.log"


def job_of(run: Path) -> str | None:
    """The job that wrote a run last."""
    path = run / DESK / "job"
    return read_text(path).strip() if path.is_file() else None


def claim(run: Path, job: str) -> None:
    """Note that ``job`` writes the run.

    Raises:
        ConfigError: if another job is writing it.
    """
    from pvvae.files import write_text

    check_free(run, job)
    write_text(run / DESK / "job", f"{job}\n")


def check_free(run: Path, job: str | None = None) -> None:
    """Refuse a run that a job other than ``job`` is writing.

    Raises:
        ConfigError: naming that job.
    """
    other = job_of(run)
    if other in (None, job):
        return
    found = queued_jobs().get(other or "")
    if found is not None and found.state != "PENDING":
        raise ConfigError(
            f"{run}: job {other} is writing this run; wait for it, or scancel {other} and give the "
            "same command again"
        )


def read_jobs(path: Path) -> list[dict[str, Any]]:
    """What was submitted, in order; nothing if nothing was."""
    if not path.is_file():
        return []
    try:
        records = read_json(path)
    except ConfigError as error:
        raise ConfigError(f"{error}; remove it") from None
    if not isinstance(records, list) or not all(map(_is_record, records)):
        raise ConfigError(f"{path}: damaged: not a list of jobs; remove it")
    return records


def _is_record(data: Any) -> bool:
    return (
        isinstance(data, dict)
        and all(isinstance(data.get(key, ""), str) for key in ("name", "job", "stage"))
        and {"name", "job"} <= data.keys()
    )
