"""The image VAEs of diffusers as peers, applied frame by frame, as in Latte's own paper."""

from dataclasses import dataclass
from typing import Any, ClassVar

import torch
from einops import rearrange
from torch import Tensor

from arch.interface import PeerConfig
from arch.latents import LatentFacts, Posterior, Stride
from arch.peers.diffusers import DiffusersConfig, Peer
from arch.registry import register

LEVELS = "block_out_channels"
"""Key of the class's config with a width for each resolution."""


@register(PeerConfig, "sd-vae")
@dataclass(frozen=True, kw_only=True)
class ImageVAEConfig(DiffusersConfig):
    """83.7M, t1 s8 c4; MIT. Stable Diffusion's VAE, or any other ``AutoencoderKL`` with weights."""

    autoencoder = "AutoencoderKL"
    # Of stabilityai/sd-vae-ft-mse; the class's defaults are a network of one level.
    arguments: ClassVar[dict[str, Any]] = {
        LEVELS: [128, 256, 512, 512],
        "down_block_types": ["DownEncoderBlock2D"] * 4,
        "up_block_types": ["UpDecoderBlock2D"] * 4,
        "layers_per_block": 2,
    }
    channels = 4
    stride = Stride(time=1, space=8)
    causal = True

    def latents(self) -> LatentFacts:
        return super().latents()._replace(stride=_stride(self.arguments | self.described()))

    def wrapped(self, network: Any) -> Peer:
        return FrameByFrame(network, self)


class FrameByFrame(Peer):
    """Every frame is a group of its own."""

    def __init__(self, network: Any, config: ImageVAEConfig) -> None:
        super().__init__(network, config)
        self.stride = _stride(network.config)

    def encode(self, x: Tensor, observed: Tensor | None = None) -> Posterior:
        self.check_size(*x.shape[3:])
        # A clip at a time, which bounds the activations of a batch.
        moments = [self.network.encode(frames).latent_dist.parameters for frames in _frames(x)]
        return Posterior.from_moments(_clips(moments))

    def decode(self, z: Tensor) -> Tensor:
        return _clips([self.network.decode(frames).sample for frames in _frames(z)])


def _stride(config: Any) -> Stride:
    return Stride(time=1, space=2 ** (len(config[LEVELS]) - 1))


def _frames(clips: Tensor) -> Tensor:
    return rearrange(clips, "b c t h w -> b t c h w")


def _clips(frames: list[Tensor]) -> Tensor:
    return rearrange(torch.stack(frames), "b t c h w -> b c t h w")
