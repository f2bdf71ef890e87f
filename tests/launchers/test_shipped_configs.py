"""The project's configs are found by their names from anywhere."""

import re
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from launchers import cli
from launchers.commands.training.configs import runnable_configs
from launchers.jobs.command import StageCommand
from launchers.pipelines import pipeline
from launchers.shipped_configs import config_named, short_name, successor
from pvvae.config.codec import SHIPPED_CONFIGS

BOX = "configs/own/box.yaml"


def test_a_shipped_config_is_found_away_from_the_project(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert config_named(BOX) == SHIPPED_CONFIGS / "own/box.yaml"
    assert short_name(SHIPPED_CONFIGS / "own/box.yaml") == BOX
    assert cli.main(["train", BOX, "--dry"]) == 0
    assert "run: runs/own/box" in capsys.readouterr().out


def test_a_file_that_is_here_goes_before_the_project_s(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "configs/own").mkdir(parents=True)
    (tmp_path / BOX).write_text("stage: predictive\n")
    assert config_named(BOX) == Path(BOX)
    assert short_name(SHIPPED_CONFIGS / "own/box.yaml") == str(SHIPPED_CONFIGS / "own/box.yaml")


def test_a_name_that_nothing_has_is_left_as_it_was_typed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert config_named("configs/own/boxes.yaml") == Path("configs/own/boxes.yaml")
    assert cli.main(["train", "configs/own/boxes.yaml"]) == 2
    assert capsys.readouterr().err.startswith("pvvae: configs/own/boxes.yaml: ")


def test_every_successor_is_a_current_config() -> None:
    marked = [
        path for path in SHIPPED_CONFIGS.rglob("*.yaml") if "superseded" in path.read_text().lower()
    ]
    assert {
        *(SHIPPED_CONFIGS / "quickstart").rglob("*.yaml"),
        SHIPPED_CONFIGS / "own/cpu.yaml",
    } <= set(marked)
    current = {path for path in runnable_configs() if successor(path) is None}
    assert {SHIPPED_CONFIGS.parent / successor(path) for path in marked} <= current


@pytest.mark.parametrize(
    ("words", "named"),
    [
        (["train", "configs/own/cpu.yaml"], "configs/lapped/cpu/vit.yaml"),
        (["pipeline", "configs/quickstart.yaml"], "configs/lapped/quickstart/pipeline.yaml"),
        (["train", "configs/lapped/cpu/cnn.yaml"], None),
        (["train", "copy.yaml"], None),
    ],
)
def test_a_superseded_config_names_its_successor_and_still_starts(
    words, named, tmp_path, monkeypatch, capsys
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("copy.yaml").write_text((SHIPPED_CONFIGS / "own/cpu.yaml").read_text())
    monkeypatch.setattr(StageCommand, "run", lambda command: 7)
    monkeypatch.setattr(pipeline, "run_pipeline", lambda read, before: 7)
    assert cli.main(words) == 7
    assert re.findall(r"superseded by (\S+)", capsys.readouterr().err) == ([named] if named else [])


def test_the_list_of_shipped_configs_is_complete():
    lines = (SHIPPED_CONFIGS / "shipped.txt").read_text().splitlines()
    listed = {line for line in lines if not line.startswith("#")}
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
