"""The VAE on a frozen encoder. Real weights are used only if the hub's cache has them."""

import json
import shutil

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from arch import rae
from arch.interface import BackboneConfig, FrozenFeatures
from arch.interop.features import TESTED
from launchers import cli
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.data.video.pixels import to_pixels
from pvvae.errors import ConfigError
from pvvae.lab.demo.clips import real_clip
from pvvae.model import PredictiveVAE
from pvvae.pretrained.hub_cache import cached_copy
from pvvae.pretrained.vae_folder import WEIGHTS, describe
from tests.arch.contract import CONTRACT, awake
from tests.support.objective_plugins import small_rae, write_small_dino, write_small_jepa


@pytest.fixture(scope="module", params=[write_small_dino, write_small_jepa])
def model(request, tmp_path_factory):
    return request.param(tmp_path_factory.mktemp("model"))


def config_of(model, **keys):
    return codec.decode(BackboneConfig, small_rae(model, **keys))


def clips(*shape):
    return 2 * torch.rand(*shape, generator=torch.Generator().manual_seed(0)) - 1


@pytest.mark.parametrize("promise", CONTRACT, ids=lambda promise: promise.__name__)
def test_it_keeps_the_promise(model, promise):
    promise(config_of(model))


@torch.no_grad()
def check_withheld_frames(config):
    vae, x = PredictiveVAE(awake(config).float()), clips(2, 3, 9, 32, 32)
    other = torch.cat([x[:, :, :5], -x[:, :, 5:]], dim=2)
    for dropped in (1, torch.tensor([1, 2])):
        assert torch.equal(vae(x, dropped)[0], vae(other, dropped)[0])
    assert not torch.equal(vae(x)[0], vae(other)[0])


@pytest.mark.parametrize("attention", ["full", "block_causal"])
def test_withheld_frames_change_no_prediction(model, attention):
    check_withheld_frames(config_of(model, attention=attention))


@pytest.mark.parametrize("time", [1, 2, 3, 4])
@torch.no_grad()
def test_every_frame_reaches_its_own_group(model, time):
    backbone = config_of(model, patch=[time, 8, 8]).build()
    x = clips(1, 3, 1 + 2 * time, 16, 24)
    before = backbone.encode(x).mean
    for frame in range(x.shape[2]):
        change = backbone.encode(x.index_fill(2, torch.tensor(frame), 1.0)).mean - before
        assert change.abs().sum((0, 1, 3, 4)).argmax() == -(-frame // time)


@pytest.mark.parametrize(("rows", "columns"), [(2, 2), (4, 4), (2, 4), (4, 1)])
@torch.no_grad()
def test_vjepa_gets_true_positions_in_frames_of_any_size(rows, columns, tmp_path):
    frozen = FrozenFeatures(write_small_jepa(tmp_path), video=True)
    x = clips(1, 3, 5, 16 * rows, 16 * columns)
    # The library's own layers, told that the tokens are the corner of a grid of 4 x 4.
    theirs = type(frozen.network).from_pretrained(tmp_path, crop_size=64).encoder
    places = torch.arange(3 * 4 * 4).view(3, 4, 4)[:, :rows, :columns].reshape(1, -1)
    tokens = theirs.embeddings((x[:, :, [0, 0, 1, 2, 3, 4]].transpose(1, 2) + 1) / 2)
    outputs = [theirs.layernorm(tokens := layer(tokens, places)[0]) for layer in theirs.layer]
    found = frozen.groups(x, stride=2, rows=rows, columns=columns, blocks=[0, 1])
    torch.testing.assert_close(found.flatten(1, 4), sum(outputs) / 2, atol=1e-4, rtol=0)


def test_an_export_names_its_frozen_weights_and_refuses_others(model, tmp_path):
    own = shutil.copytree(model, tmp_path / "model")
    config, x = config_of(str(own)), clips(1, 3, 5, 32, 32)
    vae = PredictiveVAE(config.build())
    Autoencoder(vae, describe(vae, config)).save_pretrained(out := tmp_path / "export")
    assert load_file(out / WEIGHTS).keys() == dict(vae.named_parameters()).keys()
    assert json.loads((out / "config.json").read_text())["backbone"]["revision"][:7] == "sha256:"
    rae._frozen.cache_clear()
    assert torch.equal(Autoencoder.from_pretrained(out)(x).sample, vae(x)[0])
    weights = own / "model.safetensors"
    weights.write_bytes(weights.read_bytes()[:-1] + b"1")
    rae._frozen.cache_clear()
    with pytest.raises(ConfigError, match="has other weights than revision sha256:"):
        Autoencoder.from_pretrained(out)


@torch.no_grad()
def test_an_export_says_how_to_name_its_encoders_new_place(model, tmp_path, monkeypatch, capsys):
    own = shutil.copytree(model, tmp_path / "model")
    config, x, out = config_of(str(own)), clips(1, 3, 5, 32, 32), tmp_path / "sent"
    vae = PredictiveVAE(config.build())
    Autoencoder(vae, describe(vae, config)).save_pretrained(tmp_path / "vae")
    assert cli.main(["export", str(tmp_path / "vae"), str(out), "--format", "standalone"]) == 0
    for text in (capsys.readouterr().out, (out / "README.md").read_text()):
        assert str(own) in text and "PVVAE_FROZEN_ENCODER" in text
    moved = own.rename(tmp_path / "moved")
    rae._frozen.cache_clear()
    with pytest.raises(ConfigError, match="PVVAE_FROZEN_ENCODER"):
        Autoencoder.from_pretrained(out)
    monkeypatch.setenv("PVVAE_FROZEN_ENCODER", str(moved))
    assert torch.equal(Autoencoder.from_pretrained(out)(x).sample, vae(x)[0])


def test_an_encoder_that_shuffles_its_patches_is_refused(tmp_path):
    (tmp_path / "config.json").write_text('{"model_type": "vit_mae", "mask_ratio": 0.0}')
    with pytest.raises(ValueError, match="shuffles its patches"):
        FrozenFeatures(str(tmp_path))


@torch.no_grad()
def test_features_in_bf16_are_close_to_those_in_fp32(model):
    frozen, x = FrozenFeatures(model, video=True), clips(1, 3, 5, 32, 32).bfloat16()
    half, full = (
        frozen.groups(y, stride=4, rows=2, columns=2, blocks=[0, 1]) for y in (x, x.float())
    )
    assert 0 < (half - full).norm() < 0.05 * full.norm()


def test_wrong_keys_are_named(model):
    with pytest.raises(ValueError, match=r"feature_blocks: .* has the blocks 0 to 1, got 2"):
        config_of(model, feature_blocks=[2]).build()
    with pytest.raises(ConfigError, match="model no/such cannot be loaded"):
        config_of("no/such")


@pytest.mark.matrix
@pytest.mark.parametrize("name", TESTED)
@torch.no_grad()
def test_real_features_equal_those_of_transformers_and_do_not_leak(name):
    if (folder := cached_copy(name, revision=TESTED[name])) is None:
        pytest.skip(f"{name} is not in the hub's cache")
    frozen = config_of(name).build().encoder.features
    from transformers import AutoImageProcessor, AutoModel, AutoVideoProcessor

    frames = real_clip().frames[:3].repeat(4, 1).repeat(4, 2)[:, : frozen.side, : frozen.side]
    options = {"do_resize": False, "return_tensors": "pt"}  # it would enlarge, and crop the edges
    if frozen.tubelet:
        inputs = AutoVideoProcessor.from_pretrained(folder)(frames[[0, 0, 1, 2]], **options)
    else:
        inputs = AutoImageProcessor.from_pretrained(folder)(list(frames), **options)
    wanted = AutoModel.from_pretrained(folder)(**inputs).last_hidden_state
    wanted = wanted if frozen.tubelet else wanted[:, 1:]
    x = to_pixels(np.ascontiguousarray(frames))
    found = frozen.groups(x, stride=frozen.tubelet or 1, rows=16, columns=16).view(wanted.shape)
    assert (found - wanted).norm() < 1e-4 * wanted.norm()
    check_withheld_frames(config_of(name))
