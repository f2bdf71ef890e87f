"""Single components of latents, decoded."""

import torch

from pvvae.lab.latents.pictures import responses


def _linear(z: torch.Tensor) -> torch.Tensor:
    """A decoder whose colours are mixtures of two channels."""
    mix = torch.tensor([[1.0, 2.0], [0.0, 1.0], [3.0, -1.0]])
    return torch.einsum("Cc,bcthw->bCthw", mix, z)


def test_content_stands_still_motion_averages_out_and_both_of_all_are_the_clip() -> None:
    z = torch.randn(2, 5, 3, 4, generator=torch.Generator().manual_seed(0))
    axes = torch.linalg.qr(torch.tensor([[1.0, 2.0], [3.0, 1.0]]))[0]
    whole, found = responses(_linear, z, axes)
    torch.testing.assert_close(whole, _linear(z[None])[0])
    for one in found:
        torch.testing.assert_close(one.content, one.content[:, :1].expand_as(one.content))
        torch.testing.assert_close(one.motion.mean(dim=1), torch.zeros(3, 3, 4))
    torch.testing.assert_close(sum(one.content + one.motion for one in found), whole)


def test_a_component_that_a_decoder_does_not_read_adds_nothing() -> None:
    z = torch.randn(2, 3, 2, 2, generator=torch.Generator().manual_seed(1))
    _, (read, ignored) = responses(lambda latents: latents[:, :1], z, torch.eye(2))
    assert read.motion.abs().max() > 0.1
    assert ignored.content.abs().max() == 0 == ignored.motion.abs().max()
