"""A small causal VAE and a loss, each with a fault of one's choice. A comment marks its line."""

from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import nn

from arch.interface import Backbone, BackboneConfig, Posterior, Stride
from arch.registry import register
from pvvae.vae.plugins import PixelLossConfig

TICKS = [0]
"""A clock for the tests, which every reading and the slow module advance."""


@dataclass
class Features:
    values: torch.Tensor


class Spoiling(torch.autograd.Function):
    @staticmethod
    def forward(context, x):
        return x.clone()

    @staticmethod
    def backward(context, gradient):
        return gradient / 0 * 0  # own_backward


class Block(nn.Module):
    """It works in place, returns a tuple with a dataclass, and makes harmless NaNs and infs."""

    def __init__(self, width, fault):
        super().__init__()
        self.fault, self.gain = fault, nn.Parameter(torch.ones(()))
        self.mix = nn.Conv3d(width, width, (3, 1, 1), padding=(int(fault == "leak"), 0, 0))
        self.act = nn.LeakyReLU(inplace=True)
        self.side = nn.Conv3d(width, width, 1)

    def forward(self, x):
        fault = self.fault
        mask = x.new_zeros(2)
        mask[1] = -torch.inf
        x = x * (mask + x.new_full((2,), -1.0).sqrt().nan_to_num()).softmax(0)[0]
        padded = x if fault == "leak" else F.pad(x, (0, 0, 0, 0, 2, 0))
        h = self.act(self.mix(padded))  # leak
        if fault == "nan":
            h = h.log()  # nan
        if fault == "inf":
            h = (1e4 * h.abs()).exp()  # inf
        if fault == "in_place":
            h = h.clone().sqrt_()  # in_place
        if fault == "nan_backward":
            h = h + (h - h).sqrt()  # nan_backward
        if fault == "masked":
            h = torch.where(h > 0, h.sqrt(), 0.0)  # masked
        if fault == "own_backward":
            h = Spoiling.apply(h)
        if fault == "overwritten":
            h = h.sigmoid()  # overwritten
            h += 1
        if fault == "image":
            h = h * h.std(dim=2, keepdim=True).detach().clamp(1, 1)  # image
        if fault == "mean":
            h = h - h.mean(dim=2, keepdim=True)
        if fault == "slow":
            TICKS[0] += 10_000
        side = self.side(h)  # mean
        side = {"detached": side.detach(), "zero": 0 * side}.get(fault, side)
        return Features(x + self.gain * h + side), None


class Half(nn.Module):
    def __init__(self, first, last, fault):
        super().__init__()
        self.first, self.sound, self.faulty = first, Block(16, ""), Block(16, fault)
        self.last = last

    def forward(self, x):
        x = self.first(x)
        for block in (self.sound, self.faulty, self.sound):
            x = block(x)[0].values
        return self.last(x)


class Unpatch(nn.ConvTranspose3d):
    def forward(self, x):
        return super().forward(x)[:, :, 3:]


class Planted(Backbone):
    stride, causal = Stride(4, 8), True

    def __init__(self, config):
        super().__init__()
        self.latent_channels = channels = config.latent_channels
        self.fault, patch = config.fault, (4, 8, 8)
        self.encoder = Half(
            nn.Conv3d(3, 16, patch, patch), nn.Conv3d(16, 2 * channels, 1), config.fault
        )
        self.decoder = Half(nn.Conv3d(channels, 16, 1), Unpatch(16, 3, patch, patch), "")
        if config.fault == "weight":
            self.decoder.first.weight.data[0] = torch.nan

    @property
    def head(self):
        return self.decoder.last

    @property
    def segments(self):
        return self.encoder.faulty, self.decoder.faulty

    def encode(self, x, observed=None):
        moments = self.encoder(torch.cat([x[:, :, :1]] * 3 + [x], dim=2))
        if self.fault == "between":
            moments = moments.acosh()  # between
        return Posterior.from_moments(moments)

    def decode(self, z):
        return self.decoder(z.detach() if self.fault == "cut" else z)


@register(BackboneConfig, "planted_fault")
@dataclass(frozen=True, kw_only=True)
class PlantedConfig(BackboneConfig):
    fault: str = ""

    def build(self):
        return Planted(self)


class Root(nn.Module):
    def forward(self, recon, x, draws):
        return (recon - recon).sqrt().flatten(1).mean(1)  # loss


@register(PixelLossConfig, "planted_root")
@dataclass(frozen=True, kw_only=True)
class RootConfig(PixelLossConfig):
    def build(self):
        return Root()
