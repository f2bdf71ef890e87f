"""Wan's VAE from diffusers as a backbone, at any width and with random weights."""

from dataclasses import dataclass

import torch
from diffusers import AutoencoderKLWan
from torch import nn

from arch.interface import Backbone, BackboneConfig, Posterior, Stride
from arch.registry import register


@register(BackboneConfig, "diffusers_wan")
@dataclass(frozen=True, kw_only=True)
class WanConfig(BackboneConfig):
    width: int
    blocks: int

    def build(self):
        return Wan(self)


class Wan(Backbone):
    stride = Stride(time=4, space=8)
    causal = True

    def __init__(self, config):
        super().__init__()
        self.latent_channels = config.latent_channels
        self.vae = vae = AutoencoderKLWan(
            base_dim=config.width, z_dim=config.latent_channels, num_res_blocks=config.blocks
        )
        self.encoder = nn.ModuleDict({"layers": vae.encoder, "moments": vae.quant_conv})
        self.decoder = nn.ModuleDict({"latents": vae.post_quant_conv, "layers": vae.decoder})

    def encode(self, x, observed=None):
        groups = self.latent_frames(x.shape[2])
        moments = self.vae.encode(self._video(x, 5)).latent_dist.parameters
        return Posterior.from_moments(moments[:, :, :groups])

    def decode(self, z):
        return self.vae.decode(self._video(z, 2)).sample[:, :, : 4 * z.shape[2] - 3]

    def _video(self, x, length):
        """Wan skips its temporal layers for a single frame, but ZeRO needs all gradients."""
        return torch.cat([x] * length, dim=2) if self.training and x.shape[2] == 1 else x
