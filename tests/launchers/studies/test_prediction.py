"""The study of the paper's claim: its variables, its rows, and that it finds a planted effect."""

import json
import math
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.studies import show
from launchers.studies.request import read
from pvvae import config as codec
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.study.analysis import analyse, weak_row_warnings
from pvvae.study.outcomes import Outcome, read_outcomes, write_outcome
from pvvae.study.runs.gathering import stored_cells
from tests.launchers.studies.in_process import run_in_this_process
from tests.launchers.studies.shipped import cells
from tests.launchers.studies.waves import write_waves
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.support.tiny import CONFIGS

STUDY = CONFIGS / "studies/prediction.yaml"


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def ask(*words):
    return read(STUDY, words, seeds=None, only=None)


@pytest.mark.parametrize(("size", "backbone"), [("tiny", "vit"), ("small", "cnn"), ("base", "vit")])
def test_rows_differ_in_the_objective_or_the_recoding_and_nothing_is_built_in(size, backbone):
    asked = ask(f"size={size}", f"backbone={backbone}")
    assert asked.study.folder == f"runs/studies/prediction/{backbone}_{size}"
    plain, paper, control = (cell.runs for cell in cells(asked).values())

    def changed(one, other):
        lines = codec.differences(one.plain, other.plain)
        return {line.partition(":")[0] for line in lines}

    assert changed(plain["vae"], paper["vae"]) == {
        "objective.max_drop_ratio",
        "objective.weight_diff",
    }
    assert not changed(plain["latte"], paper["latte"])
    assert control["latents"] == plain["latents"]
    assert changed(plain["latte"], control["latte"]) == {"recoding"}
    assert paper["vae"].plain["backbone"]["name"] == backbone
    assert paper["latte"].plain["denoiser"]["name"] == "latte"


def test_at_mini_footage_is_used_as_it_is_and_the_rows_are_those_of_table_4():
    asked = ask("size=mini", "backbone=vit")
    assert asked.study.folder == "runs/studies/prediction/footage/vit_mini"
    assert asked.study.answer.steps and asked.seeds == (1, 2, 3, 4, 5)
    assert asked.whole.tasks.keys() == ask("size=mini", "camera_motion=0").whole.tasks.keys()
    rows = {cell.arm["latents"]: cell.runs for cell in asked.expansion.cells if cell.seed == 1}
    paper = rows["Paper's objective"]

    def changed(runs):
        lines = (codec.differences(runs[stage].plain, paper[stage].plain) for stage in paper)
        return {line.partition(":")[0].rpartition(".")[2] for some in lines for line in some}

    assert {name: changed(runs) for name, runs in rows.items()} == {
        "Reconstruction only": {"max_drop_ratio", "weight_diff"},
        "Differences only": {"max_drop_ratio"},
        "Paper's objective": set(),
        "Recoded control": {"max_drop_ratio", "weight_diff", "recoding"},
    }
    assert len({cell.runs["vae"].address for cell in asked.expansion.cells}) == 3 * 5
    values = [item for task in paper.values() for item in dotted(task.plain).items()]
    assert not any(value for key, value in values if key.endswith("camera_motion"))
    assert {value for key, value in values if key.endswith("min_scale")} == {1.0}


@pytest.mark.parametrize(
    ("keys", "words", "folder"),
    [
        ({}, ["camera_motion=0.5"], "prediction/vit_mini"),
        ({}, ["variables.camera_motion=1"], "prediction/vit_mini"),
        ({"variables": {"camera_motion": 1}}, [], "prediction/vit_mini"),
        ({"variables": {"camera_motion": 1}}, ["camera_motion=0"], "footage/vit_mini"),
        ({"with_size": {"mini": None}}, [], "prediction/cnn_mini"),
        ({"seeds": [9]}, ["backbone=cnn"], "footage/cnn_mini"),
    ],
)
def test_camera_motion_and_the_users_own_sections_choose_the_experiment(keys, words, folder):
    Path("own.yaml").write_text(yaml.safe_dump({"extends": str(STUDY), **keys}))
    asked = read(Path("own.yaml"), ["size=mini", *words], seeds=[1], only=None)
    assert asked.study.folder.endswith(folder)


@pytest.mark.parametrize(
    "words", [(), ("camera_motion=0",), ("stages.generated.set.judges=[]",)], ids=str
)
def test_a_study_at_mini_that_an_earlier_release_began_keeps_its_runs(words):
    def mini(*more):
        return read(STUDY, ["size=mini", *words, *more], seeds=[1], only=None)

    then = mini("with_footage=null")
    stamp = then.whole.cells[0].runs["vae"].folder / "provenance.json"
    write_json(stamp, {"pvvae_version": "0.9.0"})
    now = mini()
    assert (now.folder, now.whole.tasks.keys()) == (then.folder, then.whole.tasks.keys())
    assert "goes on as an earlier release began it" in now.notes[0]
    write_json(stamp, {"pvvae_version": "0.10.0"})
    assert "footage" in ask("size=mini").study.folder


def test_with_camera_motion_it_follows_the_papers_protocol_with_a_vae_for_each_seed():
    asked = ask("size=mini", "camera_motion=1")
    assert asked.study.folder == "runs/studies/prediction/vit_mini"
    plain, paper, control, dropped = (cell.runs for cell in cells(asked).values())

    def changed(stage, one, other):
        lines = codec.differences(one[stage].plain, other[stage].plain)
        return {line.partition(":")[0] for line in lines}

    assert changed("vae", plain, paper) == {"objective.max_drop_ratio", "objective.weight_diff"}
    assert changed("vae", dropped, paper) == {"objective.weight_predicted"}
    assert dropped["vae"].plain["objective"]["weight_predicted"] == 0
    assert changed("latte", control, plain) == {"recoding"}
    assert control["decoder"] == plain["decoder"]
    for stage in ("decoder", "latents", "latte", "samples", "generated"):
        assert not changed(stage, plain, paper) and not changed(stage, dropped, paper)
    assert not paper["latte"].plain["history"] and not paper["latents"].plain.get("known")
    assert paper["samples"].plain["vae"] == "$decoder"
    assert paper["rebuilt"].plain["predictor"] == "$vae"
    vaes = {cell.runs["vae"].address for cell in asked.expansion.cells}
    assert len(vaes) == 3 * len(asked.study.seeds) >= 12


@pytest.mark.parametrize(("size", "last"), [("mini", "generated"), ("small", "continued")])
def test_on_real_videos_latte_is_scored_while_it_learns_and_by_its_motion(size, last):
    asked = ask(f"size={size}", "camera_motion=1")
    runs = cells(asked)["Paper's objective"].runs
    early = runs["latte"].plain["early"]
    assert early["num"] >= 128 and early["motion"]
    assert list(runs[last].plain.get("judges", ["motion"])) == ["motion"]
    assert {"gfvd", "early_gfvd", "motion_distance"} <= asked.study.measures.keys()


def test_a_study_that_began_without_the_added_measurements_keeps_its_runs():
    def latte(*words):
        asked = read(STUDY, ["size=mini", "camera_motion=1", *words], seeds=[0], only=None)
        return cells(asked)["Paper's objective"].runs["latte"].folder, " ".join(asked.notes)

    before, now = latte("added=null")[0], latte()[0]
    before.parent.mkdir(parents=True)
    assert latte()[0] == now != before
    before.mkdir()
    folder, notes = latte()
    assert folder == before and "began without the measurements" in notes


@pytest.mark.parametrize(("size", "backbone"), [("mini", "vit"), ("base", "cnn")])
def test_on_the_balls_five_rows_differ_only_in_what_their_names_say(size, backbone):
    asked = ask("videos=toy:balls", f"size={size}", f"backbone={backbone}")
    assert asked.study.folder == f"runs/studies/prediction/{backbone}_{size}_balls"
    assert not asked.problems and len(asked.seeds) == 5 and 0 not in asked.seeds
    rows = {cell.arm["latents"]: cell.runs for cell in asked.expansion.cells if cell.seed == 1}
    paper = rows["Paper's objective"]

    def changed(runs):
        lines = (codec.differences(runs[stage].plain, paper[stage].plain) for stage in paper)
        return {line.partition(":")[0].rpartition(".")[2] for some in lines for line in some}

    assert {name: changed(runs) for name, runs in rows.items()} == {
        "Reconstruction only": {"max_drop_ratio", "weight_diff"},
        "Differences only": {"max_drop_ratio"},
        "Dropped but not predicted": {"weight_predicted"},
        "Paper's objective": set(),
        "Recoded control": {"max_drop_ratio", "weight_diff", "recoding"},
    }
    assert len({cell.runs["vae"].address for cell in asked.expansion.cells}) == 4 * 5
    latte = paper["latte"].plain
    assert latte["optimizer"]["schedule"] == "constant" and not latte["early"]["fvd"]
    assert rows["Recoded control"]["latte"].plain["recoding"] == 0.5
    assert latte["early"]["num"] == 1024
    assert size != "mini" or (latte["steps"], latte["loop"]["evaluate_every"]) == (2000, 250)
    assert latte["early"]["real"].endswith("/held_out") and latte["early"]["vae"] == "$decoder"


def test_on_the_balls_the_page_opens_with_the_steps_and_every_seed_counts():
    study = ask("videos=toy:balls", "size=mini").study
    needs = {"Paper's objective": 0.48, "Recoded control": 3.0}

    def outcome(arm, seed):
        luck = 1.0 if arm == study.arm({}) else 1.05 ** (seed - 3)
        factor = needs.get(arm["latents"], 1.0) * luck
        curve = [(step, 5 - 0.4 * math.log(step / factor)) for step in range(250, 3001, 250)]
        curves = {"path": ((0, 8.0), *curve)}
        return Outcome(arm=arm, seed=seed, values={"path": curve[-1][1]}, curves=curves)

    found = analyse(study, [outcome(arm, seed) for arm in study.arms for seed in study.seeds])
    steps = {one.arm: one for one in found.sooner if one.against == "Reconstruction only"}
    assert steps["Paper's objective"].effect.change == pytest.approx(-0.52)
    assert steps["Recoded control"].effect.change == pytest.approx(2.0)
    null = steps["Differences only"]
    assert null.never == (4, 5) and null.effect.change == pytest.approx(0, abs=1e-9)
    assert "“Paper's objective” needs 52% fewer steps" in found.opening[0]


def test_on_footage_the_page_opens_with_the_share_of_the_steps_and_its_interval():
    study = ask("size=mini").study
    needs = {"Paper's objective": 0.6, "Recoded control": 2.0}

    def outcome(arm, seed):
        luck = 1.0 if arm == study.arm({}) else 1.05 ** (seed - 3)
        factor = needs.get(arm["latents"], 1.0) * luck
        curve = [(step, 360 * factor / step) for step in range(125, 1001, 125)]
        curves = {"tracks": ((0, 9.0), *curve)}
        return Outcome(arm=arm, seed=seed, values={"tracks": curve[-1][1]}, curves=curves)

    found = analyse(study, [outcome(arm, seed) for arm in study.arms for seed in study.seeds])
    assert "objective” needs 40% fewer steps (95% interval: 34% to 45%)" in found.opening[0]


def test_a_table_of_networks_gives_the_steps_before_the_decoders_fine_tuning():
    row = "{Causal: {images: &c {backbone.attention: block_causal}, vae: *c, decoder: *c}}"
    Path("own.yaml").write_text(f"extends: {STUDY}\nfactors: {{latents: {row}}}\n")
    asked = read(Path("own.yaml"), ["size=mini", "backbone=vit"], seeds=[0], only=None)
    steps = {stage: task.plain.get("steps") for stage, task in cells(asked)["Causal"].runs.items()}
    (line,) = (line for line in show._networks(asked) if line.startswith("Causal"))
    assert steps["vae"] != steps["decoder"] and line.split()[-1] == f"{steps['vae']:,}"


def test_a_factor_may_name_the_videos_and_the_variables():
    factor = '{latents: {held_out: "{held_out}", camera_motion: "{camera_motion}"}}'
    Path("own.yaml").write_text(f"extends: {STUDY}\nfactors: {{latents: {{Own: {factor}}}}}\n")
    words = ["videos=clips", "size=tiny", "camera_motion=0.5"]
    latents = cells(read(Path("own.yaml"), words, seeds=[0], only=None))["Own"].runs["latents"]
    assert (latents.plain["held_out"], latents.plain["camera_motion"]) == ("clips/held_out", 0.5)


@pytest.mark.parametrize("camera", [0, 1])
def test_only_a_row_that_should_predict_is_warned_of_for_predicting_no_motion(camera):
    study = ask("size=mini", f"camera_motion={camera}").study
    found = [Outcome(arm=arm, seed=0, values={"prediction": 0.0}) for arm in study.arms]
    (warning,) = weak_row_warnings(analyse(study, found))
    assert "the VAE of “Paper's objective” hardly predicts motion" in warning


def test_outcomes_stay_finished_where_the_videos_are_prepared_anew(tmp_path, monkeypatch):
    def on_another_machine(name):
        write_waves(tmp_path / name / "videos", count=4, side=64)
        monkeypatch.chdir(tmp_path / name)
        words = ["videos", f"{name}_disk", "--short-side", "64", "--processes", "1"]
        assert cli.main(["data", "prepare", *words]) == 0
        Path("clips").symlink_to(Path(f"{name}_disk").resolve())
        return read(STUDY, ["videos=clips", "size=mini"], seeds=[1], only=None)

    first = on_another_machine("first")
    assert {cell.seed for cell in first.expansion.cells} == {1}
    second = on_another_machine("second")
    for cell in first.expansion.cells[:3]:
        runs = {stage: str(task.folder) for stage, task in cell.runs.items()}
        values = dict.fromkeys(first.study.measures, 1.0)
        write_outcome(second.folder, Outcome(arm=cell.arm, seed=1, values=values, runs=runs))
    finished = {cell.name for cell in first.expansion.cells[:3]}
    assert stored_cells(second.study, second.whole.cells) == finished


def test_videos_are_prepared_first_and_larger_for_a_moving_camera():
    name = "my {clips} 'a' $x"
    write_waves(name, count=3, side=160)
    sides = []
    for motion in (0, 1):
        asked = ask(f"videos={name}", "size=tiny", f"camera_motion={motion}", "latte.steps=7")
        runs = cells(asked)["Paper's objective"].runs
        words = asked.command(runs["prepared"]).words
        assert words[:3] == ("data", "prepare", name) and not asked.problems
        assert all("prepared" in task.needs for task in list(runs.values())[1:])
        assert runs["clips"].plain["held_out"] == f"{words[3]}/held_out"
        assert runs["vae"].plain["data"]["train"] == f"{words[3]}/train"
        assert runs["latents"].plain.get("camera_motion", 0) == motion
        assert runs["latte"].plain["steps"] == 7
        sides.append(words[words.index("--short-side") + 1])
    assert sides == ["64", "128"]


def test_the_number_of_classes_can_be_left_to_the_latents():
    latte = cells(ask("size=tiny", "denoiser.num_classes=null"))["Paper's objective"].runs["latte"]
    assert "num_classes" not in latte.plain["denoiser"]


def test_missing_videos_stop_a_run_but_not_a_dry_run(capsys):
    words = ["study", str(STUDY), "videos=nowhere", "size=tiny"]
    assert cli.main(words) == 2
    assert "videos: nowhere: no such folder" in capsys.readouterr().err
    assert not Path("runs").exists()
    assert cli.main([*words, "--commands"]) == 0
    assert "data.train=nowhere/train" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("size=huge", "size: must be one of tiny, "),
        ("latte.step=3", "did you mean 'latte.steps'"),
        ("camera_motion=2", "camera_motion"),
        ("sizes.tiny.late={steps: 1}", "no stage is called 'late'"),
    ],
)
def test_a_wrong_word_is_refused(word, message):
    with pytest.raises(ConfigError, match=message):
        ask(word)


@pytest.mark.matrix
@pytest.mark.timeout(1500)
@pytest.mark.usefixtures("group")
def test_a_study_finds_a_planted_effect_and_none_between_identical_rows(monkeypatch):
    run_in_this_process(monkeypatch)
    write_waves("videos", count=48, side=48)
    # A PCA has good latents at once, which leaves the test's time to Latte.
    Path("pca.yaml").write_text("backbone: {name: pca, latent_channels: 8, stride: [4, 16]}")
    size = {"height": 32, "width": 32}
    still = {"steps": 1, "optimizer.lr": 0.0, "objective.weight_lpips": 0.0}
    still |= {"objective.lpips_frames": None, "held_out": size | {"clips": 2}}
    latte = {"steps": 300, "optimizer.lr": 3e-3, "denoiser": {"depth": 2, "width": 48}}
    latte |= {"loop.evaluate_every": 300, "loop.checkpoint_every": 300, "early.num": 4}
    study = {
        "extends": str(STUDY),
        "stages": {
            "images": {"common": True},
            "vae": {"common": True},
            "latents": {"common": True},
        },
        "sizes": {
            "tiny": {
                "clips": size | {"num_held_out": 16},
                "images": still | {"data.buckets": [size | {"frames": 1, "batch": 2}]},
                "vae": still | {"data.buckets": [size | {"frames": 17, "batch": 2}]},
                "latents": size | {"crops": 8},
                "latte": latte,
                "continued": size | {"num": 16},
            }
        },
        # The twin is trained on its own, since it sets a key, but one that changes no result.
        "factors": {
            "latents": {
                "Twin": {
                    "vae": {"objective.max_drop_ratio": 0.0, "objective.weight_diff": 0.0},
                    "latte": {"loop.keep_last": 1},
                }
            }
        },
        "cells": [{"latents": row} for row in ("Reconstruction only", "Twin", "Recoded control")],
        "claims": [
            {"subject": "the twin", "measure": "motion", "arm": "Twin"},
            codec.read_yaml(STUDY)["claims"][-1],
        ],
    }
    Path("study.yaml").write_text(yaml.safe_dump(study, sort_keys=False))
    words = ["videos=videos", "size=tiny", "backbone=pca.yaml", "folder=study"]
    with small_i3d():
        assert cli.main(["study", "study.yaml", *words]) == 0
    found = json.loads(Path("study/study.json").read_text())
    assert found["doubts"] == []
    assert [claim["verdict"] for claim in found["claims"]] == ["no effect", "worse"]
    assert len({run["runs"]["latte"] for run in found["runs"]}) == 9
    assert "At step 0" in Path("study/study.md").read_text()


@pytest.mark.matrix
@pytest.mark.usefixtures("group")
def test_at_mini_every_row_runs_and_gives_every_measure(monkeypatch):
    run_in_this_process(monkeypatch)
    write_waves("videos", count=24, side=64)
    words = ["videos=videos", "size=mini", "folder=study", "steps=2", "num=4", "sampler.steps=2"]
    words += ["early.num=4", "early.sampler.steps=2", "camera_motion=1"]
    words += ["held_out.clips=2", "data.workers=0", "--seeds", "0", "--pilot"]
    with small_i3d():
        assert cli.main(["study", str(STUDY), *words]) == 0
    outcomes = [json.loads(path.read_text()) for path in Path("study/outcomes").glob("*.json")]
    wanted = {"gfvd", "gfvd_reconstruction", "steadiness", "speed", "prediction", "psnr", "pca"}
    wanted |= {"motion_distance", "early_gfvd", "early_motion_distance"}
    wanted |= {"motion_distance_untrained"}
    assert len(outcomes) == 4
    for outcome in outcomes:
        assert wanted | {"gfvd_untrained", "speed_untrained"} <= outcome["values"].keys()


@pytest.mark.matrix
@pytest.mark.usefixtures("group")
def test_on_footage_every_row_runs_and_gives_a_curve_of_the_track_distance(monkeypatch):
    run_in_this_process(monkeypatch)
    write_waves("videos", count=24, side=64)
    words = ["videos=videos", "size=mini", "folder=study", "steps=2", "num_held_out=4"]
    words += ["early.num=4", "early.sampler.steps=2", "held_out.clips=2", "--seeds", "1", "--pilot"]
    assert cli.main(["study", str(STUDY), *words]) == 0
    outcomes = read_outcomes(Path("study"))
    assert len(outcomes) == 4
    for outcome in outcomes:
        assert {"tracks", "floor", "psnr", "pca"} <= outcome.values.keys()
        assert [step for step, _ in outcome.curves["tracks"]] == [0, 2]
