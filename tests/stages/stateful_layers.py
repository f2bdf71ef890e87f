"""A plugin in ordinary PyTorch: dropout, noise, counters, a tied scalar and spectral norms."""

import random
from dataclasses import dataclass

import numpy as np
import torch
from torch import nn

from arch.interface import BackboneConfig, Discriminator, DiscriminatorConfig
from arch.registry import register
from arch.vit import ViTConfig


class Noisy(nn.Dropout):
    def __init__(self, fault=""):
        super().__init__(0.3)
        self.fault, self.calls = fault, 0
        self.register_buffer("passes", torch.zeros(()))
        self.own_passes = nn.Parameter(torch.zeros(()), requires_grad=False)
        self.gain = self.tied_gain = nn.Parameter(torch.tensor(1.0))

    def forward(self, x):
        if self.training or self.fault == "eval":
            self.passes += x.detach().abs().mean() if self.fault == "local" else 1
            self.calls += self.fault == "attribute"
            self.own_passes.data.add_(1)
            x = x * random.uniform(0.9, 1.1) * np.random.uniform(0.9, 1.1)
            x = x + 0.1 * torch.randn_like(x) + self.calls
            x = x + 0.1 * self.passes if self.fault == "local" else x
        return super().forward(x * self.gain) * self.tied_gain


@register(BackboneConfig, "vit_with_noise")
@dataclass(frozen=True, kw_only=True)
class NoisyViTConfig(ViTConfig):
    fault: str = ""

    def build(self):
        vae = super().build()
        for coder in (vae.encoder, vae.decoder):
            block = coder.trunk.blocks[0]
            block.norm1 = nn.Sequential(block.norm1, Noisy(self.fault))
        vae.causal |= self.fault == "causal"
        return vae


class Spectral(Discriminator):
    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(
            nn.utils.spectral_norm(nn.Conv3d(3, 8, (1, 4, 4), (1, 4, 4))),
            nn.Dropout(0.1),
            nn.SiLU(),
            nn.utils.parametrizations.spectral_norm(nn.Conv3d(8, 4, 1)),
        )

    def forward(self, x):
        return self.layers(x).flatten(1)


@register(DiscriminatorConfig, "spectral")
@dataclass(frozen=True, kw_only=True)
class SpectralConfig(DiscriminatorConfig):
    def build(self):
        return Spectral()
