"""What became of the jobs below a folder, and why those that are pending have not started.

The sources are Slurm, the jobs' logs and the guard's notes. Slurm's controller forgets a job within
minutes, and not every site keeps accounts, so each is used if those before it have no answer.
"""

import os
import re
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import starmap
from pathlib import Path

from launchers.slurm.client import (
    amounts_in,
    if_known,
    job_fields,
    job_states,
    listed,
    minutes_of,
    time_limits,
)
from launchers.slurm.queue import (
    JOBS,
    Queued,
    Record,
    end_of_file,
    has_results,
    last_line,
    read_jobs,
)
from launchers.slurm.site import MINUTES, read_site
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, one_line
from pvvae.files import find_below

# --- Why a job is pending

AGAIN = "run `scancel {jobs}`, and repeat the command"
STUCK = {
    "PartitionTimeLimit": (
        "the time limit is above the partition's",
        f"{AGAIN} with a slurm.time that `sinfo --format='%P %l'` allows",
    ),
    r".*MaxWallDurationPerJob.*": (
        "the time limit is above that of your account or QOS",
        f"{AGAIN} with a slurm.time that `sacctmgr show qos format=name,maxwall` allows",
    ),
    "PartitionNodeLimit": (
        "the partition does not give a job this many nodes, or too few of them are up",
        f"see `sinfo`; {AGAIN} with another slurm.nodes or slurm.partition",
    ),
    "PartitionConfig|BadConstraints|MaxMemPerLimit": (
        "no node of the partition offers what was requested",
        f"compare `scontrol show job {{first}}` with `sinfo --format='%P %c %m %G'`; {AGAIN} "
        "with other slurm.OPTION=VALUE",
    ),
    r"(QOS|Assoc)(Max.*Per(Job|Node)|Min).*": (
        "the request is outside the limits of your account or QOS",
        f"`sacctmgr show qos` lists them; {AGAIN} with other slurm.OPTION=VALUE",
    ),
    r"(QOS|Assoc)Grp(?!.*Run).*(Minutes|Mins|Wall).*": (
        "your account or QOS has too little computing time left",
        f"ask the cluster's admin for more, or {AGAIN} with a shorter slurm.time",
    ),
    "Invalid(Account|QOS)|(Account|QOS)NotAllowed|Job's (account|QOS) not .*": (
        "this account or QOS may not use the partition",
        f"{AGAIN} with slurm.account=NAME or slurm.qos=NAME",
    ),
    "Partition(Down|Inactive)": (
        "the partition is closed",
        f"wait until it is opened, or {AGAIN} with slurm.partition=NAME",
    ),
    "DependencyNeverSatisfied": ("a job that it needs has failed", AGAIN),
    "JobHeldAdmin": (
        "an admin holds it",
        "ask the cluster's admin to run `scontrol release {ids}`",
    ),
    "JobHeldUser": ("it is held", "run `scontrol release {ids}`"),
    r"(?i).*requeue.*held.*|JobHoldMaxRequeue": (
        "Slurm holds it since its last start failed",
        "run `scontrol release {ids}`, and tell the cluster's admin if it happens again",
    ),
}
"""By a pattern of Slurm's reason (squeue's manual): what it means, and the remedy."""
AT_LIMIT = r"(QOS|Assoc).*|Max\w+PerAccount"
"""Reasons that pass when other jobs end, unless the job exceeds the limit by itself."""
PASSING = {
    "Priority": "other jobs come first",
    "Resources": "waiting for free nodes",
    "BeginTime": "it starts at a set time, as after being queued again",
    "JobArrayTaskLimit": "waiting for other runs of its stage, of which slurm.at_once run together",
    r"ReqNodeNotAvail.*|Nodes required for job are.*|NodeDown|Reservation": (
        "its nodes are down, busy or reserved"
    ),
    AT_LIMIT: "you or your group have reached a limit on running jobs",
}
"""Patterns of the pending reasons that resolve by themselves, each with its meaning."""


def is_stuck(reason: str) -> bool:
    """Whether a job that is pending for this reason will not start unless someone acts."""
    return any(re.fullmatch(pattern, reason) for pattern in STUCK)


def in_words(reason: str) -> str:
    """Explain Slurm's reason for a pending job; empty if the job only waits for dependencies."""
    if reason in ("", "None", "Dependency"):
        return ""
    meanings = {pattern: meaning for pattern, (meaning, _) in STUCK.items()} | PASSING
    known = (meaning for pattern, meaning in meanings.items() if re.fullmatch(pattern, reason))
    return f"{next(known, 'waiting')} (Slurm: {reason})"


def remedy_line(reason: str, jobs: Sequence[str]) -> str:
    """One line for all jobs that are stuck for one reason. An array is named as a whole."""
    ids = list(dict.fromkeys(job.partition("_")[0] for job in jobs))
    remedy = next(text for pattern, (_, text) in STUCK.items() if re.fullmatch(pattern, reason))
    if reason == "DependencyNeverSatisfied":  # the other tasks of its array may be sound
        ids = list(jobs)
    remedy = remedy.format(jobs=" ".join(ids), ids=",".join(ids), first=ids[0])
    if reason == "PartitionTimeLimit" and (limit := _partition_limit(jobs[0])):
        updates = "; ".join(f"scontrol update JobId={job} TimeLimit={limit}" for job in ids)
        remedy = f"run `{updates}`; a training saves at its limit and continues in a new job"
    return f"{_named(ids)} cannot start: {in_words(reason)}; {remedy}"


def oversized(queue: Mapping[str, Queued]) -> dict[str, str]:
    """The waiting jobs that exceed a limit by themselves, each with that limit in words."""
    jobs = [
        job
        for job, one in queue.items()
        if one.state == "PENDING" and re.fullmatch(AT_LIMIT, one.reason)
        if not is_stuck(one.reason)
    ]
    if not jobs or (site := read_site()) is None:
        return {}
    found = {}
    for array, job in {job.partition("_")[0]: job for job in jobs}.items():  # its tasks are alike
        with suppress(ConfigError):
            known = job_fields(job)
            request = amounts_in(known.get("ReqTRES") or known.get("TRES", ""))
            request[MINUTES] = int(minutes_of(known.get("TimeLimit")) or 0)
            options = {key.lower(): known.get(key) for key in ("Partition", "Account", "QOS")}
            if cap := site.exceeded(request, options):
                found[array] = cap.objection(request)
    return {job: why for job in jobs if (why := found.get(job.partition("_")[0]))}


def oversized_line(why: str, jobs: Sequence[str]) -> str:
    """One line for all jobs that exceed one limit."""
    ids = list(dict.fromkeys(job.partition("_")[0] for job in jobs))
    return (
        f"{_named(ids)} cannot start: {why}; {AGAIN.format(jobs=' '.join(ids))} with a smaller "
        "request, such as fewer slurm.nodes; the check of `--slurm` names one that Slurm accepts"
    )


def _named(ids: Sequence[str]) -> str:
    return f"job {ids[0]}" if len(ids) == 1 else f"jobs {', '.join(ids)}"


def _partition_limit(job: str) -> str | None:
    """The longest time that a job's partition allows, if Slurm tells it."""
    with suppress(ConfigError):
        for _, partition in listed("%i|%P", f"--jobs={job}")[:1]:
            found = set(time_limits(partition))
            if len(found) == 1 and re.fullmatch(r"[\d:-]+", min(found)):
                return min(found)
    return None


# --- What became of a job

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
    r"JOB \S+ ON \S+ CANCELLED AT \S+ (DUE to SIGNAL [\w ]+)?\*\*\*": "CANCELLED",
    r"Detected \d+ oom.kill": "OUT_OF_MEMORY",
}
"""What Slurm writes at the end of a log, and the state that it stands for."""
LOG_NAME = re.compile(r"-(\d+(?:_\d+)?)\.log$")


@dataclass(frozen=True)
class Standing:
    """A job's state, for its row of ``pvvae status``."""

    state: str
    detail: str = ""
    """A few words for the row."""
    note: str = ""
    """A line below the table, which is never cut to the terminal's width."""
    log: Path | None = None
    """The log of a job that went wrong."""


def queued_standing(job: str, found: Queued) -> Standing:
    """The state of a pending or running job, as ``pvvae status`` shows it."""
    if found.state != "PENDING":
        return Standing(f"{found.state.lower()}, job {job}")
    state = "waits" if found.reason == "Dependency" else "queued"
    state = "stuck" if is_stuck(found.reason) else state
    return Standing(f"{state}, job {job}", one_line(in_words(found.reason)))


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
    """Looks up job states for ``pvvae status``, calling each Slurm command once for all jobs."""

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
        """A job's state as ``pvvae status`` shows it; None if nothing is known about the job."""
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
            elif found.state == "PENDING" and is_stuck(found.reason):
                stuck.setdefault(found.reason, []).append(job)
        yield from starmap(remedy_line, stuck.items())
        yield from starmap(oversized_line, oversized.items())

    @cached_property
    def _own_queue(self) -> dict[str, Queued]:
        """The queue without the user's other jobs."""
        own = {one["job"] for one in self._records} | {*self._others, *self._guards.values()}
        parts = {str(record.get("first")) for record in self._records}
        return {j: one for j, one in self._queue.items() if j in own or j.split("_")[0] in parts}

    @cached_property
    def _oversized(self) -> dict[str, str]:
        return oversized(self._own_queue)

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
            more.append("" if running else in_words(parts[0].reason))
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
        """The final states of ended jobs, from Slurm's accounting database or its controller."""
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
