"""Time, FLOP/s and memory of a stage's training steps: one trial beside the plan."""

import dataclasses
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import torch

from launchers.tuning.group import Group
from launchers.tuning.trials import trials_of
from launchers.tuning.worker import NO_MEMORY
from pvvae import distributed
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.errors import ConfigError
from pvvae.training.monitoring.throughput import DEVICES
from pvvae.vae.config import VAETrainingConfig
from pvvae.workflows.evaluate.timing.speed import ceiling
from pvvae.workflows.plan import FRACTION
from pvvae.workflows.plan.plan import Machines, make_plan
from pvvae.workflows.plan.stage import stage_of
from pvvae.workflows.plan.trials.trial import on_whole_clips
from pvvae.workflows.plan.vae_rehearsal import dtype_of
from stages import program


@dataclasses.dataclass(frozen=True, kw_only=True)
class StageSteps:
    """What one process found in steps of one shape of batch, nothing dropped and the GAN on."""

    batch: int
    """Clips of a step."""
    seconds: float
    """Of a step, without waiting for data."""
    share: float
    """FLOP/s of a step over those of a large matrix product here."""
    peak: int
    """Bytes that tensors had at once; 0 on a CPU, whose allocator does not count."""
    planned: int
    """Bytes by ``pvvae plan``."""


def stage_steps(path: Path, overrides: Sequence[str], divisor: int) -> StageSteps | None:
    """Take steps with the config's batches divided; None if they do not fit.

    Raises:
        ConfigError: if they fail for another reason, or a batch cannot be divided any more.
    """
    # Autotuning would keep kernels with large workspaces, which the plan does not count.
    _, loaded = program.load(path, [*_alone(path), "engine.autotune=false", *overrides])
    config = smaller(loaded, divisor)
    if config is None:
        raise ConfigError(f"{path}: not even one clip fits into this GPU's memory")
    with trials_of(on_whole_clips(config), Group(processes=1), seconds=0.0) as trials:
        found = trials.take({})
    if found == NO_MEMORY:
        return None
    if isinstance(found, str):
        raise ConfigError(f"{path}: no steps could be taken: it {found}")
    stage = stage_of(config, freeze_encoder=False, processes=1)
    level = config.engine.activation_checkpointing
    machines = Machines(nodes=1, gpus=1, device=DEVICES["h100"], fraction=FRACTION)
    plan = make_plan(replace(stage, rehearsals={level: stage.rehearsals[level]}), machines)
    rate, seconds = (
        ceiling(distributed.device(), dtype_of(config.engine)),
        found.seconds - found.waited,
    )
    torch.cuda.empty_cache()  # for the next trial
    return StageSteps(
        batch=stage.buckets[0].batch * stage.slots,
        seconds=seconds,
        share=plan.worst(level).flops * stage.slots / seconds / rate,
        peak=found.peak,
        planned=plan.needed(plan.zero_stage, level),
    )


def smaller(config: object, divisor: int) -> VAETrainingConfig | DenoiserTrainingConfig | None:
    """A config of one shape of batch, of a part of its clips; None where that is less than one."""
    if isinstance(config, VAETrainingConfig):
        first = config.data.buckets[0]
        if first.batch < divisor:
            return None
        buckets = (replace(first, batch=first.batch // divisor),)
        return replace(config, data=replace(config.data, buckets=buckets))
    assert isinstance(config, DenoiserTrainingConfig), "a stage that trains"
    return replace(config, batch=config.batch // divisor) if config.batch >= divisor else None


def _alone(path: Path) -> tuple[str, ...]:
    """Changes with which one process does what it does among those of the paper."""
    if path.stem == "latte":
        return ("slots=1", "batch=4")  # 64 latents in 16 slots (configs/shared/latte.yaml)
    return ("data.slots=1",)
