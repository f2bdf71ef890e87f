"""The training step of the three VAE stages: images, predictive video, decoder fine-tuning."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from arch.interface import Backbone, bottleneck_of
from pvvae import distributed, seeding
from pvvae.config.reading import expected_form, read_object
from pvvae.data.clips import ClipBatch
from pvvae.data.idle_processes import say_idle
from pvvae.data.shards.subset import subset_videos
from pvvae.data.usage import record_data
from pvvae.distributed.collectives import divide_by_sp_size
from pvvae.distributed.micro_batches import own_micro_batches, sp_group_and_count
from pvvae.engine import Engine, KernelFlags, compile_static, share_clips, step_all_or_none
from pvvae.files import is_file
from pvvae.model import head_of
from pvvae.pretrained.runs import checkpoint_of
from pvvae.run import checkpoints
from pvvae.run.checkpoints import verify_once
from pvvae.run.declarations import read_provenance
from pvvae.run.run import Run
from pvvae.stored.steps import CLEAN_AVERAGE
from pvvae.training.loop import run_loop, write_snapshot
from pvvae.training.monitoring.alerts import Planned
from pvvae.training.monitoring.interval import say_attention
from pvvae.training.monitoring.latent_health import (
    latent_health,
    latent_moments,
    load_moments,
    moments_state,
)
from pvvae.training.monitoring.phases import phase
from pvvae.training.monitoring.throughput import (
    SOURCE_PREFIX,
    CountFlops,
    MicroBatchWork,
    Wait,
    Work,
    peak_flops,
)
from pvvae.training.trainer import NotFinite, norms_of_parts
from pvvae.vae import TERM_PREFIX
from pvvae.vae.config import VAETrainingConfig, build_discriminator, build_vae
from pvvae.vae.losses import Anchors, discriminator_loss, lecam
from pvvae.vae.objective import (
    MicroBatchInputs,
    MicroBatchOutput,
    Objective,
    ObjectiveConfig,
    PixelGradients,
    draw_micro_batch,
    reconstruct,
)
from pvvae.vae.plugins import Draws, Grid
from pvvae.vae.regularized import RegularizedVAE, regularized
from pvvae.vae.step_zero import DataFit, copy_from_teacher
from pvvae.vae.validation import HeldOut

# --- The discriminator

ANCHORS_FILE = "lecam.json"
"""The checkpoint file that holds LeCAM's moving averages, if LeCAM is on."""


class DiscriminatorTrainer:
    """A discriminator with its engine and LeCAM's moving averages of its logits."""

    def __init__(self, engine: Engine, objective: ObjectiveConfig) -> None:
        self.engine = engine
        self._objective = objective
        self._anchors: Anchors | None = None

    @property
    def network(self) -> nn.Module:
        """The underlying module. The generator's loss must call this, not the engine."""
        return self.engine.network

    def backward(self, x: Tensor, recon: Tensor, *, weight: float) -> dict[str, Tensor]:
        """Accumulate ``weight`` times the gradient of one micro-batch's loss.

        Args:
            x: clips (B, C, T, H, W).
            recon: their reconstructions, from the same pass through the VAE as the generator's.
            weight: the micro-batch's weight within the step.

        Returns:
            Losses and logits, one scalar each, as means over the clips.
        """
        both = torch.cat([x, recon.detach()]).to(self.engine.dtype)
        with phase("discriminator"), self.engine.state.counting(weight > 0):
            real, fake = self.engine(both).float().chunk(2)
        loss = discriminator_loss(real, fake, self._objective.gan_loss).mean()
        values = {"discriminator": loss, "logit_real": real.mean(), "logit_fake": fake.mean()}
        if self._objective.weight_lecam:
            values["lecam"] = lecam(real, fake, self._anchors).mean()
            loss = loss + self._objective.weight_lecam * values["lecam"]
        self.engine.backward(weight * loss)
        return {name: value.detach() for name, value in values.items()}

    def update_anchors(self, values: dict[str, Tensor]) -> None:
        """Update LeCAM's moving averages, if LeCAM is on; a collective call.

        Args:
            values: this process's part of the step's mean ``logit_real`` and ``logit_fake``.
        """
        if "lecam" not in values:
            return
        parts = torch.stack([values["logit_real"], values["logit_fake"]])
        real, fake = distributed.sum_(parts).tolist()
        last = self._anchors or Anchors(real, fake)
        self._anchors = last.moved(real=real, fake=fake, decay=self._objective.lecam_decay)

    def small_state(self) -> dict[str, Any]:
        """The state to checkpoint besides the engine's (LeCAM's averages), by file name."""
        return {} if self._anchors is None else {ANCHORS_FILE: asdict(self._anchors)}

    def load(self, folder: Path) -> None:
        """Restore the engine's state and LeCAM's averages from a checkpoint."""
        self.engine.load(folder / "discriminator")
        self.load_anchors(folder)

    def load_anchors(self, folder: Path) -> None:
        """Restore only LeCAM's averages. A checkpoint of another stage may have none."""
        path = folder / ANCHORS_FILE
        with expected_form(path):
            self._anchors = Anchors(**read_object(path)) if is_file(path) else None


# --- The VAE


def train(
    config: VAETrainingConfig,
    *,
    stage: str,
    count: CountFlops,
    freeze_encoder: bool = False,
    planned: Planned = lambda: None,
) -> None:
    """Run one VAE stage to completion. The process group must have been started.

    Args:
        config: the stage's config.
        stage: the stage's name.
        count: returns the FLOPs of a micro-batch.
        planned: returns the seconds that a step should take.
        freeze_encoder: train only the decoder; the pad is frozen with the encoder.

    Raises:
        ConfigError: if the config, data or run folder cannot be used.
    """
    with Run(config, stage=stage) as run:
        if not run.finished:
            if config.branch is not None:
                from pvvae.training.branch import start_branch

                start_branch(config, stage=stage)
            trainer = VAETrainer(config, run, count=count, freeze_encoder=freeze_encoder)
            trainer.generator.store_settings(run.folder, name="generator")
            if trainer.discriminator is not None:
                trainer.discriminator.engine.store_settings(run.folder, name="discriminator")
            data = trainer.data
            videos = subset_videos(data.index) if distributed.is_main() else None
            record = partial(
                record_data,
                run.folder,
                data.schedule,
                unique=len(data.samples),
                videos=videos,
                tokens=trainer.tokens,
            )
            if distributed.is_main():
                record()
            run_loop(
                trainer,
                run,
                steps=config.steps,
                config=config.loop,
                watch=config.watch,
                ended=record,
                warmup=config.optimizer.warmup,
                gan_start=None if trainer.discriminator is None else config.objective.gan_start,
                cooldown_start=config.optimizer.cooldown_start(config.steps),
                planned=planned,
            )
            if config.teacher is not None and distributed.is_main():
                from pvvae.vae.teacher_comparison import compare_with_teacher

                compare_with_teacher(config)


class Forward:
    """The training forward pass: draws a micro-batch's mask and noise, and runs the VAE."""

    def __init__(
        self, engine: Engine, backbone: Backbone, *, objective: ObjectiveConfig, seed: int
    ) -> None:
        self._engine, self._backbone = engine, backbone
        self._objective, self._seed = objective, seed

    def __call__(self, batch: ClipBatch, *, graph: bool = True) -> MicroBatchOutput:
        """Reconstruct one micro-batch. With ``graph=False``, no autograd graph is recorded."""
        inputs = self.draw(batch)
        seeding.seed_layers(self._seed, "vae", int(batch.positions[0]))
        state = self._engine.state
        # A pass without a graph is repeated later.
        updates = state.counting(batch.draw.counted) if graph else state.kept()
        with torch.set_grad_enabled(graph), updates:
            return reconstruct(self._engine, inputs, self._objective, dtype=self._engine.dtype)

    def draw(self, batch: ClipBatch) -> MicroBatchInputs:
        """Move a micro-batch to the device, and draw its mask, posterior noise and LPIPS frames."""
        positions = tuple(batch.positions.tolist())
        draws = Draws(
            self._seed, positions, batch.draw.micro_batch_position, batch.draw.step_position
        )
        return draw_micro_batch(
            batch.x.to(distributed.device()), self._backbone, self._objective, draws
        )


@dataclass(frozen=True)
class FirstPass:
    """A micro-batch's results from the first pass, which computes the adaptive GAN weight."""

    micro_batch: MicroBatchOutput | None
    """The micro-batch's forward pass, if the graph was kept."""
    gradients: PixelGradients


class StepSums:
    """This process's running sums over the micro-batches of a step."""

    def __init__(self) -> None:
        self.losses: dict[str, Tensor] = {}
        """Losses weighted by each micro-batch's share, and counts of clips and pixels."""
        self.squares: dict[str, Tensor] = {}
        """Squared norm of each weighted loss's gradient at the reconstructions."""
        self.moments: list[Tensor] = []
        """For each micro-batch, the moments of its latents followed by any code counts."""

    def add(
        self,
        micro_batch: MicroBatchOutput,
        losses: Mapping[str, Tensor],
        gradients: PixelGradients,
        *,
        share: float,
    ) -> None:
        """Add a micro-batch that holds ``share`` of the step's clips."""
        counted = share > 0
        counts = {
            "clips": counted * len(micro_batch.x),
            "pixels": counted * micro_batch.x[:, 0].numel(),
        }
        like = list(losses.values())[-1]
        parts = {name: share * loss for name, loss in losses.items()}
        parts |= {name: like.new_full((), count) for name, count in counts.items()}
        for name, part in parts.items():
            self.losses[name] = self.losses.get(name, 0.0) + part
        for name, square in gradients.squares().items():
            self.squares[name] = self.squares.get(name, 0.0) + share**2 * square
        moments = latent_moments(micro_batch.posterior, micro_batch.observed, kept=micro_batch.kept)
        if micro_batch.codes is not None:
            moments = torch.cat([moments, micro_batch.codes.double()])
        self.moments.append(counted * moments)


class VAETrainer:
    """Trains VAE and discriminator, each with its own engine, on the same reconstructions."""

    def __init__(
        self, config: VAETrainingConfig, run: Run, *, count: CountFlops, freeze_encoder: bool
    ) -> None:
        """Build networks (equal on all processes), engines and data."""
        config = config.with_teacher_loss(freeze_encoder=freeze_encoder)
        self.config, self.run = config, run
        opened = config.open(distributed.world_size())
        sp_size = config.sequence_parallel
        self.micro_batches = own_micro_batches(config.data.slots, sp_size=sp_size)
        self.sp_groups = sp_group_and_count(sp_size)[1]
        self.data = opened.train
        self.quarantine = self.data.quarantine
        say_idle(self.data.schedule, sp_size=sp_size)
        self._resumes = verify_once(run.folder)
        vae = build_vae(config, resumes=self._resumes and not freeze_encoder)
        grids = (Grid.of(vae.backbone, (b.frames, b.height, b.width)) for b in config.data.buckets)
        self.tokens = [grid.groups * grid.height * grid.width for grid in grids]
        """Latent cells of a clip, by bucket."""
        self.backbone = vae.backbone
        fit = DataFit(vae.backbone, self.data)
        if config.init is None:
            fit.initialise(run.checkpoints)
        copy_from_teacher(vae, config, freeze_encoder=freeze_encoder)
        if freeze_encoder:
            vae.freeze_encoder()
        vae = regularized(vae, config.objective.active_regularizers, seed=config.seed)
        self.parts = {"encoder": vae.backbone.encoder, "decoder": vae.backbone.decoder}
        """The networks that the generator's engine trains, by their names in the log."""
        if isinstance(vae, RegularizedVAE):
            labels = (TERM_PREFIX + label for label in config.objective.active_regularizers)
            self.parts |= zip(labels, vae.regularizers, strict=True)
        share_clips(vae.backbone, sp_size=sp_size)
        self.objective = Objective(
            config.objective, head=head_of(vae.backbone), device=distributed.device()
        )
        self.kernels = KernelFlags.of(config.engine, config.discriminator_engine)
        lpips = self.objective.perceptual
        if lpips is not None and config.engine.compile and torch.cuda.is_available():
            lpips.compiled = compile_static(lpips.distance)
        if opened.division:
            opened.division.keep(run.folder)
        self.held_out = HeldOut(
            config.held_out,
            opened.held_out,
            objective=self.objective,
            sp_size=sp_size,
            seed=config.seed,
            workers=config.data.workers,
            baseline=None if opened.held_out is None else fit.baseline(run.folder),
            validation=None if config.score_on == "validation" else config.validation,
            psnr_frames=config.psnr_frames,
            test=opened.division.test if opened.division else (),
        )
        self.generator = Engine(
            vae,
            config=config.engine,
            optimizer=config.optimizer,
            accumulation=len(self.micro_batches),
            sp_size=sp_size,
            frozen=vae.backbone.encoder if freeze_encoder else None,
        )
        self.generator.has_clean_average = read_provenance(run.folder).get(CLEAN_AVERAGE) is True
        say_attention(vae.backbone, dtype=self.generator.dtype)
        self.forward = Forward(
            self.generator, vae.backbone, objective=config.objective, seed=config.seed
        )
        self.discriminator = self._build_discriminator()
        self.not_finite = NotFinite()
        self.wait = Wait()
        self.work = Work(count if peak_flops(config.watch.peak_tflops) else None)
        self._squares: dict[str, Tensor] = {}
        self._moments: Tensor | None = None
        self._batches: Iterator[list[ClipBatch]] = iter(())

    def _build_discriminator(self) -> DiscriminatorTrainer | None:
        if self.config.discriminator is None:
            return None
        engine = Engine(
            build_discriminator(self.config, resumes=self._resumes),
            config=self.config.discriminator_engine,
            optimizer=self.config.discriminator_optimizer,
            accumulation=len(self.micro_batches),
            sp_size=self.config.sequence_parallel,
            name="discriminator",
        )
        trainer = DiscriminatorTrainer(engine, self.config.objective)
        if self.config.init_run and self.config.objective.weight_lecam and not self._resumes:
            trainer.load_anchors(checkpoint_of(self.config.init_run).folder)
        return trainer

    def start(self, step: int, *, rollbacks: int) -> None:
        """Position the data at ``step``."""
        self._batches = self.data.iterate(
            step, self.micro_batches, rollbacks=rollbacks, sp_groups=self.sp_groups
        )

    def step(self, step: int) -> dict[str, Tensor] | None:
        """Train both networks on this process's micro-batches. All processes update, or none does.

        Returns:
            This process's share of each loss's mean over the step's clips; None if the step was
            skipped.
        """
        with self.kernels.applied():
            return self._step(step)

    def _step(self, step: int) -> dict[str, Tensor] | None:
        with self.wait.measured():
            batches = next(self._batches)
        # DeepSpeed averages over micro-batches. Weighting each by its share gives the exact mean
        # over clips (or pixels), even if their sizes differ.
        over = self.config.objective.mean_over or "clips"
        shares = [self.data.schedule.share(batch.draw, step, over=over) for batch in batches]
        adapts = self._adapts(step)
        firsts = self._first_pass(batches, shares, step) if adapts else [None] * len(batches)
        sums, taken = StepSums(), False
        for batch, share, first in zip(batches, shares, firsts, strict=True):
            # Each micro-batch's backward pass ends before the next forward pass, so only one graph
            # is in memory at a time.
            micro_batch = first.micro_batch if first and first.micro_batch else self._forward(batch)
            gradients = first.gradients if first else self._pixel_gradients(micro_batch, step)
            weight = share * len(self.micro_batches) * self.sp_groups
            loss, losses = self.objective.backward_loss(micro_batch, gradients)
            self.generator.backward(weight * loss)
            if self.discriminator is not None and self._discriminator_learns(step):
                seeding.seed_layers(self.config.seed, "discriminator", int(batch.positions[0]))
                losses |= self.discriminator.backward(
                    micro_batch.target, micro_batch.recon, weight=weight
                )
            sums.add(micro_batch, losses, gradients, share=share)
            self.work.add(self._work(micro_batch, step))
            # DeepSpeed counts the micro-batches, and updates the weights after the last one.
            taken = step_all_or_none(self._rates(step), losses=sums.losses.values())
        if taken:
            return self._conclude(sums) | self._source_counts(batches)
        squares = self.generator.parameter_squares()
        if self.discriminator is not None and self._discriminator_learns(step):
            theirs = self.discriminator.engine.parameter_squares().items()
            squares |= {f"discriminator.{name}": square for name, square in theirs}
        terms = {k: v for k, v in sums.losses.items() if not k.startswith(("logit_", "gan_scale"))}
        self.not_finite = NotFinite.among(terms, sums.squares, squares)
        return None

    def _source_counts(self, batches: Sequence[ClipBatch]) -> dict[str, Tensor]:
        """This process's share of the step's clips from each data set, if several are mixed."""
        if not (more := self.config.data.more):
            return {}
        sources = [source for batch in batches if batch.draw.counted for source in batch.sources]
        counts = {
            f"{SOURCE_PREFIX}{i}": torch.full((), sources.count(i), device=distributed.device())
            for i in range(1 + len(more))
        }
        return divide_by_sp_size(counts, sp_size=self.config.sequence_parallel)

    def _forward(self, batch: ClipBatch, *, graph: bool = True) -> MicroBatchOutput:
        with self.work.forward.measured():
            return self.forward(batch, graph=graph)

    def _first_pass(
        self, batches: Sequence[ClipBatch], shares: Sequence[float], step: int
    ) -> list[FirstPass]:
        """Compute all pixel gradients with the adaptive GAN weight, before any backward pass.

        The weight is shared by the whole step, so that it does not depend on how the batch is
        split. It therefore needs the last layer's gradients from all micro-batches on all
        processes. A single micro-batch keeps its graph. Several graphs would not fit in memory, so
        their forward passes are repeated later.
        """
        alone = len(batches) == 1
        firsts = []
        for batch in batches:
            micro_batch = self._forward(batch, graph=alone)
            # Must follow directly: the adaptive weight uses the last layer's most recent input.
            gradients = self._pixel_gradients(micro_batch, step)
            firsts.append(FirstPass(micro_batch if alone else None, gradients))
        parts = zip(shares, firsts, strict=True)
        heads = [s * k.gradients.at_head for s, k in parts if k.gradients.at_head is not None]
        mine = torch.stack(heads).sum(0) / self.config.sequence_parallel
        scale = self.objective.scale(distributed.sum_(mine))
        return [FirstPass(first.micro_batch, first.gradients.scaled(scale)) for first in firsts]

    def _pixel_gradients(self, micro_batch: MicroBatchOutput, step: int) -> PixelGradients:
        """The pixel losses of a micro-batch, and their gradients at the reconstruction."""
        if self.discriminator is None or not self._gan_is_on(step):
            return self.objective.slot_gradients(micro_batch, None)
        with self.discriminator.engine.state.kept():  # only its own pass updates its state
            return self.objective.slot_gradients(micro_batch, self.discriminator.network)

    def _conclude(self, sums: StepSums) -> dict[str, Tensor]:
        """After an update, record statistics, update LeCAM's averages and return the losses."""
        sp_size = self.config.sequence_parallel
        losses = divide_by_sp_size(sums.losses, sp_size=sp_size)
        self._squares = divide_by_sp_size(sums.squares, sp_size=sp_size)
        self._moments = torch.stack(sums.moments).sum(0) / sp_size + (
            0.0 if self._moments is None else self._moments
        )
        if self.discriminator is not None:
            self.discriminator.update_anchors(losses)
        return losses

    def _work(self, micro_batch: MicroBatchOutput, step: int) -> MicroBatchWork:
        twice = self._adapts(step) and len(self.micro_batches) > 1
        batch, _, frames, height, width = micro_batch.x.shape
        return MicroBatchWork(
            (batch, frames, height, width),
            dropped=micro_batch.dropped if isinstance(micro_batch.dropped, int) else 0,
            gan=self._discriminator_learns(step),
            forward_passes=2 if twice else 1,
        )

    def _adapts(self, step: int) -> bool:
        """Whether ``step`` uses the adaptive GAN weight."""
        return self._gan_is_on(step) and self.objective.adaptive

    def _gan_is_on(self, step: int) -> bool:
        return self.discriminator is not None and step >= self.config.objective.gan_start

    def _discriminator_learns(self, step: int) -> bool:
        return self.discriminator is not None and step >= self.config.objective.discriminator_start

    def _rates(self, step: int) -> dict[Engine, float]:
        """Learning rate of each network that learns at ``step``."""
        engines = [self.generator, *([self.discriminator.engine] if self.discriminator else [])]
        return dict(zip(engines, self.config.rates(step), strict=False))

    def rates(self, step: int) -> dict[str, Any]:
        """Learning rate and gradient norms of ``step``, and latent statistics since the last call.

        ``grad_rec``, ``grad_lpips`` and ``grad_gan`` are the norms of the weighted losses'
        gradients at the step's reconstructions. They show which loss dominates, and whether one
        diverges. A collective call.
        """
        squares = distributed.sum_(torch.stack(list(self._squares.values()))).sqrt().tolist()
        values = {"lr": self.config.optimizer.rate(step, self.config.steps), **self.norms(step)}
        values |= {f"grad_{name}": norm for name, norm in zip(self._squares, squares, strict=True)}
        engine = self.generator
        values |= norms_of_parts(engine.parameter_squares(), engine.network, self.parts)
        assert self._moments is not None, "no step has been taken"
        bottleneck = bottleneck_of(self.generator.network)
        health = latent_health(
            distributed.sum_(self._moments),
            channels=self.backbone.latent_channels,
            has_kl=bottleneck is None or bottleneck.has_kl,
        )
        self._moments = None
        return values | health

    def norms(self, step: int) -> dict[str, float]:
        """Gradient norm of each network that was updated at ``step``, the latest step."""
        norms = {"gradient_norm": self.generator.gradient_norm}
        if self.discriminator is not None and self._discriminator_learns(step):
            norms["discriminator_gradient_norm"] = self.discriminator.engine.gradient_norm
        return norms

    def evaluate(self, step: int) -> dict[str, float]:
        """Validate the current weights, and log a sample video."""
        with self.kernels.for_metrics().applied():
            values, sample = self.held_out.measure(
                self.generator, folder=self.run.folder, step=step
            )
        if sample is not None:
            self.run.log_video(step, "samples", sample)
        return values

    def snapshot(self) -> checkpoints.Write:
        """Copy this process's shards of both networks and their optimizer states."""
        engines = {"generator": self.generator.snapshot()}
        small = moments_state(self._moments)
        if self.discriminator is not None:
            engines["discriminator"] = self.discriminator.engine.snapshot()
            small |= self.discriminator.small_state()
        return partial(write_snapshot, engines, small)

    def load(self, folder: Path) -> None:
        """Restore the state that :meth:`snapshot` saved."""
        self.generator.load(folder / "generator")
        self._moments = load_moments(folder)
        if self.discriminator is not None:
            self.discriminator.load(folder)
