"""One trial: real steps of a stage under one set of options, timed and compared with another's.

The weights never change, since the rate is 0. So every trial computes the same losses and
gradients, and they may differ by no more than rounding makes them.
"""

import math
import statistics
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from pvvae import distributed
from pvvae.data.schedule import MicroBatchDraw
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.engine.probing import SAMPLES, disturb, first_moments
from pvvae.plan.trials.real_steps import engines_of, schedule_in, timed_steps, trainer_of
from pvvae.plan.trials.synthetic_data import Training, from_scratch
from pvvae.plan.vae_rehearsal import shortens_clips, skipped_in
from pvvae.training.loop import LoopConfig
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.plugins import Grid
from pvvae.vae.trainer import VAETrainer

WARMUP = range(2, 121)
"""Steps before the timed ones: until every process has met every shape, within these limits."""
TIMED = range(5, 201)
"""Limits of the number of timed steps."""
NOISE = 0.02
"""Standard deviation of the noise that replaces zero weights, which would block gradients."""
TIMES = 4.0
"""The allowed error, as a multiple of the rounding error. Ours: another order of summation changes
the error by a fraction, and a wrong mask or order of axes makes it tens of times as large."""
LEAST = 1e-3
"""Relative error that always passes. Ours: in fp32, one unit that crosses a kink can cause it."""

Numbers = dict[str, list[float]]
"""Losses and sampled gradients of the warm-up steps, by name."""


@dataclass(frozen=True, kw_only=True)
class Trial:
    """The time, memory, losses and gradients of one trial, over all processes."""

    seconds: float
    """Mean time of a step."""
    waited: float
    """The part of it in which a process waited for data."""
    steps: int
    """How many were timed."""
    slowest: float
    """Seconds of the longest step, the first included."""
    peak: int
    """Most bytes of tensors on a GPU; 0 on a CPU."""
    numbers: Numbers
    rounding: dict[str, float]
    """Relative change of each of ``numbers`` when every weight moves by one rounding, if asked."""
    start_up: float = 0.0
    """Seconds by which the first steps were slower, mostly from compiling."""


def for_trials(config: Training, folder: Path) -> Training:
    """Adapt a config for timing: its most costly steps, with fresh weights that never change."""
    judged = isinstance(config, VAETrainingConfig) and config.objective.gan_start < config.steps
    config = from_scratch(config, folder)
    still = config.optimizer.for_probing()
    config = replace(
        config, optimizer=still, steps=2 * (WARMUP.stop + TIMED.stop), loop=LoopConfig()
    )
    if not isinstance(config, VAETrainingConfig):
        return config
    return replace(
        config,
        discriminator=config.discriminator if judged else None,
        discriminator_optimizer=config.discriminator_optimizer.for_probing(),
    )


def on_whole_clips(config: Training) -> Training:
    """The stage without dropped groups, for comparing a few steps with a plan."""
    if isinstance(config, VAETrainingConfig) and shortens_clips(config):
        return replace(config, objective=replace(config.objective, max_drop_ratio=0.0))
    return config


def take_trial(
    config: Training,
    *,
    freeze_encoder: bool,
    seconds: float,
    steps: int | None = None,
    before_step: Callable[[], None] = lambda: None,
) -> Trial:
    """Warm up, then time steps; a collective call.

    Args:
        config: from :func:`for_trials`.
        freeze_encoder: whether a VAE's decoder is trained alone.
        seconds: the target duration of the first trial's timed steps.
        steps: number of steps to time. None marks the first trial, which also measures rounding.
        before_step: called before each step.

    Raises:
        FloatingPointError: if a step's numbers are not finite.
    """
    trainer = trainer_of(config, freeze_encoder=freeze_encoder)
    engines = engines_of(trainer).values()
    for engine in engines:
        disturb(engine.sharding, lambda w, noise: torch.where(w == 0, NOISE * noise, w))
    waits: list[float] = []

    def step(number: int) -> dict[str, Tensor] | None:
        before_step()
        values = trainer.step(number)
        waits.append(trainer.wait.take())
        return values

    numbers, times = _warm_up(trainer, step)
    count = steps or distributed.from_main(lambda: _steps_in(seconds, each=min(times)))
    if torch.cuda.is_available():  # autotuning has tried workspaces as large as the free memory
        torch.cuda.reset_peak_memory_stats()
    first = len(times) + 1 + count // 4
    # The peak of memory needs the largest shapes again.
    first = max(first, _steps_for_all_shapes(trainer, after=len(times), largest=True) - count)
    timed_steps(step, range(len(times), first))  # they use up what the loader has read ahead
    distributed.barrier()
    timed = timed_steps(step, range(first, first + count))
    peak = torch.cuda.max_memory_allocated() if torch.cuda.is_available() else 0
    every: list[Any] = distributed.gather_objects((timed.seconds, peak, waits[-count:]))
    means, peaks, waited = zip(*every, strict=True)
    rounding = {}
    if steps is None:
        for engine in engines:
            unit = _unit(engine.dtype, tf32=trainer.kernels.tf32)
            disturb(engine.sharding, lambda w, noise: w * (1 + unit * noise))  # noqa: B023
        rounding = errors(_warm_up(trainer, step)[0], numbers)
    return Trial(
        seconds=max(means),
        waited=statistics.fmean(map(max, zip(*waited, strict=True))),
        steps=count,
        slowest=max(times),
        peak=max(peaks),
        numbers=numbers,
        rounding=rounding,
        start_up=max(sum(times) - len(times) * max(means), 0.0),
    )


def errors(found: Numbers, usual: Numbers) -> dict[str, float]:
    """The L2 distance for each entry of ``usual``, relative to the larger of the two norms."""

    def error(one: list[float], other: list[float]) -> float:
        if len(one) != len(other):
            return math.inf
        return math.dist(one, other) / (max(math.hypot(*one), math.hypot(*other)) or 1.0)

    return {name: error(found.get(name, []), values) for name, values in usual.items()}


def beyond_rounding(found: Trial, first: Trial) -> str | None:
    """In words, what differs most from the first trial, if rounding cannot explain it."""
    usual = statistics.median(first.rounding.values())
    limits = {name: max(TIMES * max(own, usual), LEAST) for name, own in first.rounding.items()}
    moved = errors(found.numbers, first.numbers)
    wrong = [name for name in limits if not moved[name] <= limits[name]]
    if not wrong:
        return None
    worst = max(wrong, key=lambda name: moved[name] / limits[name])
    return f"{worst} moves by {moved[worst]:.1%}, and rounding allows {limits[worst]:.1%}"


def _warm_up(
    trainer: VAETrainer | DenoiserTrainer, step: Callable[[int], dict[str, Tensor] | None]
) -> tuple[Numbers, list[float]]:
    """Run the warm-up steps, and return their losses, sampled gradients and durations."""
    trainer.start(0, rollbacks=0)
    losses: dict[str, list[float]] = defaultdict(list)
    gradients: dict[str, Tensor] = {}
    times = []
    for number in range(_steps_for_all_shapes(trainer)):
        timed = timed_steps(step, [number])
        times.append(timed.seconds)
        (values,) = timed.values
        sums = distributed.sum_(torch.tensor(list(values.values()), device=distributed.device()))
        for name, value in (
            dict(zip(values, sums.tolist(), strict=True)) | trainer.norms(number)
        ).items():
            losses[name].append(value)
        for network, engine in engines_of(trainer).items():
            for name, sample in _pooled(first_moments(engine.sharding)):
                key = f"the gradient of the {network}'s {name}"
                gradients[key] = gradients.get(key, 0) + sample
    return dict(losses) | {name: sample.tolist() for name, sample in gradients.items()}, times


def _pooled(samples: Mapping[str, Tensor]) -> Iterator[tuple[str, Tensor]]:
    """Merge the samples of small parameters, whose individual errors would be too noisy."""
    small = [sample for sample in samples.values() if len(sample) < SAMPLES]
    yield from ((name, sample) for name, sample in samples.items() if len(sample) == SAMPLES)
    if small:
        yield "small parameters", torch.cat(small)


def _steps_for_all_shapes(
    trainer: VAETrainer | DenoiserTrainer, *, after: int = 0, largest: bool = False
) -> int:
    """The step by which every process has met every shape, or some process the ``largest``."""
    skipped = _skipped_groups(trainer.config)
    schedule, sp_groups = schedule_in(trainer), trainer.sp_groups
    first: dict[object, int] = {}
    for number in range(after, after + WARMUP.stop - 1):
        for batch in range(len(trainer.micro_batches) * sp_groups):
            draw = schedule.draw(number, batch, sp_groups=sp_groups)
            if not largest:
                first.setdefault(
                    (batch % sp_groups, draw.bucket, len(draw.positions), skipped(draw)), number
                )
            elif not skipped(draw):
                first.setdefault(draw.bucket, number)
    return max(max(first.values(), default=after) + 1, WARMUP.start)


def _skipped_groups(config: Training) -> Callable[[MicroBatchDraw], int]:
    if not isinstance(config, VAETrainingConfig):
        return lambda _: 0
    with torch.device("meta"):
        backbone = config.backbone.build()
    grids = {b: Grid.of(backbone, (b.frames, b.height, b.width)) for b in config.data.buckets}
    return lambda draw: skipped_in(config, draw, grids[draw.bucket])


def _steps_in(seconds: float, *, each: float) -> int:
    return min(max(round(seconds / each), TIMED.start), TIMED.stop - 1)


def _unit(dtype: torch.dtype, *, tf32: bool) -> float:
    """The relative error of one rounding."""
    if dtype == torch.float32 and tf32 and torch.cuda.is_available():
        dtype = torch.float16  # TF32 has as many digits
    return torch.finfo(dtype).eps / 2
