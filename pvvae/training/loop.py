"""The training loop: take a step, log, validate, save.

:func:`run_loop` is the loop, and :class:`Saver` decides when to save a checkpoint. ``recovery.py``
decides when to roll back and when to stop early.
"""

import math
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NoReturn

from arch.ranges import Count, Number, Positive, Steps
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.files import write_json
from pvvae.run import checkpoints
from pvvae.run.processes import Stopped, stop_asked
from pvvae.run.progress import progress
from pvvae.run.run import Run
from pvvae.training.monitoring.alerts import Planned
from pvvae.training.monitoring.monitor import MonitorConfig
from pvvae.training.recovery import BestStep, OnCollapse, Recovery
from pvvae.training.trainer import Trainer
from pvvae.training.training_log import TrainingLog

# --- Saving checkpoints


class Saver:
    """Saves checkpoints at the last step, at a new best, at set steps or times, and on a stop."""

    def __init__(
        self,
        trainer: Trainer,
        run: Run,
        log: TrainingLog,
        best: BestStep,
        *,
        writer: checkpoints.Writer,
        clock: checkpoints.CheckpointClock,
        steps: int,
        every: int,
        kept: Collection[int] = (),
        fallback: Callable[[], int] = lambda: -1,
    ) -> None:
        self._trainer, self._run, self._log, self._best = trainer, run, log, best
        self.writer, self._clock, self._steps, self._every = writer, clock, steps, every
        self._kept, self._fallback = kept, fallback

    def at_start(self, score: float | None) -> None:
        """Save the initial weights if early stopping may come back to them."""
        self._best.require(score)
        if self._best.improves(0, score):
            self._save(0, score)

    def after_step(self, done: int, *, score: float | None, skipped: bool) -> None:
        """Save a checkpoint if one is due after ``done`` steps; a collective call.

        Raises:
            ConfigError: if an earlier checkpoint could not be written.
            Stopped: after a stop request, once a checkpoint has been saved.
        """
        at_line, is_last = done % self._log.every == 0, done == self._steps
        if at_line:
            self.writer.check()
        if skipped and not is_last:
            return  # the weights are unchanged, and resuming here would reset the count of skips
        saves = (
            self._best.improves(done, score)
            or is_last
            or done in self._kept
            or (done % self._every == 0 and not self._clock.too_early())
            or (at_line and self._clock.due())
        )
        if saves:
            self._clock.saved()
            self._save(done, score, *(() if at_line or is_last else (self._log.unlogged(done),)))
        # Check after every step: the next log line may come after the job's grace period.
        if not is_last and stop_asked():
            if not saves:
                # No score, so that the time of a request cannot decide which checkpoint is best.
                self._save(done, None, self._log.unlogged(done))
            self._leave(done)

    def wait(self) -> None:
        """Wait until every process's files are on disk; a collective call."""
        self.writer.wait()
        distributed.barrier()

    def _save(self, done: int, score: float | None, *more: checkpoints.Write) -> None:
        parts = (self._trainer.snapshot(), self._log.monitor.snapshot(), *more)
        self.writer.save(
            done,
            write=lambda folder: [path for write in parts for path in write(folder)],
            facts={"score": score},
            fallback=self._fallback(),
        )
        self._log.monitor.alive(f"the checkpoint of step {done}")

    def _leave(self, done: int) -> NoReturn:
        self.wait()  # the run folder stays locked until every process has written
        self._run.close()
        distributed.barrier()  # the launcher kills the main process as soon as another one exits
        raise Stopped(
            f"{self._run.folder}: stopped and saved at step {done}; repeat the command to continue"
        )


# --- The loop


@dataclass(frozen=True, kw_only=True)
class LoopConfig:
    """Intervals for logging, validation and checkpoints, and when to roll back."""

    log_every: Steps = 50
    """Steps between log lines. Our default gives about a line a minute at the paper's scale."""
    evaluate_every: Steps = 1_000
    """Steps between validations, which must be a multiple of ``log_every``. Our default gives 50
    points on the curve of a 50K-step stage."""
    checkpoint_every: Steps = 1_000
    """Steps between checkpoints, which must be a multiple of ``log_every``. Our default is one to
    five minutes at the paper's scale, which ``min_checkpoint_minutes`` thins out."""
    checkpoint_minutes: Positive | None = None
    """Also save a checkpoint at the first log line after this many minutes; null saves by steps
    only."""
    min_checkpoint_minutes: Positive | None = None
    """Minimum number of minutes between periodic checkpoints, which applies only while
    ``checkpoint_every`` has its default value. If you set that interval but not this key, it is
    kept exactly. null skips none."""
    keep_last: Count = 2
    """Number of recent checkpoints to keep. The one with the best validation score is kept too."""
    keep_older: Number = 0
    """Number of further checkpoints to keep, evenly spread over the run. With them, a collapse that
    is noticed late can be undone."""
    keep_steps: tuple[Steps, ...] = ()
    """Steps whose checkpoints are written and never removed, for runs that ``branch`` from them.
    The start of a cooldown is always among them."""
    max_skips: Count = 10
    """Consecutive steps with non-finite losses or gradients after which the run rolls back to its
    latest checkpoint and continues with different data. Our default: a bad clip or an overflow
    affects one or two steps, while ten in a row point to the weights."""
    max_rollbacks: Number = 3
    """Rollbacks to the same checkpoint before the run fails. Our default: if three different data
    orders fail from the same weights, the data is not the cause."""
    on_collapse: OnCollapse | None = field(default=None, metadata={"omit_default": True})
    """What to do when validations stay far worse than the best: roll_back (and fail if that does
    not help), warn or ignore; null is roll_back, but warn in a run from before 0.7.0. The
    overfitting test ignores collapses by default, because it has a verdict of its own."""
    patience: Count | None = None
    """Stop after this many validations without a better score (PSNR, or the flow loss), and end the
    run at its best step; ``steps`` is then only a limit. Use it with a constant learning rate and
    an EMA. Step 0 can be the best; steps before a GAN that starts later cannot. null trains for all
    ``steps``."""

    def __post_init__(self) -> None:
        periods = {
            "evaluate_every": self.evaluate_every,
            "checkpoint_every": self.checkpoint_every,
        }
        check_ranges(self)
        for name, period in periods.items():
            if period % self.log_every:
                fitting = math.gcd(self.log_every, *periods.values())
                raise ValueError(
                    f"{name} must be a multiple of log_every={self.log_every}, got {period}; "
                    f"change it, or set loop.log_every={fitting}"
                )

    @property
    def least_minutes(self) -> float | None:
        """``min_checkpoint_minutes`` if ``checkpoint_every`` has its default; otherwise None."""
        is_default = self.checkpoint_every == LoopConfig.checkpoint_every
        return self.min_checkpoint_minutes if is_default else None


def run_loop(
    trainer: Trainer,
    run: Run,
    *,
    steps: int,
    config: LoopConfig,
    watch: MonitorConfig,
    ended: Callable[[int, bool], None] = lambda step, at_limit: None,
    warmup: int = 0,
    gan_start: int | None = None,
    cooldown_start: int | None = None,
    planned: Planned = lambda: None,
) -> None:
    """Train up to ``steps``, resuming from the run's latest checkpoint if it has one.

    With ``config.patience``, the main process calls ``ended`` with the best step, and with whether
    ``steps`` ended the run before the patience did. ``warmup`` and ``gan_start`` are for
    :class:`BestStep`. The checkpoint of ``cooldown_start`` is kept.

    Raises:
        ConfigError: if rollbacks do not cure non-finite steps or a collapse, a network has stopped
            learning, or the disk is full.
        Stopped: after a stop request, once a checkpoint has been saved.
    """
    log = TrainingLog(trainer, run, watch, steps=steps, every=config.log_every, planned=planned)
    best = BestStep(
        run,
        patience=config.patience,
        every=config.evaluate_every,
        warmup=warmup,
        gan_start=gan_start if gan_start is not None and gan_start < steps else None,
    )
    if cooldown_start:
        config = replace(config, keep_steps=(*config.keep_steps, cooldown_start))
    recovery = Recovery(
        trainer,
        run,
        log,
        best,
        max_skips=config.max_skips,
        max_rollbacks=config.max_rollbacks,
        on_collapse=config.on_collapse,
        evaluate_every=config.evaluate_every,
        gan_start=gan_start,
        warmup=warmup,
    )
    saver = _saver(trainer, run, log, best, recovery, steps=steps, config=config)
    step = recovery.resume()
    with log.monitor.on(), progress(run.title, steps, start=step) as bar, saver.writer:
        if not recovery.resumed:
            saver.at_start(log.validate(0))
        while step < steps and not best.is_over(step):
            with log.timed(step):
                values = trainer.step(step)
            step += 1
            bar.update()
            score, goes_back = None, recovery.must_roll_back(skipped=values is None)
            if not goes_back:
                log.add(step, values, bar)
                if step % config.evaluate_every == 0 or step == steps:
                    score = log.validate(step)
                    goes_back = recovery.has_collapsed(ends=step == steps or best.is_over(step))
                else:
                    recovery.warn_of_loss()
            if goes_back:
                saver.wait()
                step = recovery.roll_back(step)
                bar.reset()
                bar.update(step)
            else:
                saver.after_step(step, score=score, skipped=values is None)
    distributed.barrier()  # now every process's files are on disk
    if best.step is not None:
        best.end(trainer, trained=step)
        if distributed.is_main():
            ended(best.step, not best.is_over(step))
    run.finish({"steps": steps if best.step is None else best.step})


def _saver(
    trainer: Trainer,
    run: Run,
    log: TrainingLog,
    best: BestStep,
    recovery: Recovery,
    *,
    steps: int,
    config: LoopConfig,
) -> Saver:
    older = min(config.keep_older, steps)
    marks = [steps * number // (older + 1) for number in range(1, older + 1)]
    marks += config.keep_steps
    writer = checkpoints.Writer(
        run.checkpoints, keep_last=config.keep_last, marks=marks, best_since=best.since
    )
    clock = checkpoints.CheckpointClock(config.checkpoint_minutes, least=config.least_minutes)
    return Saver(
        trainer,
        run,
        log,
        best,
        writer=writer,
        clock=clock,
        steps=steps,
        every=config.checkpoint_every,
        kept=config.keep_steps,
        fallback=recovery.fallback_step,
    )


def write_snapshot(
    engines: Mapping[str, checkpoints.Write],
    small: Mapping[str, Any],
    folder: Path,
) -> list[Path]:
    """Write this process's part of a checkpoint, and return the paths of the files.

    Args:
        engines: for each subfolder, the function that writes an engine's state into it.
        small: JSON data by file name. It is equal on all processes, so only the main one writes it.
        folder: the checkpoint's folder.
    """
    written = [path for name, write in engines.items() for path in write(folder / name)]
    for name, data in small.items() if distributed.is_main() else ():
        write_json(folder / name, data)
        written.append(folder / name)
    return written


@dataclass(frozen=True, kw_only=True)
class TuningConfig:
    """The tuning settings of ``tune=true``. The run must be started by ``pvvae`` or slurm.sbatch.

    With them, a run asks its launcher for the fastest options.
    """

    folder: str
    """Folder that caches the fastest options found for each stage, network and GPU type."""
    keep: tuple[str, ...] = ()
    """Dotted config keys that tuning must not change."""
    steps: Count | None = None
    """Total steps of all runs that share the tuned options, used to decide whether tuning saves
    more time than it takes; null counts only this run's steps."""
