"""Finding what would stop a job graph before it starts: data, weights, disk space and memory."""

import os
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from launchers.doctor.machine.config_requirements import wanted_by
from launchers.doctor.machine.file_system import nearest
from launchers.doctor.machine.memory import MEMINFO, available
from launchers.doctor.machine.wanted import Wanted
from launchers.doctor.machine.weights import weights
from launchers.machines.annotations import check_annotations, check_faults
from launchers.machines.command import ConsoleCommand
from launchers.machines.hub_models import hub_problems
from launchers.machines.job_costs import JobCost, Place
from launchers.machines.job_disks import has_locks, room_in
from launchers.machines.job_feeding import starving_warning
from launchers.machines.job_graph import Graph, Job
from launchers.machines.job_table import gib
from launchers.recipe.passes import memorising_warning
from pvvae.addresses import is_remote
from pvvae.data.latents.clip_timing import first_windows_note
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError, one_line
from pvvae.files import in_units
from pvvae.metrics import weight_catalog
from pvvae.metrics.weight_loading import load
from pvvae.pretrained.box import HUB, located
from pvvae.run.data_seen import LATENTS, data_named, value_at
from pvvae.run.folder import checkpoint_folders
from pvvae.run.inputs import inputs_of
from pvvae.run.outdated import NEEDLESS_LATER
from pvvae.run.resume import check_latents_current
from pvvae.training.monitoring.throughput import DEVICES, usable
from pvvae.vae.config import VAETrainingConfig

Missing = dict[tuple[str, bool], list[str]]
"""The keys that name a missing folder, by that folder and by whether it holds clips."""


@dataclass(frozen=True)
class Problem:
    """One line about what is wrong."""

    text: str
    is_certain: bool = True
    """Whether a job is sure to fail. Otherwise this is a warning, and the pipeline may start."""


def problems_of(
    graph: Graph, jobs: Sequence[JobCost], place: Place, *, fetch: bool
) -> list[Problem]:
    """All problems, each once; with ``fetch``, missing pretrained weights are downloaded."""
    left = [one for one in jobs if not one.job.done]
    configs = [one.job.config for one in left if one.job.plain]
    largest = {one.job.batch: one for one in sorted(left, key=lambda one: one.cost.memory or 0)}
    found = [
        *map(Problem, graph.problems),
        *_inputs(graph, jobs),
        *_weights(configs, fetch=fetch),
        *_disk(left, probe=fetch),
        *(problem for job in largest.values() for problem in memory_problems(job, place)),
    ]
    # Last, since a download may take an hour, and is of no use if nothing can start.
    starts = fetch and not any(one.is_certain for one in found)
    found += map(Problem, hub_problems([one.job.plain for one in left], fetch=starts))
    latents = (Path(job.config.run) for job in graph.jobs if job.interface.output == "latents")
    overfits = any(job.interface.output == "picked_clips" for job in graph.jobs)  # on purpose
    warnings = [
        first_windows_note(latents, remember=starts),
        "" if overfits else memorising_warning({one.job.name: one.use for one in left}),
    ]
    warnings.append(starving_warning(left, place))
    found += [Problem(text, is_certain=False) for text in warnings if text]
    if place.device is None and graph.gpu in DEVICES and configs:
        lacking = "this size is made for GPUs, and there is none here; size=mini suits CPUs"
        found.append(Problem(lacking, is_certain=False))
    return list(dict.fromkeys(replace(one, text=one_line(one.text)) for one in found))


def _inputs(graph: Graph, jobs: Sequence[JobCost]) -> Iterator[Problem]:
    """Problems with the jobs' inputs. An input that an earlier job will write counts as present."""
    coming: set[str] = set()
    checked: set[object] = set()  # runs of a study that differ only in seed are checked once
    missing: Missing = defaultdict(list)
    for placed in jobs:
        job = placed.job
        if job.problem:
            yield Problem(job.problem)
        if (found := job.preparation) and found.problem and not job.done:
            is_said = any(str(found.source) in said for said in graph.problems)
            if not is_said and not _will_be_written(found.source, coming):
                yield Problem(found.problem)
        yield from _annotations(graph, job, coming)
        kind = job.batch, repr(job.plain | {"run": None, "seed": None})
        if job.plain and not (job.done or job.problem or {kind, job.array} & checked):
            checked.add(kind)
            try:
                _check_stage(job, placed.nodes * placed.processes, coming, missing)
            except ConfigError as error:
                checked.add(job.batch)
                named = str(error).startswith(f"{job.name}: ")
                yield Problem(str(error) if named else f"{job.name}: {error}")
        if job.earlier or not job.done:
            coming |= {f"{path}/" for path in _outputs(job)}
    for (name, holds_clips), users in missing.items():
        remedy = "make it with `pvvae data prepare`" if holds_clips else "train it first"
        keys = ", ".join(dict.fromkeys(users))
        yield Problem(f"{name}: no such folder; {remedy}, or change {keys}")


def _annotations(graph: Graph, job: Job, coming: set[str]) -> Iterator[Problem]:
    """Annotation files that cannot be read, among the videos that a job packs or picks from."""
    command = job.command
    try:
        if job.interface.output == "picked_clips" and hasattr(type(job.config), "listing"):
            faults, skips = job.config.listing.faults, graph.skips_unreadable
            problem, warnings = check_faults(faults, skips=skips, is_done=job.done)
        elif isinstance(command, ConsoleCommand) and command.packs:
            if _will_be_written(command.arguments.source, coming):
                return
            problem, warnings = check_annotations(command, is_done=job.done)
        else:
            return
    except (ConfigError, OSError) as error:
        # A preparation, a stage's own check or the graph may report the same error.
        if not (graph.problems or job.done or job.preparation or job.plain):
            yield Problem(str(error))
        return
    yield from [Problem(problem)] if problem else []
    yield from (Problem(text, is_certain=False) for text in warnings)


def _will_be_written(path: Path, coming: set[str]) -> bool:
    name = f"{path.resolve()}/"
    return any(name.startswith(out) or out.startswith(name) for out in coming)


def _outputs(job: Job) -> list[Path]:
    """The paths that a job writes. Without ``--out``, any path among its options may be one."""
    named = [job.folder]
    if isinstance(job.command, ConsoleCommand):
        given = vars(job.command.arguments)
        named += [given["out"]] if given.get("out") else () if job.folder else given.values()
    return [Path(value).resolve() for value in named if isinstance(value, Path | str) and value]


def _check_stage(job: Job, processes: int, coming: set[str], missing: Missing) -> None:
    """Add the folders that a stage lacks to ``missing``, and check what it has.

    Raises:
        ConfigError: as the stage would.
    """
    config, plain, absent = job.config, job.plain, set()
    resumes = checkpoint_folders(Path(config.run) / "checkpoints")
    for key, one in inputs_of(plain, unrecorded=True).items():
        required = value_at(plain, one.required) if isinstance(one.required, str) else one.required
        is_unused = (one.required and not required) or (resumes and one.use in NEEDLESS_LATER)
        is_guess = one.holds == "files" and one.use == "unrecorded"
        if is_unused or is_guess or is_remote(one.name) or one.name.startswith(HUB):
            continue
        path = located(one.name) if required else Path(one.name)
        if _will_be_written(path, coming):
            absent.add(key)
        elif required and not path.exists():
            absent.add(key)
            missing[one.name, one.holds in ("clips", "shards")].append(f"{plain['stage']}.{key}")
    if job.state == "new" and LATENTS not in absent:
        check_latents_current(plain)
    # The check looks into the run's folder, which an outdated or earlier run does not keep.
    if not absent and job.state != "outdated" and not job.earlier:
        config.check(processes)
    elif isinstance(config, VAETrainingConfig) and absent <= {"init", "branch"}:
        config.check_processes(processes)
        config.check_shapes()
        config.open_data()
    else:
        if isinstance(config, VAETrainingConfig):
            config.check_shapes()
        for key, name in data_named(plain).items():
            if key not in (*absent, LATENTS) and not is_remote(name):
                ShardIndex.open(name, cut=True)


def _weights(configs: Sequence[Any], *, fetch: bool) -> Iterator[Problem]:
    """Problems with metric weights. They are fetched now, since compute nodes are often offline."""
    wanted = (wanted_by(config, processes=1) for config in configs)
    names = {name for each in wanted for name in each.weights or ()}
    if not fetch:
        for finding in weights(Wanted(weights=tuple(names))):
            if finding.right is False:
                yield Problem(f"{finding.name}: {finding.found}; {finding.advice}")
        return
    for source in weight_catalog.ALL:
        if source.name in names and isinstance(source, weight_catalog.WeightFile):
            try:
                load(source)
            except ConfigError as error:
                yield Problem(str(error))


def _disk(jobs: Sequence[JobCost], *, probe: bool) -> Iterator[Problem]:
    """Problems with free space on each file system, and with its locks if ``probe`` is set."""
    sharing: dict[int, list[tuple[Path, JobCost]]] = defaultdict(list)
    for placed in jobs:
        job, out = placed.job, placed.job.folder
        if out is None or not (job.plain or job.preparation):
            continue
        folder = nearest(out).absolute()
        if not os.access(folder, os.W_OK) and not (job.preparation and folder == out.absolute()):
            yield Problem(f"{folder}: cannot be written; start elsewhere, or name another folder")
        sharing[folder.stat().st_dev].append((folder, placed))
    for writers in sharing.values():
        folder, own = writers[0][0], [job for _, job in writers]
        if probe and any(one.job.plain for one in own) and not has_locks(folder):
            yield Problem(
                f"{folder}: has no file locks, so two jobs could write one run; start on another "
                "disk, or mount it with them (Lustre: -o flock)"
            )
        most = sum(max((job.cost.disk or 0) - _written(job), 0) for job in own)
        least = sum(max(job.cost.least_disk - _written(job), 0) for job in own)
        if (room := room_in(folder)) is not None and most > room:
            yield Problem(
                f"{folder}: the jobs write up to {in_units(most)}, but only "
                f"{in_units(room)} are free; make room, or start on another disk",
                is_certain=least > room,
            )


def _written(placed: JobCost) -> int:
    """The size of a run's existing checkpoints, which its later ones will replace."""
    continues = placed.job.trains and placed.job.state == "continues"
    files = Path(placed.job.name, "checkpoints").rglob("*") if continues else ()
    with suppress(OSError):  # a running job removes old ones
        return sum(path.stat().st_size for path in files if path.is_file())
    return placed.cost.disk or 0


def memory_problems(job: JobCost, place: Place) -> Iterator[Problem]:
    """Where a job needs more memory than its GPUs or this machine have."""
    name, needed, device = job.job.name, job.cost.memory, place.device
    if needed is None:
        return
    remedy = "choose a smaller size or batch"
    if job.cost.zero_stage is not None:
        remedy += ", or engine.activation_checkpointing=all; `pvvae plan` shows what fits"
    if device is not None and needed > usable(device):
        # Devices are listed in GB, as they are sold, and have about as many GiB.
        whole = device.memory if place.slurm is None else device.memory * 2**30 / 1e9
        which = "the GPU" if place.slurm is None else f"an {device.name}"
        yield Problem(
            f"{name}: needs {gib(needed)} on each GPU, and {which} has "
            f"{gib(usable(device))} for tensors; {remedy}",
            is_certain=place.is_known and needed > whole,
        )
    host = job.processes * (job.cost.host_memory + (needed if device is None else 0))
    if place.slurm is None and (free := available()) is not None and host > free:
        yield Problem(
            f"{name}: needs {gib(host)} of memory, and {gib(free)} are free; {remedy}",
            is_certain=host > free + _free_swap(),
        )


def _free_swap() -> int:
    found = re.search(r"SwapFree:\s*(\d+)", MEMINFO.read_text())
    return int(found[1]) * 1024 if found else 0
