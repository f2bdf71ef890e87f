"""Activation checkpointing: recompute a segment's activations instead of storing them."""

from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Literal

import torch
from torch import nn
from torch.utils.checkpoint import checkpoint

from arch.interface import Network
from pvvae.errors import ConfigError


def segments_of(network: nn.Module, *, why: str) -> tuple[nn.Module, ...]:
    """The modules that ``network`` lists as its segments.

    Raises:
        ConfigError: if it lists none. ``why`` is the engine setting to name in the message.
    """
    found = network.segments if isinstance(network, Network) else ()
    if not found:
        raise ConfigError(
            f"{why}: {type(network).__name__} names no segments; leave it off for this network, or "
            "give it the property segments (see arch/interface.py)"
        )
    return found


Recomputed = Literal["none", "half", "all"]
"""Which segments are recomputed: none, every second one, or all."""

LEVELS: tuple[Recomputed, ...] = ("none", "half", "all")
"""In order of decreasing memory and increasing compute."""


Around = Callable[[], AbstractContextManager[Any]]


def recompute(network: nn.Module, level: Recomputed, *, again: Around = nullcontext) -> None:
    """Store only the inputs of ``network``'s segments for the backward pass.

    Replaces each module's ``forward`` in place, which preserves names and hooks. ZeRO 3 gathers a
    segment's weights for the forward pass, and again for the recomputation.

    Args:
        network: must list its segments.
        level: which segments to recompute.
        again: returns a context manager for the recomputation to run in.

    Raises:
        ConfigError: if the network names no segments.
    """
    if level == "none":
        return
    chosen = segments_of(network, why="activation_checkpointing")
    for segment in chosen if level == "all" else chosen[::2]:
        segment.forward = _twice(segment.forward, again)  # type: ignore[method-assign]


def _twice(forward: Callable[..., Any], again: Around) -> Callable[..., Any]:
    def run(*inputs: Any, **named: Any) -> Any:
        if not torch.is_grad_enabled():
            return forward(*inputs, **named)
        # Reentrant checkpointing would silently give no gradients if the input needs none. Segments
        # draw no random numbers, so the RNG state need not be saved.
        return checkpoint(
            forward,
            *inputs,
            use_reentrant=False,
            preserve_rng_state=False,
            context_fn=lambda: (nullcontext(), again()),
            **named,
        )

    return run
