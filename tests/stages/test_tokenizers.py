"""Bottlenecks, losses on hidden features and rae in real runs, with the manual's plugins."""

import pytest
import torch

from launchers import cli
from launchers.studies.request import read
from pvvae.errors import ConfigError
from pvvae.plan.stage import stage_of
from pvvae.pretrained.denoisers import load_denoiser
from pvvae.pretrained.runs import checkpoint_of, load_vae
from pvvae.run.folder import read_metrics
from pvvae.run.fragments import FragmentReader
from stages import program
from tests.launchers.recipe.conftest import paper
from tests.stages.curves import EPSILON, SHARDED, curve, in_words, vit
from tests.stages.short import run_stage
from tests.stages.toy_runs import SMALL, online, vae_run
from tests.support.objective_plugins import (
    small_rae,
    write_small_dino,
    write_small_jepa,
    write_tokenizer_examples,
)
from tests.support.processes import run_group
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")

COLOURS = {"name": "colours", "weight": 0.1}
CURVATURE = {"bends": {"name": "latent_curvature"}}
TERMS = {
    "rae": ("mse", "loss_aligned", "code_usage", "code_perplexity", "gradient_norm"),
    "vq": ("mse", "loss_bottleneck", "loss_colours", "gan", "code_usage", "gradient_norm"),
    "latte": ("flow", "loss_repa", "loss_colours", "gradient_norm"),
}
WAYS = {
    "zero2": ["engine.zero_stage=2"],
    "zero3": ["engine.zero_stage=3", "engine.activation_checkpointing=all"],
    "shared": ["engine.zero_stage=2", "sequence_parallel=2"],
}


@pytest.fixture(scope="module")
def jobs(shards, tmp_path_factory):
    """The stage and the overrides of each run."""
    folder = tmp_path_factory.mktemp("inputs")
    dino, jepa = write_small_dino(folder / "dino"), write_small_jepa(folder / "jepa")
    common = in_words({"plugins": write_tokenizer_examples(folder), "steps": 3})
    bucket = {"frames": 9, "height": 32, "width": 48, "batch": 2}
    of_vae = {"data.buckets": [bucket], "held_out.frames": 9, "objective.weight_lpips": 0}
    of_vae |= {"held_out.metrics": CURVATURE, "discriminator": {"name": "changes"}}
    vae = ["predictive", *common, *EPSILON, *vit().split(), *in_words(of_vae)]
    aligned = {"name": "alignment", "model": jepa, "block": 1, "weight": 0.2}
    rae = {"backbone": small_rae(jepa, bottleneck={"name": "fsq"})}
    rae["objective"] = {"regularizers": {"aligned": aligned}, "drop": "sample"}
    vq = {"backbone.bottleneck.name": "vq", "objective.regularizers.colours": COLOURS}
    terms = {"repa": {"name": "repa", "model": dino}, "colours": COLOURS | {"block": 1}}
    latte = [*SMALL, online(shards, vae_run(folder / "vae")), *in_words({"loss.terms": terms})]
    return {
        "rae": [*vae, *in_words(rae)],
        "vq": [*vae, *in_words(vq)],
        "latte": ["latte", *latte, *common, EPSILON[0]],
    }


@pytest.fixture(scope="module")
def alone(jobs, shards, tmp_path_factory, group):
    folder = tmp_path_factory.mktemp("alone")
    for name, (stage, *words) in jobs.items():
        run_stage(stage, shards, folder, *words, f"run={folder / name}")
    return folder


@pytest.fixture(scope="module")
def together(jobs, shards, tmp_path_factory):
    folder, lines = tmp_path_factory.mktemp("together"), []
    cut = [("resumed", [*WAYS["zero3"], *end]) for end in (["until=2"], [])]
    for name, words in jobs.items():
        for way, more in (*WAYS.items(), *cut):
            lines.append(" ".join([f"{name}_{way}", *words, *SHARDED, *more]))
    run_group(["-m", "tests.stages.worker", str(shards), str(folder), *lines], processes=2)
    return folder


def checkpointed(run, step=None):
    part = "denoiser" if run.name.startswith("latte") else "generator"
    return FragmentReader(checkpoint_of(run, step).folder / part).network(averaged=False)


@pytest.mark.parametrize("name", TERMS)
def test_the_terms_are_logged_without_a_kl(alone, name):
    assert all(curve(alone / name, term)[-1] for term in TERMS[name])
    lines = [*read_metrics(alone / name, "train"), *read_metrics(alone / name, "held_out")]
    assert not [key for line in lines for key in line if key.startswith("kl")]


@pytest.mark.parametrize("name", TERMS)
def test_a_loss_has_parameters_that_are_trained_and_planned_but_not_loaded(alone, name):
    before, after = checkpointed(alone / name, 2), checkpointed(alone / name)
    own = [key for key in after if key.startswith(("terms.", "regularizers."))]
    assert own and not any(torch.equal(before[key], after[key]) for key in own)
    loaded = (load_denoiser if name == "latte" else load_vae)(alone / name)
    assert len(loaded.state_dict()) == len(after) - len(own)
    path = alone / name / "config.yaml"
    stage = stage_of(program.load(path, [])[1], freeze_encoder=False, processes=1)
    assert next(iter(stage.engines.values()))[0].trainable == sum(map(torch.numel, after.values()))
    assert (stage.helper is not None) == (name != "vq")
    assert cli.main(["plan", str(path)]) == 0


def test_fine_tuning_keeps_the_code_book_and_takes_a_loss_on_the_decoder(alone, jobs, shards):
    run_stage("decoder_finetune", shards, alone, *jobs["vq"][1:], f"init={alone}/vq", "steps=1")
    before, after = (load_vae(alone / name).backbone for name in ("vq", "decoder_finetune"))
    assert torch.equal(before.encoder.bottleneck.book, after.encoder.bottleneck.book)
    assert curve(alone / "decoder_finetune", "loss_colours")


def test_the_cnn_shows_its_decoders_blocks(jobs, shards, tmp_path):
    keys = {"objective.regularizers.colours": COLOURS, "objective.weight_lpips": 0, "steps": 1}
    run_stage("image_pretrain", shards, tmp_path, jobs["vq"][1], *in_words(keys), arch="cnn")
    assert curve(tmp_path / "image_pretrain", "loss_colours", "held_out")[-1] > 0


def test_stored_latents_and_a_missing_block_are_refused_before_the_run(alone):
    path = alone / "latte/config.yaml"
    with pytest.raises(ConfigError, match=r"loss\.terms\.colours: needs the clips' pixels"):
        program.load(path, ["latents=runs/latents"])
    with pytest.raises(ConfigError, match=r"loss\.terms\.repa: block: must be 0 to \d"):
        program.load(path, ["loss.terms.repa.block=99"])[1].check(1)


@pytest.mark.parametrize("size", ["overfit", "mini", "tiny", "small", "base", "full"])
def test_rae_has_the_transformers_decoder_at_every_size(size, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def backbone(name):
        commands = paper(f"size={size}", f"backbone={name}", network="vit").commands
        one = next(c for c in commands if "predictive" in str(getattr(c, "config", "")))
        return program.load(one.config, one.overrides)[1].backbone

    rae, papers = backbone("rae"), backbone("vit")
    keys = ("width", "heads", "decoder_blocks", "mlp_ratio", "patch", "latent_channels")
    assert [getattr(rae, key) for key in keys] == [getattr(papers, key) for key in keys]
    assert len(rae.revision) == 40


def test_an_unknown_optional_part_of_a_study_is_named():
    with pytest.raises(
        ConfigError, match="no optional part 'rea'; choose from latte, vit_plus, rae"
    ):
        read(CONFIGS / "studies/backbones.yaml", ["include=rea"], seeds=[0], only=None)


@pytest.mark.matrix
def test_the_row_of_rae_changes_no_other_run_of_the_study(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def runs(*words):
        found = read(
            CONFIGS / "studies/backbones.yaml", [*words, "size=tiny"], seeds=[0], only=None
        )
        return {t.address: t.plain for cell in found.expansion.cells for t in cell.runs.values()}

    before, after = runs(), runs("include=rae", f"backbone.model={write_small_dino(tmp_path)}")
    added = [plain for address, plain in after.items() if address not in before]
    assert before.keys() < after.keys()
    assert {plain["backbone"]["name"] for plain in added if "backbone" in plain} == {"rae"}


@pytest.mark.matrix
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("name", TERMS)
def test_two_processes_give_the_losses_of_one(alone, together, name, way):
    for term in TERMS[name]:
        expected = pytest.approx(curve(alone / name, term), rel=1e-4, abs=1e-6)
        assert curve(together / f"{name}_{way}", term) == expected, term
    metric = pytest.approx(curve(alone / name, "metric_bends", "held_out"), rel=1e-4)
    assert curve(together / f"{name}_{way}", "metric_bends", "held_out") == metric


@pytest.mark.matrix
@pytest.mark.parametrize("name", TERMS)
def test_a_run_resumes_exactly(together, name):
    whole, resumed = together / f"{name}_zero3", together / f"{name}_resumed"
    torch.testing.assert_close(checkpointed(resumed), checkpointed(whole), rtol=0, atol=0)
    assert all(curve(resumed, term) == curve(whole, term) for term in TERMS[name])
    metric = curve(whole, "metric_bends", "held_out")
    assert curve(resumed, "metric_bends", "held_out") == metric and (metric or name == "latte")
