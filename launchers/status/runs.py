"""The rows of ``pvvae status``: how far runs are, how fast, and what went wrong."""

import functools
import re
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from tabulate import tabulate

from launchers.closing import fitted
from launchers.slurm.queue import Queued, Record, job_of, queued_jobs
from launchers.slurm.standing import Standing, Standings, queued_standing, submitted_below
from pvvae.config.reading import read_text
from pvvae.errors import ConfigError, one_line
from pvvae.files import find_below
from pvvae.run.completeness import lost_file, lost_weights
from pvvae.run.declarations import stage_order
from pvvae.run.folder import NewestMetrics, is_finished, read_config, runs_below
from pvvae.run.locks import is_held_elsewhere, lock
from pvvae.run.outdated import why_outdated
from pvvae.run.progress import PROGRESS_FILE, ItemProgress
from pvvae.study.outcomes import is_any_complete
from pvvae.study.runs.journal import JOURNAL, Attempt, Journal

ReadConfig = Callable[[Path], dict[str, Any]]
KEYS = re.compile(r"^(stage|steps): (\w+)$", re.MULTILINE)
SHOWN = {
    "train": ("mse", "lpips", "gan", "flow"),
    "held_out": (
        *("psnr", "lpips", "prediction_mse"),
        *("predicted_displacement_explained", "predicted_motion_explained", "flow"),
    ),
}
"""The metrics to show for each kind of log line. Other kinds show their first few."""
ROOM = 4  # ours: values of one kind in a line
QUIET = 600.0
"""Seconds without output after which a run is called quiet. Ours: ten log lines at paper size."""
MOST_CHARACTERS = 300
"""The most characters about a damaged or outdated run. Ours: two lines of a wide terminal."""
SUMMARY_FROM = 5
"""From this many rows on, a last line counts their states. Ours: fewer are seen at a glance."""


@dataclass(frozen=True, kw_only=True)
class Status:
    """What ``pvvae status`` prints."""

    rows: list[tuple[str, ...]]
    """Folder, stage, state, steps, pace and the rest."""
    notes: list[str]
    """What has failed or cannot start."""
    logs: list[Path]
    """The logs of what has failed."""


def print_status(folder: Path) -> None:
    """A line for each run and Slurm job below a folder, then what failed or cannot start.

    Raises:
        ConfigError: if there is none.
    """
    status = status_of(folder)
    rows, notes = status.rows, status.notes
    filled = [map(one_line, column) for column in zip(*rows, strict=True) if any(column)]
    text = tabulate(zip(*filled, strict=True), tablefmt="plain", disable_numparse=True)
    for row, line in zip(rows, text.splitlines(), strict=True):
        print(fitted(line, state=row[2]))
    if len(rows) >= SUMMARY_FROM:
        print(_counted([row[2].split(",")[0] for row in rows]))
    if notes:
        print("", *notes, sep="\n")


def status_of(folder: Path) -> Status:
    """The runs and jobs at or below a folder.

    Raises:
        ConfigError: if there is neither a run nor a job.
    """
    submitted, failures = submitted_below(folder), _study_failures(folder)
    records = {Path(r["name"]).absolute(): r for all_ in submitted.values() for r in all_}
    try:
        runs = runs_below(folder)
    except ConfigError:
        if not records and not failures:
            raise
        runs = []
    config = functools.cache(_stage_and_steps)
    runs.sort(key=lambda run: _place(run, config))
    last = {run: job for run in runs if not is_finished(run) and (job := _job(run))}
    queue = queued_jobs() if records or last else {}
    own = {run: _record_of(run, records.pop(run.absolute(), None), last, queue) for run in runs}
    by_hand = [record["job"] for record in own.values() if record and "by_hand" in record]
    standings = Standings(submitted, queue, others=by_hand)
    rows, known = [], []
    for run, record in own.items():
        row = (str(run), *_described(run, record["job"] if record else None, queue, config))
        found = _of_begun(run, row[2], standings.of(record) if record else None)
        failure = failures.pop(run.absolute(), None)
        if found is None and failure and row[2].startswith(("interrupted", "failed")):
            found = _of_attempt(failure)
        if found is not None:
            row = (
                *row[:2],
                found.state,
                *row[3:5],
                "  ".join(filter(None, [found.detail, row[5]])),
            )
            known.append(found)
        rows.append(row)
    for path, record in records.items():
        found, failure = standings.of(record), failures.pop(path, None)
        found = found or (_of_attempt(failure) if failure else None)
        found = found or Standing("not begun" if "stage" in record else "ended")
        steps = f"0/{record['steps']}" if record.get("steps") else ""
        rows.append((record["name"], record.get("stage", ""), found.state, steps, "", found.detail))
        known.append(found)
    for failure in failures.values():
        rows.append((one_line(failure.run), one_line(failure.stage), "failed", "", "", ""))
        known.append(_of_attempt(failure))
    notes = [
        *(one.note for one in known if one.note),
        *standings.stuck_lines(),
        *_study_progress(folder),
    ]
    return Status(rows=rows, notes=notes, logs=[one.log for one in known if one.log])


def _record_of(
    run: Path, record: Record | None, last: Mapping[Path, str], queue: Mapping[str, Queued]
) -> Record | None:
    """The job that matters for a run: one that is queued for it, or else the last one."""
    job = last.get(run)
    if job is None or (record and (record["job"] in queue or record["job"] == job)):
        return record
    if record and job not in queue and (not record["job"] or _number(record["job"]) > _number(job)):
        return record
    return {"name": str(run), "stage": "", "job": job, "by_hand": True}


def _number(job: str) -> int:
    return int(number) if (number := job.partition("_")[0]).isdecimal() else 0


def _of_begun(run: Path, state: str, found: Standing | None) -> Standing | None:
    """Combine a started run's state with its Slurm job's; None if the job adds nothing."""
    if found is None or found.state == "finished":
        return None
    if ", job " in state:
        return found
    has_ended = state.startswith(("interrupted", "failed"))
    if not has_ended or (found.log and _is_newer(run, than=found.log)):
        return None
    return found if found.state.startswith("failed") else replace(found, state=state)


def _is_newer(run: Path, *, than: Path) -> bool:
    """Whether a run has gone on without Slurm since its job's log was written."""
    with suppress(OSError):
        return (run / "metrics.jsonl").stat().st_mtime > than.stat().st_mtime + QUIET
    return False


def _study_failures(folder: Path) -> dict[Path, Attempt]:
    """The failed runs of the studies at or below a folder, by their folders."""
    found: dict[Path, Attempt] = {}
    for path in find_below(folder, JOURNAL):
        try:
            found |= {Path(one.run).absolute(): one for one in Journal(path.parent).failures()}
        except (OSError, TypeError, ValueError) as error:
            print(f"pvvae: {one_line(f'{path}: cannot be read: {error}')}", file=sys.stderr)
    return {run: attempt for run, attempt in found.items() if not is_any_complete(run)}


def _study_progress(folder: Path) -> Iterator[str]:
    """Yield a line for each study at or below a folder, which counts its finished runs."""
    for path in find_below(folder, JOURNAL):
        with suppress(OSError, TypeError, ValueError):  # it is reported with the failures
            if planned := Journal(path.parent).planned:
                finished = sum(map(is_any_complete, planned))
                yield one_line(f"{path.parent}: {finished} of {len(planned)} runs have finished")


def _of_attempt(failure: Attempt) -> Standing:
    named = re.search(r"\(status -?\d+, see (.+\.log)\)$", str(failure.failed))
    note = one_line(f"{failure.run}: failed: {failure.failed}")
    return Standing("failed", note=note, log=Path(named[1]) if named else None)


def _job(run: Path) -> str | None:
    """The id of the last Slurm job that wrote to a run; None if it is missing or unreadable."""
    with suppress(ConfigError):
        return job_of(run)
    return None


def _stage_and_steps(run: Path) -> dict[str, Any]:
    """The two keys of a run's config that rows need, without parsing the others.

    Raises:
        ConfigError: if there is no such run, or its config is damaged where they should be.
    """
    path = run / "config.yaml"
    found = dict(KEYS.findall(read_text(path))) if path.is_file() else {}
    if "stage" not in found:
        return read_config(run)
    steps = found.get("steps", "")
    return {"stage": found["stage"]} | ({"steps": int(steps)} if steps.isdecimal() else {})


def _place(run: Path, config: ReadConfig) -> tuple[Path, tuple[int, str], str]:
    """A sort key that puts the runs of one folder in the order of their stages."""
    try:
        stage = config(run)["stage"]
    except ConfigError:
        stage = ""
    return run.parent, stage_order(stage), run.name


def _counted(states: Sequence[str]) -> str:
    counts = ", ".join(f"{states.count(state)} {state}" for state in dict.fromkeys(states))
    return f"{len(states)} runs: {counts}"


def _described(
    run: Path, job: str | None, queue: Mapping[str, Queued], config: ReadConfig
) -> tuple[str, ...]:
    """A run's status row, or a ``damaged`` row with the error if the run cannot be read."""
    try:
        return describe(run, job, queue, config=config)
    except ConfigError as error:
        return "", "damaged", "", "", one_line(error, MOST_CHARACTERS)


def describe(
    run: Path,
    job: str | None = None,
    queue: Mapping[str, Queued] | None = None,
    *,
    config: ReadConfig = read_config,
) -> tuple[str, ...]:
    """Stage, state, steps, pace and last metrics of a run."""
    plain, newest = config(run), NewestMetrics.read(run)
    kinds = sorted(newest.lines, key=lambda kind: kind != "train")
    said = [f"{kind}: {_values(newest.lines[kind])}" for kind in kinds if kind != "rollback"]
    trouble = [f"{name} {count}" for name, count in newest.trouble.items()]
    metrics = "  ".join([*said, *trouble])
    state = _state(run, job, queue or {})
    if state == "finished" and (why := why_outdated(run)):
        state, metrics = "outdated", one_line(why, MOST_CHARACTERS)
    if state.startswith("interrupted") and "collapse" in newest.lines:
        state = "failed, collapsed"
    if "steps" in plain:
        steps, pace = _steps(newest, plain["steps"])
    else:
        steps, pace = _clips(ItemProgress.read(run))
    return (
        plain["stage"],
        state,
        steps,
        "" if is_finished(run) else pace,
        metrics,
    )


def _steps(newest: NewestMetrics, total: int) -> tuple[str, str]:
    """Format a training run's progress in steps, and its speed with the estimated time left."""
    pace = newest.lines.get("train", {}).get("times", {}).get("seconds_per_step") or 0.0
    how = f"{pace:.3g} s/step, {hours((total - newest.step) * pace)} left" if pace else ""
    return f"{newest.step}/{total}", how


def _clips(standing: ItemProgress | None) -> tuple[str, str]:
    """Format a run's progress in clips, and its speed with the estimated time left."""
    if standing is None:
        return "", ""
    pace, left = standing.pace, standing.total - standing.done
    how = f"{pace:.3g} s/clip, {hours(left * pace)} left" if pace else ""
    return f"{standing.done}/{standing.total} clips", how


def hours(seconds: float) -> str:
    """A duration as ``1 h 05 min``."""
    minutes = round(seconds / 60)
    return f"{minutes // 60} h {minutes % 60:02d} min" if minutes >= 60 else f"{minutes} min"


def _state(run: Path, job: str | None, queue: Mapping[str, Queued]) -> str:
    if is_finished(run):
        return f"incomplete, {lost} is missing" if (lost := lost_weights(run)) else "finished"
    if job is not None and job in queue:
        return queued_standing(job, queue[job]).state
    if lost := lost_file(run):
        return f"incomplete, {lost} is missing"
    return ("running" if is_locked(run) else "interrupted") + _quiet(run)


def _quiet(run: Path) -> str:
    """For how long a run has written nothing, if that is long."""
    files = [path for name in ("metrics.jsonl", PROGRESS_FILE) if (path := run / name).exists()]
    seconds = time.time() - max((path.stat().st_mtime for path in files), default=time.time())
    return f", quiet for {hours(seconds)}" if seconds > QUIET else ""


def is_locked(run: Path) -> bool:
    """Whether a process has the run's lock."""
    try:
        with (run / ".lock").open() as file:
            lock(file, shared=True)
    except BlockingIOError:
        return True
    except OSError:
        return False
    return is_held_elsewhere(run / ".lock")


def _values(line: Mapping[str, Any]) -> str:
    if line["kind"] == "verdict":
        return str(line["verdict"]).partition(":")[0]
    if line["kind"] == "collapse":
        return f"since step {line.get('since')}, best step {line.get('best_step')}"
    numbers = {k: v for k, v in line.items() if isinstance(v, int | float) and k != "step"}
    names = [name for name in SHOWN.get(line["kind"], ()) if name in numbers]
    return " ".join(f"{name} {numbers[name]:.4g}" for name in (names or list(numbers))[:ROOM])
