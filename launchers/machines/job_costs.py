"""Where each command of a pipeline would run, and the memory, hours and disk that it would take."""

import math
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import torch

from launchers.machines import resources
from launchers.machines.command import ConsoleCommand, StageCommand
from launchers.machines.nodes import gpus_per_node
from launchers.machines.pipeline import Pipeline
from launchers.machines.preparation import Preparation, preparation_of
from launchers.machines.queue import told
from launchers.machines.slurm import parts_of
from launchers.planned_items import clip_encoder, coming_latents, planned_items
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.distributed import visible_cores
from pvvae.errors import ConfigError, one_line
from pvvae.planning import FRACTION
from pvvae.planning.cost import Cost, training_cost
from pvvae.planning.loader import StoredClips
from pvvae.planning.measured import device_in, measured_step
from pvvae.planning.plan import Machines
from pvvae.planning.stage import check_shares
from pvvae.run.resume import is_done
from pvvae.training.monitoring.flops import DEVICES, Device
from pvvae.vae.config import VAETrainingConfig
from stages import decoder_finetune, program

PAPER_GPU = "h800"


@dataclass(frozen=True, kw_only=True)
class Place:
    """The machines of a pipeline."""

    device: Device | None
    """The kind of GPU; None is CPUs."""
    slurm: Mapping[str, Any] | None = None
    """Options of sbatch that describe them; None is this machine."""
    gpus: int = 0
    """Of this machine."""
    is_known: bool = True
    """Whether the device's memory is known, and not assumed."""


@dataclass(frozen=True, kw_only=True)
class JobCost:
    """One command of a pipeline."""

    name: str
    config: Any = None
    """Of a stage, if it can be loaded."""
    preparation: Preparation | None = None
    done: bool = False
    nodes: int = 1
    processes: int = 1
    """On each node."""
    gpus: int = 0
    cost: Cost = Cost()
    problem: str = ""
    """Why its config cannot be loaded."""
    note: str = ""
    """Why its cost is not known."""


def place_of(pipeline: Pipeline, *, slurm: bool, dry_run: bool) -> Place:
    """Slurm's nodes or this machine; without GPUs, a dry run shows those of the pipeline."""
    meant = DEVICES.get(pipeline.gpu or "")
    if not slurm and torch.cuda.is_available():
        own = torch.cuda.get_device_properties(0)
        kind = device_in(own.name) or meant or DEVICES[PAPER_GPU]
        return Place(device=replace(kind, memory=own.total_memory), gpus=torch.cuda.device_count())
    asks = resources.asks_for_gpus(pipeline.slurm)
    if not slurm and not (dry_run and asks):
        return Place(device=None)
    if not asks and meant is None:
        return Place(device=None, slurm=pipeline.slurm)
    named = resources.gpu_words(pipeline.slurm)
    known = device_in(named) or (None if dry_run else _device_of_partition(pipeline.slurm))
    device = known or meant or DEVICES[PAPER_GPU]
    return Place(device=device, slurm=pipeline.slurm, is_known=known is not None)


def _device_of_partition(slurm: Mapping[str, Any]) -> Device | None:
    """The GPU with the most memory that a job may get, if Slurm names them all."""
    where = [f"--partition={slurm['partition']}"] if slurm.get("partition") else []
    with suppress(ConfigError):
        listed = told(["sinfo", "--noheader", "--format=%G", *where])
        kinds = [device_in(word) for word in re.findall(r"gpu[^,\s]*", listed)]
        if kinds and None not in kinds:
            return max(filter(None, kinds), key=lambda device: device.memory)
    return None


def job_costs(pipeline: Pipeline, place: Place) -> list[JobCost]:
    """One for each command, in order. Nothing is planned for what is finished."""
    jobs: list[JobCost] = []
    for command in pipeline.commands:
        if isinstance(command, ConsoleCommand):
            jobs.append(_command_job(command, place))
            continue
        earlier = {Path(job.name).absolute(): job.config for job in jobs if job.config is not None}
        for found in filter(None, (job.preparation for job in jobs)):
            earlier[found.out.absolute() / "train"] = found.clips
        try:
            jobs.append(stage_job(command, place, earlier))
        except ConfigError as error:
            name = str(command.config)
            with suppress(ConfigError):
                name = str(program.run_folder(command.config, command.sets))
            jobs.append(JobCost(name=name, problem=str(error)))
    return jobs


def _command_job(command: ConsoleCommand, place: Place) -> JobCost:
    name = " ".join(command.words[: 2 if command.words[0] == "data" else 1])
    own = resources.for_command(place.slurm or {}, command.words)
    found = preparation_of(command)
    if found is None:
        return JobCost(name=name, gpus=resources.asks_for_gpus(own) * gpus_per_node(own))
    cores = visible_cores()
    if place.slurm is not None:
        cores = resources.cores_of(own) * max(parts_of(found, own), 1)
    hours = None if found.core_hours is None else found.core_hours / cores
    cost = Cost(hours=hours, disk=found.disk, least_disk=found.least_disk)
    return JobCost(name=f"{name} {found.out}", preparation=found, done=found.done, cost=cost)


def stage_job(command: StageCommand, place: Place, earlier: Mapping[Path, Any]) -> JobCost:
    """The job of one stage; ``earlier`` is as in ``stage_cost``.

    Raises:
        ConfigError: if its config cannot be loaded.
    """
    config = command.load()
    plain = program.resolved(config)
    if is_done(Path(config.run), plain):
        return JobCost(name=config.run, config=config, done=True)
    nodes, uses_gpus = 1, place.device is not None and plain["stage"] not in resources.CPU_STAGES
    if place.slurm is None:
        processes = command.processes or _most_sharing(config, place.gpus)
    else:
        own, asked = resources.for_stage(place.slurm, plain, processes=command.processes)
        nodes, processes = resources.fewest_nodes(own), asked or resources.processes_per_node(own)
    job = JobCost(
        name=config.run,
        config=config,
        nodes=nodes,
        processes=processes,
        gpus=nodes * processes * uses_gpus,
    )
    if command.hostfile is not None:
        return replace(job, note=f"it runs on the machines of {command.hostfile}")
    device = place.device or DEVICES[PAPER_GPU]
    machines = Machines(nodes=nodes, gpus=processes, device=device, fraction=FRACTION)
    try:
        cost = stage_cost(
            config, command.config, machines, earlier, timed=uses_gpus, is_known=place.is_known
        )
    except Exception as error:  # a network that only runs on real tensors may still train
        return replace(job, note=one_line(error))
    return replace(job, cost=cost)


def _most_sharing(config: Any, gpus: int) -> int:
    for number in range(gpus, 1, -1):
        with suppress(ConfigError):
            check_shares(config, number)
            return number
    return 1


def stage_cost(
    config: Any,
    path: Path,
    machines: Machines,
    earlier: Mapping[Path, Any],
    *,
    timed: bool = True,
    with_memory: bool = True,
    is_known: bool = True,
) -> Cost:
    """The cost of a stage; an empty one where ``pvvae plan`` has no model of it.

    Args:
        config: of the stage.
        path: of its file.
        machines: that run it.
        earlier: what is known of the folders that earlier commands make.
        timed: whether it runs on GPUs; on CPUs only measured steps give hours.
        with_memory: as in ``training_cost``.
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
            freeze_encoder=isinstance(config, decoder_finetune.Config),
            timed=timed,
            with_memory=with_memory,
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
