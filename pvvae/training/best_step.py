"""Early stopping: ending a run at the step with its best validation score."""

import math

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.progress_bar import say
from pvvae.run.run import Run
from pvvae.training.trainer import Trainer


class BestStep:
    """Follows the validation scores. Each new best is saved, so a resumed run finds it again."""

    def __init__(
        self,
        run: Run,
        *,
        patience: int | None,
        every: int,
        warmup: int = 0,
        gan_start: int | None = None,
    ) -> None:
        """Stop after ``patience`` validations, ``every`` steps apart, that bring no new best.

        Step 0 is given the whole ``warmup`` to be beaten. A GAN usually lowers the score, so scores
        from before a later ``gan_start`` do not compete.
        """
        self._run, self._wait = run, None if patience is None else patience * every
        self._every, self._warmup, self._has_gan = every, warmup, gan_start is not None
        self.since = gan_start + 1 if patience and gan_start else 0
        """The first step that can be the best."""
        self.step: int | None = None
        """The best step so far; None before the first, and without ``patience``."""
        self._score = -math.inf

    def load(self, step: int) -> None:
        """Continue from the checkpoints up to ``step``; a collective call."""
        if self._wait is None:
            return
        found = distributed.from_main(
            lambda: checkpoints.best(self._run.checkpoints, since=self.since, until=step)
        )
        self.step, self._score = (found.step, found.facts["score"]) if found else (None, -math.inf)

    def require(self, score: float | None) -> None:
        """Refuse ``patience`` in a run whose validation gives no score."""
        if self._wait is not None and score is None:
            raise ConfigError(
                "loop.patience: this run has no held-out clips to stop by; add some, or set "
                "loop.patience=null"
            )

    def improves(self, step: int, score: float | None) -> bool:
        """Note the score after ``step``; whether it is the new best, which must be saved."""
        if self._wait is None or score is None or step < self.since or not score > self._score:
            return False
        self.step, self._score = step, score
        return True

    def is_over(self, step: int) -> bool:
        """Whether ``step`` is a validation at which the patience has run out."""
        if self._wait is None or self.step is None or step % self._every:
            return False
        return step - (self.step or self._warmup) >= self._wait

    def end(self, trainer: Trainer, *, trained: int) -> None:
        """Make the best checkpoint the run's last, so that every reader takes its weights.

        A run that is killed in between resumes there, and comes to the same end.
        """
        run, step = self._run, self.step
        if step is None or step == trained:
            return
        found = distributed.from_main(lambda: checkpoints.at_step(run.checkpoints, step))
        trainer.load(found.folder)
        trainer.evaluate(step)  # for the report's pictures
        if distributed.is_main():
            checkpoints.remove_after(run.checkpoints, step)
        run.rewind(step)
        run.log(step, "best", {"trained_until": trained}, times={})
        line = f"{run.folder}: no better validation score up to step {trained}; ends at step {step}"
        if step == 0:
            line += ", with the weights that it began with"
            line += ", which have not met the GAN" if self._has_gan else ""
        if trained < self._warmup:
            line += f"; the learning rate was still warming up (optimizer.warmup={self._warmup})"
        say(line)
