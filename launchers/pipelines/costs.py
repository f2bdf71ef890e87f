"""The memory, hours and disk that each job of a graph would take, and the table that lists them."""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import torch
from humanize import naturalsize

from launchers.closing import counted
from launchers.jobs.command import ConsoleCommand
from launchers.jobs.graph import Graph, Job
from launchers.planned_items import clip_encoder, coming_latents, planned_items
from launchers.recipe.passes import DataUse, data_use
from launchers.slurm import resources
from launchers.slurm.batches import parts_of
from launchers.slurm.client import Node
from launchers.slurm.nodes import gpus_per_node
from launchers.slurm.resources import NodeCpus, cpus_here, cpus_of_job, cpus_of_smallest
from launchers.slurm.site import read_site
from launchers.tuning.search import SEARCH_MINUTES, pays, pending_search
from pvvae.config.overrides import dotted
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.distributed import visible_cores
from pvvae.errors import one_line
from pvvae.plan import FRACTION
from pvvae.plan.cost import Cost, training_cost
from pvvae.plan.loader import Cpus, StoredClips, waiting_share
from pvvae.plan.measured import device_in, measured_step
from pvvae.plan.plan import Machines
from pvvae.plan.stage import most_processes
from pvvae.plan.table import GIB, columns
from pvvae.run.declarations import interface_of
from pvvae.run.folder import checkpoint_folders
from pvvae.run.interface import NETWORKS
from pvvae.training.monitoring.gpus import DEVICES, Device
from pvvae.vae.config import VAETrainingConfig
from stages import program

# --- Estimates

PAPER_GPU = "h800"
STEP_NEUTRAL_KEYS = (
    *("run", "seed", "init", "branch", "steps", "subset", "validation", "data.train", "loop."),
    *("optimizer.", "discriminator_optimizer.", "objective.gan_start"),
)
"""Prefixes of the keys that do not affect how long one step takes."""


@dataclass(frozen=True, kw_only=True)
class Place:
    """The hardware that a pipeline's costs are estimated for: this machine or a Slurm cluster."""

    device: Device | None
    """The kind of GPU; None is CPUs."""
    slurm: Mapping[str, Any] | None = None
    """Options of sbatch that describe them; None is this machine."""
    gpus: int = 0
    """The number of GPUs in this machine."""
    is_known: bool = True
    """Whether the device's memory is known, and not assumed."""
    cpus: NodeCpus = field(default_factory=NodeCpus)


@dataclass(frozen=True, kw_only=True)
class JobCost:
    """A job's nodes, processes and GPUs, with its estimated time, memory and disk space."""

    job: Job
    nodes: int = 1
    processes: int = 1
    """Processes on each node."""
    gpus: int = 0
    cost: Cost = Cost()
    note: str = ""
    """Why its cost is not known."""
    use: DataUse | None = None
    tuning: float | None = None
    """Hours of tuning that the cost includes; 0 if the job is too short to be tuned."""
    cpus: Cpus = field(default_factory=Cpus)
    """The CPUs for each process."""

    @property
    def waiting(self) -> float:
        """The share of its time in which its GPUs wait for clips."""
        return waiting_share(self.cost.decoding_cores, self.cpus.decoding(self.cost.workers))


def place_of(graph: Graph, *, slurm: bool, dry_run: bool) -> Place:
    """The machines to plan for. Without GPUs, a dry run assumes those that the graph requests."""
    meant = DEVICES.get(graph.gpu or "")
    if not slurm and torch.cuda.is_available():
        own = torch.cuda.get_device_properties(0)
        kind = device_in(own.name) or meant or DEVICES[PAPER_GPU]
        device = replace(kind, memory=own.total_memory)
        return Place(device=device, gpus=torch.cuda.device_count(), cpus=cpus_here())
    asks = resources.asks_for_gpus(graph.slurm)
    if not slurm and not (dry_run and asks and graph.gpu != "cpu"):
        return Place(device=None)
    if not asks and meant is None:
        return Place(device=None, slurm=graph.slurm)
    named = resources.gpu_words(graph.slurm)
    site = read_site() if slurm else None
    nodes = site.gpu_nodes_for(graph.slurm) if site else []
    known = device_in(named) or (None if dry_run else _largest_device(nodes))
    device = known or meant or DEVICES[PAPER_GPU]
    cpus = cpus_of_smallest(nodes)
    return Place(device=device, slurm=graph.slurm, is_known=known is not None, cpus=cpus)


def _largest_device(nodes: Sequence[Node]) -> Device | None:
    """The GPU with the most memory in these nodes, if Slurm names the kinds of all."""
    words = {word for node in nodes for word in re.findall(r"\bgpu\b[^,\s]*", node.gres)}
    kinds = [device_in(word) for word in sorted(words)]
    if not kinds or None in kinds:
        return None
    return max(filter(None, kinds), key=lambda device: device.memory)


def job_costs(graph: Graph, place: Place) -> list[JobCost]:
    """The cost of each job, in order. Finished jobs cost nothing."""
    earlier = {Path(job.name).absolute(): job.config for job in graph.jobs if job.plain}
    for found in filter(None, (job.preparation for job in graph.jobs)):
        earlier[found.out.absolute() / "train"] = found.clips
    costs: list[JobCost] = []
    alike: dict[str, JobCost] = {}  # planning takes seconds, and a study has hundreds of runs
    for job in graph.jobs:
        if job.done or not (job.array and job.plain):
            costs.append(job_cost(job, place, earlier))
            continue
        # Extractions and samplings may use different networks; the first stands for all.
        numbers = [
            value for key, value in job.plain.items() if type(value) is int and key != "seed"
        ]
        key = _step_signature(job.config) if job.trains else repr((job.array, numbers))
        if key not in alike:
            alike[key] = job_cost(job, place, earlier)
        costs.append(_scaled(alike[key], job, earlier))
    return [
        one if one.job.done else replace(one, use=data_use(one.job.config, earlier))
        for one in _with_tuning(costs)
    ]


def _with_tuning(costs: list[JobCost]) -> Iterator[JobCost]:
    """Add the time of each tuning search to the cost of the first job that needs its result."""
    searched = set()
    for one in costs:
        name, hours = pending_search(one.job.config), one.cost.hours
        if name is None or name in searched or hours is None or one.job.done:
            yield one
        elif not pays(one.job.config, hours=hours):
            yield replace(one, tuning=0.0)
        else:
            searched.add(name)
            search = SEARCH_MINUTES / 60
            yield replace(one, tuning=search, cost=replace(one.cost, hours=hours + search))


def _command_cost(job: Job, place: Place) -> JobCost:
    own, _ = resources.for_job(place.slurm or {}, job)
    gpus = resources.asks_for_gpus(own) * gpus_per_node(own)
    if (found := job.preparation) is None:
        return JobCost(job=job, gpus=gpus)
    cores = visible_cores()
    if place.slurm is not None:
        parts = max(parts_of(found, own), 1)
        cores, gpus = resources.cores_of(own) * parts, gpus * parts
    hours = None if found.core_hours is None else found.core_hours / cores
    return JobCost(
        job=job, gpus=gpus, cost=Cost(hours=hours, disk=found.disk, least_disk=found.least_disk)
    )


def job_cost(job: Job, place: Place, earlier: Mapping[Path, Any]) -> JobCost:
    """The cost of one job; ``earlier`` is as in ``stage_cost``."""
    if job.done or job.problem:
        return JobCost(job=job)
    if isinstance(command := job.command, ConsoleCommand):
        return _command_cost(job, place)
    uses_gpus = place.device is not None and job.interface.hardware != "cpus"
    own = None
    if place.slurm is None:
        nodes, processes = 1, command.processes or most_processes(job.config, place.gpus)
    else:
        own, asked = resources.for_job(place.slurm, job)
        nodes, processes = resources.fewest_nodes(own), asked or resources.processes_per_node(own)
    placed = JobCost(job=job, nodes=nodes, processes=processes, gpus=nodes * processes * uses_gpus)
    if command.hostfile is not None:
        return replace(placed, note=f"it runs on the machines of {command.hostfile}")
    if _awaits_teacher(job.config, earlier):
        return replace(placed, note="an earlier job has yet to train its teacher")
    device = place.device or DEVICES[PAPER_GPU]
    machines = Machines(nodes=nodes, gpus=processes, device=device, fraction=FRACTION)
    try:
        cost = stage_cost(
            job.config, command.config, machines, earlier, timed=uses_gpus, is_known=place.is_known
        )
    except Exception as error:  # a network that only runs on real tensors may still train
        return replace(placed, note=one_line(error))
    if not uses_gpus:
        return replace(placed, cost=cost)
    # Plans are cached without regard to CPUs: each assumes a core for every worker.
    planned = replace(placed, cost=cost)
    placed = replace(planned, cpus=cpus_of_job(own, place.cpus, processes=processes))
    if cost.hours is None or cost.is_measured:
        return placed
    hours = cost.hours * (1 - planned.waiting) / (1 - placed.waiting)
    return replace(placed, cost=replace(cost, hours=hours))


def _awaits_teacher(config: Any, earlier: Mapping[Path, Any]) -> bool:
    """Whether a stage's teacher is the run of an earlier job, and cannot be opened yet."""
    if not (isinstance(config, VAETrainingConfig) and isinstance(config.teacher, str)):
        return False
    teacher = Path(config.teacher).absolute()
    return teacher in earlier and not checkpoint_folders(teacher / "checkpoints")


def _scaled(first: JobCost, job: Job, earlier: dict[Path, Any]) -> JobCost:
    """The cost of a job, from that of one with the same work in each step."""
    cost, config, other = first.cost, job.config, first.job.config
    if job.trains:
        share = _own_steps(config, earlier) / other.steps
        keeps_as_much = share >= 1 and config.loop == other.loop
        cost = replace(
            cost,
            hours=cost.hours and cost.hours * share,
            least_disk=cost.least_disk * keeps_as_much,
        )
    return replace(first, job=job, cost=cost)


def _own_steps(config: Any, configs: dict[Path, Any]) -> int:
    """The steps that a run takes itself. A branch starts from a checkpoint of its trunk."""
    steps: int = config.steps
    if config.branch is None:
        return steps
    trunk = configs.get(Path(config.branch).absolute())
    if trunk and trunk.steps == steps and steps - 1 in (trunk.loop.keep_steps or ()):
        return 1
    return steps - int(config.optimizer.cooldown_start(steps) or 0)


def _step_signature(config: Any) -> str:
    keys = dotted(program.resolved(config))
    start = config.objective.gan_start if getattr(config, "discriminator", None) else 0
    before_gan = round(min(start / config.steps, 1), 2)
    return repr(
        [before_gan, *(item for item in keys.items() if not item[0].startswith(STEP_NEUTRAL_KEYS))]
    )


def stage_cost(
    config: Any,
    path: Path,
    machines: Machines,
    earlier: Mapping[Path, Any],
    *,
    timed: bool = True,
    is_known: bool = True,
) -> Cost:
    """The cost of a stage; an empty one where ``pvvae plan`` has no model of it.

    Args:
        config: the stage's config.
        path: the config's file.
        machines: the machines that run the stage.
        earlier: what is known of the folders that earlier commands make.
        timed: whether it runs on GPUs; on CPUs only measured steps give hours.
        is_known: as in ``measured_step``.

    Raises:
        ConfigError: if it cannot be planned.
    """
    if isinstance(config, VAETrainingConfig | DenoiserTrainingConfig):
        grid = stored = None
        if isinstance(config, DenoiserTrainingConfig):
            config, grid = coming_latents(config, path, earlier)
        elif isinstance(coming := earlier.get(Path(config.data.train).absolute()), StoredClips):
            stored = coming
        device = machines.device if timed else None
        measured = measured_step(
            config, processes=machines.processes, device=device, is_known=is_known, grid=grid
        )
        return training_cost(
            config,
            machines,
            freeze_encoder=interface_of(program.resolved(config)).output == "decoder",
            timed=timed,
            measured=measured,
            encoder=clip_encoder(config, path, earlier),
            grid=grid,
            stored=stored,
        )
    items = planned_items(config, path, machines, earlier)
    if items is None:
        return Cost()
    memory = sum(part.peak for part in items.parts.values())
    if not items.count:
        return Cost(memory=memory)
    seconds = math.ceil(items.count / machines.processes) * sum(items.seconds.values())
    disk = items.count * items.disk_bytes
    return Cost(memory=memory, hours=seconds / 3600 if timed else None, disk=disk)


# --- The table of jobs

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
        naturalsize(sum(job.cost.disk or 0 for job in left)),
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
        UNKNOWN if cost.disk is None else naturalsize(sum(one.cost.disk or 0 for one in alike)),
        *(use.cells if use else ("", "")),
    ]


def _hours(hours: float | None) -> str:
    if hours is None:
        return UNKNOWN
    return "<0.1" if hours < 0.05 else f"{hours:,.1f}"
