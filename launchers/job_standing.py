"""What became of the jobs below a folder, from Slurm, the guard's notes and the jobs' logs.

Slurm's controller forgets a job within minutes, and not every site keeps accounts. So each of
these sources is used where the ones before it are silent.
"""

import os
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import starmap
from pathlib import Path

from launchers import waiting_jobs
from launchers.machines.job_ends import end_of_file, has_results, last_line
from launchers.machines.queue import JOBS, Queued, Record, read_jobs
from launchers.slurm_client import if_known, job_fields, job_states
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, one_line
from pvvae.files import find_below

ENDS = {
    "COMPLETED": "finished",
    "FAILED": "failed",
    "CANCELLED": "was cancelled",
    "TIMEOUT": "ran out of time",
    "DEADLINE": "missed its deadline",
    "OUT_OF_MEMORY": "ran out of memory",
    "NODE_FAIL": "lost its node",
    "BOOT_FAIL": "lost its node",
    "PREEMPTED": "was preempted",
}
"""Slurm's states of jobs that are over, in words."""
IN_LOGS = {
    r"JOB \S+ ON \S+ CANCELLED AT \S+ DUE TO TIME LIMIT": "TIMEOUT",
    r"JOB \S+ ON \S+ CANCELLED AT \S+ \*\*\*": "CANCELLED",
    r"Detected \d+ oom.kill": "OUT_OF_MEMORY",
}
"""What Slurm writes at the end of a log, and the state that it stands for."""
LOG_NAME = re.compile(r"-(\d+(?:_\d+)?)\.log$")


@dataclass(frozen=True)
class Standing:
    """How a job stands, for its row of ``pvvae status``."""

    state: str
    detail: str = ""
    """A few words for the row."""
    note: str = ""
    """A line below the table, which is never cut to the terminal's width."""
    log: Path | None = None
    """The log of a job that went wrong."""


def queued_standing(job: str, found: Queued) -> Standing:
    """The standing of a job in the queue."""
    if found.state != "PENDING":
        return Standing(f"{found.state.lower()}, job {job}")
    state = "waits" if found.reason == "Dependency" else "queued"
    state = "stuck" if waiting_jobs.is_stuck(found.reason) else state
    return Standing(f"{state}, job {job}", one_line(waiting_jobs.in_words(found.reason)))


def submitted_below(folder: Path) -> dict[Path, list[Record]]:
    """The jobs of all pipelines and studies at or below a folder, by the folder of their logs."""
    records = {}
    for path in find_below(folder, Path(JOBS).name):
        try:
            if path.match(JOBS):
                records[path.parent] = read_jobs(path)
        except ConfigError as error:
            print(f"pvvae: {one_line(error)}", file=sys.stderr)
    return records


class Standings:
    """The standings of jobs, with one question to each of Slurm's commands."""

    def __init__(
        self,
        submitted: Mapping[Path, list[Record]],
        queue: Mapping[str, Queued],
        *,
        others: Collection[str] = (),
    ) -> None:
        """Take the result of :func:`submitted_below`, and the ids of jobs submitted by hand."""
        self._queue, self._others = queue, others
        self._records = [record for records in submitted.values() for record in records]
        self._logs = {
            found[1]: path
            for desk in submitted
            for path in desk.glob("*.log")
            if (found := LOG_NAME.search(path.name))
        }
        guards = {desk: _guard_of(desk) for desk in submitted}
        self._guards = {one["name"]: guards[d] for d, all_ in submitted.items() for one in all_}
        self._causes: dict[str, Record | None] = {}
        for record in self._records:  # each stands after those that it needs
            self._causes[record["name"]] = self._cause_of(record)

    def of(self, record: Record) -> Standing | None:
        """A job's standing; None if nothing is known of it."""
        name, job = record["name"], record["job"]
        if job in self._queue:
            return self._queued(record)
        if _is_finished(record):
            return Standing("finished")
        cause = self._causes.get(name)
        if cause is not None and cause is not record:
            state = "skipped" if job in self._logs else "cancelled"
            why = f"because job {cause['job']} {ENDS[self._end(cause)]} ({cause['name']})"
            return Standing(f"{state}, job {job}" if job else state, one_line(why))
        if not job:
            guard = self._guard(record)
            why = f"job {guard} submits it when the queue has room" if guard else ""
            return Standing("not submitted", why or "repeat the command to submit it")
        end = self._end(record)
        if end == "COMPLETED":  # a stage's results may have been deleted since
            return None if "stage" in record else Standing("finished")
        return self._failure(record, end) if end else None

    def stuck_lines(self) -> Iterator[str]:
        """For each reason that keeps these jobs or their guards from ever starting, a remedy."""
        stuck: dict[str, list[str]] = {}
        oversized: dict[str, list[str]] = {}
        for job, found in self._own_queue.items():
            if job in self._oversized:
                oversized.setdefault(self._oversized[job], []).append(job)
            elif found.state == "PENDING" and waiting_jobs.is_stuck(found.reason):
                stuck.setdefault(found.reason, []).append(job)
        yield from starmap(waiting_jobs.remedy_line, stuck.items())
        yield from starmap(waiting_jobs.oversized_line, oversized.items())

    @cached_property
    def _own_queue(self) -> dict[str, Queued]:
        """The queue without the user's other jobs."""
        own = {one["job"] for one in self._records} | {*self._others, *self._guards.values()}
        parts = {str(record.get("first")) for record in self._records}
        return {j: one for j, one in self._queue.items() if j in own or j.split("_")[0] in parts}

    @cached_property
    def _oversized(self) -> dict[str, str]:
        return waiting_jobs.oversized(self._own_queue)

    def _queued(self, record: Record) -> Standing:
        job = record["job"]
        if why := self._oversized.get(job):
            return Standing(f"stuck, job {job}", f"{why} (Slurm: {self._queue[job].reason})")
        standing = queued_standing(job, self._queue[job])
        more = [standing.detail]
        first = f"{record.get('first')}_"
        if parts := [found for part, found in self._queue.items() if part.startswith(first)]:
            running = sum(found.state == "RUNNING" for found in parts)
            more.append(f"{running} of the {len(parts)} parts that are left are running")
            more.append("" if running else waiting_jobs.in_words(parts[0].reason))
        if record.get("revivals"):
            more.append("the guard has submitted it again")
        return Standing(standing.state, one_line("; ".join(filter(None, more))))

    def _failure(self, record: Record, end: str) -> Standing:
        job, log = record["job"], self._log(record["job"])
        said = last_line(log) if log and end != "CANCELLED" else ""
        sentences = [f"{record['name']}: job {job} {ENDS[end]}{f': {said}' if said else ''}"]
        if end == "OUT_OF_MEMORY":
            sentences.append("slurm.mem=SIZE asks for more")
        if record.get("ended") != "failed" and end != "CANCELLED" and self._guard(record):
            sentences.append(f"the guard, job {self._guard(record)}, has yet to judge it")
        elif record.get("ended") == "failed":
            gave_up = "has given up on it" if record.get("revivals") else "does not submit it again"
            sentences.append(f"the guard {gave_up}; repeat the command to continue")
        else:
            sentences.append("repeat the command to continue")
        sentences.append(f"log: {log}" if log else "it left no log")
        state = "cancelled" if end == "CANCELLED" else "failed"
        return Standing(f"{state}, job {job}", note="\n  ".join(map(one_line, sentences)), log=log)

    def _guard(self, record: Record) -> str | None:
        guard = self._guards.get(record["name"])
        return guard if guard in self._queue else None

    def _cause_of(self, record: Record) -> Record | None:
        """The job whose failure has stopped this one, which may be itself."""
        job = record["job"]
        if job in self._queue or _is_finished(record):
            return None
        needs = record.get("needs")
        causes = (self._causes.get(str(name)) for name in needs) if isinstance(needs, list) else ()
        earlier = next(filter(None, causes), None)
        # A study's tasks start whatever became of their inputs, and then refuse to work.
        if earlier and (job not in self._logs or ": not started" in last_line(self._logs[job])):
            is_over = job or "ended" in record or record.get("when") != "afterany"
            return earlier if is_over else None
        return record if job and self._end(record) not in ("", "COMPLETED") else None

    def _end(self, record: Record) -> str:
        """The state in which a job has left the queue; empty if it is not known."""
        job = record["job"]
        # Tasks of an array that never started are listed together.
        if state := self._states.get(job) or self._states.get(f"{job.partition('_')[0]}_["):
            return state
        log = self._log(job)
        ending = "\n".join(end_of_file(log).splitlines()[-5:]) if log else ""
        if found := next((s for words, s in IN_LOGS.items() if re.search(words, ending)), None):
            return found
        verdict = record.get("ended")
        return "COMPLETED" if verdict == "finished" else "FAILED" if verdict == "failed" else ""

    def _log(self, job: str) -> Path | None:
        if job in self._logs or job not in self._others:
            return self._logs.get(job)
        named = if_known(lambda: job_fields(job).get("StdOut"), None)
        path = Path(named or f"slurm-{job}.out")  # sbatch's default
        return path if os.path.isfile(path) else None

    @cached_property
    def _states(self) -> dict[str, str]:
        """The states of ended jobs that the accounts or the controller remember."""
        jobs = {*self._others, *(one["job"] for one in self._records)} - self._queue.keys()
        return {job: state for job, state in job_states(jobs).items() if state in ENDS}


def _is_finished(record: Record) -> bool:
    with suppress(ConfigError):  # a damaged run has its own row
        return has_results(record)
    return False


def _guard_of(desk: Path) -> str:
    with suppress(ConfigError):
        return str(read_object(desk / "guard.json").get("job") or "")
    return ""
