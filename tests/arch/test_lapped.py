"""The fitted start and the predictor of the lapped backbones; test_contract.py has the rest."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from arch.lapped.backbone import LappedCNNConfig
from arch.pca import PCAConfig
from pvvae.data.video.pixels import to_pixels
from pvvae.metrics.seams import column_steps
from pvvae.model import PredictiveVAE
from pvvae.report.demo.clips import real_clips
from tests.arch.contract import awake, clip

CONFIG = LappedCNNConfig(
    latent_channels=64,
    channels=(32, 96, 128),
    encoder_blocks=(1, 1, 0),
    decoder_blocks=(1, 1, 1),
    predictor_blocks=1,
    expansion=1,
)
PCA = PCAConfig(latent_channels=64, stride=(4, 16))


@pytest.fixture(scope="module")
def real():
    return to_pixels(np.stack([one.frames for one in real_clips(10)]))


def fitted(config, clips):
    backbone = config.build()
    assert not backbone.load_state_dict(backbone.fitted_weights([clips]), strict=False)[1]
    return PredictiveVAE(backbone).requires_grad_(False)


def psnr(recon, x):
    return 10 * torch.log10(4 / (recon - x).square().mean())


def test_the_start_is_level_with_the_pca_and_has_no_seams(real):
    lapped, pca = (fitted(config, real[::2])(real[1::2])[0] for config in (CONFIG, PCA))
    assert psnr(lapped, real[1::2]) > psnr(pca, real[1::2]) - 0.1
    assert torch.div(*column_steps(lapped, stride=16)) < 1.2
    assert torch.div(*column_steps(pca, stride=16)) > 1.5


@pytest.mark.parametrize("config", [CONFIG, PCA], ids=lambda config: config.name)
@pytest.mark.parametrize(("frames", "level"), [(1, 0.0), (5, -1.0)])
def test_one_constant_patch_falls_back_to_a_usable_transform(real, config, frames, level):
    vae = fitted(config, torch.full((1, 3, frames, 16, 16), level))
    assert psnr(vae(real)[0], real) > 21


def test_the_fit_survives_bfloat16(real):
    vae = fitted(CONFIG, real)
    exact = vae(real[:1])[0]
    assert psnr(vae.bfloat16()(real[:1].bfloat16())[0].float(), exact) > 45


def test_a_fresh_network_predicts_the_last_observed_group(real):
    recon = fitted(CONFIG, real)(real[:1], 2)[0]
    torch.testing.assert_close(recon[:, :, 13:], recon[:, :, 5:9])


@torch.no_grad()
def test_the_predictor_leaves_observed_frames_alone():
    backbone = awake(CONFIG)
    z = backbone.encode(clip(backbone, 3, batch=2)).mean
    plain = backbone.decode(z)
    assert torch.equal(backbone.decode_padded(z, 3), plain)
    padded = backbone.decode_padded(z, torch.tensor([2, 3]))
    torch.testing.assert_close(padded[0, :, :5], plain[0, :, :5])
    torch.testing.assert_close(padded[1], plain[1])
    torch.testing.assert_close(padded[0], backbone.decode_padded(z, 2)[0])


def test_predicted_frames_alone_train_every_parameter():
    vae = PredictiveVAE(awake(CONFIG))
    recon = vae(clip(vae.backbone, 3), 1, torch.ones(1, 64, 3, 2, 2))[0]
    recon[:, :, 5:].square().mean().backward()
    assert [name for name, p in vae.named_parameters() if not p.grad.any()] == []


@pytest.mark.parametrize(
    ("channels", "message"),
    [((8, 96, 128), r"channels\[1\]: at most 32"), ((32, 96, 48), "latent_channels: at most")],
)
def test_a_level_wider_than_its_input_is_refused(channels, message):
    with pytest.raises(ValueError, match=message):
        replace(CONFIG, channels=channels)
