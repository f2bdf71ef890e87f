"""Early stopping: ending a run at the step with its best validation score."""

import math

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.run import Run


class BestStep:
    """Follows the validation scores. Each new best is saved, so a resumed run finds it again."""

    def __init__(self, run: Run, *, patience: int | None, every: int) -> None:
        """Stop after ``patience`` validations, ``every`` steps apart, that bring no new best."""
        self._run, self._wait = run, None if patience is None else patience * every
        self.step: int | None = None
        """The best step so far; None before the first, and without ``patience``."""
        self._score = -math.inf

    def load(self, step: int) -> None:
        """Continue from the checkpoints up to ``step``; a collective call."""
        if self._wait is None:
            return
        found = distributed.from_main(lambda: checkpoints.best(self._run.checkpoints, until=step))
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
        if self._wait is None or score is None or not score >= self._score:
            return False
        self.step, self._score = step, score
        return True

    def is_over(self, step: int) -> bool:
        """Whether the patience has run out at ``step``."""
        return self._wait is not None and self.step is not None and step - self.step >= self._wait
