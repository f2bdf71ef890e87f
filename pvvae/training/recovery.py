"""Going back to the latest checkpoint: at a start, and after steps that were not finite."""

import torch

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.folder import read_metrics
from pvvae.run.progress_bar import say
from pvvae.run.run import Run
from pvvae.training.best_step import BestStep
from pvvae.training.trainer import Trainer
from pvvae.training.training_log import TrainingLog

ADVICE = (
    "try a lower optimizer.lr, engine.precision=fp32 or (VAEs) a later objective.gan_start in "
    "another run=..."
)


class Recovery:
    """Resumes a run, counts its skipped steps, and rolls it back. All calls are collective."""

    def __init__(
        self,
        trainer: Trainer,
        run: Run,
        log: TrainingLog,
        best: BestStep,
        *,
        max_skips: int,
        max_rollbacks: int,
    ) -> None:
        self._trainer, self._run, self._log, self._best = trainer, run, log, best
        self._max_skips, self._max_rollbacks, self._skips = max_skips, max_rollbacks, 0
        self.resumed = False
        """Whether :meth:`resume` found a checkpoint."""

    def resume(self) -> int:
        """Load the latest checkpoint, if there is one; returns the number of steps done."""
        found = self._newest()
        if found is None:
            self._run.rewind(-1)
            distributed.barrier()
            return self._start(0, rollbacks=0)
        self._load(found)
        distributed.barrier()
        say(f"{self._run.folder}: going on from step {found.step}")
        self.resumed = True
        return self._start(found.step, rollbacks=self._rollbacks(found.step)[0])

    def must_roll_back(self, *, skipped: bool) -> bool:
        """Count a step; whether too many in a row have been skipped."""
        self._skips = self._skips + 1 if skipped else 0
        return self._skips == self._max_skips

    def roll_back(self, done: int) -> int:
        """Continue from the latest checkpoint with other data; returns its step.

        The rollback is logged to metrics.jsonl, where a resumed run counts it.

        Raises:
            ConfigError: if there is no checkpoint, or it has been tried ``max_rollbacks`` times.
        """
        run, found = self._run, self._newest()
        skipped = f"{run.folder}: {self._skips} steps in a row up to step {done} were not finite"
        if found is None:
            raise ConfigError(f"{skipped}, before the first checkpoint; {ADVICE}")
        rollbacks, here = self._rollbacks(found.step)
        if here >= self._max_rollbacks:
            raise ConfigError(
                f"{skipped}, after {here} rollbacks to step {found.step} and other data; {ADVICE}"
            )
        self._load(found)
        run.log(found.step, "rollback", {"number": rollbacks + 1, "from_step": done}, times={})
        say(f"{skipped}; going on from step {found.step} with other data")
        return self._start(found.step, rollbacks=rollbacks + 1)

    def _newest(self) -> checkpoints.Checkpoint | None:
        # Verifying a checkpoint reads all of it, so only the main process does.
        return distributed.from_main(lambda: checkpoints.newest(self._run.checkpoints, warn=say))

    def _load(self, checkpoint: checkpoints.Checkpoint) -> None:
        self._trainer.load(checkpoint.folder)
        self._log.load(checkpoint.folder)
        self._run.rewind(checkpoint.step)

    def _start(self, step: int, *, rollbacks: int) -> int:
        self._skips = 0
        self._log.restart()
        self._trainer.start(step, rollbacks=rollbacks)
        self._best.load(step)
        return step

    def _rollbacks(self, step: int) -> tuple[int, int]:
        """Count rollbacks to ``step`` or earlier, and to exactly ``step``."""
        steps = []
        if distributed.is_main():  # only the main process writes the log
            steps = [line["step"] for line in read_metrics(self._run.folder, "rollback")]
        counts = (sum(at <= step for at in steps), steps.count(step))
        total, here = distributed.sum_(torch.tensor(counts, device=distributed.device())).tolist()
        return total, here
