"""Every shipped pipeline and study resolves to the values and hashes that it had in ddddd2fd."""

import json
from pathlib import Path

import pytest

from tests.releases.record_resolved import resolved

RECORDED = json.loads(Path(__file__).with_name("resolved.json").read_text())
ALWAYS = ("pipeline configs/vit/pipeline.yaml", "study configs/studies/prediction.yaml")


@pytest.mark.parametrize(
    "command",
    [
        one if one.startswith(ALWAYS) else pytest.param(one, marks=pytest.mark.matrix)
        for one in RECORDED
    ],
)
def test_it_resolves_as_it_did(command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    begun = ["quick_sweeps=true", "former_defaults=true"]  # which a begun study gets by itself
    begun += ["added=null"] * ("scaling_law" in command or "forecast" in command)
    assert resolved(command, *begun) == RECORDED[command]
