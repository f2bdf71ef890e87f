"""What an earlier release began goes on with its runs, and says which values they lack."""

from pathlib import Path

import pytest

from launchers.studies.request import read
from pvvae.config.codec import find_config
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper
from tests.launchers.recipe.own_files import PREDICTION, begin, file


def test_a_pipeline_keeps_the_runs_that_lack_a_file_below_configs(checkout):
    keys = {"predictive": {"steps": 77}}
    size = file("configs/sizes/lab.yaml", extends="mini.yaml", set=keys)
    words = "videos=toy:balls", "folder=runs/lab"
    then = configs_of(paper(*words, "size=mini"))
    begin(then["image_pretrain"], "0.8.0")
    assert configs_of(paper(*words, f"size={size}"))["predictive"].steps == 77
    begin(then["predictive"], "0.8.0")
    begun = paper(*words, f"size={size}")
    assert configs_of(begun) == then
    assert "began before 0.9.0 and lack your steps=77;" in begun.notes[-1]
    begin(then["image_pretrain"], "0.9.0")
    begin(then["predictive"], "0.9.0")
    assert configs_of(paper(*words, f"size={size}"))["predictive"].steps == 77


def test_a_run_keeps_the_values_of_a_file_that_was_taken_for_ours(checkout):
    def own(seed):
        return Path(file("configs/own.yaml", extends="tiny/vit/predictive.yaml", seed=seed))

    stage = program.resume(own(3), {})
    assert "seed" in stage.request.stated
    begin(stage.config, "0.8.0", request={"shipped": ["configs/own.yaml"], "stated": []})
    assert "keeps the settings it began with (seed: 3, not 4)" in program.resume(own(4), {}).note
    begin(stage.config, "0.9.0", request=vars(stage.request))
    with pytest.raises(ConfigError, match="seed: 3 != 4"):
        program.resume(own(4), {}).already_finished()


def test_setting_a_key_back_to_a_default_that_is_not_stored_is_a_change():
    path, sets = find_config("configs/tiny/vit/predictive.yaml"), {"objective.max_gan_scale": 3.0}
    stage = program.resume(path, sets)
    begin(stage.config, "0.9.0", request=vars(stage.request))
    assert program.resume(path, {}).config == stage.config
    default = program.load(path, [])[1].objective.max_gan_scale
    with pytest.raises(ConfigError, match=r"max_gan_scale: 3\.0 != "):
        program.resume(path, {"objective.max_gan_scale": default}).already_finished()


def study(name, words, seeds):
    return read(find_config(name), [*words.split(), "folder=study"], seeds=seeds, only=None)


@pytest.mark.parametrize(
    ("release", "keys", "words", "run", "lacks"),
    [  # each release gave its run this name
        (
            "0.7.0",
            {},
            "size=mini with_size.mini.stages.images.set.steps=7",
            "images/seed1-9b124fba",
            "with_size.mini.stages.images.set.steps=7",
        ),
        (
            "0.7.0",
            {"factors": {"latents": {"Recoded control": None}}, "claims": []},
            "size=mini videos=toy:balls",
            "latte/recoded-control-seed1-10e492bf",
            "factors.latents.Recoded control=null",
        ),
        (
            "0.8.0",
            {"stages": {"vae": {"set": {"steps": 77}}}},
            "size=tiny",
            "vae/seed1-373f74e6",
            "stages.vae.set.steps=77",
        ),
    ],
)
def test_a_study_keeps_the_runs_of_an_earlier_release(release, keys, words, run, lacks, checkout):
    folder = "configs/" * (release == "0.8.0")
    name, run = file(f"{folder}own.yaml", extends=PREDICTION, **keys), Path("study/runs", run)
    assert run not in {task.folder for task in study(name, words, [1]).whole.tasks.values()}
    write_json(run / "provenance.json", {"pvvae_version": release})
    write_text(run / "config.yaml", "seed: 1")
    begun = study(name, words, [1])
    assert run in {task.folder for task in begun.whole.tasks.values()}
    assert lacks in begun.notes[-1].partition("lack your ")[2]
    assert study(name, words, [2]).notes == begun.notes  # so all seeds get the same settings


def test_a_study_of_0_7_keeps_the_runs_that_0_8_made_in_their_place():
    words = "size=mini with_size.mini.stages.images.set.steps=7"
    made = [task.folder for task in study(PREDICTION, words, [1]).whole.tasks.values()]
    stamps = {Path("study/runs/images/seed1-9b124fba"): "0.7.0", **dict.fromkeys(made, "0.8.0")}
    for run, release in stamps.items():
        write_json(run / "provenance.json", {"pvvae_version": release})
        write_text(run / "config.yaml", "seed: 1")
    assert [task.folder for task in study(PREDICTION, words, [1]).whole.tasks.values()] == made
