"""Annotations that cannot be read stop a pipeline and a study, until they are skipped."""

import re
from pathlib import Path

import pytest

from launchers import cli
from launchers.pipelines import launch
from launchers.pipelines.annotations import check_annotations
from launchers.pipelines.costs import JobCost, Place
from launchers.pipelines.pipeline import read_pipeline
from launchers.pipelines.problems import problems_of
from launchers.studies.request import read
from tests.launchers.recipe.conftest import paper, write_videos
from tests.support.tiny import CONFIGS

BROKEN = '[\n{"path": "64_0.mp4", "label": "a", "split": "test",}\n]'
LINE = r"videos/annotations.json:2: not JSON.*to go on without it, add (\S+)"
SKIP = "prepare.skip_unreadable=true"
STUDY = CONFIGS / "studies" / "optimizers.yaml"


@pytest.fixture(autouse=True)
def _videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launch, "need_sbatch", lambda: None)
    monkeypatch.setattr(launch, "read_site", lambda: None)
    monkeypatch.setattr(launch, "submit", None)
    write_videos(count=4)
    Path("videos/annotations.json").write_text(BROKEN)
    command = "pvvae data prepare videos data/mine --short-side 32 --processes 1 --keep-copies"
    Path("pipeline.yaml").write_text(
        f"folder: runs/p\nresult: data/mine\ncommands:\n  - {command}\n"
    )


@pytest.mark.parametrize("flags", [[], ["--dry-run"], ["--slurm"]])
@pytest.mark.parametrize(
    "command",
    [
        ["pipeline", "pipeline.yaml"],
        ["pipeline", str(CONFIGS / "cnn/pipeline.yaml"), "videos=videos", "size=tiny"],
        ["pipeline", str(CONFIGS / "vit/pipeline.yaml"), "videos=videos", "size=overfit"],
        ["study", str(STUDY), "videos=videos", "size=tiny", "--seeds", "0", "--pilot"],
    ],
    ids=["commands", "recipe", "overfit", "study"],
)
def test_nothing_starts(command, flags, capsys):
    status = cli.main([*command, *flags])
    assert re.search(LINE, capsys.readouterr().err)[1] == SKIP
    assert status or flags == ["--dry-run"]
    assert not Path("data").exists()


def test_the_option_goes_on_and_is_not_needed_once_the_clips_are_prepared(capsys):
    assert cli.main(["pipeline", "pipeline.yaml", SKIP]) == 0
    assert re.search("warning: videos/annotations.json:2: .*skipped", capsys.readouterr().err)
    assert cli.main(["pipeline", "pipeline.yaml"]) == 0
    assert re.search("warning: videos/annotations.json:2: .*already", capsys.readouterr().err)


def test_the_option_changes_only_the_commands_that_pack():
    before, after = (paper("videos=videos", "size=tiny", *more) for more in ([], [SKIP]))
    assert after.commands[0].words == (*before.commands[0].words, "--skip-unreadable")
    assert after.commands[1:] == before.commands[1:]
    assert read_pipeline(Path("pipeline.yaml"), [SKIP]).commands[0].arguments.skip_unreadable


@pytest.mark.parametrize("table", ["annotations.json", "train.csv"])
def test_the_option_lets_the_overfitting_test_go_on_with_the_same_runs(table):
    if table == "train.csv":  # Kinetics' table, without which `data prepare` stops too
        Path("videos/annotations.json").unlink()
        Path("videos/train.csv").write_text('label,youtube_id,time_start,time_end\na,b,c,"')
    before, after = (paper("videos=videos", "size=overfit", *more) for more in ([], [SKIP]))
    assert after.commands == before.commands
    for pipeline, stops in ((before, True), (after, False)):
        jobs = [JobCost(job=pipeline.jobs[0])]
        found = problems_of(pipeline, jobs, Place(device=None), fetch=False)
        (problem,) = (one for one in found if f"videos/{table}" in one.text)
        assert problem.is_certain is stops and (SKIP in problem.text) is stops


def test_the_option_keeps_the_addresses_of_a_study():
    words = ["videos=videos", "size=tiny"]
    before, after = (read(STUDY, words + more, seeds=[0], only=None) for more in ([], [SKIP]))
    assert list(after.expansion.tasks) == list(before.expansion.tasks)
    command = after.command(next(iter(after.expansion.tasks.values())))
    assert check_annotations(command, is_done=False)[0] == ""
    assert SKIP in after.again
