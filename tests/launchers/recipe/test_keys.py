import pytest

from launchers.pipelines.pipeline import read_pipeline
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from tests.launchers.recipe.conftest import configs_of, paper

VAE = {"image_pretrain", "predictive", "decoder_finetune"}
ALL = VAE | {
    "extract_latents",
    "latte",
    "generate",
    "evaluate_reconstruction",
    "evaluate_generation",
}


def changed(*words):
    before, after = configs_of(paper()), configs_of(paper(*words))
    return {stage for stage in before if codec.encode(before[stage]) != codec.encode(after[stage])}


@pytest.mark.parametrize(
    ("word", "stages"),
    [
        ("engine.compile=true", VAE | {"latte"}),
        ("tracking.wandb=offline", ALL),
        ("predictive.steps=1000", {"predictive"}),
        ("images.steps=1000", {"image_pretrain"}),
        ("latents.flips=false", {"extract_latents"}),
        ("discriminator.channels=8", VAE - {"image_pretrain"}),
        ("held_out.clips=4", VAE),
        ("backbone.latent_channels=32", VAE | {"latte"}),
        ("objective.regularizers.x=null", VAE),
    ],
)
def test_a_key_changes_exactly_the_stages_that_it_is_for(word, stages):
    assert changed(word) == stages


def test_a_key_for_one_stage_wins_in_either_order():
    for words in (["steps=7", "latte.steps=9"], ["latte.steps=9", "steps=7"]):
        configs = configs_of(paper("size=tiny", *words))
        assert (configs["predictive"].steps, configs["latte"].steps) == (7, 9)


def test_keys_alone_keep_the_folders_and_the_resources():
    plain, keyed = paper(), paper("engine.compile=true")
    assert (keyed.folder, keyed.result, keyed.slurm) == (plain.folder, plain.result, plain.slurm)
    assert keyed.commands[-1] == plain.commands[-1]


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("engine.compil=true", "no stage has this key; did you mean 'engine.compile'"),
        ("predictive.step=5", "did you mean 'predictive.steps'"),
        ("predictiv.steps=5", "did you mean 'predictive.steps'"),
        ("lr=1e-3", "did you mean 'optimizer.lr'"),
        ("video=clips", "did you mean 'videos'"),
        ("generate.engine.compile=true", "no stage has this key"),
        ("backbone.width=8", "no stage has this key"),
        ("latte.steps=many", "steps: must be a whole number"),
        ("run=runs/one", "the stages cannot share a run folder"),
        ("size=huge", "size: must be one of tiny, small, base, full"),
        ("videos=", "videos: needs a value"),
        ("backbone=none.yaml", "there is no file 'none.yaml'"),
        ("prepare.fps=5", "prepare.fps: is for videos="),
        ("text=true", "the paper's data has no captions"),
        ("text=t5", "text: must be true or false"),
        ("tiny", "an override is written key.path=value"),
    ],
)
def test_a_wrong_word_is_refused_while_the_pipeline_is_read(word, message):
    with pytest.raises(ConfigError, match=message):
        paper(word)


def test_any_pipeline_takes_keys_beside_its_own_variables():
    words = ["videos=clips", "seed=3", "vae.steps=5"]
    pipeline = read_pipeline(SHIPPED_CONFIGS / "lapped/cpu/pipeline.yaml", words)
    configs = configs_of(pipeline)
    assert pipeline.commands[0].words[2] == "clips"
    assert {config.seed for config in configs.values()} == {3}
    assert configs["predictive"].steps == 5 != configs["latte"].steps
