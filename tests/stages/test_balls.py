"""The README's pipeline on the bouncing balls, with few steps: its scores, page and export."""

from contextlib import chdir

import numpy as np
import pytest

from launchers import cli
from launchers.pipelines.pipeline import read_pipeline, run_pipeline
from pvvae.config.reading import read_object
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.diffusers import PVPipeline
from pvvae.metrics.score_catalog import BALL_SCORES
from pvvae.run.folder import read_metrics
from stages import program
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.short import run_here

WORDS = (
    *("videos=toy:balls", "size=mini", "prepare.clips=16", "prepare.held_out=4", "steps=2"),
    *("num=4", "early.num=4", "early.motion=true", "held_out.clips=2", "artefact_clips=0"),
    *("sampler.steps=2", "early.sampler.steps=2", "latte.batch=4", "optimizer.warmup=0"),
    "early.tracks=true",
)


@pytest.fixture(scope="module")
def runs(tmp_path_factory, group):
    folder = tmp_path_factory.mktemp("balls")
    with chdir(folder), small_i3d():
        assert (
            run_pipeline(read_pipeline(SHIPPED_CONFIGS / "vit/pipeline.yaml", WORDS), give=run_here)
            == 0
        )
        yield folder / "runs/vit_mini_balls"


def metrics_of(run):
    return {
        name: one["value"] for name, one in read_object(run / "results.json")["metrics"].items()
    }


def test_every_validation_and_the_evaluation_score_samples_beside_real_clips(runs):
    lines = read_metrics(runs / "latte", "held_out")
    evaluated = metrics_of(runs / "evaluate_generation")
    assert [line["step"] for line in lines] == [0, 2]
    assert "fvd" not in lines[0] and lines[0]["motion_distance"] > 0
    assert lines[0]["track_distance"] > 1 and lines[0]["track_distance_floor"] > 1
    for found in (*lines, evaluated):
        assert {kind + n for kind in ("", "reconstruction_") for n in BALL_SCORES} <= found.keys()
        assert found["real_path_error"] < 0.25 < 8 <= found["path_error"]
        assert (found["real_good_clips"], found["good_clips"]) == (1, 0)
    assert evaluated["frozen_path_error"] > 2 and evaluated["untrained_good_clips"] == 0


def test_predictions_get_the_error_of_their_position(runs):
    evaluated = metrics_of(runs / "evaluate_reconstruction")
    for found in (*read_metrics(runs / "predictive", "held_out"), evaluated):
        assert found["position_error"] >= 8 and found["frozen_position_error"] > 2
    assert evaluated["untrained_position_error"] >= 8


def test_the_report_plots_the_scores_over_steps_and_hours_and_draws_the_paths(runs):
    page = (runs / "report/index.html").read_text()
    for score in BALL_SCORES.values():
        assert page.count(f"<figcaption>{score.label}") == 2
    assert page.count("A sample with its paths") == 4 and "The scenes are synthetic" in page


def test_the_clean_target_bounds_its_loss_and_its_export_gives_the_same_samples(runs):
    config = program.load(runs / "latte/config.yaml", [])[1]
    assert (config.denoiser.target, config.active_loss.min_time) == ("clean", 0.05)
    assert cli.main(["export", str(runs), "generator"]) == 0
    video = PVPipeline.from_pretrained("generator")(seed=0).frames[0]
    np.testing.assert_allclose(255 * video, np.load(runs / "samples/clips/000000.npy"), atol=1)
