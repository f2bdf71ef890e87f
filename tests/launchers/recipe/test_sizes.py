from pathlib import Path

import pytest

from launchers.recipe.sizes import LADDER
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.plan.compute import total_flops
from tests.launchers.recipe.conftest import configs_of, paper

VAE = ("image_pretrain", "predictive", "decoder_finetune")


@pytest.mark.parametrize("network", ["cnn", "vit"])
@pytest.mark.parametrize("size", LADDER)
def test_a_size_trains_the_papers_layout_from_random_weights_in_its_own_folder(network, size):
    Path("mine.yaml").write_text(f"extends: configs/sizes/{size}.yaml")  # a file's keys are checked
    pipeline = paper(f"size={size}", network=network)
    configs, folder = configs_of(pipeline), f"runs/{network}_{size}"
    assert configs_of(paper("size=mine.yaml", f"folder={folder}", network=network)) == configs
    assert pipeline.result == f"{folder}/report/index.html"
    assert pipeline.commands[-1].words == ("report", folder, "--out", f"{folder}/report")
    assert f"runs/{network}/" not in str([codec.encode(one) for one in configs.values()])
    assert configs["image_pretrain"].init is None
    assert len({configs[stage].backbone for stage in VAE}) == 1
    predictive, denoiser = configs["predictive"], configs["latte"].denoiser
    assert predictive.backbone.name == network and predictive.objective.max_drop_ratio == 1
    assert predictive.objective.gan_start < predictive.steps
    assert denoiser.name == "latte"
    assert denoiser.latent_channels == predictive.backbone.latent_channels <= denoiser.width / 8
    assert configs["evaluate_reconstruction"].controls and configs["evaluate_generation"].controls


@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_full_size_trains_as_the_pipeline_without_variables(network):
    plain = configs_of(paper(network=network))
    full = configs_of(
        paper("size=full", f"folder=runs/{network}", "controls=false", network=network)
    )
    assert full == plain


@pytest.mark.matrix
@pytest.mark.parametrize("size", LADDER[:-1])
def test_both_networks_get_about_equal_training_flops(size):
    def flops(network):
        configs = configs_of(paper(f"size={size}", network=network))
        return sum(total_flops(configs[s], freeze_encoder=s == "decoder_finetune") for s in VAE)

    assert flops("cnn") == pytest.approx(flops("vit"), rel=0.1)


def test_a_size_replaces_the_resources_but_not_what_the_user_asked_for():
    assert paper("size=tiny", "slurm.nodes=2", "slurm.partition=p").slurm == {
        "nodes": 2,
        "cpus-per-task": 2,
        "time": "0-02:00:00",
        "partition": "p",
    }


def test_a_wrong_key_in_a_file_of_sizes_is_refused():
    Path("mine.yaml").write_text("extends: configs/sizes/tiny.yaml\nset: {latte: {step: 5}}")
    with pytest.raises(ConfigError, match=r"did you mean 'latte\.steps'"):
        paper("size=mine.yaml")


def test_another_backbone_is_taken_as_it_is_and_latte_follows_its_channels():
    file = SHIPPED_CONFIGS / "lapped/cnn/backbone.yaml"
    pipeline = paper("size=tiny", f"backbone={file}")
    configs, wanted = configs_of(pipeline), codec.read_yaml(file)["backbone"]
    assert pipeline.folder == Path("runs/lapped_cnn_tiny")
    for stage in VAE:
        assert codec.encode(configs[stage].backbone).items() >= wanted.items()
    assert configs["latte"].denoiser.latent_channels == wanted["latent_channels"]
    assert "is narrow for latents" in pipeline.notes[0]


def test_a_run_that_the_user_names_stays_where_it_is():
    configs = configs_of(paper("folder=it's: 1", "predictive.init=runs/cnn/image_pretrain"))
    assert configs["predictive"].init == "runs/cnn/image_pretrain"
    assert configs["decoder_finetune"].init == "it's: 1/predictive"


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("set: {latte: {steps: many}}", "steps: must be"),
        ("set: {optimizer: {lr: [1]}}", "optimizer.lr: must be"),
        ("set: {data: {buckets: [{frames: a, height: 8, width: 8, batch: 1}]}}", "data.buckets"),
        ("set: {loop: 3}", "loop: must be"),
        ("networks: {cnn: {backbone: {head_dim: wide}}}", "backbone.head_dim: must be"),
        ("set: {stepz: 3}", "'stepz': no stage has this key"),
    ],
)
def test_a_fault_in_a_size_file_names_that_file(text, said):
    Path("mine.yaml").write_text(f"extends: configs/sizes/tiny.yaml\n{text}")
    with pytest.raises(ConfigError, match=f"^mine.yaml: {said}"):
        paper("size=mine.yaml", network="cnn")
