"""Checkpoints are spaced in time, and some older ones stay."""

from functools import partial

import pytest
import torch

from pvvae.plan.plan import checkpoint_bytes
from pvvae.run import checkpoints
from pvvae.run.folder import checkpoint_folders, step_of_folder
from pvvae.run.quarantine import Quarantine
from pvvae.run.run import Run, RunConfig
from pvvae.training.loop import LoopConfig, run_loop
from pvvae.training.monitoring.monitor import MonitorConfig
from pvvae.training.monitoring.throughput import Wait, Work
from tests.pvvae.plan.stages import stage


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
        ({"keep_steps": (1234, 2000)}, [1000, 1234, 2000, 5000, 8000], [1234, 2000, 8000]),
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


MILLISECONDS = {
    "cnn": {"image_pretrain": 81, "predictive": 307, "decoder_finetune": 268, "latte": 63},
    "vit": {"image_pretrain": 112, "predictive": 204, "decoder_finetune": 181, "latte": 63},
}
"""A step on 16 H800 at the limits of their arithmetic, memory and network."""


@pytest.mark.parametrize("network", MILLISECONDS)
def test_the_paper_s_pipeline_writes_under_a_terabyte_of_checkpoints(network):
    total = 0
    for name, milliseconds in MILLISECONDS[network].items():
        planned = stage(f"{network}/{name}.yaml", freeze_encoder=name == "decoder_finetune")
        loop, now, saves = planned.loop, [0.0], 1  # that of the last step
        assert loop.checkpoint_minutes is None and loop.keep_older >= 3
        clock = checkpoints.CheckpointClock(
            None, least=loop.least_minutes, clock=lambda n=now: n[0]
        )
        for step in range(loop.checkpoint_every, planned.steps, loop.checkpoint_every):
            now[0] = step * 1.4 * milliseconds / 1000  # real steps are slower, and so save more
            if not clock.too_early():
                clock.saved()
                saves += 1
        total += saves * checkpoint_bytes(planned)
    assert 3e11 < total < 1e12
