"""``optimizer=`` in pipelines and studies."""

from pathlib import Path

import pytest

from launchers.recipe.sizes import LADDER
from launchers.studies.variables import read_with_variables
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper

TRAINING = {"image_pretrain", "predictive", "decoder_finetune", "latte"}


@pytest.mark.parametrize("size", LADDER)
@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_muon_changes_only_the_optimizer_and_the_folder(network, size):
    pipeline = paper(f"size={size}", "optimizer=muon", network=network)
    assert pipeline.folder == Path(f"runs/{network}_{size}_muon")
    usual = configs_of(paper(f"size={size}", f"folder={pipeline.folder}", network=network))
    for name, config in configs_of(pipeline).items():
        lines = codec.differences(codec.encode(usual[name]), codec.encode(config))
        keys = ("name", "lr", "weight_decay")
        changes = name in TRAINING and (name, size) != ("latte", "tiny")
        assert [line.partition(":")[0] for line in lines] == [
            f"optimizer.{k}" for k in keys
        ] * changes


def test_twice_the_width_halves_the_rate_and_a_given_rate_wins():
    def rate(*words):
        pipeline = paper("size=tiny", "optimizer=muon", *words, network="vit")
        return configs_of(pipeline)["predictive"].optimizer.lr

    assert rate("backbone.width=512") == pytest.approx(rate("backbone.width=256") / 2, rel=0.01)
    assert rate("optimizer.lr=0.007") == 0.007


@pytest.mark.parametrize(
    ("name", "size"),
    [
        (path.name, size)
        for path in sorted(SHIPPED_CONFIGS.glob("studies/*.yaml"))
        for size in codec.read_yaml(path).get("sizes", ())
        if size in LADDER
    ],
)
def test_no_study_gives_muon_a_rate_that_was_chosen_for_adamw(name, size):
    words = ["videos=absent", f"size={size}", "optimizer=muon", "optimizer.warmup=2"]
    _, _, recipe = read_with_variables(SHIPPED_CONFIGS / "studies" / name, words)
    sections = [stage.plain.get("optimizer", {}) for stage in recipe.stages]
    assert {one["lr"] for one in sections if one.get("name") == "muon"} == {"auto"}


@pytest.mark.parametrize("muon", ["optimizer=muon", "optimizer.name=muon"])
def test_each_stage_takes_its_rate_from_its_own_network(muon):
    words = ("size=small", *muon.split(), "denoiser.depth=2", "backbone.width=256")
    configs = configs_of(paper(*words, network="vit"))
    latte = configs["latte"]
    assert configs["predictive"].optimizer.lr == 0.002 and latte.denoiser.depth == 2
    assert latte.optimizer.lr == pytest.approx(0.512 / latte.denoiser.width, rel=0.01)


@pytest.mark.parametrize(
    ("size", "name", "rate"), [("small", "adamw", 2e-4), ("tiny", "muon", 4e-3)]
)
def test_a_stage_that_names_its_optimizer_gets_that_optimizer_s_rate(size, name, rate):
    configs = configs_of(paper(f"size={size}", "optimizer=muon", f"latte.optimizer.name={name}"))
    assert (configs["latte"].optimizer.name, configs["latte"].optimizer.lr) == (name, rate)
    assert configs["predictive"].optimizer.name == "muon"


def test_adamw_is_the_default_and_a_mapping_is_still_a_key():
    assert configs_of(paper("size=tiny", "optimizer=adamw")) == configs_of(paper("size=tiny"))
    assert configs_of(paper("optimizer={lr: 0.007}"))["latte"].optimizer.lr == 0.007


def test_another_name_keeps_the_rate_and_schedule_of_a_resolved_config():
    path = SHIPPED_CONFIGS / "vit/predictive.yaml"
    plain = program.resolved(program.load(path, ["optimizer={lr: 0.007, warmup: 3}"])[1])
    found = program.decode(codec.apply_values(plain, {"optimizer.name": "muon"}), path)[1].optimizer
    assert (found.name, found.lr, found.warmup) == ("muon", 0.007, 3)


@pytest.mark.parametrize(
    ("words", "line"),
    [
        ("optimizer=moun", "no optimizer is called 'moun'; known names: adamw, muon"),
        ("optimizer.lr=auto", "adamw has no rule for auto; give a number"),
        ("optimizer=muon backbone.width=wide", "backbone.width: must be a whole number"),
    ],
)
def test_mistakes_get_one_line(words, line):
    with pytest.raises(ConfigError, match=line):
        paper(*words.split(), network="vit")
