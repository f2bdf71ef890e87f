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
    """Accumulated, averaged over processes, clipped and finite. An update may overwrite it."""
    states: tuple[Tensor, ...]
    """In the order of the config's ``states``; zero before the first update."""


@dataclass(frozen=True, kw_only=True)
class Update:
    """One call of an optimizer, which every process makes, even one without slices."""

    slices: Mapping[str, Slice]
    """By the name of the parameter."""
    lr: float
    steps: Tensor
    """Number () of earlier steps, on the device of the slices."""
    group: int
    """ZeRO 3 updates a large network in several groups of parameters; otherwise 0."""


@dataclass(frozen=True, kw_only=True)
class UpdateCost:
    """What an optimizer adds to AdamW's step on the slowest process, for ``pvvae plan``."""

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
    """The update that DeepSpeed is asking its inner optimizer for, which counts as a step."""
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
