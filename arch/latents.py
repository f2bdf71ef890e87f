"""The stride and channels of a backbone's latents, and their Gaussian posterior."""

from dataclasses import dataclass
from typing import NamedTuple

import torch
from torch import Tensor

INITIAL_LOGVAR = -4.0
"""Log-variance of a fresh encoder. Ours: at 0 the noise exceeds the mean, and little is learned."""
CERTAIN = -30.0
"""Log-variance of a deterministic latent: the lower bound of a posterior's."""


class Stride(NamedTuple):
    """Pixels per latent cell: the paper's p_t and p_s (section 3)."""

    time: int
    space: int


class LatentFacts(NamedTuple):
    """The number of latent channels, and the compression in time and space."""

    channels: int
    stride: Stride


@dataclass(frozen=True)
class Posterior:
    """A diagonal Gaussian over latents; ``mean`` and ``logvar`` are (B, c, t, h, w)."""

    mean: Tensor
    logvar: Tensor

    @classmethod
    def from_moments(cls, moments: Tensor) -> Posterior:
        """Split (B, 2c, t, h, w) into mean and log-variance.

        The log-variance is clamped to [-30, 20], the range every peer uses (Wan, CogVideoX).
        """
        mean, logvar = moments.chunk(2, dim=1)
        return cls(mean, logvar.clamp(-30.0, 20.0))

    def sample(self, noise: Tensor) -> Tensor:
        """Reparameterised sample from standard normal ``noise`` of the mean's shape."""
        return self.mean + torch.exp(0.5 * self.logvar) * noise


def repeat_first(x: Tensor, times: int) -> Tensor:
    """Put ``times`` copies of the first frame before a clip (B, C, T, H, W).

    Concatenating slices keeps ``channels_last_3d``; ``expand`` and ``repeat`` would lose it.
    """
    return torch.cat([*[x[:, :, :1]] * times, x], dim=2) if times else x
