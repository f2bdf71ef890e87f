"""The linear baseline: each latent cell holds the principal components of its own patch."""

from dataclasses import dataclass

import torch
from torch import Tensor, nn

from arch import ranges
from arch.interface import Backbone, BackboneConfig, Posterior, Stride
from arch.layers.patches import from_patches, to_patches
from arch.layers.principal_components import principal_components, smooth_noise
from arch.layers.streaming import Past, Stream, check_chunk
from arch.ranges import Cells
from arch.registry import register

LOGVAR = -12.0
"""Constant log-variance of the posterior: its noise is below that of 8-bit pixels."""


@register(BackboneConfig, "pca")
@dataclass(frozen=True, kw_only=True)
class PCAConfig(BackboneConfig):
    """A PCA of patches. Every VAE run with held-out clips stores one as ``RUN/baseline``."""

    stride: tuple[Cells, Cells]
    """Patch size as [frames, pixels per side], which is also the compression in time and space."""

    def __post_init__(self) -> None:
        ranges.check(self)
        if self.latent_channels > self.patch_size:
            raise ValueError(
                f"latent_channels: at most {self.patch_size}, the values in a patch of stride "
                f"{self.stride}, got {self.latent_channels}"
            )

    @property
    def patch_size(self) -> int:
        """Number of values in a patch."""
        return 3 * self.stride[0] * self.stride[1] ** 2

    def build(self) -> PCA:
        return PCA(self)


class PCA(Backbone):
    """One linear map in each direction, with no context in space or time."""

    causal = True
    starts_from_data = True

    def __init__(self, config: PCAConfig) -> None:
        super().__init__()
        self.stride = Stride(*config.stride)
        self.latent_channels = config.latent_channels
        self.encoder = Encoder(config)
        self.decoder = Decoder(config)

    @property
    def head(self) -> nn.Module:  # type: ignore[override]
        return self.decoder

    def fitted_weights(self, clips: list[Tensor]) -> dict[str, Tensor]:
        prior = smooth_noise(self.stride, patches=4 * self.latent_channels)
        patches = (to_patches(x, self.stride) for x in (*clips, prior))
        basis = principal_components(patches, self.latent_channels)
        return {"encoder.linear.weight": basis, "decoder.linear.weight": basis.T}

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        self.latent_frames(x.shape[2])
        self.check_size(*x.shape[3:])
        return Posterior.from_moments(self.encoder(x))

    def decode(self, z: Tensor) -> Tensor:
        out: Tensor = self.decoder(z)
        return out


class Encoder(Stream, nn.Module):
    """(B, 3, T, H, W) -> moments (B, 2c, t, h, w)."""

    def __init__(self, config: PCAConfig) -> None:
        super().__init__()
        self.patch = Stride(*config.stride)
        self.linear = nn.Linear(config.patch_size, config.latent_channels, bias=False)

    def forward(self, x: Tensor) -> Tensor:
        return self.stream(x)[0]

    def stream(self, x: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        check_chunk(x.shape[2], stride=self.patch.time, first=past is None)
        mean = self.linear(to_patches(x, self.patch, first=past is None)).movedim(-1, 1)
        return torch.cat([mean, torch.full_like(mean, LOGVAR)], dim=1), ()


class Decoder(Stream, nn.Module):
    """(B, c, t, h, w) -> pixels (B, 3, T, H, W)."""

    def __init__(self, config: PCAConfig) -> None:
        super().__init__()
        self.patch = Stride(*config.stride)
        self.linear = nn.Linear(config.latent_channels, config.patch_size, bias=False)

    def forward(self, z: Tensor) -> Tensor:
        return self.stream(z)[0]

    def stream(self, z: Tensor, past: Past | None = None) -> tuple[Tensor, Past]:
        return from_patches(self.linear(z.movedim(1, -1)), self.patch, first=past is None), ()
