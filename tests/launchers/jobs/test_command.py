"""How many processes a stage gets without --processes."""

import pytest
import torch

from launchers.jobs.command import StageCommand
from tests.support.tiny import CONFIGS


@pytest.mark.parametrize(("gpus", "expected"), [(0, 1), (1, 1), (7, 7), (8, 8), (9, 8)])
def test_as_many_gpus_work_as_can_share_a_step(
    gpus: int, expected: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(torch.cuda, "device_count", lambda: gpus)
    bucket = {"frames": 9, "height": 32, "width": 32, "batch": 1}
    sets = {"init": None, "data.slots": 8, "data.buckets": [bucket]}
    command = StageCommand(config=CONFIGS / "tiny/vit/predictive.yaml", sets=sets)
    assert command.processes_for(command.load()) == expected
    told = capsys.readouterr().err
    assert ("8 of 9 GPUs can share a step of this config" in told) == (gpus == 9)
