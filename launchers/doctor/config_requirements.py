"""Memory, disk and hours that a config needs, and whether its stage can start on this machine."""

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch

from arch.interface import Backbone
from launchers.doctor.devices import cuda_error, has_usable_gpu
from launchers.doctor.findings import Finding, Wanted, register_check
from pvvae.config import encode
from pvvae.config.codec import SCALARS
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.engine import check_precision
from pvvae.errors import ConfigError
from pvvae.evaluate.stage import EvaluationConfig
from pvvae.metrics.weight_catalog import I3D_KINETICS, LPIPS_ALEX, LPIPS_VGG
from pvvae.plan.cost import training_cost
from pvvae.plan.plan import Machines
from pvvae.pretrained.vae_source import EncodedClips
from pvvae.run.run import RunConfig
from pvvae.training.monitoring.gpus import DEVICES, Device
from pvvae.vae.config import VAETrainingConfig

JOB_ENDS = "SLURM_JOB_END_TIME"
"""Slurm's variable with the end of the job's time limit, in seconds since 1970."""
HOUR = 3600.0


def wanted_by(config: RunConfig, *, processes: int, nodes: int = 1) -> Wanted:
    """What a stage requires of one node, as far as its config tells without a plan.

    Args:
        config: the stage's config.
        processes: the number of processes on each node.
        nodes: the number of nodes.
    """
    plain = encode(config)
    buckets = config.data.buckets if isinstance(config, VAETrainingConfig) else ()
    return Wanted(
        run=Path(config.run),
        processes=processes,
        nodes=nodes,
        workers=max((n or 0 for n in _values(plain, "workers")), default=0),
        batch_bytes=max((3 * b.batch * b.frames * b.height * b.width for b in buckets), default=0),
        parts=_parts(plain),
        weights=_weights(config),
        config=config,
    )


def with_plan(
    wanted: Wanted, *, freeze_encoder: bool, fraction: float, encoder: Backbone | None = None
) -> Wanted:
    """Add the memory, disk and hours that ``pvvae plan`` estimates, if the stage trains.

    Args:
        wanted: the requirements so far, which include the stage's config.
        freeze_encoder: whether the stage's encoder learns nothing.
        fraction: the share of a GPU's peak FLOP/s that training reaches.
        encoder: the network that encodes a denoiser's clips on the way, on the meta device.

    Raises:
        ConfigError: for micro-batches that the processes cannot share.
    """
    config, processes = wanted.config, wanted.processes or 1
    if not isinstance(config, VAETrainingConfig | DenoiserTrainingConfig):
        return wanted
    known = _device()
    machines = Machines(
        nodes=wanted.nodes,
        gpus=processes,
        device=known or DEVICES["h800"],
        fraction=fraction,
    )
    cost = training_cost(
        config, machines, freeze_encoder=freeze_encoder, timed=known is not None, encoder=encoder
    )
    needed, host = cost.memory or 0, cost.host_memory
    on_gpu = torch.cuda.is_available()
    return replace(
        wanted,
        device_bytes=needed if on_gpu else None,
        host_bytes=processes * (host if on_gpu else needed + host),
        disk_bytes=cost.disk,
        hours=cost.hours,
    )


@register_check("stage")
def stage(wanted: Wanted) -> Iterator[Finding]:
    """Check that the stage can start here, and compare its hours with the job's time limit."""
    if wanted.config is None:
        return
    try:
        wanted.config.check((wanted.processes or 1) * wanted.nodes)
        config = wanted.config
        if isinstance(config, VAETrainingConfig | DenoiserTrainingConfig) and not cuda_error():
            check_precision(config.engine)
        yield Finding(name="stage", found="its data and what it starts from are here")
    except ConfigError as error:
        yield Finding(name="stage", found=str(error), right=False, advice="the stage says the same")
    if wanted.hours is not None:
        yield time_left(wanted.hours, os.environ, now=time.time())


def time_left(hours: float, environment: Mapping[str, str], *, now: float) -> Finding:
    """Report the planned hours and, inside a Slurm job, the time until its limit."""
    ends = environment.get(JOB_ENDS, "")
    if not ends.isdecimal():
        return Finding(name="hours", found=f"{hours:.1f} by `pvvae plan` on what is here")
    left = (int(ends) - now) / HOUR
    enough = left >= hours
    return Finding(
        name="hours",
        found=f"{hours:.1f} by `pvvae plan`, {left:.1f} to the job's time limit",
        right=True if enough else None,
        advice="" if enough else "launchers/slurm.sbatch saves before the limit and queues again",
    )


def _parts(plain: Mapping[str, Any]) -> frozenset[str]:
    kernels = {name for name in _values(plain, "attention_backend") if name != "auto"}
    return frozenset(kernels | ({"compiler"} if True in _values(plain, "compile") else set()))


def _weights(config: RunConfig) -> tuple[str, ...]:
    """The names of the pretrained weights that the stage's losses and metrics need."""
    found = []
    if isinstance(config, VAETrainingConfig) and config.objective.weight_lpips:
        found.append(LPIPS_ALEX.name if config.objective.lpips_net == "alex" else LPIPS_VGG.name)
    samples = isinstance(config, DenoiserTrainingConfig) and config.early.num and config.early.fvd
    if samples or isinstance(config, EvaluationConfig):
        found.append(I3D_KINETICS.name)
    if isinstance(config, EvaluationConfig) and isinstance(config, EncodedClips):
        found.append(LPIPS_ALEX.name)
    return tuple(found)


def _values(plain: Any, key: str) -> list[Any]:
    """Every value of a key, at any depth."""
    found: list[Any] = []
    if isinstance(plain, Mapping):
        found += [value for name, value in plain.items() if name == key]
        parts: Sequence[Any] = list(plain.values())
    else:
        parts = plain if isinstance(plain, list | tuple) else []
    nested = (part for part in parts if type(part) not in SCALARS)
    return [*found, *(value for part in nested for value in _values(part, key))]


def _device() -> Device | None:
    """The specifications of this machine's GPU, if ``pvvae plan`` knows its model."""
    if not has_usable_gpu():
        return None
    name = torch.cuda.get_device_name().lower()
    return next((device for word, device in DEVICES.items() if word in name), None)
