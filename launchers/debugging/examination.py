"""The steps that ``pvvae debug`` takes, and the problems that they show."""

import traceback
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any

import torch
from torch import Tensor

from launchers.debugging.leaks import cut_gradient, leak
from launchers.debugging.not_finite import Tracer
from launchers.debugging.subject import Subject, alone, with_stand_ins
from launchers.debugging.table import Outputs, Stopwatch, own_shares, slow_modules, table
from launchers.debugging.watcher import Watcher, module_names
from launchers.jobs.command import Command, StageCommand
from pvvae import distributed
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.engine import start
from pvvae.errors import ConfigError, memory_line, one_line
from pvvae.plan.trials.synthetic_data import Training
from pvvae.run.folder import is_run
from pvvae.run.progress import progress
from pvvae.training.recovery import state_before
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.trainer import VAETrainer
from stages import program

TIMED_PASSES = 3
WARMUP = 10
"""The steps of warm-up before overfitting. Ours: a run's thousand would leave no others."""
GOAL = 0.5
"""The part of its first value to which the loss on one batch should fall. Ours."""
PROGRESS = 0.99
"""A loss has fallen if it is below this part of an earlier one. Ours: more than bf16 rounds."""
LISTED = 8


class _RaisedError(Exception):
    """The user's code has raised an error, which is reported, and which ends the examination."""


def debug(
    command: StageCommand,
    commands: Sequence[Command],
    *,
    folder: Path,
    step: int | None,
    overfit: int,
    depth: int | None,
) -> list[str]:
    """Examine a config with the temporary ``folder``, print the results, and return the problems.

    ``commands`` are those of the stage's pipeline, if it has one.

    Raises:
        ConfigError: for a config that trains nothing, or that a run would refuse.
    """
    stated = command.load() if step else program.load(command.config, command.overrides)[1]
    if not isinstance(stated, VAETrainingConfig | DenoiserTrainingConfig):
        raise ConfigError(f"{command.config}: trains no VAE or denoiser; name a config that does")
    if step is not None and step > stated.steps:
        raise ConfigError(f"--step: this config has {stated.steps} steps, got {step}")
    config = alone(stated, folder, whole_step=step is not None)
    run = Path(stated.run)
    saved, rollbacks = state_before(run, step) if step and is_run(run) else (None, 0)
    if saved is not None and isinstance(config, VAETrainingConfig):
        config = replace(config, init=None)  # it may be gone
    if step is None:
        config, notes = with_stand_ins(config, command, commands, folder)
        for note in notes:
            print(one_line(note))
    start()
    is_decoder = isinstance(stated, VAETrainingConfig) and stated.keeps_latents
    subject = Subject(config, freeze_encoder=is_decoder)
    examination = Examination(subject, depth=depth)
    try:
        if step is None:
            has_gan = len(stated.rates(stated.steps - 1)) > 1
            examination.from_start(overfit=overfit, with_gan=has_gan)
        else:
            subject.rollbacks = rollbacks
            if saved is not None:
                print(f"The weights are those of {saved.folder}.")
                subject.trainer.load(saved.folder)
            examination.repeat(step - 1, since=saved.step if saved else 0)
    except _RaisedError:
        pass
    if examination.slow:  # it may be meant to be, so it is no problem
        print(f"\nCheck why so much time goes to {_listed(examination.slow)}.")
    return examination.problems


def _with_rates(config: Training, *, part: float, gan_start: int | None = None) -> Training:
    """The config at a constant ``part`` of its peak learning rates."""

    def steady(optimizer: Any) -> Any:
        return replace(optimizer, lr=optimizer.lr * part, schedule="constant", warmup=0)

    config = replace(config, optimizer=steady(config.optimizer))
    if isinstance(config, VAETrainingConfig):
        config = replace(config, discriminator_optimizer=steady(config.discriminator_optimizer))
        if gan_start is not None:
            objective = replace(config.objective, gan_start=gan_start, discriminator_warmup=0)
            config = replace(config, objective=objective)
    return config


def _listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - LISTED} more" * (len(names) > LISTED)
    return ", ".join(names[:LISTED]) + more


class Examination:
    """Prints what it measures, and collects a paragraph for each problem."""

    def __init__(self, subject: Subject, *, depth: int | None) -> None:
        self._subject, self._depth = subject, depth
        self.problems: list[str] = []
        self.slow: list[str] = []
        self._is_finite = True
        self._moved: set[str] = set()
        """The parameters that have had a gradient other than 0."""

    def from_start(self, *, overfit: int, with_gan: bool) -> None:
        """Examine the initial weights on clips of each shape, and then overfit one batch."""
        subject, config = self._subject, self._subject.config
        resting = _with_rates(config, part=0.0, gan_start=0 if with_gan else config.steps)
        first, *others = subject.different_steps()
        batches = subject.batches(first)
        self._table(first, batches, resting)
        self._try(others, resting)
        self._name_unused()
        if isinstance(config, VAETrainingConfig):
            self._check_encoder(config)
        if overfit and self._is_finite:
            self._overfit(first, batches, steps=overfit)
        if overfit >= WARMUP and self._is_finite:  # a branch that starts at zero has opened by now
            if self._still():  # some work only on other steps, such as those that withhold frames
                self._try(others * 2, _with_rates(config, part=1.0))
            self._name_still()

    def _try(self, steps: Sequence[int], config: Training) -> None:
        for step in steps:
            if self._is_finite:
                self._step(step, self._subject.batches(step), config)

    def repeat(self, step: int, *, since: int) -> None:
        """Train from step ``since`` as the run did, and examine ``step``; both count from 0."""
        subject = self._subject
        with progress("earlier steps", step, start=since) as bar:
            for earlier in range(since, step):
                subject.step(earlier, subject.batches(earlier), subject.config)
                bar.update()
        self._table(step, subject.batches(step), _with_rates(subject.config, part=0.0))
        self._name_unused()

    def _problem(self, text: str) -> None:
        self.problems.append(text)
        print(f"\nproblem: {text}", flush=True)

    def _watched[T](self, watcher: Watcher, work: Callable[[], T]) -> T:
        """Run ``work``, and report an error in it with its module and line."""
        try:
            return watcher.run(work)
        except Exception as error:
            if isinstance(error, ConfigError | OSError) or memory_line(error):
                raise
            traceback.print_exc()
            place = watcher.place_of(error)
            when = " in its backward pass" * (place is watcher.node)
            said = one_line(f"{type(error).__name__}{when}: {error}", 300)
            self._problem(place.after(f"{place.module or 'The step'} raises {said}"))
            raise _RaisedError from None

    def _table(self, step: int, batches: Sequence[Any], config: Training) -> None:
        subject = self._subject
        work = partial(subject.step, step, batches, config)
        outputs = Outputs(subject.names)
        values = self._watched(outputs, work)
        squares = subject.squares()
        # Running statistics change with every pass that is finite, so others come after this.
        fault = None if values is not None else self._traced(step, batches, config)
        stopwatch = Stopwatch(subject.names)
        for _ in range(2):  # a busy machine can make any module look slow for a few passes
            seconds = stopwatch.measure(work, repeats=TIMED_PASSES)
            if not (slow := slow_modules(seconds, expected=("loss.lpips", "loss.gan"))):
                break
        sizes = {name: parameter.numel() for name, parameter in subject.parameters.items()}
        print(f"\nStep {step + 1}, in {config.engine.precision} on {distributed.device()}:\n")
        print(
            table(
                outputs, seconds, sizes=sizes, squares=squares, depth=self._depth, marked=dict(slow)
            )
        )
        slowest = ", ".join(f"{name} ({share:.0%})" for name, share in own_shares(seconds)[:3])
        print(f"Without their children, the slowest are {slowest}.", flush=True)
        if slow:
            self.slow = [name for name, _ in slow]
            names, share = _listed(self.slow), sum(share for _, share in slow)
            print(f"\nslow: {share:.0%} of the time goes to {names}, far more than to any other.")
        if fault:
            self._problem(fault)

    def _step(
        self, step: int, batches: Sequence[Any], config: Training, *, when: str = ""
    ) -> dict[str, Tensor] | None:
        subject = self._subject
        values = self._watched(
            Watcher(subject.names, with_lines=not when),
            partial(subject.step, step, batches, config),
        )
        if values is None:
            self._problem(self._traced(step, batches, config, when=when))
        else:
            self._moved |= {name for name, square in subject.squares().items() if square}
        return values

    def _traced(
        self, step: int, batches: Sequence[Any], config: Training, *, when: str = ""
    ) -> str:
        """Repeat a step that was skipped, and say where its values stop being finite."""
        subject, self._is_finite = self._subject, False
        summary = f"{when or f'At step {step + 1}'}, {subject.trainer.not_finite}."
        squares = subject.squares()

        def losses() -> Mapping[str, Tensor]:
            is_skipped = subject.step(step, batches, config) is None
            return subject.trainer.not_finite.losses if is_skipped else {}

        origin = Tracer(Watcher(subject.names), held=subject.held(batches)).trace(losses)
        if origin is None:
            largest = max(squares, key=squares.__getitem__)
            return (
                f"{summary} No single value was, when the step was repeated; the largest gradient "
                f"was that of {largest}."
            )
        return f"{summary}\n  {origin}"

    def _name_unused(self) -> None:
        if unused := self._subject.unused():
            self._problem(
                f"{len(unused)} parameters get no gradient, so a run would refuse them: "
                f"{_listed(unused)}. Look for a detach, a no_grad or a module that is not called."
            )

    def _check_encoder(self, config: VAETrainingConfig) -> None:
        """Look for leaks in a copy in float32, where rounding cannot hide them."""
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(0)
            backbone = config.backbone.build()
            for parameter in backbone.parameters():  # so that branches which start at zero count
                parameter.data.add_(0.02 * torch.randn_like(parameter))
        backbone.to(distributed.device())
        longest = max(config.data.buckets, key=lambda bucket: bucket.frames)
        height, width = (
            min(4, side // backbone.stride.space) for side in (longest.height, longest.width)
        )
        groups = min(backbone.latent_frames(longest.frames), 5)
        size: dict[str, Any] = {"groups": groups if groups > 1 else 3, "cells": (height, width)}
        watcher = Watcher(module_names({"encoder": backbone.encoder, "decoder": backbone.decoder}))
        if found := leak(backbone, **size):
            self._problem(found)
        else:
            print("\nNo future frame reaches the latents of earlier ones.")
        for line in self._watched(watcher, lambda: [*cut_gradient(backbone, **size)]):
            self._problem(line)

    def _overfit(self, step: int, batches: Sequence[Any], *, steps: int) -> None:
        """Train on one batch with fixed noise and masks, without a GAN, until the goal is met."""
        subject, trainer = self._subject, self._subject.trainer
        name, constant = "flow loss", None
        if isinstance(trainer, VAETrainer):
            name, constant = "MSE", float(batches[0][0].x.var(dim=(0, 2, 3, 4)).mean())
        key = "flow" if constant is None else "mse"
        losses: list[float] = []
        with progress("overfitting", steps) as bar:
            for done in range(1, steps + 1):
                part, when = min(done / WARMUP, 1.0), f"At step {done} of overfitting"
                config = _with_rates(subject.config, part=part, gan_start=subject.config.steps)
                if (values := self._step(step, batches, config, when=when)) is None:
                    return
                losses.append(float(values[key]))
                bar.update()
                goal = GOAL * min(losses[0], constant or losses[0])
                if losses[-1] <= goal and len(losses) >= WARMUP:
                    break
        is_right, verdict = judged(losses, constant=constant)
        line = (
            f"On one batch, the {name} went from {losses[0]:.3g} to {losses[-1]:.3g} in "
            f"{len(losses)} steps at optimizer.lr={subject.config.optimizer.lr:g}. {verdict}"
        )
        if is_right:
            print(f"\n{line}")
        else:
            self._problem(line)

    def _still(self) -> list[str]:
        """The parameters of modules with only gradients of 0 so far. A single bias may have so."""
        subject = self._subject
        owners = {name.rpartition(".")[0] for name in self._moved}
        trained = [name for name in subject.squares() if not name.startswith("discriminator.")]
        unused = subject.unused()
        return [n for n in trained if n.rpartition(".")[0] not in owners and n not in unused]

    def _name_still(self) -> None:
        if self._is_finite and (still := self._still()):
            self._problem(
                f"{len(still)} parameters had a gradient of exactly 0 at every step: "
                f"{_listed(still)}. Look for a factor of 0, rounding or a saturated activation."
            )


def judged(losses: Sequence[float], *, constant: float | None) -> tuple[bool, str]:
    """Whether the losses of overfitting are as they should be, and a sentence that says why.

    ``constant`` is the loss of the best output that ignores the input, if that is known.
    """
    if losses[-1] <= GOAL * min(losses[0], constant or losses[0]):
        return True, "It fell as it should."
    if len(losses) < 2 * WARMUP:
        return True, f"That is too few steps to judge; give --overfit {2 * WARMUP} or more."
    quarter = len(losses) // 4
    last, before = fmean(losses[-quarter:]), fmean(losses[-2 * quarter : -quarter])
    remedy = "Try another optimizer.lr, and check the sizes of the gradients in the table."
    if min(last, losses[-1]) > PROGRESS * losses[0]:
        return False, f"It did not fall. {remedy}"
    if last < PROGRESS * before:
        return True, "It is falling, but slowly; a larger --overfit shows how far it gets."
    if constant is not None and last > (1 + GOAL) / 2 * constant:
        return False, f"It stalls, and a single colour gives {constant:.3g}. {remedy}"
    return True, "It fell by less than half and then levelled off, as a trained network's may."
