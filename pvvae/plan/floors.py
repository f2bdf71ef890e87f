"""Lower bounds on a micro-batch's time from memory traffic and kernel launches."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

import torch
import torch.nn.functional as F
from torch import Tensor

from pvvae.training.monitoring.gpus import Device

BANDWIDTH = {
    "H800": 3350e9,
    "H100": 3350e9,
    "H200": 4800e9,
    "A100 80GB": 2039e9,
    "A40": 696e9,
    "RTX 4090": 1008e9,
    "RTX 3090": 936e9,
    "RTX 4080": 717e9,
    "RTX 3070": 448e9,
}
"""Peak bytes a second of a device's memory, by its name, as NVIDIA specifies them."""
OF_BANDWIDTH = 0.8
OF_PEAK = 0.6
"""The fractions of peak bandwidth and FLOP/s that a good kernel reaches. Ours, not measured."""
LAUNCH = 15e-6
"""Seconds of host time for one operator. Ours, not measured on a GPU."""


class Operator(NamedTuple):
    """The work of one kernel."""

    flops: int
    moved: int
    """Bytes that it reads and writes."""
    is_half: bool
    """Whether it computes in 16 bits; products in fp32 run in TF32, at half the rate."""
    channels: int = 0
    """The smaller of a convolution's input and output channels; 0 for other operators."""


class Limits(NamedTuple):
    """The FLOP/s, memory bandwidth and launch time that single kernels achieve on a device."""

    half_flops: float
    full_flops: float
    """FLOP/s of products in 16 bits, and in fp32."""
    bandwidth: float
    """Bytes a second."""
    launch: float
    """Seconds of the host for one operator."""
    is_host: bool = False
    """Whether the host runs the kernels itself, so that launches add to their time."""
    narrow: float = 0.0
    """The channel count at which a convolution runs at half speed; 0 assumes no slowdown."""

    @classmethod
    def of(cls, device: Device) -> Limits:
        """The assumed limits of a GPU."""
        peak = OF_PEAK * device.bf16_flops
        return cls(peak, peak / 2, OF_BANDWIDTH * BANDWIDTH.get(device.name, torch.inf), LAUNCH)


def kernel_seconds(operators: Counter[Operator], limits: Limits) -> float:
    """Time of the device, if each operator takes the longer of its arithmetic and its traffic."""
    seconds = limits.launch * operators.total() if limits.is_host else 0.0
    for one, times in operators.items():
        rate = limits.half_flops if one.is_half else limits.full_flops
        rate /= 1 + (limits.narrow / one.channels if one.channels else 0)
        seconds += times * max(one.flops / rate, one.moved / limits.bandwidth)
    return seconds


@contextmanager
def fused_norms() -> Iterator[None]:
    """While active, an RMS norm of meta tensors is one kernel each way, as on a GPU.

    It is replaced in torch's namespace, because segments that are recomputed leave torch's modes.
    """
    composed = F.rms_norm

    def fused(x: Tensor, *others: Any, **named: Any) -> Tensor:
        # An activation moves what a norm does: x and its result, then x and both gradients.
        return F.silu(x) if x.is_meta else composed(x, *others, **named)

    F.rms_norm = fused  # type: ignore[assignment]
    try:
        yield
    finally:
        F.rms_norm = composed
