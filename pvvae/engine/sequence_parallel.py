"""Sequence parallelism: a group of consecutive processes splits the tokens of each clip.

Outside the split blocks, every process of a group computes the same, full gradient. Inside them,
each computes the gradient of its own tokens, multiplied by the group's size. ZeRO's mean over
processes then gives the right gradient for both kinds of parameters. This is the reason for the
factors in the backward passes of :class:`_Split` and :class:`_Gather`.
"""

from typing import Any, Protocol

import torch
import torch.distributed as dist
import torch.nn.functional as F
from torch import Tensor

from arch.interface import Shareable, TokenGroup
from pvvae.engine.processes import collective_timeout


class SequenceParallelGroup(Protocol):
    """Collective operations among the processes that share a clip."""

    size: int
    rank: int
    """Rank of this process within its group."""

    def gather(self, x: Tensor) -> list[Tensor]:
        """All-gather: the ``x`` of every process of the group, by rank."""

    def deal(self, parts: Tensor) -> Tensor:
        """All-to-all: send ``parts[i]`` of (P, ...) to rank i, and return the parts received."""


class ProcessSubgroup:
    """A sequence-parallel group of processes with consecutive ranks."""

    def __init__(self, size: int) -> None:
        """Create all groups, which torch requires of every process; a collective call."""
        sp_groups = dist.new_subgroups(size, timeout=collective_timeout())  # type: ignore[no-untyped-call]
        self._group: dist.ProcessGroup = sp_groups[0]
        self.size, self.rank = size, self._group.rank()

    def gather(self, x: Tensor) -> list[Tensor]:
        x = x.contiguous()
        found = [torch.empty_like(x) for _ in range(self.size)]
        dist.all_gather(found, x, group=self._group)
        return found

    def deal(self, parts: Tensor) -> Tensor:
        found = torch.empty_like(parts)
        dist.all_to_all_single(found, parts, group=self._group)
        return found


class SimulatedGroup:
    """A fake group for estimating one process's FLOPs and memory. Only the shapes are right."""

    rank = 0

    def __init__(self, size: int) -> None:
        self.size = size

    def gather(self, x: Tensor) -> list[Tensor]:
        return [torch.empty_like(x) for _ in range(self.size)]

    def deal(self, parts: Tensor) -> Tensor:
        return torch.empty_like(parts)


def share_clips(network: Shareable, *, sp_size: int, absent: bool = False) -> None:
    """Turn on sequence parallelism; a collective call.

    Args:
        network: the network to change, which must not have been sharded by an engine yet.
        sp_size: processes per group; 1 changes nothing.
        absent: use a :class:`SimulatedGroup`, for planning.

    Raises:
        ValueError: if the network does not support it.
    """
    if sp_size > 1:
        network.share(
            ShardedTokens(SimulatedGroup(sp_size) if absent else ProcessSubgroup(sp_size))
        )


class ShardedTokens(TokenGroup):
    """Tokens shared by a group, whose processes must make the same calls in the same order."""

    def __init__(self, group: SequenceParallelGroup) -> None:
        self.processes, self._group = group.size, group

    def split(self, x: Tensor, *, dim: int) -> Tensor:
        part: Tensor = _Split.apply(self._padded(x, dim), dim, self._group)  # type: ignore[no-untyped-call]
        return part

    def gather(self, x: Tensor, *, dim: int, length: int) -> Tensor:
        whole: Tensor = _Gather.apply(x, dim, self._group)  # type: ignore[no-untyped-call]
        return whole.narrow(dim, 0, length)

    def exchange(self, x: Tensor, *, whole: int, length: int, split: int) -> Tensor:
        moved: Tensor = _Exchange.apply(self._padded(x, split), whole, split, self._group)  # type: ignore[no-untyped-call]
        return moved.narrow(whole, 0, length)

    def _padded(self, x: Tensor, dim: int) -> Tensor:
        """``x`` zero-padded along ``dim`` to a multiple of the group's size."""
        missing = -x.shape[dim] % self.processes
        return F.pad(x, [0, 0] * (x.ndim - 1 - dim) + [0, missing]) if missing else x


class _Split(torch.autograd.Function):
    """Forward: take this process's chunk. Backward: all-gather the gradient."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, dim: int, group: SequenceParallelGroup) -> Tensor:
        ctx.dim, ctx.group = dim, group
        return _own(x, dim, group)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor, None, None]:
        return torch.cat(ctx.group.gather(grad), ctx.dim) / ctx.group.size, None, None


class _Gather(torch.autograd.Function):
    """Forward: all-gather. Backward: take this process's chunk of the gradient."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, dim: int, group: SequenceParallelGroup) -> Tensor:
        ctx.dim, ctx.group = dim, group
        return torch.cat(group.gather(x), dim)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor, None, None]:
        return _own(grad, ctx.dim, ctx.group) * ctx.group.size, None, None


class _Exchange(torch.autograd.Function):
    """All-to-all from chunks along ``whole`` to chunks along ``split``; backward reverses it."""

    @staticmethod
    def forward(
        ctx: Any, x: Tensor, whole: int, split: int, group: SequenceParallelGroup
    ) -> Tensor:
        ctx.whole, ctx.split, ctx.group = whole, split, group
        return _exchange(x, whole, split, group)

    @staticmethod
    def backward(ctx: Any, grad: Tensor) -> tuple[Tensor, None, None, None]:
        return _exchange(grad, ctx.split, ctx.whole, ctx.group), None, None, None


def _own(x: Tensor, dim: int, group: SequenceParallelGroup) -> Tensor:
    """This process's chunk, copied so that the full tensor can be freed."""
    return x.chunk(group.size, dim)[group.rank].clone()


def _exchange(x: Tensor, whole: int, split: int, group: SequenceParallelGroup) -> Tensor:
    parts = torch.stack(x.chunk(group.size, split))  # (P, ...), by destination rank
    return torch.cat(group.deal(parts).unbind(), whole)
