"""Comparing two ways to run a shipped network, in their numbers and in their time."""

import statistics
from collections.abc import Callable, Iterable, Mapping
from typing import Protocol

import torch
from torch import Tensor, nn

from arch.interface import BackboneConfig, DenoiserConfig
from launchers.gpu_checks.declarations import Figure
from pvvae import config as codec
from pvvae import distributed
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.evaluate.timing.rounds import interleaved, timed
from pvvae.evaluate.timing.speed import now
from pvvae.plan.trials.trial import TIMES

DTYPES = {"cuda": torch.bfloat16, "cpu": torch.float32}
"""The training precision on each type of device."""


def within_rounding(
    name: str, found: Iterable[Tensor], *, usual: Iterable[Tensor], exact: Iterable[Tensor]
) -> Figure:
    """The error of ``found``, bounded by a multiple of the error of the ``usual`` computation.

    Both are measured against ``exact``, in double precision. The usual error sets the bound because
    it reflects the precision, the network's depth and the device.
    """
    right = list(exact)
    most = TIMES * error(usual, right)
    return Figure(name=f"{name}, error:", value=error(found, right), most=most)


def error(found: Iterable[Tensor], exact: Iterable[Tensor]) -> float:
    """The largest relative root-mean-square error among the tensors."""
    errors = [
        (one.to(other) - other).norm() / other.norm()
        for one, other in zip(found, exact, strict=True)
    ]
    return float(torch.stack(errors).max())  # NaN if any is


ROUNDS = 5


def median_seconds(works: Mapping[str, Callable[[], object]]) -> dict[str, float]:
    """The median time of each after a warm-up. They alternate, so machine noise affects all."""
    timers = {name: timed(work, clock=now) for name, work in works.items()}
    spent = interleaved(timers, warmup=1, rounds=ROUNDS)
    return {name: statistics.median(seconds) for name, seconds in spent.items()}


NOISE = 0.02
"""The standard deviation of the noise added to weights, as in a newly initialised linear layer."""


class NetworkConfig[BuiltT: nn.Module](Protocol):
    """Any config that can build a network."""

    def build(self) -> BuiltT:
        """The network, with fresh weights from torch's current generator."""


def shipped_backbone(name: str) -> BackboneConfig:
    """The backbone of a folder of ``configs``, such as ``tiny/cnn``."""
    plain = codec.read_yaml(SHIPPED_CONFIGS / name / "backbone.yaml")["backbone"]
    return codec.decode(BackboneConfig, plain, "backbone")


def shipped_denoiser(name: str) -> DenoiserConfig:
    """The denoiser of a folder of ``configs``, such as ``tiny/latte``."""
    plain = codec.read_yaml(SHIPPED_CONFIGS / name / "denoiser.yaml")["denoiser"]
    return codec.decode(DenoiserConfig, plain, "denoiser")


def fresh[NetworkT: nn.Module](config: NetworkConfig[NetworkT]) -> NetworkT:
    """The network on this machine's device, with the same weights at every call.

    Noise is added to them, so that branches which begin as the identity take part.
    """
    torch.manual_seed(0)
    with distributed.device(), torch.no_grad():
        network = config.build()
        for weights in network.parameters():
            weights.add_(NOISE * torch.randn_like(weights))
    return network
