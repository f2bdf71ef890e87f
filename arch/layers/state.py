"""Layers whose buffers change in training, and passes that must leave those as they are."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

import torch
from torch import Tensor, nn

Sums = dict[str, Tensor]
Buffers = dict[tuple[nn.Module, str], Tensor]
"""Tensors by the module and the name under which it holds them."""


class RunningStatistics(nn.Module):
    """A layer that updates its buffers once a step, from sums over the whole global batch.

    Call :meth:`accumulate` in the forward pass, and define ``update``, which gets the totals under
    the same names. The buffers then do not depend on the number of processes.
    """

    update: Callable[..., Any]
    pending: Mapping[str, Tensor] = {}
    """The sums since the last update."""

    def accumulate(self, **sums: Tensor) -> None:
        """Add sums over this micro-batch to those of the step. It does nothing in evaluation."""
        if self.training:
            added = {k: self.pending.get(k, 0.0) + v.detach().float() for k, v in sums.items()}
            self.pending = {**self.pending, **added}


@torch.no_grad()
def update_statistics(network: nn.Module, total: Callable[[Sums], Sums] = dict) -> None:
    """Update all running statistics. The stages do so after each step; call it in your own loop.

    ``total`` turns this process's sums into those of all processes.
    """
    for module in network.modules():
        if isinstance(module, RunningStatistics):
            sums, module.pending = total(dict(module.pending)), {}
            if sums:
                module.update(**sums)


class LayerState:
    """The stored buffers and the running statistics of a network. Most networks have neither."""

    def __init__(self, network: nn.Module) -> None:
        self.names = {
            (module, name): f"{prefix}.{name}".lstrip(".")
            for prefix, module in network.named_modules()
            for name, _ in module.named_buffers(recurse=False)
            if name not in module._non_persistent_buffers_set
        }
        self.statistics = [one for one in network.modules() if isinstance(one, RunningStatistics)]

    def buffers(self) -> Buffers:
        """The buffers themselves, which a layer may have replaced since the last call."""
        return {key: getattr(*key) for key in self.names}

    def copy(self) -> Buffers:
        """Copies of the buffers as they are now."""
        return {key: value.detach().clone() for key, value in self.buffers().items()}

    def put(self, buffers: Buffers) -> None:
        """Make these tensors the buffers. Writing in place would spoil a graph that holds them."""
        for (module, name), value in buffers.items():
            module._buffers[name] = value

    @contextmanager
    def kept(self, start: Buffers | None = None) -> Iterator[None]:
        """Undo what the block does to the state. It begins with the buffers ``start``, if given."""
        buffers, pending = self.buffers(), [one.pending for one in self.statistics]
        self.put(self.copy() if start is None else start)
        try:
            yield
        finally:
            self.put(buffers)
            for module, sums in zip(self.statistics, pending, strict=True):
                module.pending = sums
