"""The shipped overfitting test passes on the packaged videos, and fails on planted faults."""

import json
import re
import shutil
from contextlib import chdir
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from arch import vit
from launchers import cli
from launchers.jobs.command import StageCommand
from pvvae.data.prepare.easy_clips import PickedClips
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from pvvae.denoiser import generator
from pvvae.errors import ConfigError
from pvvae.metrics.closing_line import closing_line
from pvvae.model import LatentMask, PredictiveVAE
from pvvae.run import progress
from pvvae.run.folder import read_metrics
from pvvae.vae.held_out_scores import motion_line
from pvvae.vae.plugins.masking import FutureConfig
from tests.launchers.recipe.conftest import paper
from tests.stages.flat_project import train

pytestmark = [pytest.mark.matrix, pytest.mark.timeout(1500)]

RUNS = Path("runs/vit_overfit")
FAULTS = {
    "reversed time": lambda clip: clip[::-1],
    "frozen frame": lambda clip: clip[[8] * len(clip)],
    "swapped colours": lambda clip: clip[..., ::-1],
}


def commands():
    return paper("size=overfit", network="vit").commands


def run(command, *words):
    train(str(command.config.with_suffix("")), *command.overrides, *words)


@pytest.fixture(scope="module")
def said():
    return []


@pytest.fixture(scope="module")
def passed(tmp_path_factory, group, said):
    with chdir(folder := tmp_path_factory.mktemp("overfit")), pytest.MonkeyPatch.context() as patch:
        patch.setenv(progress.LOG, "steps.log")  # as in a pipeline, the steps are not printed
        patch.setattr(progress, "say_here", said.append)
        for command in commands():
            if isinstance(command, StageCommand):
                run(command)
            else:
                assert cli.main(command.words) == 0
    return folder


def test_no_stage_warns(passed, said):
    assert [line for line in said if not re.search(r": (using the|decoding with) ", line)] == []


@pytest.fixture
def fails_at(passed, tmp_path, monkeypatch):
    """Works in a copy of the finished pipeline, and judges it again."""
    monkeypatch.chdir(shutil.copytree(passed, tmp_path / "copy"))
    shutil.rmtree(RUNS / "evaluate_overfit")

    def judge(stage, why="", *words):
        line = f"failed: {stage} is the first stage that lost the clips: .*{why}"
        with pytest.raises(ConfigError, match=line):
            run(commands()[-1], *words)
        assert "test failed</h1>" in (RUNS / "evaluate_overfit/index.html").read_text()
        assert not (RUNS / "evaluate_overfit/finished.json").exists()

    return judge


def edit(path, change):
    data = json.loads((RUNS / path).read_text())
    facts = data.get("latents", data)
    facts.update(change(facts))
    (RUNS / path).write_text(json.dumps(data))


def test_it_passes_and_nothing_untrained_would(passed, capsys):
    assert cli.main(["status", str(passed / RUNS)]) == 0
    assert "verdict: the overfitting test passed" in capsys.readouterr().out
    found = json.loads((passed / RUNS / "evaluate_overfit/finished.json").read_text())
    assert "passed: the exported generator gives back all 6 clips" in found["verdict"]
    assert "predicts each from its first 5 frames" in found["verdict"]
    for control in ("frozen", "VAE at step 0", "Latte at step 0"):
        assert found["scores"][control]["motion"] < 0.01
    page = (passed / RUNS / "evaluate_overfit/index.html").read_text()
    assert "memorised on purpose" in page and "Blender Foundation" in page
    heads = ("Source", "Reconstruction", "Prediction", "Sample")
    assert [page.count(f">{head}<") for head in heads] == [6] * 4
    assert "Not all runs are finished" not in (passed / RUNS / "report/index.html").read_text()


def test_no_stage_prints_scores_of_other_clips(passed):
    runs = [path.parent for path in (passed / RUNS).glob("*/finished.json")]
    lines = {run.name: closing_line(run).partition("See ")[0] for run in runs}
    assert lines["predictive"] == "Finished: 200 steps. "
    assert lines["evaluate_generation"] == lines["evaluate_reconstruction"] == "Finished. "
    page = (passed / RUNS / "report/index.html").read_text()
    assert "BELOW" not in page and "loses to" not in page and 'id="artefacts"' not in page
    last = read_metrics(passed / RUNS / "predictive", "held_out")[-1]
    assert motion_line(last, run=passed / RUNS / "predictive", step=200, withheld=8) is None
    assert "explains" in motion_line(last, run=passed / "elsewhere", step=0, withheld=8)


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_in_the_shards_is_found(fault, fails_at):
    picked = PickedClips.read(RUNS / "pick_clips")
    for name, clip in zip(picked.origins, picked.frames, strict=True):
        write_video(f"wrong/{name}/0.mp4", FAULTS[fault](clip).copy(), fps=25)
    shutil.rmtree(RUNS / "pick_clips/train")
    pack("wrong", RUNS / "pick_clips/train", short_side=64, store="video", processes=1)
    fails_at("pick_clips")


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_in_the_samples_is_found(fault, fails_at):
    for path in (RUNS / "samples/clips").iterdir():
        np.save(path, FAULTS[fault](np.load(path)))
    fails_at("generate", "in colour" if "colour" in fault else "in motion")


@pytest.mark.parametrize(("axis", "stage"), [(1, "image_pretrain"), (2, "predictive")])
def test_a_decoder_that_swaps_colours_or_reverses_time_is_found(axis, stage, fails_at, monkeypatch):
    decode = vit.ViT.decode
    monkeypatch.setattr(vit.ViT, "decode", lambda self, z: decode(self, z).flip(axis))
    fails_at(stage)


@pytest.mark.parametrize(
    ("path", "stage"),
    [("latents/train/stats.json", "extract_latents"), ("latte/generator.json", "latte")],
)
@pytest.mark.parametrize(
    "change",
    [
        lambda facts: {"classes": ["clip2", "clip1", *facts["classes"][2:]]},
        lambda facts: {"mean": [0.0] * len(facts["mean"]), "std": [1.0] * len(facts["std"])},
    ],
    ids=["swapped classes", "wrong statistics"],
)
def test_wrong_facts_about_the_latents_are_found(path, stage, change, fails_at):
    edit(path, change)
    fails_at(stage)


def test_an_export_with_another_runs_decoder_is_found(fails_at, monkeypatch):
    scored = replace(generator.scored_generator(RUNS), vae=RUNS / "predictive")
    monkeypatch.setattr(generator, "scored_generator", lambda source: scored)
    fails_at("export", "differ from the report's")


def test_the_decoder_of_another_seed_is_found(fails_at):
    run(commands()[2], "run=other", "init=null", "seed=1", "steps=2")
    fails_at("decoder_finetune", "", "vae=other")


def test_training_that_never_drops_a_group_is_found(fails_at, monkeypatch):
    monkeypatch.setattr(FutureConfig, "draw", lambda self, grid, draws: LatentMask(0))
    run(commands()[2], "run=other", "steps=40")
    fails_at("predictive", "the prediction of", "predictor=other")


def test_withheld_frames_that_leak_are_found(fails_at, monkeypatch):
    forward = PredictiveVAE.forward

    def leaky(self, x, *arguments, **options):
        """Mixes a little of each clip's mean frame into all frames, as a norm over time would."""
        return forward(self, 0.95 * x + 0.05 * x.mean(2, keepdim=True), *arguments, **options)

    monkeypatch.setattr(PredictiveVAE, "forward", leaky)
    fails_at("predictive", "withheld frames leak")


@pytest.mark.usefixtures("fails_at")
def test_without_dropping_it_says_that_prediction_was_not_tested():
    run(commands()[2], "run=other", "steps=2", "objective.max_drop_ratio=0")
    run(commands()[-1], "predictor=other")
    found = json.loads((RUNS / "evaluate_overfit/finished.json").read_text())
    assert "passed" in found["verdict"] and "Prediction was not tested" in found["verdict"]
    page = (RUNS / "evaluate_overfit/index.html").read_text()
    assert "<td>not tested</td>" in page and ">Prediction<" not in page
