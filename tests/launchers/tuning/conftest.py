from pathlib import Path

import pytest

from launchers.tuning.search import Trials
from pvvae.config import read_yaml
from pvvae.config.overrides import write_override
from pvvae.plan.trials.trial import Trial
from tests.support.tiny import CONFIGS

CONFIG = CONFIGS / "tiny/vit/predictive.yaml"
SMALL = [
    *("backbone.encoder_blocks=1", "backbone.decoder_blocks=1", "objective.weight_lpips=0"),
    *("data.slots=2", "data.buckets=[{frames: 5, height: 32, width: 32, batch: 1}]"),
    *("engine.zero_stage=2", "engine.activation_checkpointing=half", "discriminator=null"),
]
PLANTED = [
    write_override("plugins", [str(Path(__file__).with_name("planted.py"))]),
    write_override("backbone", read_yaml(CONFIG)["backbone"] | {"name": "planted"}),
    *SMALL,
]


def trial(seconds, *, loss=1.0, waited=0.0):
    numbers, rounding = {"mse": [loss]}, {"mse": 1e-3}
    return Trial(
        seconds=seconds,
        waited=waited,
        steps=5,
        slowest=1.0,
        peak=0,
        numbers=numbers,
        rounding=rounding,
    )


@pytest.fixture(autouse=True)
def _own_folders(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))


@pytest.fixture
def scripted(monkeypatch):
    """Have trials answered by a function of their options; returns the options that were tried."""

    def script(answer):
        taken = []

        def take(self, sets):
            taken.append(dict(sets))
            found = answer(sets)
            self.log.touch()
            if not isinstance(found, str):
                self.first = self.first or found
            return found

        monkeypatch.setattr(Trials, "take", take)
        return taken

    return script


def without_recomputing_is_fastest(sets):
    return trial(0.5 if sets.get("engine.activation_checkpointing") == "none" else 1.0)
