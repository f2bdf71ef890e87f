"""When a training run saves a checkpoint, and when it leaves on request."""

from collections.abc import Callable, Collection
from typing import NoReturn

from pvvae import distributed
from pvvae.run import checkpoints
from pvvae.run.run import Run
from pvvae.run.stop_request import Stopped, stop_asked
from pvvae.training.best_step import BestStep
from pvvae.training.trainer import Trainer
from pvvae.training.training_log import TrainingLog


class Saver:
    """Saves at the last step, at a new best, at set steps, by time, and before leaving."""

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
        """Save if there is a reason; a collective call.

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
