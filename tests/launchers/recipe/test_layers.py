"""A value that the user gives reaches its stage or is refused, and shows where it came from."""

import json
import os
import random
import shutil
from collections import namedtuple
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.pipelines.pipeline import read_pipeline
from pvvae.config import apply_values, differences, read_yaml
from pvvae.config.layers import found_at
from pvvae.config.overrides import write_override
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper, write_videos
from tests.launchers.recipe.own_files import PREDICTION, begin, edit, file, latte, study

SEEDS = int(os.environ.get("PVVAE_TEST_SEEDS", 2))
IN_STUDY = {"predictive": "vae", "extract_latents": "latents", "latte": "latte"}
VALUES = {
    "predictive": {
        "steps": 7777, "optimizer.lr": 0.00123, "objective.weight_kl": 0.007, "data.slots": 32,
        "objective.max_drop_ratio": 0.6, "held_out.clips": 7, "objective.lpips_frames": 3,
        "loop.evaluate_every": 700, "data.resize": "pillow", "backbone.latent_channels": 12,
    },
    "extract_latents": {"num": 77, "crops": 3, "batch": 7},
    "latte": {
        "steps": 9999, "denoiser.depth": 10, "optimizer.lr": 0.00321, "early.num": 17, "slots": 8,
        "optimizer.schedule": "cosine", "history": 0.3, "early.batch": 5,
    },
}  # fmt: skip
FROM_DEEPSPEED = {
    "engine.gradient_clipping": ("gradient_clipping", 0.37),
    "engine.zero_stage": ("zero_optimization.stage", 3),
    "engine.precision": ("bf16.enabled", "bf16"),
    "optimizer.lr": ("optimizer.params.lr", 0.00077),
    "optimizer.weight_decay": ("optimizer.params.weight_decay", 0.03),
}
Case = namedtuple("Case", "stage key value spelled word words folder")
FOLDERS = (".", "configs", "configs/studies", "configs/sizes/lab", "runs/earlier")


def values_in(asked, stage, key):
    commands = (asked.command(cell.runs[stage]) for cell in asked.whole.cells)
    return {found_at(apply_values(read_yaml(c.config), c.sets), key) for c in commands}


def random_case(seed, place):
    draw = random.Random(f"{seed} {place}")
    stage = draw.choice(list(VALUES))
    key, value = draw.choice(list(VALUES[stage].items()))
    size = draw.choice(["mini", "tiny", "small", "full"])
    folder = FOLDERS[(seed + len(place)) % len(FOLDERS)]
    write_text(Path("runs/earlier/config.yaml"), "stage: predictive")
    given = {key: value}
    if draw.random() < 0.5 and stage != "extract_latents":
        key, (setting, value) = draw.choice(list(FROM_DEEPSPEED.items()))
        write_json(Path(folder, "ds.json"), apply_values({}, {setting: value == "bf16" or value}))
        given = {"deepspeed_config": f"{folder}/ds.json"}
    spelled = draw.choice([given, apply_values({}, given)])
    if place == "size":
        size = file(
            f"{folder}/own.yaml", extends=f"configs/sizes/{size}.yaml", set={stage: spelled}
        )
    words = [f"size={size}", draw.choice(["videos=clips", "videos=toy:balls"])]
    words += draw.sample(["optimizer=muon", "recipe=fast", "resolution=64"], draw.randint(0, 2))
    word = write_override(*next(iter(given.items())))
    if place == "key":
        words.append(f"{stage}.{word}")
    file(f"{folder}/stage.yaml", extends=f"configs/vit/{stage}.yaml", **apply_values({}, given))
    return Case(stage, key, value, spelled, word, words, folder)


@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("place", ["key", "size", "config", "line"])
def test_a_value_reaches_its_stage_in_a_pipeline(place, seed, checkout):
    stage, key, value, _, word, words, folder = random_case(seed, place)
    text, config = (SHIPPED_CONFIGS / "vit/pipeline.yaml").read_text(), f"configs/vit/{stage}.yaml"
    own = {"config": f"{folder}/stage.yaml", "line": f"{config} {word}"}
    write_text(path := Path(folder, "pipeline.yaml"), text.replace(config, own.get(place, config)))
    configs = configs_of(read_pipeline(path, words))
    assert found_at(program.resolved(configs[stage]), key) == value


@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("place", ["key", "size", "config", "file", "typed set"])
def test_a_value_reaches_its_stage_in_a_study(place, seed, checkout):
    stage, key, value, spelled, word, words, folder = random_case(seed, place)
    name, base = IN_STUDY[stage], [PREDICTION, "configs/studies/table4.yaml"][seed % 3 == 2]
    entry = {"config": {"config": f"{folder}/stage.yaml"}, "file": {"set": spelled}}.get(place, {})
    if place == "typed set":
        words.append(f"stages.{name}.set.{word}")
    if key == "early.num":
        words.append("latte.early.real=clips")
    path = file(f"{folder}/study.yaml", extends=base, seeds=[0], stages={name: entry})
    try:
        asked = study(path, *words)
    except ConfigError as refusal:
        if f"no run would have {key}={value}" not in str(refusal):
            raise
    else:
        is_told = any(f"{key}={value} does not hold" in note for note in asked.notes)
        assert is_told == (values_in(asked, name, key) != {value})
        assert not is_told or key == "objective.max_drop_ratio"  # which the rows compare


@pytest.mark.parametrize("folder", ["configs/studies", "runs/earlier"])
def test_a_users_file_wins_wherever_it_is_saved(folder, checkout):
    write_text(Path("runs/earlier/config.yaml"), "stage: predictive")
    vae = {"set": {"steps": 77, "objective.gan_start": 70}}
    own = file(f"{folder}/a.yaml", extends=PREDICTION, seeds=[0], stages={"vae": vae})
    assert values_in(study(own, "size=tiny"), "vae", "steps") == {77}

    keys = {"predictive": {"steps": 77, "optimizer": {"lr": 1e-3}}}
    size = file(f"{folder}/b.yaml", extends="configs/sizes/mini.yaml", set=keys)
    network = read_yaml(SHIPPED_CONFIGS / "tiny/vit/backbone.yaml")["backbone"]
    backbone = file(f"{folder}/c.yaml", backbone=network | {"latent_channels": 32})
    latte = file(f"{folder}/d.yaml", extends="configs/vit/latte.yaml", steps=99)
    text = (SHIPPED_CONFIGS / "vit/pipeline.yaml").read_text()
    Path("pipeline.yaml").write_text(text.replace("configs/vit/latte.yaml", latte))
    words = ["videos=toy:balls", f"size={size}"]
    configs = configs_of(read_pipeline(Path("pipeline.yaml"), words))
    vae = configs["predictive"]
    assert (vae.steps, vae.optimizer.lr, configs["latte"].steps) == (77, 1e-3, 99)
    configs = configs_of(paper("videos=toy:balls", "size=mini", f"backbone={backbone}"))
    assert configs["predictive"].backbone.latent_channels == 32


def test_a_deepspeed_file_in_a_studys_stage_wins_over_the_studys_sizes():
    write_json(Path("ds.json"), {"optimizer": {"params": {"lr": 0.00077}}})
    words = "size=mini", "seeds=[0]", "stages.latte.set.deepspeed_config=ds.json"
    asked = study("configs/studies/optimizers.yaml", *words)
    sets = asked.stated({"optimizer": "AdamW"}, "latte")  # the rate around which it is swept
    assert apply_values({"stage": "latte"}, sets)["optimizer"]["lr"] == 0.00077
    assert any("optimizer.lr=0.00077 does not hold" in note for note in asked.notes)


def test_the_papers_value_is_the_users_in_a_file_that_extends_it_but_not_in_a_copy():
    text, config = (SHIPPED_CONFIGS / "vit/pipeline.yaml").read_text(), "configs/vit/generate.yaml"
    copy = file("copy.yaml", **read_yaml(SHIPPED_CONFIGS.parent / config) | {"num": 2048})
    for name, num in ((file("own.yaml", extends=config, num=2048), 2048), (copy, 64)):
        Path("pipeline.yaml").write_text(text.replace(config, name))
        pipeline = read_pipeline(Path("pipeline.yaml"), ["videos=toy:balls", "size=mini"])
        assert configs_of(pipeline)["generate"].num == num


def test_the_files_seeds_win_unless_an_earlier_release_began_the_study():
    name = file("s.yaml", extends=PREDICTION, seeds=[7, 8], stages={"latte": {"set": {"steps": 9}}})
    asked = study(name, "size=mini")
    assert (asked.seeds, values_in(asked, "latte", "steps")) == ((7, 8), {9})
    then = study(PREDICTION, "size=mini", "camera_motion=1", "former_defaults=true")
    run = then.whole.cells[0].runs["vae"].folder
    write_json(run / "provenance.json", {"pvvae_version": "0.7.0"})
    write_text(run / "config.yaml", "seed: 0")
    begun = study(name, "size=mini")
    assert begun.whole.tasks.keys() == study(PREDICTION, "size=mini").whole.tasks.keys()
    assert "with seeds=[0, 1, 2, 3], with stages.latte.set.steps=2500;" in begun.notes[-1]


def test_a_backbones_channels_win_unless_an_earlier_release_began_the_pipeline():
    network = read_yaml(SHIPPED_CONFIGS / "tiny/vit/backbone.yaml")["backbone"]
    words = "size=mini", "backbone=" + file("b.yaml", backbone=network | {"latent_channels": 32})
    assert configs_of(paper(*words))["latte"].denoiser.latent_channels == 32
    then = configs_of(paper(*words, "backbone.latent_channels=16"))["predictive"]
    write_text(Path(then.run, "config.yaml"), yaml.safe_dump(program.resolved(then)))
    write_json(Path(then.run, "provenance.json"), {"pvvae_version": "0.7.0"})
    write_text(Path(then.run, "metrics.jsonl"), json.dumps({"step": 1, "kind": "train"}) + "\n")
    begun = paper(*words)
    assert configs_of(begun)["predictive"] == then
    assert "with predictive.backbone.latent_channels=16" in begun.notes[-1]


@pytest.mark.parametrize("name", ["lab.yaml", "tiny.yaml"])
def test_a_size_files_name_does_not_choose_the_design(name):
    own = study(PREDICTION, "size=" + file(name, extends="configs/sizes/mini.yaml"), "seeds=[0]")
    assert own.whole.tasks.keys() == study(PREDICTION, "size=mini", "seeds=[0]").whole.tasks.keys()


def test_what_cannot_hold_is_refused_with_its_reason():
    write_videos()
    with pytest.raises(ConfigError, match="num=500, since it scores the samples"):
        paper("size=mini", "evaluate_generation.num=500")
    with pytest.raises(ConfigError, match="height=128, since the videos have only about 96 x 64"):
        paper("size=mini", "videos=videos", "extract_latents.height=128")
    with pytest.raises(ConfigError, match="no run would have steps=5, since the steps of vae"):
        study(PREDICTION, "size=tiny", "stages.vae.flops=1e12", "vae.steps=5")
    with pytest.raises(ConfigError, match="continued: with these variables, the study has no such"):
        study(PREDICTION, "size=mini", "stages.continued.set.num=5")


@pytest.mark.parametrize(
    ("words", "lines"),
    [
        (
            "pipeline configs/vit/pipeline.yaml videos=toy:balls size=mini predictive.steps=77",
            [
                "lr: 0.004  # size: configs/sizes/mini.yaml, balls.networks.vit",
                "seed: 0  # default",
            ],
        ),
        (
            f"study {PREDICTION} size=tiny stages.vae.set.steps=77",
            [
                f"gan_start: 1080  # design: {PREDICTION}, sizes.tiny.vae",
                "max_drop_ratio: 0.0  # factor: latents is Reconstruction only",
            ],
        ),
    ],
)
def test_every_shown_value_has_its_origin(words, lines, capsys):
    assert cli.main([*words.split(), "--show-config", "predictive"]) == 0
    text = capsys.readouterr().out
    assert yaml.safe_load(text)["steps"] == 77 and "steps: 77  # key: the command line" in text
    assert "weight_rec: 10.0  # config: configs/shared/predictive.yaml" in text
    assert [line for line in lines if line not in text] == []
    assert all("# " in line or line.endswith(":") for line in text.splitlines())


@pytest.mark.parametrize(
    ("stage", "word"),
    [
        *(("latte", word) for word in ("optimizer.lr=0.0002", "engine.compile=true")),
        ("latte", "early.sampler.temperature=0.5"),
        ("decoder_finetune", "objective.weight_diff=2"),
        ("image_pretrain", "objective.weight_kl=0.5"),
        ("predictive", "discriminator_engine.precision=fp32"),
    ],
)
def test_a_key_changes_only_itself(stage, word):
    shipped = read_yaml(SHIPPED_CONFIGS / f"vit/{stage}.yaml")
    block = word.partition(".")[0]
    path = Path(file("own.yaml", **{key: v for key, v in shipped.items() if key != block}))
    before, after = (program.resolved(program.load(path, words)[1]) for words in ([], [word]))
    assert [line.partition(":")[0] for line in differences(before, after)] == [word.split("=")[0]]


def test_another_optimizer_keeps_the_stages_schedule_but_has_its_own_rate():
    config = program.load(Path(latte("own.yaml")), ["optimizer.name=muon"])[1]
    assert (config.optimizer.schedule, config.optimizer.warmup) == ("constant", 0)
    assert config.optimizer.lr > 1e-4


def test_an_edited_value_of_a_shipped_file_wins_and_the_others_are_still_scaled(checkout):
    def predictive(*words):
        return program.resolved(configs_of(paper("size=base", *words))["predictive"])

    before = predictive()
    edit("configs/shared/predictive.yaml", "optimizer", lr=7e-4)
    assert differences(before, predictive()) == ["optimizer.lr: 0.0001 != 0.0007"]
    edit("configs/vit/backbone.yaml", "backbone", encoder_blocks=3)
    assert predictive("backbone=vit")["backbone"]["encoder_blocks"] == 3
    edit("configs/sizes/tiny.yaml", "set", "predictive", steps=777)
    assert values_in(study(PREDICTION, "size=tiny", "seeds=[0]"), "vae", "steps") == {777}
    edit(PREDICTION, "stages", "vae", "set", steps=555)
    assert values_in(study(PREDICTION, "size=tiny", "seeds=[0]"), "vae", "steps") == {555}


def test_a_run_is_refused_when_its_shipped_file_has_been_edited(checkout):
    path = Path("configs/tiny/vit/predictive.yaml")
    stage = program.resume(path, {})
    begin(stage.config, "0.10.0", request=vars(stage.request))
    edit("configs/tiny/shared/predictive.yaml", "objective", weight_kl=0.5)
    with pytest.raises(ConfigError, match=r"another config: objective\.weight_kl"):
        program.resume(path, {}).already_finished()
    begin(stage.config, "0.9.0", request=vars(stage.request))
    assert program.resume(path, {}).config == stage.config


def test_a_copy_of_a_shipped_study_differs_from_it_only_in_its_edits():
    shipped = "configs/studies/backbones.yaml"
    edit(shutil.copy(SHIPPED_CONFIGS.parent / shipped, "mine.yaml"), seeds=[0, 1])
    words = "videos=clips", "size=tiny", "networks=[vit, vit_plus]", "equal=steps", "sweep=false"
    mine, ours = study("mine.yaml", *words), study(shipped, *words, "seeds=[0, 1]")
    assert (len(mine.study.arms), len(mine.whole.tasks)) == (2, 12)
    assert mine.study == ours.study and mine.study.title == "Networks at equal steps"


def test_a_copy_of_all_configs_gives_the_same_runs():
    commands = [(PREDICTION, "size=tiny"), ("configs/studies/table4.yaml", "videos=toy:balls")]

    def hashes(folder):
        found = (study(str(folder / name), word, "seeds=[0]") for name, word in commands)
        return [list(asked.whole.tasks) for asked in found]

    ours = hashes(SHIPPED_CONFIGS.parent)
    shutil.copytree(SHIPPED_CONFIGS, "configs")
    assert hashes(Path.cwd()) == ours


@pytest.mark.parametrize(
    ("words", "minutes"),
    [
        ("", 30),
        ("loop.checkpoint_every=1000", None),
        ("loop.checkpoint_every=1000 loop.min_checkpoint_minutes=10", 10),
    ],
)
def test_the_users_interval_of_checkpoints_is_exact_even_if_it_is_the_default(words, minutes):
    assert configs_of(paper(*words.split()))["predictive"].loop.least_minutes == minutes


def test_a_rows_key_wins_however_the_stage_and_its_size_spell_it():
    stages = {"latte": {"set": {"loop": {"evaluate_every": 300}}}}
    sizes = {"tiny": {"latte": {"early": {"batch": 5}}}}
    row = {"latents": {"Mine": {"latte": {"loop.evaluate_every": 700}}}}
    own = file("own.yaml", extends=PREDICTION, seeds=[0], stages=stages, sizes=sizes, factors=row)
    asked = study(own, "size=tiny")
    assert values_in(asked, "latte", "loop.evaluate_every") == {300, 700}
    assert values_in(asked, "latte", "early.batch") == {5}
    assert values_in(asked, "latte", "early.known") == {2}  # which the stage's own block has
