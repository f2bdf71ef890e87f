"""The lapped recipe through the stages: fitted start, baseline, exact resume, ZeRO, report."""

import json
from pathlib import Path

import numpy as np
import pytest
import torch

from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from pvvae import config as codec
from pvvae.data.clips import TrainingClips
from pvvae.metrics import fvd
from pvvae.metrics.closing_line import closing_line
from pvvae.report.runs.page import report_page
from stages import program
from tests.pvvae.metrics.small_i3d import Features
from tests.stages.curves import EPSILON, SHARDED, curve, in_words
from tests.stages.cuts import metrics, results
from tests.stages.short import STAGES, run_stage
from tests.stages.worker import Killed, dying_at
from tests.support.processes import ROOT, run_group
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")


def recipe(name="lapped_cnn"):
    return in_words(
        {
            "backbone": codec.read_yaml(CONFIGS / f"tiny/{name}/backbone.yaml")["backbone"],
            "init": None,
            "discriminator": None,
            "data.camera_motion": 0.5,
            "objective.weight_predicted": 0.1,
            "objective.weight_lpips": 0,
            "objective.drop": "slot",
        }
    )


@pytest.fixture(scope="module")
def runs(shards, tmp_path_factory, group):
    folder = tmp_path_factory.mktemp("lapped")
    run_stage("predictive", shards, folder, *recipe())
    return folder


def test_a_cut_run_ends_with_the_same_files_and_a_verdict(runs, shards, tmp_path):
    with pytest.raises(Killed), dying_at(3):
        run_stage("predictive", shards, tmp_path, *recipe())
    run_stage("predictive", shards, tmp_path, *recipe())
    assert metrics(tmp_path / "predictive") == metrics(runs / "predictive")
    assert results(tmp_path / "predictive") == results(runs / "predictive")
    assert " the PCA baseline and " in closing_line(tmp_path / "predictive")


def test_the_baseline_is_a_vae_that_a_stage_can_name(runs, shards, tmp_path):
    words = f"vae={runs}/predictive/baseline"
    run_stage("extract_latents", shards, tmp_path, words)
    statistics = json.loads((tmp_path / "extract_latents/train/stats.json").read_text())
    assert len(statistics["std"]) == 32


def test_an_evaluation_adds_tfvd_and_the_motion_distance(runs, shards, tmp_path, monkeypatch):
    monkeypatch.setattr(fvd, "I3D", Features)
    words = f"vae={runs}/predictive", "predictor=null", "tfvd=true", "judges=[motion]"
    run_stage("evaluate_reconstruction", shards, tmp_path, *words)
    found = json.loads((tmp_path / "evaluate_reconstruction/results.json").read_text())
    for name in ("tfvd", "motion_distance"):
        assert found["metrics"][name]["value"] > 0
        assert name in found["protocol"]


def test_the_report_opens_with_baseline_before_and_after(runs):
    page = report_page(runs)
    places = [page.index(f">{label} <small>") for label in ("PCA", "before", "after")]
    assert places == sorted(places)
    assert " the PCA baseline and " in page


def test_constant_clips_get_a_notice_and_finite_losses(shards, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(TrainingClips, "preview", lambda *_: [torch.zeros(8, 3, 17, 32, 32)])
    run_stage("predictive", shards, tmp_path, *recipe())
    assert "generic smooth patterns fill in" in capsys.readouterr().err
    assert np.isfinite(curve(tmp_path / "predictive", "mse")).tolist() == [True] * 5


@pytest.mark.matrix
def test_two_processes_under_zero_3_equal_one(shards, tmp_path):
    names = ("lapped_cnn", "lapped_vit")
    words = {name: [*recipe(name), *EPSILON, *SHARDED] for name in names}
    jobs = [" ".join([name, "predictive", "engine.zero_stage=3", *words[name]]) for name in names]
    jobs.append(" ".join(["shared", "predictive", "sequence_parallel=2", *words["lapped_vit"]]))
    run_group(["-m", "tests.stages.worker", str(shards), str(tmp_path), *jobs], processes=2)
    for run, name in zip((*names, "shared"), (*names, "lapped_vit"), strict=True):
        alone = tmp_path / f"{name}_alone"
        run_stage("predictive", shards, tmp_path, f"run={alone}", *words[name])
        for key in ("mse", "gradient_norm"):
            assert curve(tmp_path / run, key) == pytest.approx(curve(alone, key), rel=1e-3)


@pytest.mark.matrix
def test_a_short_quickstart_learns_on_held_out_real_video(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("configs").symlink_to(ROOT / "configs")
    prepare, *stages, _ = read_pipeline(CONFIGS / "lapped/quickstart/pipeline.yaml").commands
    assert all(isinstance(stage, StageCommand) for stage in stages)
    assert [program.resolved(stage.load())["stage"] for stage in stages] == [*STAGES] * 2
    assert cli.main(list(prepare.words)) == 0
    start, config = program.load(stages[1].config, ["init=null"])
    start(config)
    before, after = curve(Path(config.run), "psnr", "held_out")
    assert after > before > curve(Path(config.run), "pca_psnr", "held_out")[0]
