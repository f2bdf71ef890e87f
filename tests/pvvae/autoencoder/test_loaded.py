"""A loaded VAE takes the inputs that users have: float32, and longer than its training clips."""

from dataclasses import replace

import pytest
import torch

from launchers.gpu_checks.comparing import shipped_backbone
from pvvae.autoencoder import Autoencoder
from pvvae.diffusers import AutoencoderPV
from pvvae.pretrained.box import SHIPPED
from pvvae.pretrained.vae_folder import describe, is_published
from tests.support.tiny import tiny_vae

BUNDLED = sorted(folder.name for folder in SHIPPED.iterdir() if is_published(folder))


def clip(frames):
    return torch.rand(1, 3, frames, 32, 32, generator=torch.Generator().manual_seed(0)) * 2 - 1


@pytest.mark.parametrize("name", BUNDLED)
@torch.no_grad()
def test_a_bundled_vae_takes_and_returns_float32(name):
    found, exact = (
        Autoencoder.from_pretrained(f"box:{name}", torch_dtype=dtype)(clip(5)).sample
        for dtype in (None, torch.float32)
    )
    assert found.dtype == torch.float32
    assert (found - exact).norm() < 0.05 * exact.norm()


def test_integer_pixels_are_refused():
    with pytest.raises(ValueError, match=r"torch.uint8; pass floating-point values"):
        Autoencoder.from_pretrained("box:lapped_cnn").encode(clip(5).to(torch.uint8))


@pytest.mark.parametrize("kind", [Autoencoder, AutoencoderPV])
@torch.no_grad()
def test_a_transformer_looks_back_no_farther_than_it_was_trained(kind, tmp_path):
    config = replace(shipped_backbone("tiny/vit"), attention="block_causal", window=None)
    network, windowed = tiny_vae(config), tiny_vae(replace(config, window=3)).backbone
    unlimited = network.backbone.encode(clip(21)).mean
    Autoencoder(network, describe(network, config, trained_frames=9)).save_pretrained(tmp_path)
    loaded = kind.from_pretrained(tmp_path)
    z = loaded.encode(clip(21)).latent_dist.mean
    torch.testing.assert_close(z, windowed.encode(clip(21)).mean)
    torch.testing.assert_close(loaded.decode(z).sample, windowed.decode(z))
    assert not torch.allclose(z, unlimited, atol=1e-4)
