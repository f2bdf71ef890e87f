"""How a job ended, from Slurm's records or else from the files that the job left."""

import os
import re
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Literal

from launchers.machines.queue import Record
from launchers.slurm_client import job_end
from pvvae.errors import one_line
from pvvae.files import names_in, write_text
from pvvae.run.resume import is_longer
from pvvae.workflows.study.outcomes import is_any_complete

End = Literal["finished", "failed", "killed", "out of time", "forgotten"]
NOTES = "PVVAE_ENDS"
"""The variable that names a folder in which each job leaves its id, unless it is killed."""
LOST = ("NODE_FAIL", "BOOT_FAIL", "PREEMPTED")
"""States of jobs that ended through no fault of their command, and that nobody cancelled."""
NOISE = re.compile(r"srun: |slurmstepd\S*: |\[[\d :,-]+\] \[\w+\] \[launch")
"""Beginnings of the lines that Slurm and DeepSpeed's launcher add after a job's own last line."""
REFUSED = re.compile(r"srun: error: .* Exited with exit code 2$")
"""What srun writes when a node has ended with a message about a user's mistake."""
LOG_BYTES = 2**15
"""Bytes that are read of the end of a log."""
LONGEST = 500
"""Characters that are quoted of a log's line. Ours: enough for a message with its remedy."""


@contextmanager
def noting_end(job: str) -> Iterator[None]:
    """Leave a file when this job ends or is cancelled, so that the guard does not resubmit it."""
    path = Path(os.environ[NOTES], job)

    def cancelled(number: int, _frame: FrameType | None) -> None:
        write_text(path, "")
        signal.signal(number, signal.SIG_DFL)
        signal.raise_signal(number)

    path.unlink(missing_ok=True)  # a requeued job keeps its id
    before = signal.signal(signal.SIGTERM, cancelled)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)
        write_text(path, "")


def has_results(record: Record) -> bool:
    """Whether the job's run folder is complete."""
    if "stage" not in record:
        return False
    names_in(run := Path(record["name"]))  # another node has written it
    return is_any_complete(run) and not is_longer(run, record)


def end_of(record: Record, notes: Path) -> End:
    """How a job ended that is no longer in the queue."""
    if has_results(record):
        return "finished"
    state, number = job_end(record["job"])
    if state == "TIMEOUT":
        return "out of time"
    if state in LOST or (state == "FAILED" and number):
        return "killed"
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
