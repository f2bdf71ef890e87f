"""How a Slurm job ended, from Slurm's records or else from the files that the job left."""

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import Literal

from launchers.machines.queue import Record
from launchers.machines.slurm_client import job_end
from pvvae.files import names_in, write_text
from pvvae.run.resume import is_longer
from pvvae.study.outcomes import is_any_complete

End = Literal["finished", "failed", "killed", "out of time", "forgotten"]
NOTES = "PVVAE_ENDS"
"""The variable that names a folder in which each job leaves its id, unless it is killed."""
LOST = ("NODE_FAIL", "BOOT_FAIL", "PREEMPTED")
"""States of jobs that ended through no fault of their command, and that nobody cancelled."""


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
