"""A few steps of one process of a distributed run, with the stage's own engines and data.

The other processes do not exist: :func:`pvvae.engine.pretend`.
"""

import dataclasses
from dataclasses import dataclass
from pathlib import Path

import psutil
import torch

from pvvae.data.schedule import Bucket, Schedule
from pvvae.distributed.micro_batches import own_micro_batches, sp_group_and_count
from pvvae.engine import Engine
from pvvae.errors import ConfigError
from pvvae.plan.counting import flops_of
from pvvae.plan.stage import Stage
from pvvae.plan.states import FP32
from pvvae.plan.trials.real_steps import engines_of, schedule_in, timed_steps, trainer_of
from pvvae.plan.trials.synthetic_data import from_scratch, on_made_up_data
from pvvae.training.monitoring.gpus import GB

STEPS = 2
"""The number of dry-run steps: the first creates the optimizer's state, the second uses it."""
CPU_FLOPS = 2e12
"""FLOPs of one process in a step above which a dry run on a CPU takes no step. Ours: about a minute
of two cores, which were seen to do 40 GFLOP/s."""
BUILDING = 4
"""Copies of a network in fp32 that exist at once: the weights, their flat copy while an engine is
built, gradients and buckets in a step. Ours, generous where many processes share the rest."""


@dataclass(frozen=True, kw_only=True)
class StepShare:
    """The batch size of one step, in total and for this process."""

    micro_batches: int
    clips: int
    pixels: int
    """Pixels of all clips; for a denoiser, latent cells."""
    micro_batches_here: int
    """Micro-batches of this process, or of its sequence-parallel group. If they cannot be shared
    evenly, this counts the batches into which their clips are regrouped."""
    clips_here: int
    """Clips of this process, or of its group."""


@dataclass(frozen=True, kw_only=True)
class DryRun:
    """The results of a dry run, as seen by process 0."""

    elements: dict[str, dict[str, int]]
    """For each network, its trained parameter count and this process's elements of each kind."""
    zero: dict[str, int]
    steps: tuple[StepShare, ...]
    skipped: str | None
    """Why no step was taken, if none was."""


def dry_run(config: object, stage: Stage, *, freeze_encoder: bool, folder: Path) -> DryRun:
    """Build the engines of ``config`` and take its first steps, in a simulated process group.

    Args:
        config: a training stage's config.
        stage: the planner's summary of that config.
        freeze_encoder: whether the stage trains the decoder alone.
        folder: where the synthetic data and the run are written.

    Raises:
        ConfigError: for anything that a real run would refuse, or too little memory.
    """
    _check_memory(stage)
    processes = torch.distributed.get_world_size()
    made_up = on_made_up_data(from_scratch(config, folder), folder, processes=processes)
    made_up = dataclasses.replace(
        made_up, engine=dataclasses.replace(made_up.engine, compile=False)
    )
    trainer = trainer_of(made_up, freeze_encoder=freeze_encoder)
    engines, schedule = engines_of(trainer), schedule_in(trainer)
    skipped, steps = _too_much(stage), range(min(STEPS, stage.steps))
    if skipped is None:
        trainer.start(0, rollbacks=0)
        try:
            timed_steps(trainer.step, steps)
        except FloatingPointError as error:
            skipped = f"made-up data gave {error}"
    return DryRun(
        elements={name: _elements(engine) for name, engine in engines.items()},
        zero={name: engine.config.zero_stage for name, engine in engines.items()},
        steps=tuple(_share(stage, schedule, step) for step in steps),
        skipped=skipped,
    )


def _elements(engine: Engine) -> dict[str, int]:
    return {"trained": engine.trained, **engine.elements()}


def _share(stage: Stage, schedule: Schedule, step: int) -> StepShare:
    mine = own_micro_batches(stage.micro_batches, sp_size=stage.sp_size)
    sp_groups = sp_group_and_count(stage.sp_size)[1]
    batches = [schedule.draw(step, number, sp_groups=sp_groups) for number in mine]
    draws = [schedule.draw(step, micro_batch) for micro_batch in range(stage.micro_batches)]
    # A denoiser draws from a schedule without sizes; a plan knows its one bucket.
    shapes = [stage.buckets[schedule.buckets.index(draw.bucket)] for draw in draws]
    clips = [shape.batch for shape in shapes]
    return StepShare(
        micro_batches=stage.micro_batches,
        clips=sum(clips),
        pixels=sum(s.batch * s.frames * s.height * s.width for s in shapes),
        micro_batches_here=len(mine),
        clips_here=sum(len(draw.positions) for draw in batches if draw.counted),
    )


def _check_memory(stage: Stage) -> None:
    needed = BUILDING * FP32 * sum(sizes.total for sizes, _ in stage.engines.values())
    free = psutil.virtual_memory().available
    if needed > free:
        raise ConfigError(
            f"a dry run of this stage needs about {needed / GB:.0f} GB of memory, and "
            f"{free / GB:.0f} GB are free; `pvvae plan` says what the stage needs without using "
            "any"
        )


def _too_much(stage: Stage) -> str | None:
    if torch.cuda.is_available():
        return None
    work = len(own_micro_batches(stage.micro_batches, sp_size=stage.sp_size)) * max(
        _flops(stage, b) for b in stage.buckets
    )
    if work <= CPU_FLOPS:
        return None
    return (
        f"it has {work / 1e12:.0f} TFLOP, which would take this CPU too long; on a GPU, or with "
        "smaller data.buckets, two are taken"
    )


def _flops(stage: Stage, bucket: Bucket) -> int:
    return sum(flops_of(lambda: stage.rehearsal.phases(bucket)).values())
