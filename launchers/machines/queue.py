"""Reading Slurm's queue, and which job a run folder belongs to."""

import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launchers.slurm_client import listed
from pvvae.config.reading import read_json, read_text
from pvvae.errors import ConfigError

DESK = ".slurm"
"""The folder in a run that holds its Slurm job's id, its hosts and any request to stop."""
JOBS = "slurm/jobs.json"
"""The file in a pipeline's folder that lists the submitted jobs."""
Record = dict[str, Any]
"""A job in ``jobs.json``: ``name``; ``job``, its id, which is empty while it waits for room in the
queue; the names that it ``needs`` and ``when``; and what submits it: ``sbatch``, ``words``,
``variables`` and ``with_gpu``. A task of an array has an ``index``, a preparation ``parts`` and
``shared``, and a job that the guard has dealt with is ``ended``."""


@dataclass(frozen=True)
class Queued:
    """A job that is still in Slurm's queue."""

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
    """The records of the submitted jobs, in order; empty if there are none."""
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
