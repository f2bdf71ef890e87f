"""``predict`` in Python: what it computes, and when it warns."""

import json
import shutil
import warnings
from pathlib import Path

import pytest
import torch

from launchers import cli
from pvvae.autoencoder import Autoencoder
from pvvae.data.video.video import write_video
from pvvae.diffusers import AutoencoderPV
from pvvae.files import write_json
from pvvae.model import PredictiveVAE
from pvvae.pretrained.stored_facts import PredictionFacts
from pvvae.pretrained.vae_folder import describe
from pvvae.vae.predictor import prediction_facts
from tests.pvvae.autoencoder.made import CONFIGS
from tests.stages.short import run_stage
from tests.support.tiny import tiny_vae

X = torch.rand(2, 3, 17, 32, 32, generator=torch.Generator().manual_seed(0)) * 2 - 1


def predictor(config, *, pad="learnable", kind=Autoencoder):
    vae = PredictiveVAE(tiny_vae(config).backbone, pad=pad).eval()
    if vae.pad is not None:
        torch.nn.init.normal_(vae.pad)
    return kind(vae, describe(vae, config).with_prediction(PredictionFacts(predicts=True)))


def said(model):
    """The warnings of a prediction."""
    with warnings.catch_warnings(record=True) as caught, torch.no_grad():
        warnings.simplefilter("always")
        model.predict(X[:1, :, :5], 9)
    return " ".join(str(warning.message) for warning in caught)


@pytest.mark.parametrize("pad", ["learnable", "gaussian", "repeat"])
@pytest.mark.parametrize("config", CONFIGS, ids=lambda config: config.name)
@torch.no_grad()
def test_it_is_what_training_decodes_with_the_future_dropped(config, pad):
    model = predictor(config, pad=pad)
    vae, time = model.vae, model.config.scale_factor_temporal
    x = X[:, :, : 1 + 3 * time]
    expected = vae(x, 2, pad_noise=vae.draw_pad(x, seed=3, clips=[0, 1]))[0]
    for model.use_slicing in (False, True):
        found = model.predict(x[:, :, : 1 + time], x.shape[2], seed=3).sample
        torch.testing.assert_close(found, expected, rtol=1e-4, atol=1e-4)


@torch.no_grad()
def test_tiles_types_and_diffusers_outputs_are_those_of_decode():
    model = predictor(CONFIGS[0], kind=AutoencoderPV)
    model.enable_tiling(16, 0)
    (whole,) = model.predict(X[:, :, :1].double(), 5, return_dict=False)
    corner = model.predict(X[:, :, :1, :16, :16], 5).sample
    assert whole.dtype == torch.float64 and whole.shape == (2, 3, 5, 32, 32)
    torch.testing.assert_close(whole[..., :16, :16].float(), corner)


@pytest.mark.parametrize(
    ("given", "num_frames", "message"),
    [
        (5, 16, "^num_frames: .* nearest valid lengths: 13, 17$"),
        (5, 9.0, "^num_frames: must be a whole number, got 9.0$"),
        (9, 9, "^num_frames: includes the 9 given frames, .* use 13 or more$"),
        (4, 9, "got 4; nearest valid lengths: 1, 5$"),
    ],
)
def test_wrong_lengths_are_refused(given, num_frames, message):
    with pytest.raises(ValueError, match=message):
        predictor(CONFIGS[0]).predict(X[:, :, :given], num_frames)


@pytest.fixture(scope="module")
def runs(shards, tmp_path_factory, group):
    folder = tmp_path_factory.mktemp("project") / "vit"
    short = ("steps=1", "data.held_out=null", "discriminator=null", "objective.weight_gan=0")
    run_stage("predictive", shards, folder, *short, "objective.weight_lpips=0", "init=null")
    run_stage("decoder_finetune", shards, folder, *short, "objective.weight_lpips=0")
    return folder


@pytest.mark.parametrize("kind", [Autoencoder, AutoencoderPV])
def test_a_fine_tuned_decoder_names_the_run_that_predicts_and_so_do_exports(runs, kind, tmp_path):
    assert said(kind.from_run(runs / "predictive")) == ""
    tuned = kind.from_run(runs / "decoder_finetune")
    assert said(tuned).endswith(f"use {runs / 'predictive'} instead")
    tuned.save_pretrained(tmp_path)
    assert said(kind.from_pretrained(tmp_path)).endswith("use vit/predictive instead")
    old = json.loads((tmp_path / "config.json").read_text())
    del old["predicts"], old["predictor"]
    write_json(tmp_path / "config.json", old)
    assert said(kind.from_pretrained(tmp_path)).startswith("this VAE does not record whether")


def test_single_files_say_it_too(runs, tmp_path):
    for stage, expected in (("predictive", None), ("decoder_finetune", "vit/predictive")):
        path = tmp_path / f"{stage}.safetensors"
        assert cli.main(["export", str(runs / stage), str(path)]) == 0
        config = Autoencoder.from_pretrained(path).config
        assert (config.predicts, config.predictor) == (expected is None, expected)


@pytest.mark.parametrize("kind", [Autoencoder, AutoencoderPV])
def test_the_box_knows_its_twins(kind):
    assert said(kind.from_pretrained("box:vit")) == ""
    assert said(kind.from_pretrained("box:vit_twin")).endswith("use box:vit instead")


def test_the_predictor_is_found_in_a_renamed_folder_and_is_named_when_gone(
    runs, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    shutil.copytree(runs, "renamed")
    assert prediction_facts(Path("renamed/decoder_finetune")).predictor == "renamed/predictive"
    shutil.rmtree("renamed/predictive")
    config = Path("renamed/decoder_finetune/config.yaml")
    config.write_text(config.read_text().replace(str(runs), "gone"))
    assert prediction_facts(config.parent).predictor == "gone/predictive"


@pytest.mark.parametrize(
    ("old", "new", "predicts"),
    [
        ("max_drop_ratio: 1.0", "max_drop_ratio: 0.0", False),
        ("weight_predicted: null", "weight_predicted: 0.0", False),
        ("masking: null", "masking: {name: infill}", False),
        ("masking: null", "masking: {name: future}", True),
    ],
)
def test_only_an_objective_that_asks_for_the_future_predicts(runs, tmp_path, old, new, predicts):
    text = (runs / "predictive/config.yaml").read_text()
    assert old in text
    (tmp_path / "config.yaml").write_text(text.replace(old, new))
    assert prediction_facts(tmp_path) == PredictionFacts(predicts=predicts)


def test_the_command_gives_the_same_warning_as_a_line(runs, tmp_path, capsys):
    frames = torch.randint(256, (17, 20, 24, 3), dtype=torch.uint8).numpy()
    write_video(tmp_path / "in.mp4", frames, fps=10)
    paths = (str(tmp_path / name) for name in ("in.mp4", "out.mp4"))
    assert cli.main(["predict", *paths, "--run", str(runs / "decoder_finetune")]) == 0
    warning = said(Autoencoder.from_run(runs / "decoder_finetune"))
    assert f"pvvae: {warning}\n" in capsys.readouterr().err
