"""What a release stored of an overfitting test opens: its clips, Muon's state and its jobs."""

import json
from pathlib import Path

import pytest

from launchers import cli
from launchers.slurm.queue import JOBS, read_jobs
from launchers.slurm.submission import revive
from pvvae.data.prepare.easy_clips import PickedClips
from pvvae.plan.measured import read_measurement
from pvvae.report.runs.page import report_page
from tests.launchers.pipelines.pipelines import run_stages_here
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.releases.logs import assert_same_training
from tests.releases.record import unpack
from tests.releases.record_overfit import FOLDER, PIPELINE, RECORDED, RUNS


@pytest.fixture(params=RECORDED, autouse=True)
def stored(request, tmp_path, monkeypatch):
    unpack(FOLDER / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)


def test_the_picked_clips_and_the_tuned_options_open():
    picked = PickedClips.read(RUNS / "pick_clips")
    assert len(picked.origins) == 6 and picked.frames.shape == (6, 17, 32, 32, 3)
    assert read_measurement(Path("choice.json")).best == {"engine.zero_stage": 1}


def test_the_report_says_that_memorising_is_the_aim():
    assert "memorise a few clips on purpose" in report_page(RUNS)
    assert "on purpose" not in report_page(RUNS / "predictive")


def test_the_pipeline_continues_from_muons_checkpoint_to_a_verdict(group, monkeypatch):
    started = run_stages_here(monkeypatch)
    with small_i3d():
        cli.main(PIPELINE.split())
    assert started[0] == "latte" and started[-1] == "evaluate_overfit"
    assert_same_training(RUNS / "latte/metrics.jsonl", Path("expected.jsonl"))
    assert (RUNS / "evaluate_overfit/index.html").is_file()


def test_the_guard_submits_the_unfinished_jobs_again(fake):
    revive(RUNS / JOBS)
    jobs = {Path(record["name"]).name: record for record in read_jobs(RUNS / JOBS)}
    assert jobs["predictive"]["ended"] == "finished"
    assert fake.option(jobs["latte"]["job"], "job-name") == str(RUNS / "latte")
    assert json.loads((RUNS / "slurm/guard.json").read_text())["job"] == str(fake.count)
