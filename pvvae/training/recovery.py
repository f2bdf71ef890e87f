"""Returning to a checkpoint: to resume, to undo a divergence, or to end at the best step."""

import math
import os
import shlex
import shutil
from pathlib import Path
from typing import Literal, NoReturn

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import ABANDONED, is_in_overfitting_test, read_metrics
from pvvae.run.progress import say
from pvvae.run.run import Run
from pvvae.stored.steps import STOPS_COLLAPSE
from pvvae.training.collapse import DENOISER_KEYS, LOWER_RATE, Verdict
from pvvae.training.trainer import Trainer
from pvvae.training.training_log import TrainingLog

# --- Early stopping


class BestStep:
    """Tracks the best validation score for early stopping. Each new best is saved, for resuming."""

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

        While step 0 is the best, patience counts from the end of ``warmup``. A GAN usually lowers
        the score, so scores from before a positive ``gan_start`` are ignored.
        """
        self._run, self._wait = run, None if patience is None else patience * every
        self._every, self._warmup, self._has_gan = every, warmup, gan_start is not None
        self.since = gan_start + 1 if patience and gan_start else 0
        """The first step that can be the best."""
        self.step: int | None = None
        """The best step so far; None before the first, and without ``patience``."""
        self._score = -math.inf

    def load(self, step: int) -> None:
        """Restore the best step and score from checkpoints up to ``step``; a collective call."""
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
        """Record the score after ``step``; return whether it is a new best, which must be saved."""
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


# --- Resuming and rolling back

OnCollapse = Literal["roll_back", "warn", "ignore"]
ADVICE = (
    f"try {LOWER_RATE}, engine.precision=fp32, (Latte) {DENOISER_KEYS} or (VAEs) a later "
    "objective.gan_start in another run=..."
)
BEFORE_SKIPS = "before_skips"
"""The fact that marks the state which a run has put aside as it failed for non-finite steps."""


def state_before(run: Path, step: int) -> tuple[checkpoints.Checkpoint | None, int]:
    """The newest checkpoint from which a run reaches ``step``, and its rollbacks until then."""
    folder = run / "checkpoints"
    rollbacks = sum(line["step"] < step for line in read_metrics(run, "rollback"))
    for aside in sorted(folder.glob(f"{ABANDONED}*"), key=os.path.getmtime, reverse=True):
        found = checkpoints.newest(aside, warn=say, until=step - 1)
        if found and found.step == step - 1 and found.facts.get(BEFORE_SKIPS):
            return found, rollbacks
    return checkpoints.newest(folder, warn=say, until=step - 1), rollbacks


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
        on_collapse: OnCollapse | None = "ignore",
        evaluate_every: int = 1,
        gan_start: int | None = None,
        warmup: int = 0,
    ) -> None:
        self._trainer, self._run, self._log, self._best = trainer, run, log, best
        self._max_skips, self._max_rollbacks, self._skips = max_skips, max_rollbacks, 0
        self._on_collapse = on_collapse or distributed.from_main(self._default_on_collapse)
        self._evaluate_every, self._gan_start = evaluate_every, gan_start
        self._verdict, self._has_overfitted = Verdict(), False
        self._warmup, self._has_alarmed = warmup, False
        self._doubts: set[str] = set()
        self._first_fault = ""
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
        return self._start(found.step, rollbacks=self._rollbacks(until=found.step))

    def must_roll_back(self, *, skipped: bool) -> bool:
        """Record a step, and return whether too many in a row have been skipped."""
        self._skips = self._skips + 1 if skipped else 0
        if self._skips == 1:
            self._first_fault = str(self._trainer.not_finite)
        return self._skips == self._max_skips

    def warn_of_loss(self) -> None:
        """Say at once if the training loss has jumped between two validations. Not collective."""
        alarm = self._log.collapse.alarm
        is_new = alarm and not self._has_alarmed and self._verdict.since is None
        if is_new and self._on_collapse != "ignore":
            self._has_alarmed = True
            say(f"{self._run.folder}: warning: {alarm}; the next validations will judge the run")

    def has_collapsed(self, *, ends: bool) -> bool:
        """Print any warning about the latest validation; return whether the run must roll back.

        ``ends`` says that the run would otherwise finish now, with no time left to recover.
        """
        if self._on_collapse == "ignore":
            return False
        folder, before = self._run.folder, self._verdict
        self._verdict = now = distributed.from_main(lambda: self._log.collapse.verdict)
        if now.overfits and not self._has_overfitted:
            self._has_overfitted = True
            say(
                f"{folder}: {now.finding}, while the training loss has fallen; the run seems to "
                "overfit, so consider more videos, fewer steps or loop.patience"
            )
        if now.since is None:
            self._has_alarmed = False
            if before.since is not None and not (now.overfits or before.doubt):
                say(f"{folder}: has recovered from the collapse at step {before.since}")
            return False
        if now.doubt:
            if now.doubt not in self._doubts or ends:
                self._doubts.add(now.doubt)
                say(
                    f"{folder}: warning: {now.finding}. The run is not stopped, because "
                    f"{now.doubt}. If you did not expect this, {now.advice}"
                )
            return False
        if self._best.step is not None and self._best.step <= now.healthy_step:
            outlook = "loop.patience will end the run at its best step"
        elif self._on_collapse == "warn":
            outlook = "The run does not roll back without loop.on_collapse=roll_back"
        elif now.lasts or (ends and now.is_clear):
            return True
        elif ends:
            outlook = "This may be a passing dip, so the run finishes; look at its samples"
        else:
            outlook = "If this lasts, the run will roll back or fail"
        if before.since is None or before.doubt or ends:
            say(f"{folder}: warning: {now.headline}: {now.finding}; {now.advice}. {outlook}")
        return False

    def fallback_step(self) -> int:
        """The last healthy step, kept for rollbacks after a collapse, or -1. Not collective."""
        return self._log.collapse.verdict.healthy_step if self._on_collapse == "roll_back" else -1

    def roll_back(self, done: int) -> int:
        """Continue with other data from an earlier checkpoint; returns its step.

        That is the latest one after non-finite steps, and the latest healthy one after a collapse.
        The rollback is logged to metrics.jsonl, where a resumed run counts it.

        Raises:
            ConfigError: if there is no checkpoint, or it has been tried ``max_rollbacks`` times.
        """
        is_skipping = self._skips == self._max_skips
        found, why = self._before_skips(done) if is_skipping else self._before_collapse(done)
        rollbacks = self._rollbacks(until=found.step) + 1
        self._load(found)
        self._run.log(found.step, "rollback", {"number": rollbacks, "from_step": done}, times={})
        say(f"{why}; going on from step {found.step} with other data")
        return self._start(found.step, rollbacks=rollbacks)

    def _before_skips(self, done: int) -> tuple[checkpoints.Checkpoint, str]:
        run, found = self._run, self._newest()
        skipped = f"{run.folder}: {self._skips} steps in a row up to step {done} were not finite"
        if found is None:
            self._fail_at_skips(done, f"{skipped}, before the first checkpoint", saved=0)
        here = self._rollbacks(since=found.step, until=found.step)
        if here >= self._max_rollbacks:
            why = f"{skipped}, after {here} rollbacks to step {found.step} and other data"
            self._fail_at_skips(done, why, saved=found.step)
        return found, f"{skipped} (at the first, {self._first_fault})"

    def _fail_at_skips(self, done: int, why: str, *, saved: int) -> NoReturn:
        """End the run with the command that repeats the first of the skipped steps."""
        taken = done - self._skips
        if taken > saved:  # skipped steps change nothing, so these are the weights that it had
            self._keep_weights(taken, is_before_skips=True)
        config = shlex.quote(str(self._run.folder / "config.yaml"))
        advice = f"; if training has diverged, {ADVICE}" if taken else ""
        raise ConfigError(
            f"{why}. At step {taken + 1}, {self._first_fault}; `pvvae debug {config} --step "
            f"{taken + 1}` repeats that step and names the module{advice}"
        )

    def _before_collapse(self, done: int) -> tuple[checkpoints.Checkpoint, str]:
        run, verdict = self._run, self._verdict
        why = f"{run.folder}: {verdict.headline}: {verdict.finding}"
        aside = self._keep_weights(done)
        if not verdict.can_retry:
            self._fail(done, why)
        found = self._newest(until=verdict.healthy_step)
        if found is None:
            self._fail(done, f"{why}, and there is no healthy checkpoint to return to")
        # Attempts count together until one brings a new best, even if each gets a little further.
        tried = self._rollbacks(since=min(found.step, verdict.best_step), until=found.step)
        if tried >= self._max_rollbacks:
            after = f", after {tried} rollback{'s' * (tried > 1)} with other data" if tried else ""
            folder = shlex.quote(str(run.folder))
            export = f"pvvae export {folder} healthy --format pretrained --step {found.step}"
            self._fail(done, why + after, f", with init=healthy after `{export}`")
        # These go before the log is rewound. A run that is killed in between repeats the collapse.
        distributed.from_main(
            lambda: checkpoints.abandon_after(run.checkpoints, found.step, into=aside)
        )
        return found, why

    def _keep_weights(self, done: int, *, is_before_skips: bool = False) -> Path:
        """Save the present state and log where no run resumes from them, and return that folder."""
        run = self._run
        aside = distributed.from_main(lambda: checkpoints.next_abandoned(run.checkpoints))
        with checkpoints.Writer(aside, keep_last=1) as writer:
            facts = {"score": None} | ({BEFORE_SKIPS: True} if is_before_skips else {})
            writer.save(done, write=self._trainer.snapshot(), facts=facts)
        distributed.barrier()
        if distributed.is_main() and (run.folder / "metrics.jsonl").exists():
            shutil.copy(run.folder / "metrics.jsonl", aside)
        say(f"{run.folder}: the weights of step {done} are kept in {aside}")
        return aside

    def _fail(self, done: int, why: str, start: str = "") -> NoReturn:
        verdict = self._verdict
        facts = {"since": verdict.since, "best_step": verdict.best_step}
        self._run.log(done, "collapse", facts, times={})
        raise ConfigError(
            f"{why}; {verdict.advice} in a new run{start}. To go on anyway, add "
            "loop.on_collapse=warn"
        )

    def _default_on_collapse(self) -> OnCollapse:
        if is_in_overfitting_test(self._run.folder):
            return "ignore"
        return "roll_back" if read_provenance(self._run.folder).get(STOPS_COLLAPSE) else "warn"

    def _newest(self, *, until: float = math.inf) -> checkpoints.Checkpoint | None:
        # Verifying a checkpoint reads all of it, so only the main process does.
        folder = self._run.checkpoints
        return distributed.from_main(lambda: checkpoints.newest(folder, warn=say, until=until))

    def _load(self, checkpoint: checkpoints.Checkpoint) -> None:
        self._trainer.load(checkpoint.folder)
        self._log.load(checkpoint.folder)
        self._run.rewind(checkpoint.step)

    def _start(self, step: int, *, rollbacks: int) -> int:
        self._skips, self._verdict = 0, Verdict()
        self._log.restart()
        distributed.from_main(
            lambda: self._log.replay(
                evaluate_every=self._evaluate_every, gan_start=self._gan_start, warmup=self._warmup
            )
        )
        self._trainer.start(step, rollbacks=rollbacks)
        self._best.load(step)
        return step

    def _rollbacks(self, *, since: int = 0, until: int) -> int:
        """Count the rollbacks to the steps from ``since`` to ``until``."""
        # Only the main process writes the log.
        lines = distributed.from_main(lambda: read_metrics(self._run.folder, "rollback"))
        return sum(since <= line["step"] <= until for line in lines)
