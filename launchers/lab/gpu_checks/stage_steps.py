"""Time, FLOP/s and memory of a few training steps of a stage, in a process of their own.

``python -m launchers.lab.gpu_checks.stage_steps CONFIG DIVISOR [key=value...]`` divides the
config's batches, and ends with status ``NO_MEMORY`` where they do not fit.
"""

import dataclasses
import json
import sys
from collections.abc import Sequence
from contextlib import redirect_stdout
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import torch

from launchers.machines.shipped_configs import config_named
from pvvae import distributed
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.engine import pretend
from pvvae.errors import ConfigError
from pvvae.evaluation.timing.speed import ceiling
from pvvae.planning import FRACTION
from pvvae.planning.dry_run import dry_run
from pvvae.planning.plan import Machines, make_plan
from pvvae.planning.stage import stage_of
from pvvae.run.process_lifetime import follow_lifeline
from pvvae.training.monitoring.flops import DEVICES
from pvvae.vae.config import VAETrainingConfig
from stages import program

NO_MEMORY = 3
"""Exit status."""
STEPS = 5
"""The first make the optimizer's state, and let libraries choose their kernels."""
SETTLED = 2


@dataclasses.dataclass(frozen=True, kw_only=True)
class StageSteps:
    """What one process found in steps of one shape of batch, nothing dropped and the GAN on."""

    batch: int
    """Clips of a step."""
    seconds: float
    """The fastest step."""
    share: float
    """FLOP/s of a step over those of a large matrix product here."""
    peak: int
    """Bytes that tensors had at once; 0 on a CPU, whose allocator does not count."""
    planned: int
    """Bytes by ``pvvae plan``."""


def stage_steps(path: Path, divisor: int, overrides: Sequence[str]) -> StageSteps | None:
    """Take the steps; None if a batch of one clip cannot be divided any more.

    Raises:
        ConfigError: if their numbers were not finite.
    """
    # Autotuning tries workspaces as large as the free memory, which would count as the peak.
    _, loaded = program.load(path, [*_alone(path), "engine.autotune=false", *overrides])
    config = smaller(loaded, divisor)
    if config is None:
        return None
    stage = stage_of(config, freeze_encoder=False, processes=1)
    (_, engine), *_ = stage.engines.values()
    level = engine.activation_checkpointing
    machines = Machines(nodes=1, gpus=1, device=DEVICES["h100"], fraction=FRACTION)
    plan = make_plan(replace(stage, rehearsals={level: stage.rehearsals[level]}), machines)
    device = distributed.device()
    dtype = torch.bfloat16 if engine.precision == "bf16" else torch.float32
    rate = ceiling(device, dtype)
    pretend(1)
    if device.type == "cuda":
        torch.cuda.empty_cache()
        torch.cuda.reset_peak_memory_stats()
    with TemporaryDirectory() as folder:
        found = dry_run(config, stage, freeze_encoder=False, folder=Path(folder), most=STEPS)
    if found.skipped is not None:
        raise ConfigError(f"{path}: {found.skipped}")
    seconds = min(found.seconds[SETTLED:])
    return StageSteps(
        batch=stage.buckets[0].batch * stage.slots,
        seconds=seconds,
        share=plan.worst(level).flops * stage.slots / seconds / rate,
        peak=torch.cuda.max_memory_allocated() if device.type == "cuda" else 0,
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
    return ("data.slots=1", "objective.max_drop_ratio=0")


def main(words: Sequence[str]) -> int:
    """Print the result as JSON."""
    path, divisor, *overrides = words
    try:
        with redirect_stdout(sys.stderr):  # DeepSpeed prints as it builds
            found = stage_steps(config_named(path), int(divisor), overrides)
    except torch.OutOfMemoryError as error:
        print(f"{path}: {error}", file=sys.stderr)
        return NO_MEMORY
    print(json.dumps(found and dataclasses.asdict(found)))
    return 0


if __name__ == "__main__":
    follow_lifeline()
    sys.exit(main(sys.argv[1:]))
