"""The fitted start and the predictor of the lapped backbones; test_contract.py has the rest."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from arch.lapped.backbone import LappedCNNConfig
from arch.lapped.predictor import measured_flows, warp
from arch.lapped.transform import deblock
from arch.pca import PCAConfig
from pvvae.data.video.pixels import to_pixels
from pvvae.evaluate.reconstruction import column_steps
from pvvae.lab.demo.clips import real_clips
from pvvae.model import PredictiveVAE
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


def test_a_fresh_network_continues_a_pan_and_keeps_a_still_scene(real):
    vae, image = fitted(CONFIG, real), real[:1, :, :1]
    still = vae(image.expand(-1, -1, 17, -1, -1), 2)[0]
    assert psnr(still[:, :, 9:], still[:, :, 8:9]) > 40
    pan = torch.cat([image.roll(frame, dims=4) for frame in range(17)], dim=2)
    recon = vae(pan, 2)[0]
    assert psnr(recon[:, :, 9:13], pan[:, :, 9:13]) > psnr(recon[:, :, 8:9], pan[:, :, 9:13]) + 1


def test_large_frames_are_deblocked_alike_in_training_and_inference():
    x = torch.randn(2, 3, 112, 160, generator=torch.Generator().manual_seed(0))
    torch.testing.assert_close(deblock(x), deblock(x.clone().requires_grad_()))


def test_measured_flows_are_those_of_a_drifting_pattern():
    y, x = torch.meshgrid(torch.arange(64.0), torch.arange(64.0), indexing="ij")
    age = torch.arange(8.0)[:, None, None]
    grey = torch.sin((x + 0.5 * age) / 4) + torch.cos((y - 0.25 * age) / 4)
    flows = measured_flows(grey[None])[0][0, :, :, 2:-2, 2:-2].mean((2, 3))
    torch.testing.assert_close(flows, torch.tensor([[0.5, -0.25]] * 6), rtol=0.25, atol=0)


def test_a_warp_moves_pixels_and_has_a_deterministic_twin(monkeypatch):
    torch.manual_seed(0)
    images = torch.randn(2, 3, 16, 32, requires_grad=True)
    shifted = warp(images, torch.tensor([2.0, -1.0]).view(1, 2, 1, 1).expand(2, 2, 16, 32))
    torch.testing.assert_close(shifted[..., :-1, 2:], images[..., 1:, :-2], atol=1e-4, rtol=0)
    moved, found = (3 * torch.randn(2, 2, 16, 32)).requires_grad_(), []
    for deterministic in (True, False):
        monkeypatch.setattr(torch, "are_deterministic_algorithms_enabled", deterministic.__bool__)
        out = warp(images, moved)
        found.append((out, *torch.autograd.grad(out.square().sum(), (images, moved))))
    assert found[0][0].grad_fn.name() != found[1][0].grad_fn.name()
    torch.testing.assert_close(*found, atol=1e-3, rtol=1e-3)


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
