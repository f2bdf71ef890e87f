"""Which job a run folder belongs to, whether it is still in the queue, and how it ended."""

import os
import re
import shutil
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import Any, Literal

from launchers.slurm.client import job_end, listed, patiently
from pvvae.config.reading import read_json, read_text
from pvvae.errors import ConfigError, one_line
from pvvae.files import names_in, write_text
from pvvae.outages import OUTAGE
from pvvae.run.resume import is_longer
from pvvae.study.outcomes import is_any_complete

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
    """Check that sbatch is available on this machine.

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


def is_ended(job: str) -> bool:
    """Whether the job was cancelled, or is at its limit."""
    found = patiently(queued_jobs).get(job)
    return found is None or found.state != "RUNNING"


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


End = Literal[
    "finished", "failed", "killed", "cut off from its storage", "out of time", "forgotten"
]
NOTES = "PVVAE_ENDS"
"""The variable that names a folder in which each job leaves its id, unless it is killed."""
LOST = ("NODE_FAIL", "BOOT_FAIL", "PREEMPTED")
"""States of jobs that ended through no fault of their command, and that nobody cancelled."""
SLURM_PREFIXES = ("srun: ", "slurmstepd: ")
"""Prefixes of the lines that Slurm appends after a run's own error message."""
NOISE = re.compile(
    "|".join(SLURM_PREFIXES)
    + r"|slurmstepd\S*: |\[[\d :,-]+\] \[\w+\] \[launch"
    + r"|\[\d{4}-\d\d-\d\dT[\d:.+-]+\] +(error|fatal|warning): "  # the step daemon, from 25.05
)
"""Beginnings of the lines that Slurm and DeepSpeed's launcher add after a job's own last line."""
REFUSED = re.compile(r"srun: error: .* Exited with exit code 2$")
"""What srun writes when a node has ended with a message about a user's mistake."""
LOG_BYTES = 2**15
"""Bytes that are read of the end of a log."""
LONGEST = 500
"""Characters that are quoted of a log's line. Ours: enough for a message with its remedy."""


def note_end(job: str) -> None:
    """Leave the file that keeps the guard from resubmitting this job."""
    write_text(Path(os.environ[NOTES], job), "")


@contextmanager
def noting_end(job: str) -> Iterator[None]:
    """Leave a file when this job ends or is cancelled, so that the guard does not resubmit it."""
    path = Path(os.environ[NOTES], job)

    def cancelled(number: int, _frame: FrameType | None) -> None:
        note_end(job)
        signal.signal(number, signal.SIG_DFL)
        signal.raise_signal(number)

    path.unlink(missing_ok=True)  # a requeued job keeps its id
    before = signal.signal(signal.SIGTERM, cancelled)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)
        note_end(job)


def has_results(record: Record) -> bool:
    """Whether the job's run folder is complete."""
    if "stage" not in record:
        return False
    names_in(run := Path(record["name"]))  # another node has written it
    return is_any_complete(run) and not is_longer(run, record)


def end_of(record: Record, notes: Path) -> End:
    """How a job that has left the queue ended, by its results, Slurm's records or its note."""
    if has_results(record):
        return "finished"
    state, status, number = job_end(record["job"])
    if state == "TIMEOUT":
        return "out of time"
    if state in LOST or (state == "FAILED" and number):
        return "killed"
    if state == "FAILED" and status == OUTAGE:
        return "cut off from its storage"
    if not state and record["job"] not in names_in(notes):
        return "forgotten"
    return "finished" if state == "COMPLETED" else "failed"


def end_of_file(path: Path, most: int = LOG_BYTES) -> str:
    """The whole lines within the last ``most`` bytes of a file; nothing if it cannot be read."""
    try:
        with path.open("rb") as file:
            start = file.seek(max(file.seek(0, os.SEEK_END) - most, 0))
            text = file.read(most).decode(errors="replace")
    except OSError:
        return ""
    return re.sub(r"\A[^\r\n]*", "", text) if start else text


def last_line(log: Path) -> str:
    """The line of a log that best says why its job failed: the last that the job itself wrote."""
    lines = [line.strip() for line in end_of_file(log).splitlines()]
    ends = [line for line in lines if line.startswith("pvvae: ") or REFUSED.match(line)]
    if ends and REFUSED.match(ends[-1]):  # other nodes write on until Slurm has ended them
        lines = [line for line in ends if not NOISE.match(line)] or lines
    lines = [line for line in lines if line and not NOISE.match(line)]
    return one_line(lines[-1].removeprefix("pvvae: "), LONGEST) if lines else ""
