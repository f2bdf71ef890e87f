"""The training loop: step, log, evaluate, save, resume."""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn, Protocol

import torch
from torch import Tensor

from arch.ranges import Count, Number, Positive, Steps
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run import checkpoints
from pvvae.run.folder import read_metrics
from pvvae.run.progress_bar import progress, say
from pvvae.run.quarantine import Quarantine
from pvvae.run.run import Run
from pvvae.run.stop_request import Stopped, stop_asked
from pvvae.training.best_step import BestStep
from pvvae.training.monitoring.dead_networks import DeadNetworks, end_if
from pvvae.training.monitoring.flops import Work
from pvvae.training.monitoring.interval import LogInterval, first, summary
from pvvae.training.monitoring.monitor import Monitor, MonitorConfig
from pvvae.training.monitoring.ranks import note_ranks
from pvvae.training.monitoring.throughput import Wait, memory


@dataclass(frozen=True, kw_only=True)
class LoopConfig:
    """Intervals for logging, validation and checkpoints, and limits for non-finite steps."""

    log_every: Steps = 50
    """Steps between log lines. Our default gives about a line a minute at the paper's scale."""
    evaluate_every: Steps = 1_000
    """Steps between validations. Our default gives 50 points on the curve of a 50K-step stage."""
    checkpoint_every: Steps = 1_000
    """Steps between checkpoints. With our default, a crash loses at most about 15 minutes at the
    paper's scale."""
    checkpoint_minutes: Positive | None = None
    """Also save a checkpoint at the first log line after this many minutes; null saves by steps
    only."""
    keep_last: Count = 2
    """Number of recent checkpoints to keep. The one with the best validation score is kept too."""
    max_skips: Count = 10
    """Consecutive steps with non-finite losses or gradients after which the run rolls back to its
    latest checkpoint and continues with different data. Our default: a bad clip or an overflow
    affects one or two steps, while ten in a row point to the weights."""
    max_rollbacks: Number = 3
    """Rollbacks to the same checkpoint before the run fails. Our default: if three different data
    orders fail from the same weights, the data is not the cause."""
    patience: Count | None = None
    """Stop after this many validations without a better score (PSNR, or the flow loss), and end the
    run at its best step; ``steps`` is then only a limit. Use it with a constant learning rate and
    an EMA. null trains for all ``steps``."""

    def __post_init__(self) -> None:
        periods = {
            "evaluate_every": self.evaluate_every,
            "checkpoint_every": self.checkpoint_every,
        }
        check_ranges(self)
        for name, period in periods.items():
            if period % self.log_every:
                raise ValueError(
                    f"{name} must be a multiple of log_every={self.log_every}, got {period}"
                )


class Trainer(Protocol):
    """The interface that the loop needs from a VAE or denoiser trainer."""

    wait: Wait
    """Time spent waiting for data."""
    work: Work
    """Record of the computation done, for FLOP/s."""
    quarantine: Quarantine
    """Clips that could not be used."""

    def start(self, step: int, *, rollbacks: int) -> None:
        """Position the data at ``step``. The data order depends on the number of ``rollbacks``."""

    def step(self, step: int) -> dict[str, Tensor] | None:
        """Take one step, and return this process's share of each logged value.

        The loop sums the shares over processes. If a loss or gradient was not finite, the step
        changes nothing and every process returns None.
        """

    def rates(self, step: int) -> dict[str, Any]:
        """Logged values that are not averaged over steps, such as the learning rate at ``step``."""

    def norms(self, step: int) -> dict[str, float]:
        """Gradient norms of the latest ``step``, equal on all processes. Not a collective call."""

    def evaluate(self, step: int) -> dict[str, float]:
        """Validation metrics after ``step`` steps; ``score`` ranks checkpoints (higher is
        better)."""

    def snapshot(self) -> checkpoints.Write:
        """Copy this process's part of a checkpoint, and return a function that writes the copy."""

    def load(self, folder: Path) -> None:
        """Restore the state from the checkpoint in ``folder``."""


def run_loop(
    trainer: Trainer,
    run: Run,
    *,
    steps: int,
    config: LoopConfig,
    watch: MonitorConfig,
    ended: Callable[[int, bool], None] = lambda step, at_limit: None,
) -> None:
    """Train up to ``steps``, resuming from the run's latest checkpoint if it has one.

    With ``config.patience``, the main process calls ``ended`` with the best step, and with whether
    ``steps`` ended the run before the patience did.

    Raises:
        ConfigError: if rollbacks do not cure non-finite steps, a network has stopped learning, or
            the disk is full.
        Stopped: after a stop request, once a checkpoint has been saved.
    """
    watching = Monitor(watch, folder=run.folder)
    window = watching.window(trainer.wait, trainer.work)
    start, rollbacks = _resume(trainer, run, watching, window)
    trainer.quarantine.restart(share=watch.max_unusable)
    trainer.start(start, rollbacks=rollbacks)
    writer = checkpoints.Writer(run.checkpoints, keep_last=config.keep_last)
    clock = checkpoints.CheckpointClock(config.checkpoint_minutes)
    step, skips, dead = start, 0, DeadNetworks(watch.max_dead)
    best = BestStep(run, patience=config.patience, every=config.evaluate_every)
    best.load(start)
    with watching.on(), progress(run.title, steps, start=start) as bar, writer:
        if start == 0:
            best.require(_evaluate(trainer, run, 0))
        window.begin()
        while step < steps and not (step % config.evaluate_every == 0 and best.is_over(step)):
            watching.before(step)
            values = trainer.step(step)
            watching.alive(f"step {step + 1}")
            step, done = step + 1, step + 1
            bar.update()
            skips = skips + 1 if values is None else 0
            if skips == config.max_skips:
                writer.wait()
                distributed.barrier()
                step, rollbacks = _roll_back(trainer, run, watching, window, done, config=config)
                trainer.quarantine.restart(share=watch.max_unusable)
                trainer.start(step, rollbacks=rollbacks)
                best.load(step)
                window.begin()
                skips, dead = 0, DeadNetworks(watch.max_dead)
                bar.reset()
                bar.update(step)
                continue
            if values is None:
                window.skip()
            else:
                norms = trainer.norms(done - 1)
                window.add(values, norms)
                end_if(dead.step(norms, done=done), run.folder)
            if done % config.log_every == 0 or done == steps:
                writer.check()
                means = window.close(replaced=_replaced(trainer, run, done, watch))
                # A skipped step has no norms, and earlier ones are not available after a resume.
                rates = trainer.rates(done - 1) if skips == 0 else {}
                times = window.times | memory() | note_ranks(run.folder, done, window.own)
                run.log(done, "train", means | rates, times=times)
                say(summary(done, steps, means, times))
                end_if(dead.line(means, steps=config.log_every, done=done), run.folder)
                bar.set_postfix(first(means, 4), refresh=False)
            score = None  # never reuse an earlier score: a resumed run would not have it
            if done % config.evaluate_every == 0 or done == steps:
                score = _evaluate(trainer, run, done)
                watching.alive(f"the evaluation after step {done}")
            # Do not save right after a skipped step: the weights have not changed, and resuming
            # there would reset the count of consecutive skips.
            at_line = done % config.log_every == 0 and skips == 0
            improved = (skips == 0 or done == steps) and best.improves(done, score)
            saves = improved or (done % config.checkpoint_every == 0 and skips == 0)
            if saves := saves or done == steps or (at_line and clock.due()):
                clock.saved()
                writer.save(done, write=_state(trainer, watching), facts={"score": score})
                watching.alive(f"the checkpoint of step {done}")
            # Check after every step: the next log line may come after the job's grace period.
            if skips == 0 and done < steps and stop_asked():
                if not saves:
                    unlogged = window.snapshot(replaced=_replaced(trainer, run, done, watch))
                    state = _state(trainer, watching, unlogged)
                    # No score, so that an old validation cannot make this the best checkpoint.
                    writer.save(done, write=state, facts={"score": None})
                _leave(run, writer, done)
            window.begin()
    distributed.barrier()  # now every process's files are on disk
    if best.step is not None:
        _end_at(best.step, trainer, run, trained=step)
        if distributed.is_main():
            ended(best.step, not best.is_over(step))
    run.finish({"steps": steps if best.step is None else best.step})


def _end_at(step: int, trainer: Trainer, run: Run, *, trained: int) -> None:
    """Make the checkpoint of ``step`` the run's last, so that every reader takes its weights.

    A run that is killed in between resumes there, and comes to the same end.
    """
    if step == trained:
        return
    found = distributed.from_main(lambda: checkpoints.at_step(run.checkpoints, step))
    trainer.load(found.folder)
    trainer.evaluate(step)  # for the report's pictures
    if distributed.is_main():
        checkpoints.remove_after(run.checkpoints, step)
    run.rewind(step)
    run.log(step, "best", {"trained_until": trained}, times={})
    say(f"{run.folder}: no better validation score up to step {trained}; ends at step {step}")


def _replaced(trainer: Trainer, run: Run, done: int, watch: MonitorConfig) -> int:
    """Number of unusable clips that were replaced since the last log line."""
    return trainer.quarantine.settle(run.folder, done, share=watch.max_unusable)


def _evaluate(trainer: Trainer, run: Run, done: int) -> float | None:
    began = time.perf_counter()
    values = trainer.evaluate(done)
    if not values:
        return None
    run.log(done, "held_out", values, times={"seconds": time.perf_counter() - began})
    return values.get("score")


def _roll_back(
    trainer: Trainer,
    run: Run,
    watching: Monitor,
    window: LogInterval,
    done: int,
    *,
    config: LoopConfig,
) -> tuple[int, int]:
    """Load the latest checkpoint, and return its step and the total number of rollbacks.

    The rollback is logged to metrics.jsonl, where a resumed run counts it.

    Raises:
        ConfigError: if there is no checkpoint, or it has been tried ``max_rollbacks`` times.
    """
    # Verifying a checkpoint reads all of it, so only the main process does.
    found = distributed.from_main(lambda: checkpoints.newest(run.checkpoints, warn=say))
    skipped = f"{run.folder}: {config.max_skips} steps in a row up to step {done} were not finite"
    advice = (
        "try a lower optimizer.lr, engine.precision=fp32 or (VAEs) a later objective.gan_start "
        "in another run=..."
    )
    if found is None:
        raise ConfigError(f"{skipped}, before the first checkpoint; {advice}")
    rollbacks, here = _rollbacks(run, found.step)
    if here >= config.max_rollbacks:
        raise ConfigError(
            f"{skipped}, after {here} rollbacks to step {found.step} and other data; {advice}"
        )
    trainer.load(found.folder)
    watching.load(found.folder)
    window.load(found.folder)
    run.rewind(found.step)
    run.log(found.step, "rollback", {"number": rollbacks + 1, "from_step": done}, times={})
    say(f"{skipped}; going on from step {found.step} with other data")
    return found.step, rollbacks + 1


def _rollbacks(run: Run, step: int) -> tuple[int, int]:
    """Count rollbacks to ``step`` or earlier, and to exactly ``step``; a collective call."""
    steps = []
    if distributed.is_main():  # only the main process writes the log
        steps = [line["step"] for line in read_metrics(run.folder, "rollback")]
    counts = (sum(at <= step for at in steps), steps.count(step))
    total, here = distributed.sum_(torch.tensor(counts, device=distributed.device())).tolist()
    return total, here


def _state(trainer: Trainer, watching: Monitor, *more: checkpoints.Write) -> checkpoints.Write:
    """Copy all checkpoint state, and return a function that writes it."""
    parts = (trainer.snapshot(), watching.snapshot(), *more)
    return lambda folder: [path for write in parts for path in write(folder)]


def _leave(run: Run, writer: checkpoints.Writer, done: int) -> NoReturn:
    """Raise ``Stopped`` once the checkpoint is on disk and the trackers have sent their logs."""
    writer.wait()
    distributed.barrier()  # the run folder stays locked until every process has written
    run.close()
    distributed.barrier()  # the launcher kills the main process as soon as another one exits
    raise Stopped(f"{run.folder}: stopped and saved at step {done}; repeat the command to continue")


def _resume(trainer: Trainer, run: Run, watching: Monitor, window: LogInterval) -> tuple[int, int]:
    """Load the latest checkpoint, if any; return its step and the number of rollbacks so far."""
    # Verifying a checkpoint reads all of it, so only the main process does.
    found = distributed.from_main(lambda: checkpoints.newest(run.checkpoints, warn=say))
    if found is None:
        run.rewind(-1)
        distributed.barrier()
        return 0, 0
    trainer.load(found.folder)
    watching.load(found.folder)
    window.load(found.folder)
    run.rewind(found.step)
    distributed.barrier()
    say(f"{run.folder}: going on from step {found.step}")
    return found.step, _rollbacks(run, found.step)[0]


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
