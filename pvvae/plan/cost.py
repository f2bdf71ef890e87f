"""The totals of a stage's plan, kept in the user's cache, since a plan takes seconds to make."""

import functools
import hashlib
import json
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import torch

import arch
import pvvae
from arch.interface import Backbone
from pvvae import distributed
from pvvae.config import encode
from pvvae.config.overrides import dotted
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.metrics.weight_catalog import default_cache
from pvvae.plan import FRACTION
from pvvae.plan.loader import StoredClips, stored_clips
from pvvae.plan.measured import device_in, measured_step
from pvvae.plan.plan import (
    Machines,
    checkpoint_bytes,
    configured_memory,
    kept_checkpoints,
    make_plan,
)
from pvvae.plan.stage import stage_of
from pvvae.plan.training_configs import Training
from pvvae.run.code import imported_files
from pvvae.training.monitoring.gpus import DEVICES
from pvvae.training.monitoring.throughput import peak_flops
from pvvae.vae.config import VAETrainingConfig

NO_WORK = ("run", "init", "tracking", "seed", "tuning", "score_on")
"""Config keys that do not affect the expected cost, and are left out of the cache key."""
SCHEDULES = (
    *("steps", "loop", "objective.gan_start", "objective.discriminator_warmup"),
    *(f"{one}optimizer.{key}" for one in ("", "discriminator_") for key in ("lr", "warmup")),
)
"""Keys in which the runs of a sweep or a budget differ, although their steps are the same work."""


@dataclass(frozen=True, kw_only=True)
class Cost:
    """The memory, time and disk space that a job needs; None means unknown."""

    zero_stage: int | None = None
    memory: int | None = None
    """Bytes that each process needs on its device."""
    host_memory: int = 0
    """Bytes that each process offloads to the CPU."""
    hours: float | None = None
    is_measured: bool = False
    """Whether the hours follow from timed steps."""
    disk: int | None = None
    """Peak disk usage in bytes."""
    least_disk: int = 0
    """The minimum disk space that the finished job occupies, in bytes."""
    workers: int = 0
    """Processes that decode clips for each GPU."""
    decoding_cores: float = 0.0
    """Cores that must decode for each GPU, so that it never waits for clips."""


def training_cost(
    config: Training,
    machines: Machines,
    *,
    freeze_encoder: bool,
    timed: bool = True,
    with_memory: bool = True,
    measured: float | None = None,
    encoder: Backbone | None = None,
    grid: tuple[int, int, int] | None = None,
    stored: StoredClips | None = None,
) -> Cost:
    """The cost of a whole training stage, as ``pvvae plan`` finds it.

    Args:
        config: the stage's config.
        machines: the hardware to plan for.
        freeze_encoder: whether a VAE's decoder is trained alone.
        timed: false leaves out the hours, which take longest to count, and mean nothing on a CPU.
        with_memory: false leaves out the memory, which takes almost as long to count.
        measured: as in ``make_plan``; with it there are always hours.
        encoder: as in ``stage_of``.
        grid: as in ``stage_of``.
        stored: as in ``stage_of``.

    Raises:
        ConfigError: for a stage that cannot be planned, or too many processes.
    """
    plain = {key: value for key, value in encode(config).items() if key not in NO_WORK}
    shapes: object
    if not isinstance(config, VAETrainingConfig):
        from pvvae.plan.denoiser_rehearsal import latent_bucket

        shapes = latent_bucket(config, encoder=encoder, grid=grid)
        if isinstance(config.latents, str):
            del plain["latents"]
    else:
        shapes = stored = stored or stored_clips(config.data)
        plain["data"] |= {"train": None, "held_out": None}
    plugins = sorted(map(_written, imported_files(map(Path, plain.get("plugins") or ()))))
    asked = [plain, machines, freeze_encoder, timed, measured, encoder, shapes, plugins]
    asked += [with_memory, _source_state()]
    digest = hashlib.sha256(json.dumps(asked, sort_keys=True, default=repr).encode())
    path = default_cache() / "plans" / f"{digest.hexdigest()[:32]}.json"
    with suppress(ConfigError, OSError, TypeError):  # absent or damaged
        return Cost(**read_object(path))
    processes = machines.processes
    stage = stage_of(
        config,
        freeze_encoder=freeze_encoder,
        processes=processes,
        encoder=encoder,
        grid=grid,
        stored=stored,
    )
    memory, host = None, 0
    if with_memory:
        name = json.dumps([unscheduled(plain), *asked[1:]], sort_keys=True, default=repr)
        memory, host = cached(name, lambda: configured_memory(stage, processes=processes))
    one, loop = checkpoint_bytes(stage), stage.loop
    due = stage.steps // loop.checkpoint_every
    cost = Cost(
        zero_stage=config.engine.zero_stage,
        memory=memory,
        host_memory=host,
        disk=one * kept_checkpoints(stage),
        least_disk=one * max(min(loop.keep_last + loop.keep_older, due), 1),
    )
    if timed or measured is not None:
        plan = make_plan(replace(stage, rehearsals={}), machines, measured=measured)
        cost = replace(cost, hours=plan.hours, is_measured=measured is not None)
        cost = replace(cost, workers=plan.readers, decoding_cores=plan.decoding_cores)
    with suppress(ConfigError, OSError):  # a cache that cannot be written only costs time
        write_json(path, asdict(cost), shared=True)
    return cost


def unscheduled(plain: Mapping[str, Any]) -> dict[str, Any]:
    """A config's values by their paths, without those that say only when and how far it steps."""
    inside = tuple(f"{key}." for key in SCHEDULES)
    return {path: one for path, one in dotted(plain).items() if not f"{path}.".startswith(inside)}


def cached[PlainT](name: object, compute: Callable[[], PlainT]) -> PlainT:
    """The result of ``compute``, which is kept under ``name`` until the source files change.

    Both must be JSON data.
    """
    digest = hashlib.sha256(json.dumps([name, _source_state()], sort_keys=True).encode())
    path = default_cache() / "plans" / f"{digest.hexdigest()[:32]}.json"
    with suppress(ConfigError, OSError, KeyError):  # absent or damaged
        stored: PlainT = read_object(path)["result"]
        return stored
    found = compute()
    with suppress(ConfigError, OSError):  # a cache that cannot be written only costs time
        write_json(path, {"result": found}, shared=True)
    return found


def planned_step(config: Training, *, freeze_encoder: bool = False) -> float | None:
    """Seconds of a step on the processes of this run; None if it cannot be planned for them."""
    device, processes = None, distributed.world_size()
    if torch.cuda.is_available():
        device = device_in(torch.cuda.get_device_name()) if peak_flops(None) else None
    each = min(int(os.environ.get("LOCAL_SIZE", processes)), processes)
    machines = Machines(
        nodes=processes // each, gpus=each, device=device or DEVICES["h800"], fraction=FRACTION
    )
    # The plan of a denoiser would lack the VAE that encodes its clips.
    timed = device is not None and isinstance(getattr(config, "latents", ""), str)
    with suppress(Exception):  # a network that only runs on real tensors still trains
        assumed = machines.device if torch.cuda.is_available() else None
        measured = measured_step(config, processes=processes, device=assumed, is_known=bool(device))
        if timed or measured is not None:
            cost = training_cost(config, machines, freeze_encoder=freeze_encoder, measured=measured)
            return 3600 * (cost.hours or 0.0) / config.steps
    return None


@functools.cache
def _source_state() -> list[float]:
    """The source files' modification times, so that code changes invalidate cached plans."""
    roots = [Path(str(package.__file__)).parent for package in (arch, pvvae)]
    return sorted({_written(path) for root in roots for path in root.rglob("*.py")})


def _written(path: Path) -> float:
    return path.stat().st_mtime if path.is_file() else 0.0
