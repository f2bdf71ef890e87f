"""An optimizer that replaces another gets its own learning rates, however it was named."""

from pathlib import Path

import pytest

from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.files import write_json
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper
from tests.launchers.recipe.own_files import PREDICTION, begin, file, study

VAE = SHIPPED_CONFIGS / "vit/predictive.yaml"
SWITCHES = [("mini", "adamw", 0.00107), ("small", "muon", 0.001)]


@pytest.fixture(autouse=True)
def _deepspeed_files(_empty_folder):
    for name, rate in (("auto.json", "auto"), ("rate.json", 3e-4)):
        write_json(Path(name), {"optimizer": {"type": "AdamW", "params": {"lr": rate}}})


def chosen(config):
    return config.optimizer.name, config.optimizer.lr


def trained(asked, stage="vae"):
    """The optimizer of each cell, which its job and its config hash must agree on."""
    found = []
    for task in (cell.runs[stage] for cell in asked.whole.cells):
        command = asked.command(task)
        found.append(chosen(program.load(command.config, command.overrides)[1]))
        assert found[-1][1] == task.plain["optimizer"]["lr"]
    return found


@pytest.mark.parametrize(("size", "name", "rate"), SWITCHES)
@pytest.mark.parametrize("way", ["variable", "key", "stage", "mapping", "size", "config", "line"])
def test_in_a_pipeline(way, size, name, rate):
    config, section = "configs/vit/predictive.yaml", {"optimizer": {"name": name}}
    own = {
        "config": file("stage.yaml", extends=config, **section),
        "line": f"{config} optimizer.name={name}",
    }
    word = {
        "variable": f"optimizer={name}",
        "key": f"optimizer.name={name}",
        "stage": f"predictive.optimizer.name={name}",
        "mapping": f"optimizer={{name: {name}}}",
        "size": "size=" + file("own.yaml", extends=f"configs/sizes/{size}.yaml", set=section),
    }.get(way, "seed=0")
    text = (SHIPPED_CONFIGS / "vit/pipeline.yaml").read_text()
    Path("pipeline.yaml").write_text(text.replace(config, own.get(way, config)))
    pipeline = read_pipeline(Path("pipeline.yaml"), [f"size={size}", word])
    assert chosen(configs_of(pipeline)["predictive"]) == (name, rate)
    assert any("adamw replaces muon" in note for note in pipeline.notes) == (name == "adamw")


def test_a_deepspeed_file_brings_adamws_rates_or_its_own():
    words = "size=mini", "deepspeed_config=auto.json"
    pipeline = paper(*words, network="vit")
    assert configs_of(pipeline) == configs_of(paper("size=mini", "optimizer=adamw", network="vit"))
    assert "adamw replaces muon (deepspeed_config)" in pipeline.notes[-1]
    asked = study(PREDICTION, *words, "seeds=[0]", "camera_motion=1")
    assert set(trained(asked)) == {("adamw", 0.00107)} and pipeline.notes[-1] in asked.notes
    assert chosen(configs_of(paper("size=mini", "deepspeed_config=rate.json"))["latte"])[1] == 3e-4
    test = paper("size=overfit", "deepspeed_config=auto.json")
    assert configs_of(test) == configs_of(paper("size=overfit", "optimizer=adamw"))


def test_the_advice_for_muon_beside_a_deepspeed_file_gives_muons_rate():
    words = "size=base", "deepspeed_config=auto.json"
    with pytest.raises(ConfigError, match=r"as deepspeed_config does; give optimizer.name=muon"):
        paper(*words, "optimizer=muon", network="vit")
    configs = configs_of(paper(*words, "optimizer.name=muon", network="vit"))
    assert chosen(configs["predictive"]) == ("muon", 0.000667)


@pytest.mark.parametrize("variables", [None, {"size": "full"}])
def test_in_the_rows_of_a_study(variables):
    rows = {"AdamW": {}, "Muon": {"vae": {"optimizer.name": "muon"}}}
    rows["Own rate"] = {"vae": {"optimizer": {"name": "muon", "lr": 0.007}}}
    name = file(
        "study.yaml",
        title="Optimizers",
        folder="study",
        seeds=[0],
        variables=variables,
        stages={"vae": {"config": "configs/vit/predictive.yaml"}},
        factors={"optimizer": rows},
        measures={"psnr": {"stage": "vae", "of": "held_out", "value": "psnr"}},
        answer={"kind": "benchmark", "y": "psnr"},
    )
    assert trained(study(name)) == [("adamw", 5e-5), ("muon", 0.00025), ("muon", 0.007)]


def test_in_a_single_stage():
    muon = StageCommand(config=VAE, sets={"optimizer.name": "muon"})
    assert chosen(muon.load()) == ("muon", 0.00025)
    assert "lr: 0.00025  # derived: the optimizer's own rate" in muon.explained()
    begin(muon.load(), "0.9.0")
    stored = Path(muon.load().run, "config.yaml")
    adamw = program.resume(stored, {"run": "new", "deepspeed_config": "auto.json"})
    assert chosen(adamw.config) == ("adamw", 5e-5) and "adamw replaces muon" in adamw.note
    own = Path(file("own.yaml", extends=str(VAE), optimizer={"lr": 0.007}))
    assert chosen(program.load(own, ["optimizer.name=muon"])[1]) == ("muon", 0.007)
    with pytest.raises(ConfigError, match=r"to choose one, set optimizer.name=muon"):
        program.load(VAE, ["optimizer=muon"])


def test_a_users_rate_for_another_optimizer_is_refused():
    own = Path(file("own.yaml", extends=str(VAE), optimizer={"name": "muon", "lr": 0.008}))
    with pytest.raises(
        ConfigError, match=r"adamw cannot take .*0.008, which own.yaml gives for muon"
    ):
        program.load(own, ["deepspeed_config=auto.json"])
    words = ["deepspeed_config=rate.json", "optimizer.name=muon"]
    for load in (lambda: program.load(VAE, words), lambda: paper("size=small", *words)):
        with pytest.raises(ConfigError, match=r"gives for adamw; .* optimizer.lr=auto"):
            load()
    assert chosen(program.load(VAE, [*words, "optimizer.lr=auto"])[1]) == ("muon", 0.00025)


@pytest.mark.parametrize(("words", "rate"), [({}, 5e-5), ({"deepspeed_config": "rate.json"}, 3e-4)])
def test_a_run_that_began_with_the_other_rate_keeps_it(words, rate):
    sets = words | {"optimizer.name": "muon"}
    then = program.resume(VAE, sets | {"optimizer.lr": rate}).config
    begin(then, "0.8.0")
    stage = program.resume(VAE, sets)
    assert stage.config == then and not stage.already_finished()
    assert words or "(optimizer.lr: 5e-05, not 0.00025)" in stage.note


def test_a_pipeline_that_began_with_the_other_rates_keeps_them():
    words = "size=mini", "deepspeed_config=auto.json"
    begin(configs_of(paper(*words, "optimizer.lr=8e-3"))["image_pretrain"], "0.8.0")
    begun = paper(*words)
    assert chosen(configs_of(begun)["latte"]) == ("adamw", 0.012)
    assert "with latte.optimizer.lr=0.012;" in begun.notes[-1]
