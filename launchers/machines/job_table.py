"""The table of a graph's jobs: state, GPUs, ZeRO stage, memory, hours and disk, and totals."""

from collections.abc import Sequence

from launchers.closing import counted
from launchers.machines.job_costs import JobCost, Place
from launchers.machines.job_graph import Job
from pvvae.errors import one_line
from pvvae.files import in_units
from pvvae.run.interface import NETWORKS
from pvvae.workflows.plan.table import GIB, columns

HEADS = ("Job", "state", "GPUs", "ZeRO", "memory", "hours", "GPU-hours", "disk", "clips", "passes")
UNKNOWN = "-"


def job_table(jobs: Sequence[JobCost], place: Place) -> list[str]:
    """The lines of the table, followed by notes on its assumptions."""
    left = [one for one in jobs if not one.job.done]
    timed = [job for job in left if job.cost.hours is not None]
    hours = sum(job.cost.hours or 0.0 for job in timed)
    is_timed = place.device is not None and any(job.gpus for job in timed)
    total = [
        "total",
        "",
        str(max((job.gpus for job in left), default=0)),
        "",
        gib(max((job.cost.memory or 0 for job in left), default=0) or None),
        _hours(hours if is_timed else None),
        _hours(sum(job.gpus * (job.cost.hours or 0.0) for job in timed) if is_timed else None),
        in_units(sum(job.cost.disk or 0 for job in left)),
        "",
        "",
    ]
    rows: dict[object, list[JobCost]] = {}  # the runs of a study's stage share one for each state
    for one in jobs:
        rows.setdefault((one.job.array or one.job, one.job.state), []).append(one)
    lines = columns(HEADS, [*map(_row, rows.values()), total], least=0).splitlines()
    if place.device is None:
        lines.append("On CPUs, where only a preparation's hours are estimated.")
    else:
        assumed = "" if place.is_known else " (assumed)"
        lines.append(f"Estimates of `pvvae plan` for {place.device.name} GPUs{assumed}.")
    lines[-1] += f" Memory is for each process; {UNKNOWN} is not estimated."
    if any(job.cost.is_measured for job in left):
        lines.append("* From steps that were measured.")
    if searches := [one.gpus * one.tuning for one in left if one.tuning]:
        lines.append(
            f"Tuning {counted(len(searches), 'stage')} takes {sum(searches):,.1f} of these "
            "GPU-hours; what it saves is not counted."
        )
    if short := dict.fromkeys(one.job.array or one.job.label for one in left if one.tuning == 0):
        lines.append(f"Too short for tuning to pay, and so not tuned: {', '.join(short)}.")
    notes = {_name(one.job): one.note for one in left if one.note}
    lines += [f"{name}: not estimated: {note}" for name, note in notes.items()]
    for job in (one.job for one in jobs if one.job.why):
        lines.append(one_line(f"{job.name if job.plain else _name(job)}: {job.state}: {job.why}"))
        lines += [one_line(f"  {job.advice}")] if job.advice and job.needs_consent else []
    return lines


def cluster_estimate(jobs: Sequence[JobCost], place: Place) -> str:
    """One line on the jobs of a study's arrays, and the GPU-hours of those that train."""
    left = [one for one in jobs if one.job.array and not one.job.done]
    training = [one for one in left if one.job.interface.output in NETWORKS]
    arrays = counted(len({one.job.array for one in left}), "array")
    size = f"on Slurm: {counted(len(left), 'job')} in {arrays}"
    for why in filter(None, [*(one.job.problem for one in left), *(one.note for one in training)]):
        return f"{size}; the GPU-hours are unknown: {one_line(why)}"
    hours = sum(one.gpus * (one.cost.hours or 0.0) for one in training)
    stops = any(one.job.config.loop.patience for one in training)
    measured = sum(one.cost.is_measured for one in training)
    return (
        f"{size}; the {len(training)} that train take {'at most' if stops else 'about'} "
        f"{hours:,.0f} GPU-hours on {place.device.name if place.device else 'CPU'}s, by "
        f"`pvvae plan`{f', with measured steps for {measured}' if measured else ''}"
    )


def _name(job: Job) -> str:
    if job.array or not job.name.startswith("pvvae "):
        return one_line(job.batch)
    return one_line(f"{job.label} {job.folder}" if job.preparation else job.label)


def gib(size: int | None) -> str:
    """Format a number of bytes in GiB."""
    return UNKNOWN if size is None else f"{size / GIB:,.{1 if size >= GIB else 2}f} GiB"


def _row(alike: Sequence[JobCost]) -> list[str]:
    """One row for similar jobs. Hours and disk are sums, and the rest describes the largest job."""
    job = max(alike, key=lambda one: one.cost.memory or 0)
    first = [_name(job.job), f"{len(alike)} {job.job.state}" if job.job.array else job.job.state]
    if job.job.done:
        return [*first, *[""] * (len(HEADS) - 2)]
    cost = job.cost
    hours = None if cost.hours is None else sum(one.cost.hours or 0.0 for one in alike)
    use = max(filter(None, (one.use for one in alike)), key=lambda one: one.passes, default=None)
    return [
        *first,
        f"{job.nodes} x {job.processes}" if job.gpus and job.nodes > 1 else str(job.gpus),
        "" if cost.zero_stage is None else str(cost.zero_stage),
        gib(cost.memory),
        _hours(hours) + "*" * cost.is_measured,
        _hours(hours and hours * job.gpus) if job.gpus else "",
        UNKNOWN if cost.disk is None else in_units(sum(one.cost.disk or 0 for one in alike)),
        *(use.cells if use else ("", "")),
    ]


def _hours(hours: float | None) -> str:
    if hours is None:
        return UNKNOWN
    return "<0.1" if hours < 0.05 else f"{hours:,.1f}"
