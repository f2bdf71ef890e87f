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
    assert resolved(command, "quick_sweeps=true") == RECORDED[command]
