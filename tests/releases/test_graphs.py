"""A pipeline and a study that a release left half finished go on, in another folder."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from launchers import cli
from launchers.studies import local
from launchers.studies.request import read
from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.run.completeness import missing_file
from pvvae.run.folder import is_finished, read_metrics
from pvvae.study.outcomes import read_outcomes
from tests.launchers.pipelines.pipelines import run_stages_here
from tests.launchers.recipe.conftest import write_videos
from tests.launchers.studies.in_process import in_this_process
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.releases.record import unpack
from tests.releases.record_graphs import GRAPHS, PIPELINE, RECORDED, STUDY


@pytest.fixture(params=RECORDED, autouse=True)
def started(request, group, tmp_path, monkeypatch):
    unpack(GRAPHS / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)
    found = run_stages_here(monkeypatch)

    def attempt(task, *others, **options):
        found.append(task.folder)
        return in_this_process(task, *others, **options)

    monkeypatch.setattr(local, "attempt", attempt)
    with small_i3d():
        yield found


def assert_ends_as_recorded(run, name, loss):
    lines = map(json.loads, Path(f"expected/{name}.jsonl").read_text().splitlines())
    expected = [line[loss] for line in lines if line["kind"] == "train"]
    assert [line[loss] for line in read_metrics(run, "train")] == pytest.approx(expected, rel=1e-3)


def test_a_sized_pipeline_repeats_no_run(started, capsys):
    assert cli.main(PIPELINE.split()) == 0
    assert started == ["latte", "samples", "evaluate_reconstruction", "evaluate_generation"]
    assert "going on from step 2" in capsys.readouterr().err
    assert_ends_as_recorded(Path("runs/cnn_least/latte"), "latte", "flow")


def test_a_stage_that_has_not_started_trains_as_it_would_have(started):
    shutil.rmtree(run := Path("runs/cnn_least/latte"))
    assert cli.main([*PIPELINE.split(), "until=latte"]) == 0 and started[0] == "latte"
    assert_ends_as_recorded(run, "latte", "flow")


def test_a_study_keeps_its_sweep_and_its_budget_also_when_its_videos_move_or_grow(started, capsys):
    budgets = Path("runs/swept/budgets.json")
    before = json.loads(budgets.read_text())
    assert cli.main(STUDY.split()) == 0
    (run,) = started
    assert_ends_as_recorded(run, "vae", "mse")
    assert [bool(outcome.values) for outcome in read_outcomes(budgets.parent)] == [True, True]
    assert json.loads(budgets.read_text()) == before | formats.stamp()

    write_videos(Path("videos").rename("moved"), size=(40, 40), count=1)
    capsys.readouterr()
    assert cli.main([*STUDY.split(), "videos=moved", "folder=runs/swept"]) == 0 and started == [run]
    (anew,) = re.findall(r"1 file added .*`pvvae (.*)`", capsys.readouterr().out)
    assert cli.main(shlex.split(anew)) == 0
    assert len(read_outcomes(Path("runs/swept_2"))) == 2


def test_unstamped_lists_of_files_are_read_and_newer_formats_refused():
    run = Path("runs/cnn_least/latents")
    (run / "train/00000.safetensors").unlink()
    assert missing_file(run) == "train/00000.safetensors"
    for path in (run / ".files.json", Path("runs/swept/budgets.json")):
        path.write_text(json.dumps(formats.stamp(2)))
    with pytest.raises(formats.NewerFormatError):
        is_finished(run)
    with pytest.raises(ConfigError, match="newer release"):
        read(Path("swept.yaml"), [], seeds=None, only=None)
