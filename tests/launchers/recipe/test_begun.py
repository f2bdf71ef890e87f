"""What an earlier release began goes on with its runs, and with the values that it began with."""

import json
from pathlib import Path

import pytest

from launchers.pipelines.pipeline import read_pipeline
from launchers.studies.request import read
from pvvae.config.reading import read_config_file
from pvvae.config.sources import find_config
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper
from tests.launchers.recipe.own_files import PREDICTION, begin, edit, file, latte

FORMER = {"score_on": "all", "psnr_frames": "all", "tile": None}
PIPELINE = "{folder: p, result: p, commands: [pvvae train first.yaml, pvvae train second.yaml]}"


def test_a_pipeline_keeps_the_runs_that_lack_a_file_below_configs(checkout):
    keys = {"predictive": {"steps": 77}}
    size = file("configs/sizes/lab.yaml", extends="mini.yaml", set=keys)
    words = "videos=toy:balls", "folder=runs/lab"
    then = configs_of(paper(*words, "size=mini"))
    for stage in ("image_pretrain", "predictive"):
        begin(then[stage], "0.8.0")
        begun = paper(*words, f"size={size}")
        assert configs_of(begun) == then
        assert f"began it, with predictive.steps={then['predictive'].steps};" in begun.notes[-1]
    begin(then["image_pretrain"], "0.9.0")
    begin(then["predictive"], "0.9.0")
    assert configs_of(paper(*words, f"size={size}"))["predictive"].steps == 77


def stopped_before_latte(*words):
    configs = configs_of(paper(*words))
    for stage in ("image_pretrain", "predictive", "decoder_finetune", "extract_latents"):
        begin(configs[stage], "0.8.0")
    return configs


def test_a_stage_that_has_not_started_keeps_its_rate():
    words = "size=tiny", "latte.optimizer.name=muon"
    then = stopped_before_latte(*words, "latte.optimizer.lr=0.001")  # as 0.8.0 resolved these words
    assert configs_of(paper(*words)) == then
    assert configs_of(paper(*words, "folder=new"))["latte"].optimizer.lr == 0.004


@pytest.mark.parametrize("words", [(), ("until=latte",)])
def test_a_stage_that_has_not_started_validates_on_the_clips_of_the_earlier_release(words):
    stopped_before_latte("size=tiny")
    for path in Path("runs").glob("*/*/config.yaml"):
        plain = read_config_file(path)
        write_text(path, json.dumps({k: v for k, v in plain.items() if k not in FORMER}))
    latte = configs_of(paper("size=tiny", *words))["latte"]
    assert {key: getattr(latte, key) for key in FORMER} == FORMER


def test_a_typed_key_reaches_a_stage_that_has_not_started():
    words = "size=tiny", "latte.optimizer.name=muon"
    stopped_before_latte(*words)
    assert configs_of(paper(*words, "latte.optimizer.lr=0.5"))["latte"].optimizer.lr == 0.5


def test_a_stage_keeps_the_value_that_a_later_release_began_it_with():
    words = "size=tiny", "latte.optimizer.name=muon"
    today = stopped_before_latte(*words)
    begin(today["latte"], "0.9.0")
    assert configs_of(paper(*words)) == today


def test_an_edit_of_a_file_that_was_always_the_users_is_not_undone():
    stopped_before_latte("size=" + file("lab.yaml", extends="configs/sizes/mini.yaml"))
    file("lab.yaml", extends="configs/sizes/mini.yaml", set={"latte": {"steps": 77}})
    assert configs_of(paper("size=lab.yaml"))["latte"].steps == 77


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


def before_0_10(name, words, seeds):
    """A study with the defaults under which earlier releases named its runs."""
    return study(name, f"{words} former_defaults=true", seeds)


@pytest.mark.parametrize(
    ("release", "keys", "words", "run", "said"),
    [  # each release gave its run this name
        (
            "0.7.0",
            {},
            "size=mini with_size.mini.stages.images.set.steps=7",
            "images/seed1-9b124fba",
            "without with_size.mini.stages.images.set.steps=7",
        ),
        (
            "0.8.0",
            {"stages": {"vae": {"set": {"steps": 77}}}},
            "size=tiny",
            "vae/seed1-373f74e6",
            "with vae.steps=",
        ),
    ],
)
def test_a_study_keeps_the_runs_of_an_earlier_release(release, keys, words, run, said, checkout):
    folder = "configs/" * (release == "0.8.0")
    name, run = file(f"{folder}own.yaml", extends=PREDICTION, **keys), Path("study/runs", run)
    assert run not in {task.folder for task in before_0_10(name, words, [1]).whole.tasks.values()}
    write_json(run / "provenance.json", {"pvvae_version": release})
    write_text(run / "config.yaml", "seed: 1")
    begun = study(name, words, [1])
    assert run in {task.folder for task in begun.whole.tasks.values()}
    assert said in begun.notes[-1]
    assert study(name, words, [2]).notes == begun.notes  # so all seeds get the same settings


def test_a_row_that_0_7_ran_although_it_was_removed_is_not_trained_again():
    name = file(
        "own.yaml", extends=PREDICTION, factors={"latents": {"Recoded control": None}}, claims=[]
    )
    words = "size=mini videos=toy:balls"
    today = before_0_10(name, words, [1]).whole.tasks
    for run in ("images/seed1-867ecb2a", "latte/recoded-control-seed1-10e492bf"):
        write_json(Path("study/runs", run, "provenance.json"), {"pvvae_version": "0.7.0"})
        write_text(Path("study/runs", run, "config.yaml"), "seed: 1")
    assert study(name, words, [1]).whole.tasks.keys() == today.keys()


def test_a_study_of_0_7_keeps_the_runs_that_0_8_made_in_their_place():
    words = "size=mini with_size.mini.stages.images.set.steps=7"
    made = [task.folder for task in before_0_10(PREDICTION, words, [1]).whole.tasks.values()]
    stamps = {Path("study/runs/images/seed1-9b124fba"): "0.7.0", **dict.fromkeys(made, "0.8.0")}
    for run, release in stamps.items():
        write_json(run / "provenance.json", {"pvvae_version": release})
        write_text(run / "config.yaml", "seed: 1")
    assert [task.folder for task in study(PREDICTION, words, [1]).whole.tasks.values()] == made


def test_the_rows_of_a_study_keep_their_rates_although_they_have_not_started():
    rows = {"AdamW": {}, "Muon 0.1": {"vae": {"optimizer.name": "muon"}}}
    name = file(
        "own.yaml",
        title="Optimizers",
        stages={"vae": {"config": "configs/vit/predictive.yaml"}},
        factors={"optimizer": rows},
        measures={"psnr": {"stage": "vae", "of": "held_out", "value": "psnr"}},
    )

    def rates():
        return [task.plain["optimizer"]["lr"] for task in study(name, "", [1]).whole.tasks.values()]

    assert rates() == [5e-5, 0.00025]
    first = next(iter(before_0_10(name, "", [1]).whole.tasks.values())).folder
    write_json(first / "provenance.json", {"pvvae_version": "0.8.0"})
    write_text(first / "config.yaml", "seed: 1")
    assert rates() == [5e-5, 5e-5]


def test_a_run_and_a_pipeline_keep_the_values_of_a_block_that_was_set_in_part():
    write_text(Path("p.yaml"), PIPELINE)
    for name in ("first", "second"):
        latte(f"{name}.yaml", run=name, engine={"precision": "fp32"})
    today = configs_of(read_pipeline(Path("p.yaml")))["latte"].engine
    assert (today.zero_stage, today.ema_decay) == (1, 0.9999)
    then = program.load(Path("first.yaml"), ["engine.zero_stage=2", "engine.ema_decay=null"])[1]
    begin(then, "0.9.0", request=vars(program.resume(Path("first.yaml"), {}).request))
    assert program.resume(Path("first.yaml"), {}).config == then
    begun = read_pipeline(Path("p.yaml"))
    assert [command.load().engine for command in begun.commands] == [then.engine] * 2
    assert "with second.engine.zero_stage=2, with second.engine.ema_decay=null;" in begun.notes[-1]


def stamp(run, release="0.9.0", **provenance):
    write_json(run / "provenance.json", {"pvvae_version": release, **provenance})
    write_text(run / "config.yaml", "seed: 1")
    write_text(run / "metrics.jsonl", '{"step": 1, "kind": "train"}\n')


def study_of_lattes(rows, **sets):
    return file(
        "own.yaml",
        title="Lattes",
        stages={"latte": {"config": latte("latte.yaml"), "set": sets}},
        factors={"row": {"first": {}} | {label: {"latte": row} for label, row in rows.items()}},
        measures={"loss": {"stage": "latte", "of": "held_out", "value": "loss", "label": "loss"}},
    )


def test_a_study_keeps_the_hashes_and_values_of_blocks_that_were_set_in_part():
    name = study_of_lattes({"slow": {"optimizer": {"lr": 1e-5}}}, optimizer={"warmup": 7})

    def slow():
        asked = study(name, "", [1])
        task = asked.whole.cells[1].runs["latte"]
        optimizer = asked.command(task).load().optimizer
        return task.folder.name, optimizer.warmup, optimizer.schedule

    assert slow()[1:] == (7, "constant")
    stamp(Path("study/runs/latte/seed1-35526531"))
    assert slow() == ("slow-seed1-7bc2b07a", 1000, "cosine")  # as 0.9.0 named and ran it


def test_runs_that_join_those_of_an_earlier_release_get_their_kind_of_average():
    name = study_of_lattes({"long": {"steps": 9}})

    def from_start(words=""):
        asked = study(name, words, [1, 2])
        tasks = asked.whole.tasks.values()
        return [asked.command(task).sets.get("engine.ema_from_start") for task in tasks]

    hashes = before_0_10(name, "", [1, 2]).whole.tasks
    first, second, *_ = (task.folder for task in hashes.values())
    assert from_start() == [None] * 4
    stamp(first)
    assert from_start() == [None, True, True, True]
    assert study(name, "", [1, 2]).whole.tasks.keys() == hashes.keys()
    stamp(second, "0.10.0", clean_average=True)
    assert "cannot be compared" in study(name, "", [1, 2]).problems[0]


def test_a_pipeline_keeps_its_kind_of_average_in_a_denoiser_that_has_not_started():
    assert not configs_of(paper())["latte"].engine.ema_from_start
    begin(configs_of(paper())["image_pretrain"], "0.9.0")
    assert configs_of(paper())["latte"].engine.ema_from_start


def test_a_pipeline_keeps_the_value_that_replaced_an_edit_of_a_shipped_file(checkout):
    begin(configs_of(paper("size=base"))["image_pretrain"], "0.9.0")
    then = configs_of(paper("size=base"))
    edit("configs/shared/predictive.yaml", "optimizer", lr=7e-4)
    assert configs_of(paper("size=base")) == then
    assert configs_of(paper("size=base", "folder=new"))["predictive"].optimizer.lr == 7e-4


def test_a_copied_study_keeps_the_rows_that_it_began_with():
    name = file("mine.yaml", **read_config_file(find_config("configs/studies/backbones.yaml")))
    words = "videos=clips size=tiny networks=[vit,vit_plus] equal=steps sweep=false"
    then = before_0_10(name, f"{words} compare_files=false", [1])
    assert len(then.study.arms) == 4
    stamp(then.whole.cells[-1].runs["vae"].folder)
    assert study(name, words, [1]).whole.tasks.keys() == then.whole.tasks.keys()


def test_a_study_keeps_the_value_with_which_one_of_our_sizes_replaced_the_users():
    sizes = {"tiny": {"vae": {"optimizer.lr": 0.003}}}
    name = file("own.yaml", extends="configs/studies/backbones.yaml", sizes=sizes)
    words = "videos=clips size=tiny optimizer=muon networks=[vit,vit_plus] equal=steps sweep=false"

    def vae(words):
        return study(name, words, [1]).whole.cells[0].runs["vae"]

    assert vae(words).plain["optimizer"]["lr"] == 0.003
    stamp((then := vae(f"{words} vae.optimizer.lr=auto former_defaults=true")).folder)
    assert vae(words).address == then.address
