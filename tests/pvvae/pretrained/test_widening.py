"""More latent channels change no reconstruction, and can be learned."""

from dataclasses import replace

import pytest
import torch

from pvvae.model import PredictiveVAE
from pvvae.pretrained.widening import widen
from tests.arch.published_wan import WAN22
from tests.support.tiny import backbone_configs


@pytest.mark.parametrize("config", [*backbone_configs(), WAN22], ids=lambda config: config.name)
def test_a_widened_vae_reconstructs_as_before_and_its_new_channels_come_into_use(config):
    torch.manual_seed(0)
    config = replace(config, shortcut_channels=8) if config.name == "cnn" else config
    narrow, wide = (PredictiveVAE(replace(config, latent_channels=c).build()) for c in (12, 16))
    for parameter in narrow.parameters():
        parameter.data += 0.01 * torch.randn_like(parameter)
    widen(wide, narrow)
    x = torch.rand(1, 3, 5, 32, 32)
    (before, old, _), (after, new, _) = narrow(x), wide(x)
    torch.testing.assert_close(after, before)
    torch.testing.assert_close(new[:, :12], old)
    (after - x).square().mean().backward()
    torch.optim.Adam(wide.parameters()).step()
    z = new.detach().requires_grad_()
    wide.backbone.decode(z).square().sum().backward()
    assert z.grad[:, 12:].abs().amax((0, 2, 3, 4)).min() > 0
