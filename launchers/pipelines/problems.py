"""Finding what would stop a job graph before it starts: data, weights, disk space and memory."""

import getpass
import os
import re
import shutil
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import psutil
from humanize import naturalsize

from arch import registry
from arch.interface import PeerConfig
from arch.interop.diffusers_source import fetch_vae, is_local
from arch.interop.features import TESTED
from arch.peers.diffusers import AnyDiffusersConfig, DiffusersConfig
from launchers.doctor.config_requirements import wanted_by
from launchers.doctor.file_system import locks, nearest
from launchers.doctor.findings import Wanted
from launchers.doctor.host import available
from launchers.doctor.installation import weights
from launchers.jobs.command import ConsoleCommand
from launchers.jobs.graph import Graph, Job
from launchers.pipelines.annotations import check_annotations, check_faults
from launchers.pipelines.chain import broken_links
from launchers.pipelines.costs import JobCost, Place, gib
from launchers.recipe.passes import memorising_warning
from launchers.slurm.client import told
from launchers.slurm.nodes import gpus_per_node
from pvvae.addresses import is_remote
from pvvae.data.latents.clip_timing import first_windows_note
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError, one_line, said_of
from pvvae.evaluate.judges import MOTION
from pvvae.metrics import weight_catalog
from pvvae.metrics.weight_loading import load
from pvvae.plan.loader import TOLERATED
from pvvae.pretrained import hub_cache
from pvvae.pretrained.box import HUB, located
from pvvae.pretrained.text_encoder import fetch_encoder
from pvvae.pretrained.vae_folder import hub_errors
from pvvae.run.data_seen import LATENTS, data_named, value_at
from pvvae.run.folder import checkpoint_folders
from pvvae.run.inputs import inputs_of
from pvvae.run.outdated import NEEDLESS_LATER
from pvvae.run.resume import check_latents_current
from pvvae.training.monitoring.gpus import DEVICES, usable_memory
from pvvae.vae.config import VAETrainingConfig

# --- Models on the hub


def hub_problems(configs: Sequence[Mapping[str, Any]], *, fetch: bool) -> Iterator[str]:
    """What is wrong with the models that resolved configs name; ``fetch`` downloads them.

    They are downloaded before any job starts, since compute nodes are often offline.
    """
    named = {(key, one.name): plain for plain in configs for key, one in inputs_of(plain).items()}
    for (key, name), plain in named.items():
        try:
            if key == "text.model":
                fetch_encoder(name, download=fetch)
            elif fetch and _is_diffusers_peer(key, plain):
                if not is_local(name):
                    with said_of(key):
                        fetch_vae(name)
            elif fetch and name.startswith(HUB):
                located(name)
            elif fetch and not Path(name).exists() and _is_transformers_model(key, name):
                pinned = key.removesuffix("model") + "revision"
                with hub_errors(f"{key}: {name} is no folder, and the hub does not give it"):
                    hub_cache.fetch(name, revision=value_at(plain, pinned) or TESTED.get(name))
        except ConfigError as error:
            yield str(error)


def _is_transformers_model(key: str, name: str) -> bool:
    return key.endswith(".model") or (key.startswith("judges[") and name != MOTION)


def _is_diffusers_peer(key: str, plain: Mapping[str, Any]) -> bool:
    """Whether ``key`` names the weights of a peer that runs in diffusers."""
    section, _, last = key.rpartition(".")
    peer = str(value_at(plain, f"{section}.name")) if last == "weights" else ""
    return peer in registry.names(PeerConfig) and issubclass(
        registry.lookup(PeerConfig, peer), DiffusersConfig | AnyDiffusersConfig
    )


# --- Free space, quotas and locks


def room_in(folder: Path) -> int | None:
    """Bytes that the user may still write; None if the file system does not say."""
    usage = shutil.disk_usage(folder)
    limits = [usage.free] if usage.total else []
    if shutil.which("lfs"):  # Lustre's free space ignores quotas
        with suppress(ConfigError, KeyError):
            said = told(["lfs", "quota", "-q", "-u", getpass.getuser(), str(folder)])
            if found := re.search(r"\s(\d+)\*?\s+(\d+)\s+(\d+)\s", said):
                used, soft, hard = map(int, found.groups())  # KiB; 0 is no limit
                limits += [max((hard or soft) - used, 0) * 1024] if hard or soft else []
    return min(limits, default=None)


def has_locks(folder: Path) -> bool:
    """Whether the folder's file system supports locks. True if that cannot be tested."""
    with suppress(OSError), tempfile.TemporaryDirectory(prefix=".", dir=folder) as probe:
        return not any(one.found.startswith("no file locks") for one in locks(Path(probe)))
    return True


# --- Too few CPUs to decode clips as fast as the GPUs take them

LEAST_LOST_HOURS = 0.1
"""The least GPU-hours of waiting for data that get a warning. Ours: trial runs lose less."""


def starving_warning(jobs: Sequence[JobCost], place: Place) -> str:
    """A warning with a suggested fix if GPUs would wait for the data loader; otherwise empty."""
    starved = [one for one in jobs if one.waiting > TOLERATED]
    lost = sum(one.gpus * (one.cost.hours or 0.0) * one.waiting for one in starved)
    if lost < LEAST_LOST_HOURS:
        return ""
    worst = max(starved, key=lambda one: one.waiting)
    names = ", ".join(dict.fromkeys(one.job.array or one.job.label for one in starved))
    count = worst.cpus.count or worst.cost.workers + 1
    remedy = _remedy(starved, jobs, place)
    if worst.job.array:  # the addresses of a study's runs depend on their workers
        anew = f"{remedy} (with other keys, a study that has begun repeats its runs)"
        remedy = f"{_cpus_alone(starved, place) or anew}, after cancelling any of its queued jobs"
    kind = "hyperthreads" if worst.cpus.hyperthreads else "CPUs"
    return (
        f"{names}: with {count:.3g} {kind} and {worst.cost.workers} data workers for each GPU, the "
        f"GPUs would wait for clips up to {worst.waiting:.0%} of the time, about {lost:,.1f} "
        f"GPU-hours in all; {remedy}"
    )


def _cpus_alone(starved: Sequence[JobCost], place: Place) -> str | None:
    """A remedy that changes no config, if the workers would keep up with a whole core each."""
    if place.slurm is None or any(one.cost.decoding_cores > one.cost.workers for one in starved):
        return None
    each = max((one.cost.workers + 1) * (2 if one.cpus.hyperthreads else 1) for one in starved)
    gpus = gpus_per_node(place.slurm)
    if place.cpus.count is not None and gpus * each > place.cpus.count:
        return None
    return f"add `{_words(set(), each - 1, gpus, place)}` to the command"


def _remedy(starved: Sequence[JobCost], jobs: Sequence[JobCost], place: Place) -> str:
    # A key applies to all stages that have it, so it must not take workers from those that are fed.
    workers = max(
        *(one.cpus.workers_for(one.cost.decoding_cores) for one in starved),
        *(one.cost.workers for one in jobs),
    )
    keys = {"data.workers" if "data" in one.job.plain else "latents.workers" for one in starved}
    gpus = max(one.processes for one in starved)
    gpus = gpus if place.slurm is None else max(gpus, gpus_per_node(place.slurm))
    needed, most = gpus * (workers + 1), place.cpus.count
    if most is not None and needed > most:
        line = f"they need {needed} CPUs, and the machine has {most}"
        scales = any(_uses_pillow(one.job.plain.get("data", {})) for one in starved)
        faster = "; `data.resize=swscale` scales clips faster, in runs that have not begun"
        if (workers := most // gpus - 1) <= min(one.cost.workers for one in starved):
            return line + faster * scales
        return f"{line}; `{_words(keys, workers, gpus, place)}` uses them all{faster * scales}"
    return f"add `{_words(keys, workers, gpus, place)}` to the command"


def _uses_pillow(data: Mapping[str, Any]) -> bool:
    resize = data.get("resize")
    return bool(resize == "pillow" or (resize is None and data.get("min_scale", 1) < 1))


def _words(keys: set[str], workers: int, gpus: int, place: Place) -> str:
    words = [f"{key}={workers}" for key in sorted(keys)]
    if place.slurm is not None and place.slurm.get("cpus-per-gpu"):
        words.append(f"slurm.cpus-per-gpu={workers + 1}")
    elif place.slurm is not None:
        words.append(f"slurm.cpus-per-task={gpus * (workers + 1)}")
    return " ".join(words)


# --- All problems of a graph

Missing = dict[tuple[str, bool], list[str]]
"""The keys that name a missing folder, by that folder and by whether it holds clips."""


@dataclass(frozen=True)
class Problem:
    """A one-line error or warning from the checks that run before a job graph starts."""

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
        *map(Problem, broken_links(graph.jobs)),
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
            config.check_shapes(with_teacher="teacher" not in absent)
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
                f"{folder}: the jobs write up to {naturalsize(most)}, but only "
                f"{naturalsize(room)} are free; make room, or start on another disk",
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
    """Report a problem if a job needs more GPU memory or host memory than is available."""
    name, needed, device = job.job.name, job.cost.memory, place.device
    if needed is None:
        return
    remedy = "choose a smaller size or batch"
    if job.cost.zero_stage is not None:
        remedy += ", or engine.activation_checkpointing=all; `pvvae plan` shows what fits"
    if device is not None and needed > usable_memory(device):
        # Devices are listed in GB, as they are sold, and have about as many GiB.
        whole = device.memory if place.slurm is None else device.memory * 2**30 / 1e9
        which = "the GPU" if place.slurm is None else f"an {device.name}"
        yield Problem(
            f"{name}: needs {gib(needed)} on each GPU, and {which} has "
            f"{gib(usable_memory(device))} for tensors; {remedy}",
            is_certain=place.is_known and needed > whole,
        )
    host = job.processes * (job.cost.host_memory + (needed if device is None else 0))
    if place.slurm is None and host > (free := available()):
        yield Problem(
            f"{name}: needs {gib(host)} of memory, and {gib(free)} are free; {remedy}",
            is_certain=host > free + psutil.swap_memory().free,
        )
