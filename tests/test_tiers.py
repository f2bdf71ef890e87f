"""The tiers follow from the stored durations."""

import json
from types import SimpleNamespace

from tests.support.processes import ROOT
from tests.support.tiers import DURATIONS, Durations, unit_of

SHORT, LONG = "tests/test_tiers.py", "tests/test_house.py"


def test_every_file_with_a_duration_exists():
    assert [file for file in json.loads(DURATIONS.read_text()) if not (ROOT / file).exists()] == []


def test_files_that_share_a_pipeline_are_in_one_tier(tmp_path):
    files = sorted(f"tests/stages/{path.name}" for path in ROOT.glob("tests/stages/test_*.py"))
    trains, reuses, *_ = (file for file in files if unit_of(file) == "whole")
    (path := tmp_path / "durations.json").write_text(json.dumps({trains: 20, reuses: 1, SHORT: 1}))
    tiers = [Durations(path).tier(file) for file in (trains, reuses, SHORT, "tests/test_new.py")]
    assert tiers == ["slow", "slow", "quick", "quick"]


def test_only_a_run_that_passes_replaces_the_durations_of_its_files(tmp_path):
    stored = {SHORT: 1, LONG: 2, "tests/test_gone.py": 3}
    (path := tmp_path / "durations.json").write_text(json.dumps(stored))
    durations = Durations(path)
    for name in ("one", "two"):
        durations.pytest_runtest_logreport(SimpleNamespace(nodeid=f"{LONG}::{name}", duration=3))
    durations.pytest_sessionfinish(exitstatus=1)
    assert json.loads(path.read_text()) == stored
    durations.pytest_sessionfinish(exitstatus=0)
    assert json.loads(path.read_text()) == {SHORT: 1, LONG: 6}
