"""What a training run logs: lines of means, validations, and the monitors behind them."""

import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from torch import Tensor
from tqdm import tqdm

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import NEW_DATA_STEP, read_provenance
from pvvae.run.folder import read_config, read_metrics, run_of
from pvvae.run.progress import say, say_step
from pvvae.run.run import Run
from pvvae.training.collapse import CollapseDetector
from pvvae.training.monitoring.alerts import (
    DataWait,
    DeadNetworks,
    Planned,
    SlowSteps,
    UnusedLatents,
    end_if,
)
from pvvae.training.monitoring.interval import main_losses, note_ranks, summary
from pvvae.training.monitoring.monitor import Monitor, MonitorConfig
from pvvae.training.monitoring.throughput import memory
from pvvae.training.trainer import Trainer


class TrainingLog:
    """Collects the values of steps, and writes a line of their means ``every`` steps."""

    def __init__(
        self,
        trainer: Trainer,
        run: Run,
        watch: MonitorConfig,
        *,
        steps: int,
        every: int,
        planned: Planned = lambda: None,
    ) -> None:
        self._trainer, self._run, self._watch = trainer, run, watch
        self._steps, self.every = steps, every
        self.monitor = Monitor(watch, folder=run.folder)
        self._interval = self.monitor.window(trainer.wait, trainer.work)
        self._dead = DeadNetworks(watch.max_dead)
        self._unused = UnusedLatents()
        self._advisers = (DataWait(), SlowSteps(planned)) if distributed.is_main() else ()
        self.collapse = CollapseDetector()
        """The collapse detector. Only the main process's has seen the log from before a resume."""

    def restart(self) -> None:
        """Reset the counts of unusable clips and dead-network steps after a resume or rollback."""
        self._trainer.quarantine.restart(share=self._watch.max_unusable)
        self._dead = DeadNetworks(self._watch.max_dead)

    def replay(self, *, evaluate_every: int, gan_start: int | None, warmup: int = 0) -> None:
        """Rebuild the collapse detector from the run's stored log."""
        start = read_provenance(self._run.folder).get(NEW_DATA_STEP, 0)
        config = read_config(self._run.folder)
        decay = value_at(config, "engine.ema_decay")
        self.collapse = CollapseDetector(
            gan_start=gan_start,
            start=start,
            warmup=warmup,
            pretrained=bool(config.get("init")),
            ema_steps=0.0 if decay is None else 1 / max(1 - decay, 1e-9),
            kl_weight_rose=_kl_weight_rose(config),
            predicts=value_at(config, "objective.max_drop_ratio") != 0,
        )
        self.collapse.replay(read_metrics(self._run.folder), every=evaluate_every)

    @contextmanager
    def timed(self, step: int) -> Iterator[None]:
        """Time a step, and watch it for a hang."""
        self._interval.begin()
        self.monitor.before(step)
        yield
        self.monitor.alive(f"step {step + 1}")

    def add(self, done: int, values: dict[str, Tensor] | None, bar: tqdm[None]) -> None:
        """Add the values of the latest step, None if it was skipped; a collective call.

        Raises:
            ConfigError: if a network has stopped learning, or too many clips are unusable.
        """
        trainer, run, interval = self._trainer, self._run, self._interval
        if values is None:
            interval.skip()
        else:
            norms = trainer.norms(done - 1)
            interval.add(values, norms)
            end_if(self._dead.step(norms, done=done), run.folder)
        if done % self.every and done != self._steps:
            return
        means = interval.close(replaced=self._replaced(done))
        # A skipped step has no norms, and earlier ones are not available after a resume.
        rates = {} if values is None else trainer.rates(done - 1)
        times = interval.times | memory() | note_ranks(run.folder, done, interval.own)
        run.log(done, "train", means | rates, times=times)
        self.collapse.add(done, means | rates)
        say_step(summary(done, self._steps, means, times))
        if unused := self._unused.advice(means | rates, done=done, is_last=done == self._steps):
            say(f"{run.folder}: warning: {unused}")
        for adviser in self._advisers:
            if advice := adviser.advice(times, steps=self.every):
                say(advice)
        end_if(self._dead.line(means, steps=self.every, done=done), run.folder)
        bar.set_postfix(main_losses(means, 4), refresh=False)

    def validate(self, done: int) -> float | None:
        """Validate and log; returns the score, if there is one."""
        began = time.perf_counter()
        values = self._trainer.evaluate(done)
        if values:
            self._run.log(done, "held_out", values, times={"seconds": time.perf_counter() - began})
        self.collapse.judge(done, values)
        self.monitor.alive(f"the evaluation after step {done}")
        return values.get("score")

    def unlogged(self, done: int) -> checkpoints.Write:
        """Copy the sums since the last line, for a checkpoint between two lines."""
        return self._interval.snapshot(replaced=self._replaced(done))

    def load(self, checkpoint: Path) -> None:
        """Restore the spike detector and the steps not yet logged from a checkpoint."""
        self.monitor.load(checkpoint)
        self._interval.load(checkpoint)

    def _replaced(self, done: int) -> int:
        """Number of unusable clips that were replaced since the last line."""
        share = self._watch.max_unusable
        return self._trainer.quarantine.settle(self._run.folder, done, share=share)


def _kl_weight_rose(config: Mapping[str, Any]) -> bool | None:
    """Whether the KL term weighs more than in the run that ``init`` names; None if unknown."""
    if not (value_at(config, "objective.weight_kl") and config.get("init")):
        return False
    try:  # exported and foreign weights do not say how they were trained
        own, earlier = config["objective"], read_config(run_of(Path(config["init"])))["objective"]
        new, old = own["weight_kl"], earlier["weight_kl"]
        return bool(new > old or new * earlier["weight_rec"] > old * own["weight_rec"])
    except ConfigError, OSError, KeyError, TypeError:
        return None
