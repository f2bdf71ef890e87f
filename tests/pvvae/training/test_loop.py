"""The loop ends the run of a network that has died, and times nothing but steps."""

import time
from pathlib import Path

import pytest
import torch
from torch import Tensor

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run import checkpoints
from pvvae.run.folder import read_metrics
from pvvae.run.processes import STOP_FILE_VARIABLE, Stopped
from pvvae.run.quarantine import Quarantine
from pvvae.run.run import Run, RunConfig
from pvvae.training.loop import LoopConfig, run_loop
from pvvae.training.monitoring.monitor import MonitorConfig
from pvvae.training.monitoring.throughput import Wait, Work

LOOP = LoopConfig(log_every=2, evaluate_every=2, checkpoint_every=2)
ADVICE = r"; begin another run=\.\.\. with a lower optimizer\.lr"


class Dying:
    """A trainer whose gradient is 0, or whose discriminator is sure, from a step on."""

    def __init__(self, *, dies: int, norm: float = 0.0, logit: float = 0.0) -> None:
        self.wait, self.work, self.quarantine = Wait(), Work(None), Quarantine(1000)
        self._dies, self._norm, self._logit = dies, norm, logit

    def start(self, step: int, *, rollbacks: int) -> None:
        assert (step, rollbacks) == (0, 0)

    def step(self, step: int) -> dict[str, Tensor] | None:
        logit = torch.tensor(self._logit if step >= self._dies else 0.0)
        return {"mse": torch.tensor(1.0), "logit_real": logit, "logit_fake": -logit}

    def rates(self, step: int) -> dict[str, float]:
        return self.norms(step)

    def norms(self, step: int) -> dict[str, float]:
        return {"gradient_norm": self._norm if step >= self._dies else 1.0}

    def evaluate(self, step: int) -> dict[str, float]:
        return {}

    def snapshot(self) -> checkpoints.Write:
        return lambda folder: []

    def load(self, folder: Path) -> None:
        raise AssertionError("nothing is resumed here")


@pytest.mark.parametrize(
    ("trainer", "line", "last"),
    [
        (
            Dying(dies=3),
            "gradient_norm was exactly 0 in 4 steps in a row up to step 7: this network learns "
            "nothing any more",
            6,
        ),
        (
            Dying(dies=4, norm=1.0, logit=20.0),
            "the discriminator's logits were beyond 16 on either side in 4 steps in a row up to "
            "step 8: what it says has no gradient left",
            8,
        ),
    ],
    ids=["gradient", "logits"],
)
def test_a_dead_network_ends_its_run_with_one_line(
    tmp_path: Path, trainer: Dying, line: str, last: int
) -> None:
    run = Run(RunConfig(run=str(tmp_path / "run")), stage="predictive")
    watch = MonitorConfig(max_dead=4)
    with pytest.raises(ConfigError, match=f"^{run.folder}: {line}{ADVICE}") as ended:
        run_loop(trainer, run, steps=100, config=LOOP, watch=watch)
    assert "\n" not in str(ended.value)
    assert [at["step"] for at in read_metrics(run.folder, "train")][-1] == last
    assert not run.finished
    assert max(path.name for path in run.checkpoints.glob("step_*")) == "step_00000006"


class Clocked(Dying):
    """A trainer by whose own clock a step takes a second, and everything else a minute."""

    now = 0.0

    def step(self, step: int) -> dict[str, Tensor] | None:
        self.now += 1
        return super().step(step)

    def evaluate(self, step: int) -> dict[str, float]:
        self.now += 60
        return {}

    def snapshot(self) -> checkpoints.Write:
        self.now += 60
        return super().snapshot()


def test_evaluations_and_checkpoints_are_in_no_step_s_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    trainer, run = Clocked(dies=100), Run(RunConfig(run=str(tmp_path / "run")), stage="predictive")
    monkeypatch.setattr(time, "perf_counter", lambda: trainer.now)
    run_loop(trainer, run, steps=6, config=LOOP, watch=MonitorConfig())
    lines = read_metrics(run.folder, "train")
    assert [line["times"]["seconds_per_step"] for line in lines] == [1, 1, 1]


def test_no_process_leaves_before_the_trackers_are_closed(tmp_path, monkeypatch):
    run, order = Run(RunConfig(run=str(tmp_path / "run")), stage="predictive"), []
    monkeypatch.setenv(STOP_FILE_VARIABLE, str(tmp_path))
    monkeypatch.setattr(run._tracker, "close", lambda: order.append("close"))
    monkeypatch.setattr(distributed, "barrier", lambda: order.append("barrier"))
    with pytest.raises(Stopped):
        run_loop(Dying(dies=9), run, steps=9, config=LoopConfig(), watch=MonitorConfig())
    assert order[-2:] == ["close", "barrier"]


@pytest.mark.parametrize(("evaluate", "checkpoint", "fitting"), [(200, 2, 2), (30, 45, 5)])
def test_a_refused_interval_names_a_logging_interval_that_fits(evaluate, checkpoint, fitting):
    intervals = {"evaluate_every": evaluate, "checkpoint_every": checkpoint}
    with pytest.raises(ValueError, match=f"set loop.log_every={fitting}$"):
        LoopConfig(log_every=20, **intervals)
    assert LoopConfig(log_every=fitting, **intervals).checkpoint_every == checkpoint
