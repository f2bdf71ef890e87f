"""Videos that Latte continues are scored beside their controls."""

import json

import numpy as np
import pytest
import torch

from launchers import cli
from pvvae.config.layers import typed_changes
from pvvae.data.held_out import held_out_clips
from pvvae.denoiser.sampling import Generation
from pvvae.errors import ConfigError
from pvvae.evaluate.continuation import Continuer, Scorer
from pvvae.run.folder import read_metrics
from pvvae.run.resume import CURRENT_CHANGES
from stages import program
from tests.stages.short import run_stage
from tests.stages.toy_runs import SMALL, cache, vae_run
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group", "measured_fast")


@pytest.fixture(scope="module")
def runs(shards, tmp_path_factory, measured_fast):
    folder = tmp_path_factory.mktemp("continuation")
    cache(shards, folder, vae_run(folder / "decoder_finetune"), "height=32", "width=32")
    early = f"early={{num: 3, batch: 2, known: 2, fvd_side: 32, real: {shards}/train}}"
    words = ["steps=2", "history=1.0", early, "early.sampler.steps=1", "score_on=all"]
    run_stage("latte", shards, folder, *SMALL, *words)
    run_stage("latte", shards, folder, *SMALL, "steps=1", f"run={folder}/plain")
    return folder


@pytest.fixture
def measure(runs, shards, tmp_path):
    def measured(*words, name="run"):
        given = [f"run={tmp_path / name}", f"latte={runs}/latte", f"vae={runs}/decoder_finetune"]
        given += [f"clips={shards}/train", "num=3", "batch=2", "fvd_side=32", "sampler.steps=2"]
        given += [f"real_features={runs}/features", "score_on=all", *words]
        start, config = program.load(CONFIGS / "shared/evaluate_continuation.yaml", given)
        start(config)
        metrics = json.loads((tmp_path / name / "results.json").read_text())["metrics"]
        return {key: found["value"] for key, found in metrics.items()}

    return measured


def test_the_frozen_frame_is_scored_on_the_frames_after_the_given_ones(measure, shards, runs):
    found = measure(f"predictor={runs}/decoder_finetune")
    clips = held_out_clips(shards / "train", frames=17, height=32, width=32, limit=3, seed=0)
    pixels = np.stack([clips[i].frames for i in range(3)]) / 255
    expected = np.square(pixels[:, 5:] - pixels[:, 4:5]).mean()
    assert found["frozen_future_mse"] == pytest.approx(expected, rel=1e-4)
    assert found["moving_error_ratio"] > 0
    assert found["frozen_displacement_explained"] == pytest.approx(0, abs=1e-3)
    assert len({found[f"{kind}fvd"] for kind in ("", "untrained_", "reconstruction_")}) == 3


def test_an_unlearned_number_of_given_groups_is_scored_only_if_the_user_sets_it(
    measure, runs, shards
):
    words = ["steps=1", "history=1.0", "history_groups=[1]", f"run={runs}/one"]
    run_stage("latte", shards, runs, *SMALL, *words)
    with (
        CURRENT_CHANGES.set(typed_changes({"num": 3})),
        pytest.raises(ConfigError, match="never learned to continue 2 groups; set known=1"),
    ):
        measure(f"latte={runs}/one", "judges=[]")
    with CURRENT_CHANGES.set(typed_changes({"known": 2})):
        assert measure(f"latte={runs}/one", "judges=[]")["future_mse"] > 0


def test_clips_that_were_trained_on_are_continued_only_on_request(measure, runs, shards):
    with pytest.raises(ConfigError, match=r"^clips: all clips of .* set score_on=all"):
        measure("score_on=test")
    early = f"early={{num: 3, known: 2, real: {shards}/train}}"
    with pytest.raises(ConfigError, match=r"^early\.real: all clips of "):
        run_stage("latte", shards, runs, *SMALL, "history=1.0", early, f"run={runs}/refused")


def test_the_report_shows_each_continuation(measure, tmp_path):
    measure("judges=[]")
    assert cli.main(["report", str(tmp_path / "run"), "--out", str(tmp_path / "report")]) == 0
    page = (tmp_path / "report/index.html").read_text()
    assert "Not all runs are finished" not in page
    assert "Clip 2, continued and real" in page


def test_a_perfect_denoiser_scores_as_the_reconstruction(measure, monkeypatch):
    clips, truth = Continuer.clips, {}

    def remembering(self, x, block):
        truth["x"] = x
        return clips(self, x, block)

    def perfect(self, block, known, window, *, done):
        return self.scale.normalize(self.backbone.encode(truth["x"]).mean)

    monkeypatch.setattr(Continuer, "clips", remembering)
    monkeypatch.setattr(Generation, "latents", perfect)
    found = measure("judges=[]")
    assert found["future_mse"] == pytest.approx(found["reconstruction_future_mse"], rel=1e-3)
    assert found["fvd"] == pytest.approx(found["reconstruction_fvd"], rel=1e-2)


def test_the_denoiser_sees_nothing_of_the_future(measure, monkeypatch):
    clips, equal = Continuer.clips, []

    def twice(self, x, block):
        other = torch.cat([x[:, :, :5], -x[:, :, 5:]], dim=2)
        made = clips(self, x, block)
        equal.append(torch.equal(made["generated"], clips(self, other, block)["generated"]))
        return made

    monkeypatch.setattr(Continuer, "clips", twice)
    measure("judges=[]")
    assert equal == [True, True]


def test_an_interrupted_evaluation_ends_with_the_same_figures(measure, monkeypatch):
    rows = Scorer.rows

    def failing(self, clips):
        if len(clips["real"]) == 1:
            raise KeyboardInterrupt
        return rows(self, clips)

    with monkeypatch.context() as patch:
        patch.setattr(Scorer, "rows", failing)
        with pytest.raises(KeyboardInterrupt):
            measure()
    assert measure() == measure(name="whole")


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("known=3", "^known: 3 of 5 groups leave 8 frames, and FVD needs 9; "),
        ("known=9", "^known: 9 of 5 groups leave 0 frames"),
        ("num=999", "^clips: .* num asks for 999; set num="),
        ("fvd_side=16", "fvd_side"),
        ("sampler.guidance=2", "sampler.guidance: no class is given"),
        ("latte={runs}/plain", "plain was trained with history: 0"),
    ],
)
def test_what_cannot_be_continued_is_one_line(word, message, measure, runs):
    with pytest.raises(ConfigError, match=message):
        measure(word.format(runs=runs))


def test_training_draws_a_curve_of_continuations(runs):
    lines = read_metrics(runs / "latte", "held_out")
    assert [line["step"] for line in lines] == [0, 2]
    assert lines[0]["fvd"] != lines[1]["fvd"]
    assert lines[0]["motion_explained"] != lines[1]["motion_explained"]
    assert all(line["displacement_explained"] < 0.3 for line in lines)


def test_the_untrained_tube_has_its_fitted_start_and_keeps_the_picture(measure, shards):
    words = ["latte=box:generator", "vae=null", "height=48", "width=48", "judges=[]"]
    found = measure(*words, "num=2", "sampler={temperature: 0.0}")
    assert found["untrained_future_mse"] < 1.2 * found["decoded_frozen_future_mse"]


def test_that_curve_needs_a_latte_that_learns_to_continue(runs, shards, tmp_path):
    early = f"early={{num: 3, known: 2, real: {shards}/train}}"
    with pytest.raises(ConfigError, match=r"early\.known: needs a Latte that learns to continue"):
        run_stage("latte", shards, runs, *SMALL, f"run={tmp_path / 'latte'}", early)
