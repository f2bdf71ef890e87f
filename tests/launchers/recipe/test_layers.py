"""A value that the user gives reaches its stage or is refused, and shows where it came from."""

import json
import os
import random
from collections import namedtuple
from pathlib import Path

import pytest
import yaml

from launchers import cli
from launchers.pipelines.pipeline import read_pipeline
from pvvae.config import apply_values, read_yaml
from pvvae.config.codec import SHIPPED_CONFIGS
from pvvae.config.layers import found_at
from pvvae.config.overrides import write_override
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper, write_videos
from tests.launchers.recipe.own_files import PREDICTION, file, study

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
    run = study(PREDICTION, "size=mini", "camera_motion=1").whole.cells[0].runs["vae"].folder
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
