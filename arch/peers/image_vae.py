"""Stable Diffusion's image VAE as a peer, applied frame by frame, as in Latte's own paper."""

from dataclasses import dataclass
from typing import Any, ClassVar

from arch.interface import PeerConfig
from arch.latents import LatentFacts, Stride
from arch.peers.diffusers import DiffusersConfig
from arch.registry import register

LEVELS = "block_out_channels"
"""The key of the class's config that has a width for each resolution."""


@register(PeerConfig, "sd-vae")
@dataclass(frozen=True, kw_only=True)
class ImageVAEConfig(DiffusersConfig):
    """83.7M, t1 s8 c4; MIT. Stable Diffusion's VAE, or any other ``AutoencoderKL`` with weights."""

    autoencoder = "AutoencoderKL"
    published = "stabilityai/sd-vae-ft-mse"
    # The class's defaults are a network of one level.
    arguments: ClassVar[dict[str, Any]] = {
        LEVELS: [128, 256, 512, 512],
        "down_block_types": ["DownEncoderBlock2D"] * 4,
        "up_block_types": ["UpDecoderBlock2D"] * 4,
        "layers_per_block": 2,
    }
    channels = 4
    stride = Stride(time=1, space=8)
    causal = True

    def latents_of(self, config: dict[str, Any]) -> LatentFacts:
        space = 2 ** (len((self.arguments | config)[LEVELS]) - 1)
        return super().latents_of(config)._replace(stride=Stride(time=1, space=space))
