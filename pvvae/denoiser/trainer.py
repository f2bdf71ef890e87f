"""The training step of the denoiser: rectified flow on normalised latents (section 4.1)."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import cast

import torch
from torch import Tensor, nn

from arch.interface import Text
from arch.layers.devices import to_device
from pvvae import distributed, seeding
from pvvae.data.idle_processes import say_idle
from pvvae.data.latents.batches import LatentBatch, SourceCaptions
from pvvae.data.latents.captions import REMEDY
from pvvae.data.mirroring import names_a_side
from pvvae.data.usage import record_data
from pvvae.data.validation_clips import ValidationSplit
from pvvae.denoiser.config import DenoiserTrainingConfig, build_denoiser, open_latents
from pvvae.denoiser.data_fit import DenoiserFit
from pvvae.denoiser.given_latents import leaking_backbone, with_encoded_prefixes
from pvvae.denoiser.loss import FLOW, DenoiserWithTerms, Noised, denoising_losses, with_terms
from pvvae.denoiser.rectified_flow import draw_times, drop_labels, shift_of, shifted
from pvvae.denoiser.validation import SampleFVD, steps_to_fvd
from pvvae.distributed.collectives import divide_by_sp_size
from pvvae.distributed.micro_batches import (
    items_of_sp_group,
    map_over_sp_groups,
    own_micro_batches,
    sp_group_and_count,
)
from pvvae.engine import Engine, KernelFlags, share_clips, step_all_or_none
from pvvae.errors import ConfigError
from pvvae.metrics.intervals import mean_interval
from pvvae.pretrained.generator_files import latents_of
from pvvae.pretrained.learned_latents import check_same_captions, keep_latents
from pvvae.pretrained.text_encoder import TextEncoder
from pvvae.run import checkpoints
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import newest_step, read_metrics
from pvvae.run.progress import say
from pvvae.run.run import Run
from pvvae.stored.steps import CLEAN_AVERAGE
from pvvae.training.branch import start_branch
from pvvae.training.loop import run_loop, write_snapshot
from pvvae.training.monitoring.alerts import Planned
from pvvae.training.monitoring.interval import say_attention
from pvvae.training.monitoring.throughput import CountFlops, MicroBatchWork, Wait, Work, peak_flops
from pvvae.training.trainer import NotFinite, norms_of_parts
from pvvae.vae import TERM_PREFIX

# --- Captions


def check_captions(captions: SourceCaptions, *, is_new: bool) -> None:
    """Refuse clips without any caption, and in a new run also captions that mirroring falsifies."""
    if is_new and captions.mirrored and any(map(names_a_side, captions.train)):
        raise ConfigError(f"text: captions say left or right, but clips are mirrored; {REMEDY}")
    if not any(captions.train):
        raise ConfigError(
            "text: none of the training clips has a caption; extract the latents again from clips "
            "that have, or set text=null"
        )


def say_captions(captions: SourceCaptions, encoder: TextEncoder) -> None:
    """Count the captions that are missing, cut or unreadable."""
    present = [caption for caption in captions.train if caption]
    lines = [encoder.losses(list(dict.fromkeys(present)), what="different captions examined")]
    if empty := len(captions.train) - len(present):
        lines.append(f"{empty:,} of {len(captions.train):,} clips examined have no caption")
    for line in filter(None, lines):
        say(f"text: {line}")


def shuffled(captions: Sequence[str]) -> list[str | None]:
    """For each clip, another clip's different caption; None if it has none, or all are the same."""
    found: list[str | None] = []
    for index, own in enumerate(captions):
        others = [caption for caption in captions if own and caption not in ("", own)]
        generator = seeding.numpy_generator(0, "shuffled caption", index)
        found.append(others[generator.integers(len(others))] if others else None)
    return found


def text_gain(differences: Sequence[float]) -> dict[str, float]:
    """The mean of each clip's loss with a wrong caption minus that with its own, and its 95%
    interval over clips. It is 0 for a denoiser that ignores text."""
    if not differences:
        return {}
    values = {"text_gain": sum(differences) / len(differences)}
    if (interval := mean_interval(differences, seed=0)) is not None:
        values |= {"text_gain_low": interval[0], "text_gain_high": interval[1]}
    return values


# --- Training

VALIDATION_TIMES = (0.1, 0.3, 0.5, 0.7, 0.9)
"""Times at which the validation loss is measured: evenly spaced, without the two ends."""


def train_denoiser(
    config: DenoiserTrainingConfig,
    *,
    stage: str,
    count: CountFlops,
    planned: Planned = lambda: None,
) -> None:
    """Run the stage to completion. The process group must have been started.

    Args:
        config: the stage's config.
        stage: the stage's name.
        count: returns the FLOPs of a micro-batch.
        planned: returns the seconds that a step should take.

    Raises:
        ConfigError: if the config, latents or run folder cannot be used.
    """
    with Run(config, stage=stage) as run:
        if not run.finished:
            config.check_text()
            start_branch(config, stage=stage)
            config.check_classes()
            trainer = DenoiserTrainer(config, count=count, folder=run.folder)
            trainer.engine.store_settings(run.folder, name="denoiser")
            latents = trainer.latents
            captions = "" if latents.captions is None else latents.captions.digest
            distributed.from_main(lambda: check_same_captions(run.folder, captions))
            record = partial(
                record_data,
                run.folder,
                latents.schedule,
                unique=latents.unique,
                videos=latents.videos,
                tokens=[math.prod(latents.scale.shape[1:])],
            )
            if distributed.is_main():
                record()
                keep_latents(run.folder, latents.scale, captions=captions)
            run_loop(
                trainer,
                run,
                steps=config.steps,
                config=config.loop,
                watch=config.watch,
                ended=record,
                warmup=config.optimizer.warmup,
                cooldown_start=config.optimizer.cooldown_start(config.steps),
                planned=planned,
            )
        if config.early.target is not None and distributed.is_main():
            print(
                steps_to_fvd(read_metrics(run.folder, "held_out"), config.early.target), flush=True
            )


class DenoiserTrainer:
    """Trains a denoiser. A latent's random draws depend only on the seed and its global index."""

    def __init__(self, config: DenoiserTrainingConfig, *, count: CountFlops, folder: Path) -> None:
        """Build the network, engine and data. Validation samples are written to ``folder``."""
        self.config, self.folder = config, folder
        self._loss = config.active_loss
        config.check_settings(distributed.world_size())
        self.latents = open_latents(config, run=folder)
        self.quarantine = self.latents.quarantine
        say_idle(self.latents.schedule, sp_size=config.sequence_parallel)
        self.micro_batches = own_micro_batches(config.slots, sp_size=config.sequence_parallel)
        self.sp_groups = sp_group_and_count(config.sequence_parallel)[1]
        if self.latents.division:
            self.latents.division.keep(folder)
        if config.validation and self.latents.held_out and config.score_on != "validation":
            ids = self.latents.held_out_ids()
            self.latents.split = ValidationSplit.of_subset(config.validation, ids)
        self._text_encoder = None
        if config.text is not None and self.latents.captions is not None:
            check_captions(self.latents.captions, is_new=not newest_step(folder))
            self._text_encoder = TextEncoder.open(config.text, device=distributed.device())
            if distributed.is_main():
                say_captions(self.latents.captions, self._text_encoder)
        fit = DenoiserFit(self.latents, folder)
        if config.channel_weighting:
            self.latents.scale = fit.weighted_scale(config.channel_weighting)
        if config.recoding:
            self.latents.scale = replace(
                latents_of(self.latents.scale), recoding=config.recoding
            ).scale
        resumes = checkpoints.verify_once(folder)
        network = build_denoiser(config, classes=self.latents.scale.classes, resumes=resumes)
        fit.initialise(network, trained=config.init is not None)
        share_clips(network, sp_size=config.sequence_parallel)
        self.denoiser = network
        trained = with_terms(network, self._loss, seed=config.seed)
        self.parts: dict[str, nn.Module] = {"denoiser": network}
        """The networks that the engine trains, by their names in the log."""
        if isinstance(trained, DenoiserWithTerms):
            labels = (TERM_PREFIX + label for label in self._loss.feature_terms)
            self.parts |= zip(labels, trained.terms, strict=True)
        self.engine = Engine(
            trained,
            config=config.engine,
            optimizer=config.optimizer,
            accumulation=len(self.micro_batches),
            sp_size=config.sequence_parallel,
        )
        self.engine.has_clean_average = read_provenance(folder).get(CLEAN_AVERAGE) is True
        say_attention(network, dtype=self.engine.dtype, key="denoiser")
        self.early: SampleFVD | None = None
        if config.early.num:
            self.early = SampleFVD(
                config.early,
                self.latents,
                seed=config.seed,
                sp_size=config.sequence_parallel,
                run=config,
            )
        self._leaking = None
        if config.history:
            self._leaking = leaking_backbone(self.latents, given=config.history_groups)
        self.not_finite = NotFinite()
        self.wait = Wait()
        self.work = Work(count if peak_flops(config.watch.peak_tflops) else None)
        self._batches: Iterator[LatentBatch] = iter(())
        self.kernels = KernelFlags.of(config.engine)
        self._rollbacks = 0
        self._drawn_ahead: dict[int, tuple[Tensor, ...]] = {}

    def start(self, step: int, *, rollbacks: int) -> None:
        """Position the data at ``step``."""
        self._rollbacks = rollbacks
        self._batches = self.latents.iterate(
            step, self.micro_batches, rollbacks=rollbacks, sp_groups=self.sp_groups
        )

    def step(self, step: int) -> dict[str, Tensor] | None:
        """One step over this process's micro-batches."""
        with self.kernels.applied():
            return self._step(step)

    def _step(self, step: int) -> dict[str, Tensor] | None:
        applied = True
        rate = self.config.optimizer.rate(step, self.config.steps)
        total = torch.zeros((), device=distributed.device())
        logged: dict[str, Tensor] = {}
        passes = len(self.micro_batches) * self.sp_groups  # forward passes of all groups
        clips = 0
        for _ in self.micro_batches:
            with self.wait.measured():
                batch = next(self._batches)
                drawn = replace(self.noised(batch), step=step)
            seeding.seed_layers(self.config.seed, "denoiser", int(batch.positions[0]))
            with self.work.forward.measured(), self.engine.state.counting(batch.counted):
                # DeepSpeed averages over micro-batches, so weight each by its size.
                counted = len(drawn.x) * batch.counted
                losses, share = self._losses(drawn), counted * passes / self.config.batch
                loss = self.config.loss.total(losses) * share
            self.engine.backward(loss)
            clips += counted
            self.work.add(MicroBatchWork((len(drawn.x), *self.latents.scale.shape[1:])))
            total += loss.detach() / passes
            for name, value in losses.items():
                logged[name] = logged.get(name, 0.0) + value.detach() * share / passes
            if (
                drawn.x.device.type != "cpu"
                and self.engine.at_boundary
                and step + 1 < self.config.steps
            ):
                self._draw_ahead(step + 1, drawn.x.shape[1:])
            applied = step_all_or_none({self.engine: rate}, losses=[total])
        if not applied:
            self.not_finite = NotFinite.among(logged, {}, self.engine.parameter_squares())
            return None
        values = {**logged, "clips": total.new_full((), clips)}
        return divide_by_sp_size(values, sp_size=self.config.sequence_parallel)

    def _draw_ahead(self, step: int, shape: torch.Size) -> None:
        """Draw the noise of ``step``'s first micro-batch while the GPU runs the backward pass."""
        draw = self.latents.schedule.draw(
            step, self.micro_batches[0], rollbacks=self._rollbacks, sp_groups=self.sp_groups
        )
        self._drawn_ahead = {p: self._draw(p, shape) for p in map(int, draw.positions)}

    def noised(self, batch: LatentBatch) -> Noised:
        """Sample and normalise a micro-batch's latents, and add their noise, times and labels."""
        posterior, device = batch.posterior, batch.posterior.mean.device
        shape = posterior.mean.shape[1:]
        drawn = [
            self._drawn_ahead.get(p) or self._draw(p, shape) for p in map(int, batch.positions)
        ]
        parts = [torch.stack(part) for part in zip(*drawn, strict=True)]
        sampling, noise, time, uniform = (to_device(part, device) for part in parts[:4])
        label = drop_labels(
            to_device(batch.labels, device),
            uniform,
            rate=self.config.label_dropout,
            null_label=self.config.denoiser.num_classes,
        )
        x = self._normalised(posterior.sample(sampling), parts[4], pixels=batch.pixels)
        kept = (parts[3] >= self.config.label_dropout).tolist()
        text = self._text(
            [one if keep else "" for one, keep in zip(batch.captions, kept, strict=False)]
        )
        pixels = None
        if batch.pixels is not None and self._loss.pixel_terms:
            pixels = to_device(batch.pixels, device).to(self.engine.dtype)
        noised = self._noised(x, noise, time, label, to_device(parts[4], device))
        return replace(noised, text=text, pixels=pixels)

    def _text(self, captions: Sequence[str]) -> Text | None:
        encoder = self._text_encoder
        return None if encoder is None else encoder(captions, device=distributed.device())

    def _normalised(self, z: Tensor, known: Tensor, *, pixels: Tensor | None) -> Tensor:
        """Normalise latents (B, c, t, h, w), with no future frames in the ``known`` (B,) groups."""
        if self._leaking is not None:
            z = with_encoded_prefixes(self._leaking, z, known, pixels=pixels)
        return self.latents.scale.normalize(z)

    def _noised(
        self, x: Tensor, noise: Tensor, time: Tensor, label: Tensor, known: Tensor
    ) -> Noised:
        classes, history = self.config.denoiser.num_classes, self.config.history
        return Noised(x, noise, time, label if classes else None, known if history else None)

    def _draw(self, position: int, shape: torch.Size) -> tuple[Tensor, ...]:
        """Posterior noise, flow noise, time, label dropout and the number of given groups."""
        generator = seeding.torch_generator(self.config.seed, "flow", position)
        sampling = torch.randn(shape, generator=generator)
        noise = torch.randn(shape, generator=generator)
        time = draw_times(self.config.times, generator, groups=shape[1])
        if self.config.time_shift is not None:
            time = shifted(time, shift_of(shape, base=self.config.time_shift))
        uniform = torch.rand(1, generator=generator)
        return sampling, noise, time[0], uniform[0], self._draw_known(generator)

    def _draw_known(self, generator: torch.Generator) -> Tensor:
        config, groups = self.config, self.latents.scale.shape[1]
        return draw_known(generator, config.history, groups=groups, among=config.history_groups)

    def _losses(self, drawn: Noised, *, terms: bool = True) -> dict[str, Tensor]:
        """The mean flow loss and the unweighted terms of one micro-batch."""
        loss = self._loss if terms else replace(self._loss, terms=None, weight_flow=1.0)
        return denoising_losses(self.engine, drawn, loss, dtype=self.engine.dtype)

    def _velocity(self, x_t: Tensor, time: Tensor, label: Tensor | None, *text: Text) -> Tensor:
        given = label if self.config.denoiser.num_classes else None
        velocity: Tensor = self.engine(x_t.to(self.engine.dtype), time, given, *text)
        return velocity.float()

    def rates(self, step: int) -> dict[str, float]:
        """Learning rate and gradient norms of the latest step; a collective call."""
        values = {"lr": self.config.optimizer.rate(step, self.config.steps), **self.norms(step)}
        if len(self.parts) > 1:
            values |= norms_of_parts(
                self.engine.parameter_squares(), self.engine.network, self.parts
            )
        return values

    def norms(self, step: int) -> dict[str, float]:
        """Gradient norm of ``step``, the latest step."""
        return {"gradient_norm": self.engine.gradient_norm}

    @torch.no_grad()
    def evaluate(self, step: int) -> dict[str, float]:
        """Validate the EMA weights: flow loss at fixed times and noise, and optionally FVD.

        Leading groups are given as often as in training. The loss uses the null label, because
        held-out clips may belong to none of the training classes. With text it uses their
        captions, and ``text_gain`` says how much worse it is with those of other clips.
        """
        values: dict[str, float] = {}
        with (
            self.kernels.for_metrics().applied(),
            self.engine.averaged(),
            self.engine.state.evaluating(),
        ):
            if self.latents.held_out:
                values |= self._validation()
            if self.early is not None:
                values |= self.early.measure(
                    self._velocity,
                    classes=self.config.denoiser.num_classes,
                    folder=self.folder,
                    step=step,
                    encoder=self._text_encoder,
                )
        return values | self._attention_logit() if self.latents.held_out else values

    def _attention_logit(self) -> dict[str, float]:
        """The largest attention logit on the first held-out clip; a collective call.

        It is that of the trained weights, because their average would show a growth too late.
        """
        network, sp_size = self.denoiser, self.config.sequence_parallel
        # ZeRO 3 needs a pass from every process, and each holds only its own clips.
        own = items_of_sp_group(self.latents.held_out, sp_size=sp_size)[0]
        with self.kernels.for_metrics().applied(), self.engine.state.evaluating():
            logit = network.largest_logit(lambda: self._held_out_flow(own, ""))
        if logit is None:
            return {}
        logits = cast(list[float], distributed.gather_objects(float(logit)))
        return {"attention_logit": max(logits[:sp_size])}

    def _validation(self) -> dict[str, float]:
        """Mean loss of the held-out clips, which are split over processes; a collective call."""
        count, captions = self.latents.held_out, self.latents.captions
        own = [""] * count if captions is None else captions.held_out[:count]

        def losses(given: Sequence[str]) -> list[float]:
            return map_over_sp_groups(
                count,
                lambda i: self._held_out_flow(i, given[i]),
                sp_size=self.config.sequence_parallel,
            )

        right, others = losses(own), shuffled(own)
        wrong = losses([other or "" for other in others]) if any(others) else []

        def summary(places: list[int]) -> dict[str, float]:
            gains = [wrong[i] - right[i] for i in places if others[i]]
            return {"flow": sum(right[i] for i in places) / len(places)} | text_gain(gains)

        values = self.latents.split.logged(summary)
        return {"flow": values["flow"], "score": -values["flow"]} | values

    def _held_out_flow(self, index: int, caption: str) -> float:
        """Flow loss of one clip, averaged over the validation times."""
        mean = self.latents.held_out_mean(index)
        generator, device = seeding.torch_generator(0, "validation", index), distributed.device()
        noise = torch.randn(mean.shape, generator=generator)
        known = self._draw_known(generator)[None]
        x = self._normalised(mean[None].to(device), known, pixels=None)
        time = torch.tensor(VALIDATION_TIMES, device=device)
        label = torch.tensor([self.config.denoiser.num_classes])
        x, noise, label, known = (
            part.to(device).expand(len(time), *part.shape[1:])
            for part in (x, noise[None], label, known)
        )
        text = self._text([caption] * len(time))
        drawn = replace(self._noised(x, noise, time, label, known), text=text)
        return float(self._losses(drawn, terms=False)[FLOW])

    def snapshot(self) -> checkpoints.Write:
        """Copy this process's shard of the network and its optimizer state."""
        return partial(write_snapshot, {"denoiser": self.engine.snapshot()}, {})

    def load(self, folder: Path) -> None:
        """Restore the state that :meth:`snapshot` saved."""
        self.engine.load(folder / "denoiser")


def draw_known(
    generator: torch.Generator, history: float, *, groups: int, among: Sequence[int] | None = None
) -> Tensor:
    """Draw the number of given groups, as a scalar tensor.

    With probability ``history`` it is one of ``among`` (by default 1 to ``groups - 1``), else 0.
    """
    wanted, share = torch.rand(2, generator=generator).tolist()
    among = among or range(1, groups)
    return torch.tensor(among[int(share * len(among))] if wanted < history else 0)
