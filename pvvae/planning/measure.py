"""Counting FLOPs and bytes of one batch on the meta device, phase by phase."""

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from pvvae.planning.floors import Operator, fused_norms
from pvvae.planning.meta_attention import FusedAttention
from pvvae.planning.shape_cache import KnownShapes
from pvvae.planning.storages import SavedActivations

Phases = Callable[[], Iterator[str]]
"""Does the work of one slot, and names each phase after it is done."""


@dataclass(frozen=True)
class MemoryPlan:
    """What a slot needs: bytes on top of what the engines hold all the time, and FLOPs."""

    saved: int
    """Bytes of activations, when the forward pass of the trained network ends."""
    peak: int
    """Most bytes of all tensors alive at once, saved or passing, at any moment of the slot."""
    flops: int
    """Operations of all phases together."""


def flops_of(phases: Phases) -> dict[str, int]:
    """FLOPs of each phase: forward and backward kernels, two for a multiplication and addition."""
    return {name: flops_in(found) for name, found in operators_of(phases).items()}


def flops_in(operators: Counter[Operator]) -> int:
    """FLOPs of these kernels."""
    return sum(times * one.flops for one, times in operators.items())


def operators_of(phases: Phases) -> dict[str, Counter[Operator]]:
    """The kernels of each phase."""
    found = {}
    with KnownShapes() as known, FusedAttention(), fused_norms(), _torch_linear():
        for name in phases():
            found[name], known.operators = known.operators, Counter()
    return found


def memory_of(phases: Phases, networks: list[nn.Module]) -> MemoryPlan:
    """Bytes of a slot; gradients of weights are let go as they come, being the engine's."""
    tensors = [t for network in networks for t in (*network.parameters(), *network.buffers())]
    saved = SavedActivations(tensors)
    trained = [t for t in tensors if t.requires_grad]
    hooks = [t.register_post_accumulate_grad_hook(_let_go) for t in trained]  # type: ignore[no-untyped-call]
    held = 0
    with KnownShapes(tensors) as known, FusedAttention(), _torch_linear(), saved.counting():
        for name in phases():
            held = saved.bytes if name == "forward" else held
    for hook in hooks:
        hook.remove()
    return MemoryPlan(saved=held, peak=known.peak, flops=known.flops)


@contextmanager
def _torch_linear() -> Iterator[None]:
    """Linear layers are torch's own, whatever this process has trained before.

    For an engine under ZeRO 3, DeepSpeed 0.19.8 puts another function in place of ``F.linear`` and
    leaves it there. Recomputed segments then compute their last product too, which none needs.
    """
    found, F.linear = F.linear, torch._C._nn.linear
    try:
        yield
    finally:
        F.linear = found


def _let_go(parameter: Tensor) -> None:
    parameter.grad = None
