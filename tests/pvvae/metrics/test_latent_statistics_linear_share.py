"""The linear share is the held-out R² of the median channel."""

import pytest
import torch

from pvvae.metrics.latent_statistics import linear_share, moment_matrices


def latents(seed, channels=6):
    return torch.randn(40, channels, 5, 4, 4, generator=torch.Generator().manual_seed(seed))


@pytest.mark.parametrize("share", [0.0, 0.3, 0.8, 1.0])
def test_it_finds_the_share_of_a_rotated_and_shifted_copy(share):
    source = latents(0)
    rotation = torch.linalg.qr(latents(1).flatten()[:36].view(6, 6)).Q
    copy = torch.einsum("dc,bcthw->bdthw", rotation, source)
    target = 3 + 5 * (share**0.5 * copy + (1 - share) ** 0.5 * latents(2))
    found = linear_share(moment_matrices(source, target), source_channels=6)
    assert found == pytest.approx(share, abs=0.03)


def test_few_clips_cannot_be_fitted_into_a_high_share():
    source, target = (latents(seed, channels=64)[:2] for seed in (0, 1))
    assert linear_share(moment_matrices(source, target), source_channels=64) < 0


def test_constant_channels_are_left_out():
    source = latents(0)
    source[:, :4] = 2.0
    assert linear_share(moment_matrices(source, source), source_channels=6) == pytest.approx(1)
    assert linear_share(moment_matrices(source, source[:, :4]), source_channels=6) is None
