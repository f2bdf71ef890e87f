"""Training steps without the training loop, timed in alternation with the loop's own.

A bare step loads clips, draws drops and noise, computes every loss of Eq. 1 and the adaptive
weight, and takes DeepSpeed's step. It omits the checks for finite values, the ordering of
gradients, averages, norms, latent statistics, logging and timers. Alternating exposes both kinds of
step to the same machine noise.
"""

import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import torch
from torch import Tensor

from pvvae import distributed
from pvvae.denoiser.config import build_denoiser
from pvvae.denoiser.loss import denoising_loss, with_terms
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.engine.processes import bare_engine
from pvvae.run import checkpoints
from pvvae.training.trainer import NotFinite, Trainer
from pvvae.vae.config import build_discriminator, build_vae
from pvvae.vae.losses import discriminator_loss
from pvvae.vae.objective import Objective, reconstruct
from pvvae.vae.regularized import regularized
from pvvae.vae.trainer import VAETrainer


class Bare(Protocol):
    """A minimal training step that uses the same networks, clips and noise as a trainer."""

    def step(self, step: int) -> Tensor:
        """Take a step, counted from 0, and return a scalar loss to compare with the trainer's."""


class BareVAE:
    """VAE, discriminator, LPIPS and adaptive weight as in ``VAETrainer``, on one micro-batch."""

    def __init__(self, trainer: VAETrainer) -> None:
        """Build separate networks with the same initial weights as the trainer's."""
        config = trainer.config
        assert config.discriminator is not None and len(trainer.micro_batches) == 1
        self._draw, self._weights = trainer.forward.draw, config.objective
        self._batches = trainer.data.iterate(0, trainer.micro_batches)
        vae = regularized(build_vae(config), config.objective.active_regularizers, seed=config.seed)
        self._objective = Objective(
            config.objective, head=getattr(vae.backbone, "head", None), device=distributed.device()
        )
        self._generator = bare_engine(vae, config=config.engine, optimizer=config.optimizer)
        self._discriminator = bare_engine(
            build_discriminator(config),
            config=config.discriminator_engine,
            optimizer=config.discriminator_optimizer,
        )

    def step(self, step: int) -> Tensor:
        """Update the VAE and the discriminator, and return the mean squared error."""
        (batch,) = next(self._batches)
        micro_batch = reconstruct(
            self._generator, self._draw(batch), self._weights, dtype=batch.x.dtype
        )
        gradients = self._objective.slot_gradients(micro_batch, self._discriminator.module)
        assert gradients.at_head is not None
        gradients = gradients.scaled(self._objective.scale(distributed.sum_(gradients.at_head)))
        self._generator.backward(self._objective.backward_loss(micro_batch, gradients)[0])
        self._generator.step()
        real, fake = self._discriminator(
            torch.cat([micro_batch.target, micro_batch.recon.detach()])
        ).chunk(2)
        loss = discriminator_loss(real, fake, self._weights.gan_loss).mean()
        self._discriminator.backward(loss)
        self._discriminator.step()
        return gradients.losses["mse"]


class BareDenoiser:
    """The denoiser as in ``DenoiserTrainer``, on one micro-batch."""

    def __init__(self, trainer: DenoiserTrainer) -> None:
        """Build a separate denoiser with the same initial weights as the trainer's."""
        config = trainer.config
        assert len(trainer.micro_batches) == 1
        self._noised, self._weights = trainer.noised, config.active_loss
        self._batches = trainer.latents.iterate(0, trainer.micro_batches)
        self._engine = bare_engine(
            with_terms(build_denoiser(config), config.loss, seed=config.seed),
            config=config.engine,
            optimizer=config.optimizer,
        )

    def step(self, step: int) -> Tensor:
        """Update the denoiser, and return the flow loss."""
        loss = denoising_loss(self._engine, self._noised(next(self._batches)), self._weights)
        self._engine.backward(loss)
        self._engine.step()
        return loss.detach()


@dataclass(frozen=True)
class Lap:
    """A timestamp or a duration, in both wall-clock and CPU time."""

    seconds: float
    """Wall-clock seconds."""
    cpu: float
    """CPU seconds of this process's threads, which exclude waiting and other programs."""

    def __sub__(self, earlier: Lap) -> Lap:
        return Lap(self.seconds - earlier.seconds, self.cpu - earlier.cpu)


class Alternating:
    """A trainer for ``run_loop`` that takes a bare step before each real one.

    The time between two bare steps is one step of the loop, with all its overhead. The clocks are
    read after a barrier across all processes.
    """

    def __init__(self, trainer: Trainer, bare: Bare, *, loss: str) -> None:
        """``loss`` is what the trainer calls the loss that ``bare`` returns."""
        self._trainer, self._bare, self._loss = trainer, bare, loss
        self.wait, self.work = trainer.wait, trainer.work
        self.quarantine = trainer.quarantine
        self.laps: dict[str, list[Lap]] = {"bare": [], "loop": []}
        """Time of each step; the loop's last step has none."""
        self.first: dict[str, Tensor] = {}
        """This process's share of the first step's loss, under ``bare`` and ``loop``."""
        self._began: Lap | None = None

    @property
    def not_finite(self) -> NotFinite:
        """Why the trainer has skipped a step."""
        return self._trainer.not_finite

    def start(self, step: int, *, rollbacks: int) -> None:
        """Get the trainer ready."""
        self._trainer.start(step, rollbacks=rollbacks)

    def step(self, step: int) -> dict[str, Tensor] | None:
        """A bare step, then the trainer's."""
        if self._began is not None:
            self.laps["loop"].append(_now() - self._began)
        began = _now()
        bare = self._bare.step(step)
        self._began = _now()
        self.laps["bare"].append(self._began - began)
        values = self._trainer.step(step)
        if values is not None and not self.first:
            part = bare / distributed.world_size()  # a mean over this process's clips
            self.first = {"bare": part, "loop": values[self._loss]}
        return values

    def rates(self, step: int) -> dict[str, Any]:
        """The trainer's values that are not means."""
        return self._trainer.rates(step)

    def norms(self, step: int) -> dict[str, float]:
        """Gradient norms of the trainer."""
        return self._trainer.norms(step)

    def evaluate(self, step: int) -> dict[str, float]:
        """Skip evaluation, since it is not part of a step's time."""
        return {}

    def snapshot(self) -> checkpoints.Write:
        """The trainer's snapshot."""
        return self._trainer.snapshot()

    def load(self, folder: Path) -> None:
        """Load a checkpoint into the trainer."""
        self._trainer.load(folder)


def _now() -> Lap:
    distributed.barrier()
    return Lap(time.perf_counter(), time.process_time())
