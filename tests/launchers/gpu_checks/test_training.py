"""A checkpoint has what was there when it began, whatever the next step does."""

from pathlib import Path

import pytest
import torch

from launchers.gpu_checks.training import pause
from pvvae.engine import Engine, EngineConfig
from pvvae.engine.settings import OptimizerConfig


@pytest.mark.usefixtures("group")
def test_a_step_beside_a_checkpoint_is_not_in_it(tmp_path: Path) -> None:
    config = EngineConfig(precision="fp32")
    network = torch.nn.Linear(8, 8)
    engine = Engine(network, config=config, optimizer=OptimizerConfig(), accumulation=1)

    def step() -> None:
        engine.backward(engine(torch.ones(2, 8)).square().mean())
        engine.step(lr=1e-2)

    *_, share, changed = pause(engine, step, tmp_path)
    assert 0.0 < share.value < 1.0
    assert changed.value == 0
    before = engine.weights()
    step()
    assert not torch.equal(engine.weights()["weight"], before["weight"])
