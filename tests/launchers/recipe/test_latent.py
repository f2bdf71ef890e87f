"""``latent=`` in pipelines and studies."""

from pathlib import Path

import pytest
import torch
import yaml

from launchers.studies.request import read
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from tests.launchers.recipe.conftest import configs_of, paper, write_videos

VAES = ("image_pretrain", "predictive", "decoder_finetune")


@pytest.mark.parametrize(
    ("network", "size", "latent"),
    [
        ("cnn", "full", "t4s16c48"),
        ("cnn", "small", "t8s32c256"),
        ("cnn", "overfit", "t4s8c16"),
        ("vit", "overfit", "t4s8c16"),
        ("vit", "tiny", "t8s8c32"),
    ],
)
def test_every_vae_and_latte_get_the_latent_in_a_folder_of_its_name(network, size, latent):
    pipeline = paper(f"size={size}", f"latent={latent}", network=network)
    assert pipeline.folder == Path(f"runs/{network}_{size}_{latent}")
    configs = configs_of(pipeline)
    (config,) = {configs[stage].backbone for stage in VAES}
    with torch.device("meta"):
        assert config.build().latent_config == latent
    assert configs["latte"].denoiser.latent_channels == config.latent_channels


@pytest.mark.parametrize("network", ["cnn", "vit"])
def test_the_papers_latent_changes_no_config(network):
    named, usual = (
        configs_of(paper("size=full", "folder=runs/one", *words, network=network))
        for words in (["latent=T4 s16 c64"], [])
    )
    assert named == usual


def test_keys_may_give_the_widths_of_the_new_resolutions():
    pipeline = paper("size=tiny", "latent=t4s8c16", "backbone.decoder_channels=[8, 16, 32, 32]")
    backbone = configs_of(pipeline)["predictive"].backbone
    assert backbone.encoder_channels == (4, 16, 32, 64)
    assert backbone.decoder_channels == (8, 16, 32, 32)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("latent=4x8x16", "^latent: must be like t4s8c16, .* got '4x8x16'"),
        ("latent=t0s8c16", "^latent: must be like t4s8c16"),
        ("latent=", "^latent: "),
        ("latent=t2s8c16", "^latent=t2s8c16: stride: the CNN compresses time by 4 or 8"),
        ("latent=t4s8c16 backbone.latent_channels=8", "backbone cnn has t4s8c8 with these keys"),
        ("latent=t4s8c16 backbone.encoder_blocks=[1,1,1,1,1]", "encoder_blocks: must have 4"),
        ("latent=t4s8c16 backbone.encoder_blocks=1", "encoder_blocks: must be a list"),
        ("latent=t4s8c16 backbone.encoder_channels=[a,b,c,d]", r"channels\[0\]: must be a whole"),
        (
            "latent=t4s8c16 backbone=configs/lapped/cnn/backbone.yaml",
            "backbone lapped_cnn has t4s16c16 with these keys; .* latent=t4s16c16$",
        ),
        (
            "latent=t8s8c16 frames=13",
            r"^latent=t8s8c16 does not fit predictive.data.buckets\[0\]: .* lengths: 9, 17$",
        ),
        (
            "latent=t4s32c16 extract_latents.height=48",
            "^latent=t4s32c16 does not fit extract_latents: height .* sizes: 32, 64$",
        ),
    ],
)
def test_a_latent_that_cannot_be_had_gets_one_line(words, message):
    with pytest.raises(ConfigError, match=message) as caught:
        paper("size=tiny", *words.split())
    assert "\n" not in str(caught.value)


def study(factor, *words, variables=True):
    """The tasks of each cell of a study of images, a VAE and Latte."""
    stages = {
        "images": {"config": "configs/cnn/image_pretrain.yaml"},
        "vae": {"config": "configs/cnn/predictive.yaml", "set": {"init": "$images"}},
        "latents": {"config": "configs/cnn/extract_latents.yaml", "set": {"vae": "$vae"}},
        "latte": {"config": "configs/cnn/latte.yaml", "set": {"latents": "$latents"}},
    }
    data = {"title": "Compression", "folder": "runs/study", "seeds": [0], "stages": stages}
    data |= {"factors": {"compression": factor}}
    data |= {"measures": {"flow": {"stage": "latte", "of": "held_out", "value": "flow"}}}
    data |= {"answer": {"kind": "table"}} | ({"variables": {"size": "tiny"}} if variables else {})
    Path("study.yaml").write_text(yaml.safe_dump(data, sort_keys=False))
    asked = read(Path("study.yaml"), words, seeds=None, only=None)
    return [cell.runs for cell in asked.expansion.cells]


@pytest.mark.parametrize(
    ("network", "key", "value"), [("cnn", "stride", [8, 8]), ("vit", "patch", [8, 8, 8])]
)
def test_a_factor_gives_its_whole_cell_the_runs_of_the_variable(network, key, value):
    word = f"backbone={network}"
    usual, other = study({"usual": {}, "other": {"vae": {"latent": "t8s8c32"}}}, word)
    assert other["images"].plain["backbone"][key] == other["vae"].plain["backbone"][key] == value
    assert other["latte"].plain["denoiser"]["latent_channels"] == 32
    for runs, words in ((usual, []), (other, ["latent=t8s8c32"])):
        (expected,) = study({"one": {}}, word, *words)
        assert [run.address for run in runs.values()] == [run.address for run in expected.values()]


def test_a_factor_of_latents_must_be_clear():
    one = {"vae": {"latent": "t4s8c16"}}
    with pytest.raises(ConfigError, match="row 'a': latent: its stages have t4s8c16 and t8s8c16"):
        study({"a": one | {"images": {"latent": "t8s8c16"}}})
    with pytest.raises(ConfigError, match="latent: must be like t4s8c16"):
        study({"a": {"vae": {"latent": 8}}})
    with pytest.raises(ConfigError, match="this study compares latents itself"):
        study({"a": one}, "latent=t4s8c16")
    with pytest.raises(ConfigError, match="latent needs a study with `variables`"):
        study({"a": one}, variables=False)


def test_a_shipped_study_takes_the_variable_and_names_its_folder():
    write_videos()
    words = ["videos=videos", "size=tiny", "latent=t4s8c16"]
    asked = read(SHIPPED_CONFIGS / "studies/prediction.yaml", words, seeds=[0], only=None)
    assert asked.folder == Path("runs/studies/prediction/cnn_tiny_t4s8c16")
    assert all(c.runs["vae"].plain["backbone"]["stride"] == [4, 8] for c in asked.expansion.cells)
