"""The weights of the denoiser's loss, against their definitions."""

import pytest
import torch

from pvvae.denoiser.loss import LossConfig, Noised, denoising_loss
from pvvae.denoiser.rectified_flow import SamplerConfig, sample
from pvvae.engine import EngineConfig


@pytest.mark.parametrize("known", [None, torch.tensor([0, 1, 3])])
def test_the_loss_weighs_change_and_time_and_ignores_given_groups(known):
    torch.manual_seed(0)
    x, noise, error = torch.randn(3, 3, 2, 4, 2, 2)
    batch = Noised(x, noise, torch.tensor([0.1, 0.4, 0.9]), known=known)
    config = LossConfig(min_time=0.5, weight_motion=3.0)
    found = denoising_loss(lambda *_: noise - x + error, batch, config)
    expected = 0.0
    for i, weight in enumerate((0.2**2, 0.8**2, 1.0)):
        own = error[i, :, 0 if known is None else known[i] :]
        expected += weight * (own.square().mean() + 3 * own.var(dim=1, correction=0).mean()) / 3
    torch.testing.assert_close(found, expected)


def test_the_temperature_scales_the_initial_noise():
    noise = torch.randn(2, 3)
    made = sample(lambda x, _: 0 * x, noise, SamplerConfig(steps=2, temperature=0.25))
    assert torch.equal(made, noise / 4)


def test_a_warmed_up_average_forgets_the_initial_weights():
    def share_of_start(**keys):
        config = EngineConfig(ema_decay=0.9999, **keys)
        return torch.tensor([config.decay_at(n) for n in range(1, 151)]).prod()

    assert share_of_start(ema_warmup=True) < 1e-6 and share_of_start() > 0.98
    assert EngineConfig(ema_decay=0.5, ema_warmup=True).decay_at(100) == 0.5
