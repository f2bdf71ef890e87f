"""Without the warp, a lapped decoder adds its corrections to the last observed frame."""

import pytest
import torch

from arch.lapped.backbone import LappedCNNConfig
from pvvae.model import PredictiveVAE


@pytest.fixture
def vae():
    torch.manual_seed(0)
    config = LappedCNNConfig(
        latent_channels=8,
        channels=(8, 16, 16),
        encoder_blocks=(1, 1, 0),
        decoder_blocks=(1, 1, 1),
        predictor_blocks=1,
        expansion=1,
        warp=False,
    )
    return PredictiveVAE(config.build())


@pytest.mark.parametrize("dropped", [3, torch.tensor([3, 3])], ids=["batch", "sample"])
def test_untrained_it_repeats_the_last_frame_of_a_pan(vae, dropped):
    picture = torch.rand(2, 3, 32, 32)
    x = torch.stack([picture.roll(frame, dims=3) for frame in range(17)], dim=2)
    made = vae(x, dropped)[0]
    torch.testing.assert_close(made[:, :, 5:], made[:, :, 4:5].expand(-1, -1, 12, -1, -1))


@pytest.mark.parametrize("dropped", [0, 2])
def test_every_parameter_is_in_the_graph_as_zero_needs(vae, dropped):
    made, _, logvar = vae(torch.rand(1, 3, 17, 32, 32), dropped)
    (made.sum() + logvar.sum()).backward()
    assert [name for name, p in vae.named_parameters() if p.grad is None] == []
