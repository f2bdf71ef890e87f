"""The interface between an optimizer and ZeRO: what an update receives, and what it costs."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

import torch
from torch import Tensor

from pvvae.engine.sharding import Sharding


class Slice(NamedTuple):
    """This process's part of one parameter, as fp32 views of shape (length,)."""

    weight: Tensor
    gradient: Tensor
    """The accumulated gradient: averaged over processes, clipped, finite. May be overwritten."""
    states: tuple[Tensor, ...]
    """The optimizer state, in the order of the config's ``states``; zero before any update."""


@dataclass(frozen=True, kw_only=True)
class Update:
    """The inputs of one optimizer call. Every process makes the call, even if it has no slices."""

    slices: Mapping[str, Slice]
    """This process's parameter slices, by parameter name."""
    lr: float
    steps: Tensor
    """The number of earlier steps, as a scalar on the device of the slices."""
    group: int
    """The index of the parameter group; 0 unless ZeRO 3 splits a large network into several."""


@dataclass(frozen=True, kw_only=True)
class UpdateCost:
    """An optimizer step's cost beyond AdamW's on the slowest process, for ``pvvae plan``."""

    flops: int = 0
    """FLOPs of matrix products, in the engine's precision."""
    moved: int = 0
    """Bytes read and written in the device's memory."""
    sent: int = 0
    """Bytes sent point to point to other processes."""
    launches: int = 0
    """The number of kernel launches and collectives."""
    memory: int = 0
    """Peak bytes of temporary tensors."""


def pending_update(sharding: Sharding) -> Update:
    """Collect the inputs of the update that DeepSpeed is requesting, and advance the step count."""
    settings: dict[str, Any]
    (settings,) = sharding.inner.param_groups
    weights, asked = sharding.weights(), {id(flat) for flat in settings["params"]}
    due = {number for number, flat in enumerate(weights) if id(flat) in asked}
    gradients: list[Any] = [flat.grad for flat in weights]
    moments = [sharding.moments(kind) for kind in sharding.states]
    slices = {
        place.name: Slice(place.of(weights), place.of(gradients), tuple(map(place.of, moments)))
        for place in sharding.places
        if place.flat in due
    }
    counters = [count for number, count in enumerate(sharding.moments("step")) if number in due]
    steps = counters[0].clone()
    torch._foreach_add_(counters, 1)
    return Update(slices=slices, lr=settings["lr"], steps=steps, group=min(due))
