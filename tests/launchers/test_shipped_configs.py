"""The project's configs are found by their names from anywhere."""

import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from launchers import cli
from launchers.shipped_configs import config_named, short_name
from pvvae.config.sources import SHIPPED_CONFIGS
from tools import shipped

OWN = "configs/own/8gb.yaml"


def test_a_shipped_config_is_found_away_from_the_project(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert config_named(OWN) == SHIPPED_CONFIGS / "own/8gb.yaml"
    assert short_name(SHIPPED_CONFIGS / "own/8gb.yaml") == OWN
    assert cli.main(["train", OWN, "--dry"]) == 0
    assert "run: runs/own/8gb" in capsys.readouterr().out


def test_a_file_that_is_here_goes_before_the_project_s(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "configs/own").mkdir(parents=True)
    (tmp_path / OWN).write_text("stage: predictive\n")
    assert config_named(OWN) == Path(OWN)
    assert short_name(SHIPPED_CONFIGS / "own/8gb.yaml") == str(SHIPPED_CONFIGS / "own/8gb.yaml")


def test_a_name_that_nothing_has_is_left_as_it_was_typed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert config_named("configs/own/boxes.yaml") == Path("configs/own/boxes.yaml")
    assert cli.main(["train", "configs/own/boxes.yaml"]) == 2
    assert capsys.readouterr().err.startswith("pvvae: configs/own/boxes.yaml: ")


def test_the_list_of_shipped_configs_is_complete():
    lines = (SHIPPED_CONFIGS / "shipped.txt").read_text().splitlines()
    listed = {line.split()[0] for line in lines if not line.startswith("#")}
    there = {
        path.relative_to(SHIPPED_CONFIGS).as_posix() for path in SHIPPED_CONFIGS.rglob("*.yaml")
    }
    assert listed - there == set(), "remove these from configs/shipped.txt"
    with suppress(FileNotFoundError):  # a file that git does not track is a user's own
        git = subprocess.run(
            ["git", "ls-files"], cwd=SHIPPED_CONFIGS, capture_output=True, text=True
        )
        there &= set(git.stdout.splitlines()) or there
    assert there - listed == set(), "add these to configs/shipped.txt"


def test_the_list_has_the_digests_of_the_shipped_values():
    pairs = zip(shipped.listing().splitlines(), shipped.FILE.read_text().splitlines(), strict=True)
    edited = [now.split()[0] for now, listed in pairs if now != listed]
    assert edited == [], "run `python -m tools.shipped`, or these edits count as a user's"
