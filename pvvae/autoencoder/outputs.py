"""Results of encoding and decoding, in the form that the autoencoders of diffusers give them."""

from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

import torch
from torch import Tensor

from arch.interface import Posterior
from pvvae.autoencoder.tiling import Tiling


@dataclass(frozen=True)
class LatentDistribution:
    """A diagonal Gaussian over latents; ``mean`` and ``logvar`` are (B, c, t, h, w)."""

    mean: Tensor
    logvar: Tensor

    @property
    def std(self) -> Tensor:
        """Standard deviation (B, c, t, h, w)."""
        return torch.exp(0.5 * self.logvar)

    @property
    def var(self) -> Tensor:
        """Variance (B, c, t, h, w)."""
        return self.logvar.exp()

    def sample(self, generator: torch.Generator | None = None) -> Tensor:
        """Sample latents (B, c, t, h, w). The noise is drawn on the device of ``generator``."""
        where = self.mean.device if generator is None else generator.device
        noise = torch.randn(self.mean.shape, generator=generator, device=where)
        return Posterior(self.mean, self.logvar).sample(noise.to(self.mean))

    def mode(self) -> Tensor:
        """The most likely latents: the mean."""
        return self.mean

    def kl(self) -> Tensor:
        """Each clip's KL divergence (B,) from a standard normal, in nats, summed over its latents.

        The class of diffusers leaves one axis of a video's latents unsummed.
        """
        each = 0.5 * (self.mean.square() + self.var - 1.0 - self.logvar)
        return each.flatten(1).sum(dim=1)


class Encoded(NamedTuple):
    """The result of ``encode``, which serves as both diffusers' output class and its tuple."""

    latent_dist: LatentDistribution


class Decoded(NamedTuple):
    """The result of ``decode``, which serves as both diffusers' output class and its tuple."""

    sample: Tensor
    """Pixels (B, 3, T, H, W), about in [-1, 1]."""


@dataclass
class EncodedVideo:
    """The latents of a whole video, and what is needed to give it back at its own size."""

    latents: Tensor
    """(N, c, t, h, w) for its N consecutive clips, in float32 on the CPU."""
    shape: tuple[int, int, int]
    """Its frames, height and width, before they were padded to whole clips and cells."""
    fps: float | None = None
    """The frame rate of its file, if it came from one."""
    normalized: bool = True
    tiling: Tiling | None = None
    """The tiles in which it was encoded. Decoding uses them, unless others have been chosen."""
    window: tuple[int, int] | None = None
    """The pixels to which the encoder's attention was limited, if it was."""
    aspect: Fraction = Fraction(1)
    """The width of a pixel divided by its height, with which the decoded frames are to be shown."""
