"""Submitting jobs that wait for one another, and again if one of them is killed.

Slurm requeues a job whose node is lost, and a run queues itself again if its processes die. But if
the batch script itself is killed, Slurm cancels all that waits for it. So a small job, the guard,
starts when any job fails, and submits a killed one again together with those that it held up. As
a program, this file is that guard.
"""

import fcntl
import hashlib
import os
import re
import shlex
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import groupby
from pathlib import Path
from typing import Any, Literal

from launchers.machines.queue import check_free, patiently, queued_jobs, read_jobs, submitted, told
from launchers.run_status import counted
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.launch import python_module

Record = dict[str, Any]
"""A job in ``jobs.json``: ``name``, ``job`` (its id), ``after`` (ids), and what submits it:
``sbatch``, ``words``, ``with_gpu``, ``needs`` (names) and ``when``. A task of an array has an
``index``, and a preparation ``parts`` and ``shared``."""

GUARD = "guard.json"
"""Beside ``jobs.json``: the guard's id, and its options."""
REVIVALS = 3
"""Times that a killed job is submitted again. Ours: more deaths than that have a cause."""
LOST = ("NODE_FAIL", "BOOT_FAIL", "PREEMPTED")
"""States of jobs that ended through no fault of their command, and that nobody cancelled."""


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Let one process at a time read and change ``path``, where the file system has locks."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.with_name(f".{path.name.lstrip('.')}.lock").open("a") as file:
        with suppress(OSError):
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


def dependency(when: str, after: Sequence[str], *, parts: str = "") -> list[str]:
    """The option with which a job waits for others, and for the array of its ``parts``."""
    waits = [f"{when}:{':'.join(after)}"] * bool(after) + [f"afterany:{parts}"] * bool(parts)
    return [f"--dependency={','.join(waits)}"] if waits else []


def parts_command(record: Record) -> Record:
    """The array that goes before a preparation."""
    parts, name = record["parts"], f"{record['name']} --part K/{record['parts']}"
    named = (f"--job-name={name}" if w.startswith("--job-name=") else w for w in record["sbatch"])
    command = [*(re.sub(r"%j\.log$", "%A_%a.log", word) for word in named), f"--array=1-{parts}"]
    words = [f'{record["words"][0]} --part "$SLURM_ARRAY_TASK_ID/{parts}"']
    return record | {"name": name, "sbatch": command, "words": words, "parts": 0}


def narrowing(
    tasks: Sequence[Record], ids: Mapping[str, str], earlier: Mapping[str, str]
) -> Iterator[list[str]]:
    """Commands that let tasks wait for their own inputs, and not for all ``earlier`` jobs."""
    for task in tasks:
        if len(own := [earlier[name] for name in task["needs"] if name in earlier]) < len(earlier):
            waits = f"afterany:{':'.join(own)}" if own else ""
            yield ["scontrol", "update", f"JobId={ids[task['name']]}", f"Dependency={waits}"]


def dispatch(path: Path, wanted: Sequence[Record], guard: Record | None) -> None:
    """Submit the jobs that are not queued yet, note them in ``path``, and post their guard."""
    with locked(path):
        queue = queued_jobs()
        records = {record["name"]: record for record in read_jobs(path) if record["job"] in queue}
        for _, alike in groupby(wanted, key=lambda record: record["sbatch"]):
            new = []
            for record in alike:
                name = record["name"]
                if name in records and (guard or "index" in record):
                    records[name] = records.pop(name)  # the guard needs them in this order
                    print(f"{name}: queued already, job {records[name]['job']}")
                else:
                    new.append(record)
            earlier = {n: records[n]["job"] for r in new for n in r["needs"] if n in records}
            ids = (job if job in queue else job.partition("_")[0] for job in earlier.values())
            after = list(dict.fromkeys(ids))
            if new and "index" in new[0]:
                records |= {task["name"]: task for task in _array(new, after, earlier)}
            elif new:
                if "stage" in record:
                    check_free(Path(name))
                records[name] = submit_record(record, after)
            write_json(path, list(records.values()))
        jobs = [records[record["name"]]["job"] for record in wanted]
        if guard and set(jobs) - queue.keys():
            post_guard(path, guard, jobs)


def _array(tasks: Sequence[Record], after: list[str], earlier: dict[str, str]) -> list[Record]:
    first, numbers = tasks[0], _ranges([task["index"] for task in tasks])
    command = [re.sub(r"^--array=[^%]*", f"--array={numbers}", word) for word in first["sbatch"]]
    command += [*dependency(first["when"], after), *first["words"]]
    job, refused = submitted(command, with_gpu=first["with_gpu"]), []
    ids = {task["name"]: f"{job}_{task['index']}" for task in tasks}
    for words in narrowing(tasks, ids, earlier):
        try:
            told(words)
        except ConfigError as error:
            refused.append(str(error))
    if refused:
        late = f"{counted(len(refused), 'task')} will wait for all runs of the stages before"
        print(f"pvvae: {first['stage']}: {late} ({refused[0]})", file=sys.stderr)
    print(f"{first['stage']}: job {job}, {counted(len(tasks), 'task')}", flush=True)
    return [task | {"job": ids[task["name"]], "after": after} for task in tasks]


def _ranges(numbers: Sequence[int]) -> str:
    """Rising numbers as ``0-3,7-9``."""
    runs = ([n for _, n in run] for _, run in groupby(enumerate(numbers), lambda p: p[1] - p[0]))
    return ",".join(f"{run[0]}-{run[-1]}" for run in runs)


def submit_record(record: Record, after: Sequence[str]) -> Record:
    """Submit a job, unless another pipeline has queued this ``shared`` one; its new record."""
    if "shared" not in record:
        return _submitted(record, after)
    path = Path(record["shared"])
    key = hashlib.sha256(os.fsencode(f"{Path.cwd()} {record['name']}")).hexdigest()[:16]
    with locked(path):
        known = read_object(path) if path.is_file() else {}
        if known.get(key) in queued_jobs():
            print(f"{record['name']}: queued already, job {known[key]}", flush=True)
            return record | {"job": known[key], "after": []}
        record = _submitted(record, after)
        write_json(path, known | {key: record["job"]})
    return record


def _submitted(record: Record, after: Sequence[str]) -> Record:
    parts = _submitted(parts_command(record), after)["job"] if record.get("parts") else ""
    waits = dependency(record.get("when", "afterok"), after, parts=parts)
    job = submitted([*record["sbatch"], *waits, *record["words"]], with_gpu=record["with_gpu"])
    shown = [*after, *filter(None, [parts])]
    print(f"{record['name']}: job {job}{', after ' * bool(shown)}{', '.join(shown)}", flush=True)
    return record | {"job": job, "after": list(after), "parts": 0}


def post_guard(path: Path, guard: Record, watched: Sequence[str]) -> None:
    """Replace the guard of the jobs in ``path`` by one that starts if any of ``watched`` fails."""
    note = path.with_name(GUARD)
    before = read_object(note).get("job") if note.is_file() else None
    line = shlex.join([*python_module("launchers.machines.submission"), str(path), *watched])
    any_fails = "?".join(f"afternotok:{job}" for job in watched)
    command = [*guard["sbatch"], f"--dependency={any_fails}", f"--wrap=exec {line}"]
    try:
        job = submitted(command, with_gpu=guard["with_gpu"])
        write_json(note, guard | {"job": job})
        if (old := queued_jobs().get(str(before))) and old.state == "PENDING":
            told(["scancel", str(before)])
    except ConfigError as error:
        print(
            f"pvvae: no guard, so repeat the command if a job is killed: {error}", file=sys.stderr
        )
    else:
        print(f"guard: job {job}, which starts only if another fails", flush=True)


def revive(path: Path, watched: Sequence[str]) -> None:
    """Submit killed jobs again, with all that waited for them, and post a new guard."""
    with locked(path):
        records, queue = read_jobs(path), patiently(queued_jobs)
        guard = read_object(path.with_name(GUARD))
        new: dict[str, str] = {}  # ids, by the ids that they replace
        dead: set[str] = set()
        for number, record in enumerate(records):
            job, after = record["job"], record.get("after", [])
            if job not in watched:
                continue
            end = None if job in queue else _end_of(job)
            held_up = bool(new.keys() & set(after))
            lost = end in ("killed", "out of time")
            times = record.get("revivals", 0) + lost
            failed = end == "failed" and not held_up
            unknown = (lost or held_up) and "sbatch" not in record  # an earlier release's job
            if dead & set(after) or failed or unknown or times > REVIVALS:
                print(f"{record['name']}: job {job} is not submitted again")
                dead.add(job)
            elif lost or held_up:
                if job in queue:
                    with suppress(ConfigError):  # Slurm is cancelling it too
                        told(["scancel", job])
                waits = [new.get(one, one) for one in after if one in new or one in queue]
                again = record | {"revivals": times}
                if lost:
                    print(f"{record['name']}: job {job} was {end}")
                if end == "out of time":
                    again["sbatch"] = [*record["sbatch"], *guard["longest"]]
                records[number] = submit_record(again, waits)
                new[job] = records[number]["job"]
                write_json(path, records)
        left = [new.get(job, job) for job in watched if job in new or job in queue.keys() - dead]
        if left:
            post_guard(path, guard, left)


def _end_of(job: str) -> Literal["killed", "out of time", "failed"] | None:
    """How a job ended; None if it succeeded, or Slurm no longer knows."""
    state, signal = _state_of(job)
    if state == "TIMEOUT":
        return "out of time"
    if state in LOST or (state == "FAILED" and signal):
        return "killed"
    return None if state in ("", "COMPLETED") else "failed"


def _state_of(job: str) -> tuple[str, int]:
    """A job's state and the signal that ended it. The controller forgets them within minutes."""
    questions: Mapping[str, list[str]] = {
        r"(?ms)^ +JobState=(\w+).*?\bExitCode=\d+:(\d+)": ["scontrol", "show", "job", job],
        r"(\w+)[^|]*\|\d+:(\d+)": ["sacct", "-nPX", "--format=State,ExitCode", f"--jobs={job}"],
    }
    for pattern, command in questions.items():
        with suppress(ConfigError):
            if found := re.search(pattern, told(command)):
                return found[1], int(found[2])
    return "", 0


if __name__ == "__main__":
    for name in [name for name in os.environ if name.startswith("SLURM_")]:
        if not name.startswith(("SLURM_CONF", "SLURM_CLUSTERS")):
            del os.environ[name]  # the guard's own, which the jobs that it submits would inherit
    try:
        revive(Path(sys.argv[1]), sys.argv[2:])
    except ConfigError as error:
        sys.exit(f"pvvae: {error}")
