"""Checkpoints are spaced in time, and some older ones stay."""

from functools import partial

import pytest
import torch

from pvvae.run import checkpoints
from pvvae.run.folder import checkpoint_folders, step_of_folder
from pvvae.run.quarantine import Quarantine
from pvvae.run.run import Run, RunConfig
from pvvae.training.loop import LoopConfig, run_loop
from pvvae.training.monitoring.flops import Work
from pvvae.training.monitoring.monitor import MonitorConfig
from pvvae.training.monitoring.throughput import Wait


class Timed:
    """A trainer whose steps take 60 ms by its own clock."""

    def __init__(self):
        self.wait, self.work, self.quarantine = Wait(), Work(None), Quarantine(1000)
        self.done, self.saved = 0, []

    def start(self, step, *, rollbacks):
        pass

    def step(self, step):
        self.done = step + 1
        return {"mse": torch.tensor(1.0)}

    def norms(self, step):
        return {}

    rates = evaluate = norms

    def snapshot(self):
        self.saved.append(self.done)
        return lambda folder: []


@pytest.mark.parametrize(
    ("keys", "saved", "kept"),
    [
        ({}, [1000, 4000, 7000, 8000], [8000]),
        ({"keep_older": 1}, [1000, 4000, 7000, 8000], [4000, 8000]),
        ({"checkpoint_every": 2000}, [2000, 4000, 6000, 8000], [8000]),
        ({"checkpoint_every": 500, "keep_older": 3}, None, [2000, 4000, 6000, 8000]),
    ],
)
def test_what_is_saved_and_what_stays(tmp_path, monkeypatch, keys, saved, kept):
    trainer = Timed()
    clock = partial(checkpoints.CheckpointClock, clock=lambda: 0.06 * trainer.done)
    monkeypatch.setattr(checkpoints, "CheckpointClock", clock)
    run = Run(RunConfig(run=str(tmp_path)), stage="latte")
    loop = LoopConfig(log_every=500, min_checkpoint_minutes=2.5, keep_last=1, **keys)
    run_loop(trainer, run, steps=8000, config=loop, watch=MonitorConfig(spike_sigma=None))
    assert trainer.saved == (saved or list(range(500, 8001, 500)))
    assert list(map(step_of_folder, checkpoint_folders(run.checkpoints))) == kept
