"""Submitting jobs in waves if the queue is limited, and resubmitting those that are killed.

Slurm requeues a job whose node is lost, and a run requeues itself if its processes die. A small
job, the guard, handles the other cases. It starts when a job fails or frees a place in the queue.
It resubmits killed jobs and their dependents, and submits as many waiting jobs as fit. Run as a
program, this file is the guard.
"""

import hashlib
import os
import re
import shlex
import sys
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby
from pathlib import Path

from arch.plugins import VARIABLE
from launchers.closing import counted
from launchers.slurm.client import PAUSE, listed, patiently, requeue, told
from launchers.slurm.environment import PYTHON, chosen_settings, submitted_environment, wrapped
from launchers.slurm.queue import (
    NOTES,
    Queued,
    Record,
    check_free,
    end_of,
    has_results,
    queued_jobs,
    read_jobs,
)
from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import names_in, write_json
from pvvae.outages import OutageError, naming_outages
from pvvae.run.locks import lock
from pvvae.stored.steps import upgraded

# --- Calling sbatch, and handling its refusals

SBATCH_TRIES = 4
"""The maximum number of sbatch attempts for one job while the controller does not answer."""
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
    environment = submitted_environment() | {**record.get("variables", {}), **(variables or {})}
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
            if (tries := tries + 1) == SBATCH_TRIES:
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


# --- Waves of jobs, and the guard

GUARD = "guard.json"
"""Beside ``jobs.json``: the guard's id and options, the queue's limits, and the format of both."""
GUARD_MODULE = "launchers.slurm.submission"
"""The program that a guard runs. Queued guards name it, so it must not move."""
REVIVALS = 3
"""How often a killed job is resubmitted. Ours: more kills than this are not chance."""
RESERVED = 2
"""Queue slots reserved for the guard job, which resubmits killed jobs, and for its successor."""
MOST_WATCHED = 500
"""Tasks that a guard waits for one by one; above that, it waits for whole arrays."""
PENDING = Queued("PENDING", "None")


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Let one process at a time read and change ``path``, where the file system has locks."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.with_name(f".{path.name.lstrip('.')}.lock").open("a") as file:
        with suppress(OSError):
            lock(file, wait=True)
        yield


def dispatch(path: Path, wanted: Sequence[Record], guard: Record) -> None:
    """Submit the jobs that are not queued yet, record them in ``path``, and submit a guard.

    Raises:
        ConfigError: if sbatch refuses one, or a running job is in its way.
    """
    with locked(path):
        jobs = _Submission(path, queued_jobs())
        # A guard that names another module was queued by another release, and cannot run.
        can_run = any(GUARD_MODULE in word for word in jobs.guard.get("words", ()))
        jobs.guard = guard | {"job": jobs.guard.get("job")}
        jobs.add(wanted)
        if jobs.waiting or jobs.guard["job"] not in jobs.queue or not can_run:
            jobs.advance()


def revive(path: Path) -> None:
    """Run the guard: resubmit killed jobs, and submit waiting ones that now fit."""
    with locked(path):
        jobs = _Submission(path, patiently(queued_jobs))
        jobs.mark_killed()
        jobs.advance(at_once=jobs.guard.get("at_once"))


class _Submission:
    """Submits jobs and tracks their records in ``jobs.json``, in dependency order."""

    def __init__(self, path: Path, queue: dict[str, Queued]) -> None:
        self.path, self.queue, note = path, queue, path.with_name(GUARD)
        self.guard = formats.check(read_object(note), note) if note.is_file() else {}
        stored = {record["name"]: record for record in read_jobs(path)}
        self.records: dict[str, Record] = upgraded("jobs", stored)
        self._notes = path.absolute().with_name("ended")
        self._new: list[Record] = []

    @property
    def waiting(self) -> list[Record]:
        """The jobs that have yet to be submitted."""
        return [one for one in self.records.values() if not one["job"] and "ended" not in one]

    def add(self, wanted: Sequence[Record]) -> None:
        """Add jobs. A queued job is kept, unless its command or its dependencies have changed."""
        live = {name: one for name, one in self.records.items() if one["job"] in self.queue}
        if self.guard["job"] in self.queue:  # other seeds of a study may still wait for room
            live |= {one["name"]: one for one in self.waiting if "index" in one}
        self.records, replaced = live, []
        for record in map(dict, wanted):
            old = live.pop(name := record["name"], {"job": ""})
            if found := self.queue.get(old["job"]):
                differs = "index" not in record and not _is_same_work(old, record)
                if found.state == "RUNNING" and differs and "stage" in record:
                    raise ConfigError(
                        f"{name}: job {old['job']} is running it with other settings; wait for "
                        f"it or `scancel {old['job']}`, then repeat the command"
                    )
                is_running = found.state == "RUNNING" and "stage" in record
                differs |= found.state != "RUNNING" and _has_other_code(old, record)
                if is_running or (not differs and self._is_ready(record)):
                    print(f"{name}: queued already, job {old['job']}")
                    record["job"] = old["job"]
                else:
                    replaced.append(old)
                    record["needs"] = list(dict.fromkeys([*record["needs"], *old["needs"]]))
            elif "stage" in record:
                check_free(Path(name))
            live[name] = record
        for old in replaced:
            self._withdraw(old)

    def mark_killed(self) -> None:
        """Mark killed jobs for resubmission, together with the jobs that waited for them."""
        again: set[str] = set()
        dead: set[str] = set()
        for name, record in self.records.items():
            job, needs = record["job"], set(record["needs"])
            if "ended" in record:
                continue
            end = end_of(record, self._notes) if job and job not in self.queue else None
            if end == "forgotten" and "stage" not in record and self._has_started_dependents(name):
                end = "finished"
            lost = end not in (None, "finished", "failed")
            held_up = bool(needs & again) and not has_results(record)
            record["revivals"] = record.get("revivals", 0) + (lost and not held_up)
            if (
                (needs & dead and record["when"] == "afterok")
                or (end == "failed" and not held_up)
                or ((lost or held_up) and not record["sbatch"])
                or record["revivals"] > REVIVALS
            ):
                print(f"{name}: {f'job {job} ' if job else ''}is not submitted again")
                record["ended"] = "failed"
                dead.add(name)
            elif lost or held_up:
                if lost:
                    print(f"{name}: job {job} was {end}")
                if end == "out of time":
                    record["sbatch"] = [
                        *record["sbatch"],
                        *record.get("longest", self.guard["longest"]),
                    ]
                self._withdraw(record)
                again.add(name)
            elif end:
                record["ended"] = end

    def _has_started_dependents(self, name: str) -> bool:
        """Whether a job has succeeded for sure, since Slurm did not cancel one that needs it."""
        there = self.queue.keys() | names_in(self._notes)
        later = (one for one in self.records.values() if name in one["needs"])
        return any(one["job"] in there or has_results(one) for one in later)

    def advance(self, *, at_once: int | None = None) -> None:
        """Submit what fits, up to ``at_once`` queued tasks of a begun array, and a new guard."""
        try:
            for _, batch in groupby(self.waiting, key=lambda one: (one["sbatch"], one["words"])):
                ready = list(filter(self._is_ready, batch))
                if ready and at_once and "index" in ready[0]:
                    queued = sum(one.get("stage") == ready[0]["stage"] for one in self._queued())
                    ready = ready[: max(at_once - queued, 0)] if queued else ready
                self._submit_fitting(ready)
            self._submit_guard()
        finally:
            self._save()

    def _is_ready(self, record: Record) -> bool:
        needed = (self.records[name] for name in record["needs"] if name in self.records)
        return all(one["job"] or "ended" in one for one in needed)

    def _queued(self) -> list[Record]:
        return [r for r in self.records.values() if r["job"] in self.queue and "ended" not in r]

    def _room(self) -> int:
        most: int = self.guard.get("most_jobs") or sys.maxsize
        return most - RESERVED - len(self.queue.keys() - {self.guard.get("job")})

    def _submit_fitting(self, ready: list[Record]) -> None:
        """Submit what fits. Halve a refused array, and record the limit if one job is refused."""
        most = sys.maxsize
        while (
            ready and (most := min(most, self._room(), len(ready) + ready[0].get("parts", 0))) > 0
        ):
            try:
                if "index" in ready[0]:
                    self._submit_array(ready[:most])
                elif "shared" in ready[0]:
                    self._submit_shared(ready[0], most_parts=most - 1)
                else:
                    self._submit(ready[0])
                del ready[:most]
                self._save()
            except QueueFullError:
                if not (most := most // 2):
                    self.guard["most_jobs"] = max(len(self.queue), RESERVED + 1)

    def _sbatch(self, record: Record, waits: Sequence[str]) -> str:
        return submitted(record, waits, known=self.queue, variables={NOTES: str(self._notes)})

    def _inputs(self, records: Sequence[Record]) -> tuple[dict[str, str], list[str]]:
        """The queued jobs that ``records`` need: by name, and with whole arrays as one id."""
        needed = {name for record in records for name in record["needs"]}
        jobs = {one["name"]: one["job"] for one in self._queued() if one["name"] in needed}
        whole = {_array_of(one["job"]) for one in self._new}
        whole -= {_array_of(one["job"]) for one in self._new if one["name"] not in needed}
        ids = (_array_of(job) if _array_of(job) in whole else job for job in jobs.values())
        return jobs, list(dict.fromkeys(ids))

    def _note(self, record: Record, job: str, after: list[str]) -> None:
        record |= {"job": job, "after": after}
        self.queue[job] = PENDING
        self._new.append(record)

    def _submit(self, record: Record) -> None:
        _, after = self._inputs([record])
        parts = record["first"] if record.get("first") in set(map(_array_of, self.queue)) else ""
        job = self._sbatch(record, dependency(record["when"], after, parts=parts))
        self._note(record, job, after)
        waits = ", ".join(filter(None, [*after, parts]))
        print(f"{record['name']}: job {job}{', after ' * bool(waits)}{waits}", flush=True)

    def _submit_array(self, tasks: Sequence[Record]) -> None:
        (earlier, after), stage = self._inputs(tasks), tasks[0]["stage"]
        job, refused = self._sbatch(array_command(tasks), dependency("afterany", after)), []
        for task in tasks:
            self._note(task, f"{job}_{task['index']}", after)
        for words in narrowing(tasks, {task["name"]: task["job"] for task in tasks}, earlier):
            try:
                told(words)
            except ConfigError as error:
                refused.append(str(error))
        if refused:
            late = f"{counted(len(refused), 'task')} will wait for all runs of the stages before"
            print(f"pvvae: {stage}: {late} ({refused[0]})", file=sys.stderr)
        print(f"{stage}: job {job}, {counted(len(tasks), 'task')}", flush=True)

    def _submit_shared(self, record: Record, *, most_parts: int) -> None:
        """Submit a preparation and its parts, unless another pipeline or study has queued it."""
        path, name = Path(record["shared"]), record["name"]
        key = hashlib.sha256(os.fsencode(f"{Path.cwd()} {name}")).hexdigest()[:16]
        with locked(path):
            known = read_object(path) if path.is_file() else {}
            if found := queued_jobs().get(job := known.get(key, "")):
                record["job"], self.queue[job] = job, found
                print(f"{name}: queued already, job {job}", flush=True)
                return
            if (parts := min(record.get("parts", 0), most_parts)) > 1:
                waits = dependency(record["when"], self._inputs([record])[1])
                job = self._sbatch(parts_command(record | {"parts": parts}), waits)
                record |= {"first": job, "parts": 0}
                self.queue |= {f"{job}_{part + 1}": PENDING for part in range(parts)}
                print(f"{name}: job {job}, {parts} parts", flush=True)
            self._submit(record)
            write_json(path, known | {key: record["job"]})

    def _withdraw(self, record: Record) -> None:
        if self.queue.pop(record["job"], None):
            with suppress(ConfigError):  # it has just ended
                told(["scancel", record["job"]])
        record["job"] = ""

    def _submit_guard(self) -> None:
        """Replace the guard. If the queue is full, withdraw the last job to make room for it."""
        if (old := self.queue.get(self.guard.get("job", ""))) and old.state == "PENDING":
            self._withdraw(self.guard)
        if not self.guard.get("can_submit", True):
            left = len(self.waiting)
            when = f"when the queue has room for {left} more" if left else "if a job is killed"
            print(f"guard: none, since compute nodes cannot submit; repeat the command {when}")
            return
        script = self.guard.get("script")
        self.guard["words"] = [wrapped(GUARD_MODULE, [str(self.path)], script=script)]
        while (watched := [one["job"] for one in self._queued()]) or self.waiting:
            if len(watched) > MOST_WATCHED:
                watched = list(dict.fromkeys(map(_array_of, watched)))
            left = len(self.waiting)
            either = "?".join(f"{'afterany' if left else 'afternotok'}:{job}" for job in watched)
            start = f"--dependency={either}" if watched else "--begin=now+10minutes"
            try:
                self.guard["job"] = job = self._sbatch(self.guard, [start])
            except ConfigError as error:
                if isinstance(error, QueueFullError) and self._new:
                    self._withdraw(self._new.pop())
                    continue
                if left:
                    rest = (
                        f"{counted(left, 'job')} could not be submitted; repeat the command later"
                    )
                    raise type(error)(f"{error}; {rest}") from None
                remedy = "repeat the command if a job is killed"
                print(f"pvvae: no guard, so {remedy}: {error}", file=sys.stderr)
            else:
                duty = f"submits {left} more as room is free" if left else "starts if another fails"
                print(f"guard: job {job}, which {duty}", flush=True)
            return

    def _save(self) -> None:
        write_json(self.path, list(self.records.values()))
        write_json(self.path.with_name(GUARD), self.guard | formats.stamp())


def _is_same_work(queued: Record, wanted: Record) -> bool:
    """Whether a queued job does what is wanted, even if another checkout of pvvae submitted it."""
    before, now = (chosen_settings(one.get("variables", {})) for one in (queued, wanted))
    if before != now:
        return False
    if queued.get("words") == wanted["words"]:
        return True
    python = queued.get("variables", {}).get(PYTHON, sys.executable)
    return (
        ("python" in before or os.path.exists(python))  # a job of a deleted checkout would fail
        and _without_checkout(queued) == _without_checkout(wanted)
        and queued.get("settings") in (None, wanted.get("settings"))  # 0.5 did not record them
    )


def _has_other_code(queued: Record, wanted: Record) -> bool:
    """Whether the user's code was edited since a job was queued. A task's name covers its code."""
    before, now = (one.get("variables", {}).get(VARIABLE) for one in (queued, wanted))
    return "index" not in wanted and before != now


def _without_checkout(record: Record) -> list[str]:
    """A job's command, without the paths of Python, the batch script and the shipped configs."""
    first, *rest = record.get("words") or [""]
    if first.startswith("--wrap="):  # "exec PYTHON ..."
        rest = shlex.split(first)[2:]
    return [re.sub(r"^/.*/(?=configs/)", "", word) for word in rest]


def _array_of(job: str) -> str:
    return job.partition("_")[0]


if __name__ == "__main__":
    own = os.environ.get("SLURM_JOB_ID", "")
    try:
        with naming_outages():
            revive(Path(sys.argv[1]))
    except OutageError as error:
        print(f"pvvae: {error}", file=sys.stderr, flush=True)
        requeue(own)
    except QueueFullError:  # other jobs have taken its successor's place, but it still has its own
        requeue(own)
    except ConfigError as error:
        sys.exit(f"pvvae: {error}; this node could not submit, so repeat the command yourself")
