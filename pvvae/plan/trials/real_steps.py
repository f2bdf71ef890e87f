"""Building a stage's trainer, and timing its steps.

``pvvae bench step`` runs this file against other checkouts, so it may use only what earlier
releases have too.
"""

import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import torch

from pvvae.data.schedule import Schedule
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.run.run import Run
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.trainer import VAETrainer


class Timed(NamedTuple):
    """The mean duration and the losses of some consecutive training steps."""

    seconds: float
    cpu: float
    """Mean time of a step by the clock, and on this process's cores."""
    values: list[dict[str, float]]
    """This process's share of each step's losses."""


def trainer_of(config: Any, *, freeze_encoder: bool = False) -> VAETrainer | DenoiserTrainer:
    """The trainer of a config, without the loop. It counts no FLOPs."""
    if not isinstance(config, VAETrainingConfig):
        return DenoiserTrainer(config, count=lambda _: 0.0, folder=Path(config.run))
    run = Run(config, stage="predictive")
    trainer = VAETrainer(config, run, count=lambda _: 0.0, freeze_encoder=freeze_encoder)
    run.close()
    return trainer


def timed_steps(
    step: Callable[[int], dict[str, torch.Tensor] | None], numbers: Sequence[int]
) -> Timed:
    """Run and time the given steps, waiting for the device to finish.

    Raises:
        FloatingPointError: if one was skipped.
    """
    began, cpu, found = time.perf_counter(), time.process_time(), []
    for number in numbers:
        if (values := step(number)) is None:
            raise FloatingPointError(f"numbers in step {number} that are not finite")
        found.append(values)
    if torch.cuda.is_available():
        torch.cuda.synchronize()
    seconds, cpu = time.perf_counter() - began, time.process_time() - cpu
    plain = [{name: float(value) for name, value in values.items()} for values in found]
    return Timed(seconds / len(numbers), cpu / len(numbers), plain)


def engines_of(trainer: VAETrainer | DenoiserTrainer) -> dict[str, Any]:
    """A trainer's engines, by the names of their networks."""
    if isinstance(trainer, DenoiserTrainer):
        return {"denoiser": trainer.engine}
    judge = trainer.discriminator
    return {"vae": trainer.generator} | ({} if judge is None else {"discriminator": judge.engine})


def schedule_in(trainer: VAETrainer | DenoiserTrainer) -> Schedule:
    """The schedule from which a trainer draws each step's batches."""
    return (trainer.data if isinstance(trainer, VAETrainer) else trainer.latents).schedule
