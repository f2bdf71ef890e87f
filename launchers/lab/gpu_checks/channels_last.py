"""The convolutional backbone with channels last in memory, and in plain order.

``arch/cnn.py`` asks for ``channels_last_3d``, and its norms, which are over channels, give it too.
For plain order each convolution's input is copied where it is not so already. These copies are in
the time: a network of such norms that kept plain order would make them as well.
"""

import copy
from collections.abc import Iterator
from functools import partial

import torch
import torch.nn.functional as F
from torch import Tensor

from arch.interface import Backbone
from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.in_turn import median_seconds
from launchers.lab.gpu_checks.rounding import DTYPES, within_rounding
from launchers.lab.gpu_checks.shipped_networks import fresh, shipped_backbone
from pvvae import distributed
from pvvae.engine.segments import channels_first

TINY = ("tiny/cnn", (1, 3, 5, 32, 32))
"""Backbone and clip whose numbers are compared."""
TIMED = {"cuda": ("cnn", (1, 3, 17, 128, 128)), "cpu": TINY}
"""A quarter of the paper's pixels: with them all, plain order may not fit into a GPU."""
MOST_CHANNELS_LAST_TIME = {"cuda": 1.0, "cpu": None}
"""Times the seconds of plain order. Ours: else ``arch/cnn.py`` should not ask for channels last. A
CPU's convolutions give plain order whatever they get (torch 2.13), and are as fast with either."""


def channels_last() -> Iterator[Figure]:
    """Forward and backward pass of encoder and decoder: the same numbers, and which is faster."""
    kind = distributed.device().type
    network, clip = _made(*TINY)
    exact = _learn(copy.deepcopy(network).double(), clip.double())
    network, clip = network.to(DTYPES[kind]), clip.to(DTYPES[kind])
    plain = _learn(_in_plain_order(network), clip)
    yield within_rounding("plain order", plain, usual=_learn(network, clip), exact=exact)
    network, clip = _made(*TIMED[kind])
    network, clip = network.to(DTYPES[kind]), clip.to(DTYPES[kind])
    seconds = median_seconds(
        {
            "last": partial(_learn, network, clip),
            "plain": partial(_learn, _in_plain_order(network), clip),
        }
    )
    ratio = seconds["last"] / seconds["plain"]
    yield Figure(name="forward and backward with channels last:", value=seconds["last"], unit="s")
    yield Figure(
        name="times the seconds of plain order:", value=ratio, most=MOST_CHANNELS_LAST_TIME[kind]
    )


def _in_plain_order(network: Backbone) -> Backbone:
    other = copy.deepcopy(network)
    channels_first(other)
    return other


def _made(name: str, shape: tuple[int, ...]) -> tuple[Backbone, Tensor]:
    """A backbone, and a clip (B, 3, T, H, W) of noise."""
    generator = torch.Generator().manual_seed(0)
    clip = torch.rand(shape, generator=generator) * 2.0 - 1.0
    return fresh(shipped_backbone(name)), clip.to(distributed.device())


def _learn(network: Backbone, clip: Tensor) -> list[Tensor]:
    """The reconstruction, and the gradients of all weights as one tensor."""
    recon = network.decode(network.encode(clip).mean)
    gradients = torch.autograd.grad(F.mse_loss(recon, clip), list(network.parameters()))
    return [recon.detach(), torch.cat([gradient.flatten() for gradient in gradients])]
