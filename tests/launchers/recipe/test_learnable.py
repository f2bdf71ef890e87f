"""``recipe=learnable`` changes at every size what its stored tests changed, and nothing else."""

from pathlib import Path

import pytest

from launchers.studies.request import read
from pvvae import config as codec
from pvvae.errors import ConfigError
from tests.launchers.recipe.conftest import changed, configs_of, paper
from tests.support.processes import ROOT

NETWORK, PADDING = {"backbone.attention", "backbone.head"}, {"objective.max_padded_ratio"}
BALLS = ("videos=toy:balls", "folder=runs/same")
FULL = "backbone: {attention: full}"


def changes(*words, network="vit"):
    usual, ours = (
        configs_of(paper(*BALLS, *words, f"recipe={name}", network=network))
        for name in ("paper", "learnable")
    )
    found = {name: changed(codec.encode(usual[name]), codec.encode(ours[name])) for name in ours}
    return {name: keys for name, keys in found.items() if keys}


@pytest.mark.parametrize("size", ["mini", "tiny", "small", "base", "full"])
def test_all_stages_get_the_network_and_only_prediction_pads_cells(size):
    assert changes(f"size={size}") == {
        "image_pretrain": NETWORK,
        "predictive": NETWORK | PADDING,
        "decoder_finetune": NETWORK,
    }


def test_the_stored_test_has_the_recipe_but_for_its_width():
    study = read(ROOT / "docs/results/recipe-balls/study.yaml", [], seeds=[1], only="Our recipe")
    tested = study.expansion.cells[0].runs["vae"].plain
    ours = configs_of(paper(*BALLS, "size=mini", "recipe=learnable", network="vit"))["predictive"]
    assert changed(tested["backbone"], codec.encode(ours.backbone)) == {"width", "heads"}
    assert tested["objective"]["max_padded_ratio"] == ours.objective.max_padded_ratio


@pytest.mark.parametrize(("network", "words"), [("cnn", ()), ("vit", ("init=box:balls",))])
def test_the_cnn_and_a_trained_model_keep_their_network(network, words):
    assert changes("size=mini", *words, network=network) == {"predictive": PADDING}


def test_the_users_keys_and_files_win():
    Path("mine.yaml").write_text(f"extends: {ROOT}/configs/vit/backbone.yaml\n{FULL}\n")
    words = ("backbone=mine.yaml", "predictive.objective.max_padded_ratio=0.5")
    ours = configs_of(paper(*BALLS, "recipe=learnable", *words, network="vit"))["predictive"]
    assert (ours.backbone.attention, ours.objective.max_padded_ratio) == ("full", 0.5)


def test_it_is_refused_if_no_vae_trains():
    with pytest.raises(ConfigError, match="learnable changes how a VAE trains; give init="):
        paper(*BALLS, "size=mini", "recipe=learnable", "vae=box:balls")
