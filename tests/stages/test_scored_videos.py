"""Choices are made on validation videos, and reported scores are of test videos."""

import json
import shutil
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.pipelines.pipeline import read_pipeline
from launchers.studies.request import read
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError
from pvvae.metrics.closing_line import closing_line
from pvvae.run.checkpoints import best
from pvvae.run.folder import read_config, read_metrics
from pvvae.seeding import numpy_generator
from pvvae.study.outcomes import read_outcomes
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.flat_project import SIZE, train

pytestmark = pytest.mark.usefixtures("project")
HELD_OUT = "three/held_out"
EVALUATE = f"stage: evaluate_reconstruction, vae: runs/vae, {SIZE}, num: 9, artefact_clips: 0"
EARLY = "early={num: 3, fvd: false, motion: true, real: %s, sampler: {steps: 1}}"


@pytest.fixture(autouse=True)
def _data(project):
    """A data set with its own split, and a folder of each side alone. Test videos are noisier."""
    for split, count, noise in (("train", 1, 20), ("val", 2, 40), ("test", 3, 200)):
        for i in range(count):
            frames = numpy_generator(i, split).integers(noise, size=(9, 32, 32, 3), dtype="uint8")
            write_video(Path("split", split, f"{i}.mp4"), frames, fps=25)
    options = {"frames": 9, "short_side": 32, "shards": 1}
    pack("split", "three", held_out_fraction=None, **options)
    for split in ("val", "test"):
        pack(f"split/{split}", split, **options)
    Path("evaluate.yaml").write_text(f"{{{EVALUATE}}}")


def last(stage, name, *words):
    train(stage, f"run=runs/{name}", *words)
    return read_metrics(Path("runs", name), "held_out")[-1]


def evaluated(name, *words):
    with small_i3d():
        train("evaluate", f"run=runs/{name}", *words)
    drawn = json.loads(Path("runs", name, "eval_manifest.json").read_text())["clips"]
    return sorted(clip["id"].partition("/")[0] for clip in drawn)


def test_a_vae_chooses_by_the_validation_videos_and_reports_the_test_videos():
    def vae(name, held_out, *words):
        return last("vae", name, f"data.held_out={held_out}", "held_out.clips=4", *words)

    both, val, test = vae("vae", HELD_OUT), vae("val", "val"), vae("test", "test")
    assert both["score"] == pytest.approx(val["psnr"]) and val["psnr"] > test["psnr"] + 1
    for name in ("psnr", "pca_psnr", "latent_rank", "prediction_ratio"):
        assert (both[name], both[f"test_{name}"]) == pytest.approx((val[name], test[name]))
    assert best(Path("runs/vae/checkpoints")).facts["score"] == both["psnr"]
    assert f"held-out PSNR is {test['psnr']:.2f} dB" in closing_line(Path("runs/vae"))
    pilot = vae("pilot", HELD_OUT, "score_on=validation")
    assert pilot["psnr"] == both["psnr"] and not any("test_" in name for name in pilot)


def test_an_evaluation_scores_the_test_videos_and_a_pilot_the_others():
    shutil.copytree(HELD_OUT, "renamed")
    train("vae", "data.held_out=renamed")
    for name, clips in enumerate((HELD_OUT, "renamed")):
        assert evaluated(f"test{name}", f"clips={clips}") == ["test"] * 3
    assert evaluated("box", f"clips={HELD_OUT}", "vae=box:pca") == ["test"] * 3
    assert evaluated("files", "clips=split") == ["test"] * 3 + ["train"]
    assert evaluated("pilot", f"clips={HELD_OUT}", "score_on=validation") == ["val"] * 2
    with pytest.raises(ConfigError, match="test has no validation videos"):
        evaluated("peek", "clips=test", "score_on=validation")


@pytest.mark.parametrize("is_cached", [True, False])
def test_a_denoiser_scores_both_sides_apart(is_cached):
    def latte(name, held_out, *words):
        latents = f"{{vae: 'box:pca', train: data, held_out: {held_out}, {SIZE}}}"
        if is_cached:
            train("latents", f"run={(latents := f'runs/of_{name}')}", f"held_out={held_out}")
        return last("latte", name, f"latents={latents}", "history=0", *words)

    both = latte("both", HELD_OUT, EARLY % HELD_OUT)
    val = latte("val", "val", EARLY % "val", "early.num=2")
    test = latte("test", "test", EARLY % "test")
    assert both["flow"] == -both["score"] == pytest.approx(val["flow"]) != both["test_flow"]
    assert both["motion_distance"] == pytest.approx(val["motion_distance"])
    assert both["test_motion_distance"] == pytest.approx(test["motion_distance"])
    if is_cached:
        shutil.rmtree("three")
        gone = last("latte", "gone", "latents=runs/of_both", "history=0", "score_on=validation")
        assert gone["flow"] == both["flow"] and "test_flow" not in gone


STUDY = {
    "title": "Sides",
    "folder": "study",
    "seeds": [0],
    "stages": {
        "clips": {
            "config": "crops.yaml",
            "set": {"held_out": HELD_OUT, "num_held_out": 4, "repeat": True},
        },
        "vae": {
            "config": "vae.yaml",
            "set": {"data.held_out": "$clips/held_out", "held_out.clips": 4},
        },
        "scores": {"config": "evaluate.yaml", "set": {"vae": "$vae", "clips": HELD_OUT}},
    },
    "factors": {"rate": {"usual": {}}},
    "measures": {
        "curve": {"stage": "vae", "of": "held_out", "value": "psnr"},
        "rfvd": {"stage": "scores", "value": "rfvd"},
    },
}


def write_study():
    crops = f"stage: add_camera_motion, train: null, {SIZE}, camera_motion: 0"
    Path("crops.yaml").write_text(f"{{{crops}}}")
    Path("study.yaml").write_text(yaml.safe_dump(STUDY))


def run_study(*words):
    """Make the runs of the study in this process, and return its outcome and its page."""
    from pvvae.study.runs.gathering import settle
    from stages import program

    asked = read(Path("study.yaml"), words, seeds=None, only=None)
    for command in map(asked.command, asked.whole.tasks.values()):
        stage = program.resume(command.config, command.sets)
        with small_i3d():
            stage.run(stage.config)
    settle(asked.study, asked.whole.cells[0], asked.journal)
    assert cli.main(["study", "study.yaml", *words, "--report"]) == 0
    return read_outcomes(asked.folder)[0], (asked.folder / "study.md").read_text()


def test_a_study_reports_curves_of_the_test_videos_and_says_so():
    write_study()
    outcome, page = run_study()
    lines = read_metrics(Path(outcome.runs["vae"]), "held_out")
    assert outcome.curves["curve"] == tuple((line["step"], line["test_psnr"]) for line in lines)
    assert lines[-1]["psnr"] > lines[-1]["test_psnr"] + 1
    assert "are of test videos" in page and "rFVD of 3 clips" in page
    pilot, page = run_study("folder=pilot", "score_on=validation")
    assert pilot.values["curve"] == lines[-1]["psnr"] and "This is a pilot" in page
    few = ("stages.clips.set.held_out=val", "stages.scores.set.clips=test")
    assert "Too few videos are held out" in run_study("folder=few", *few)[1]


def test_a_sweep_scores_only_the_validation_videos():
    write_study()
    asked = read(Path("study.yaml"), ["stages.vae.sweep.times=[1, 2]"], seeds=None, only=None)
    swept = [task for task in asked.whole.tasks.values() if task.stage.startswith("vae_")]
    assert [asked.command(task).sets["score_on"] for task in swept] == ["validation"] * 2
    assert {task.plain["data"]["held_out"] for task in swept} == {"$clips/held_out"}


def test_a_pipeline_that_began_undivided_goes_on_so():
    commands = ["pvvae train vae.yaml", f"pvvae train evaluate.yaml run=runs/ev clips={HELD_OUT}"]
    Path("pipeline.yaml").write_text(
        yaml.safe_dump({"folder": "runs", "result": "runs/ev", "commands": commands})
    )
    train("vae")
    assert "score_on" not in read_pipeline(Path("pipeline.yaml")).commands[1].sets
    stored = {k: v for k, v in read_config(Path("runs/vae")).items() if k != "score_on"}
    del stored["psnr_frames"]
    Path("runs/vae/config.yaml").write_text(yaml.safe_dump(stored))
    train("vae", "steps=2")
    assert read_config(Path("runs/vae"))["score_on"] == "all"
    sets = read_pipeline(Path("pipeline.yaml")).commands[1].sets
    assert (sets["score_on"], sets["psnr_frames"], sets["tile"]) == ("all", "all", None)
