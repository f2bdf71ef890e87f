"""Networks of the shipped configs, with fresh weights of which none is silent."""

from typing import Protocol, TypeVar

import torch
from torch import nn

from arch.interface import BackboneConfig, DenoiserConfig
from pvvae import config as codec
from pvvae import distributed
from pvvae.config.codec import ROOT

NOISE = 0.02
"""Standard deviation of what is added to weights: that of a fresh linear layer."""
NetworkT = TypeVar("NetworkT", bound=nn.Module)
BuiltT = TypeVar("BuiltT", bound=nn.Module, covariant=True)


class NetworkConfig(Protocol[BuiltT]):
    """What every network's config can do."""

    def build(self) -> BuiltT:
        """The network, with fresh weights from torch's current generator."""


def shipped_backbone(name: str) -> BackboneConfig:
    """The backbone of a folder of ``configs``, such as ``tiny/cnn``."""
    plain = codec.read_yaml(ROOT / name / "backbone.yaml")["backbone"]
    return codec.decode(BackboneConfig, plain, "backbone")


def shipped_denoiser(name: str) -> DenoiserConfig:
    """The denoiser of a folder of ``configs``, such as ``tiny/latte``."""
    plain = codec.read_yaml(ROOT / name / "denoiser.yaml")["denoiser"]
    return codec.decode(DenoiserConfig, plain, "denoiser")


def fresh(config: NetworkConfig[NetworkT]) -> NetworkT:
    """The network on this machine's device, with the same weights at every call.

    Noise is added to them, so that branches which begin as the identity take part.
    """
    torch.manual_seed(0)
    with distributed.device(), torch.no_grad():
        network = config.build()
        for weights in network.parameters():
            weights.add_(NOISE * torch.randn_like(weights))
    return network
