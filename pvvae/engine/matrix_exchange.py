"""Applying a function to whole matrices whose elements are spread over processes."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from itertools import chain
from typing import cast

import torch
import torch.distributed as dist
from torch import Tensor

from pvvae import distributed
from pvvae.engine.matrices import Batch, Matrix, Round, schedule
from pvvae.engine.sharding import Place, Sharding

Transform = Callable[[Tensor], Tensor]
"""From matrices (n, rows, columns) to as many of that shape."""


class MatrixExchange:
    """Sends each matrix's slices to one owner, and the owner's result back."""

    def __init__(self, matrices: Sequence[Matrix], sharding: Sharding, dtype: torch.dtype) -> None:
        """Agree on the owners; a collective call. Matrices travel and are computed in ``dtype``."""
        self._dtype, self._is_split = dtype, sharding.is_split
        self._rank, self._processes = distributed.rank(), distributed.world_size()
        self._places: dict[str, dict[int, Place]] = defaultdict(dict)
        for rank, places in enumerate(distributed.gather_objects(sharding.places)):
            for place in cast(list[Place], places):
                self._places[place.name][rank] = place
        holders = {n: {r: p.length for r, p in held.items()} for n, held in self._places.items()}
        groups: dict[int, list[Matrix]] = defaultdict(list)
        for matrix in matrices:
            if matrix.name in holders:  # a dry run knows only the shard of rank 0
                place, *_ = self._places[matrix.name].values()
                groups[place.flat if self._is_split else 0].append(matrix)
        self._rounds = {
            group: schedule(own, holders, processes=self._processes)
            for group, own in groups.items()
        }

    def apply(self, transform: Transform, slices: Mapping[str, Tensor], *, group: int) -> None:
        """Overwrite ``slices`` with their part of the transformed matrices; a collective call."""
        for owned in self._rounds.get(group, ()):
            if self._is_split:
                self._sharded(transform, slices, owned)
            else:
                self._replicated(transform, slices, owned)

    def _sharded(self, transform: Transform, slices: Mapping[str, Tensor], owned: Round) -> None:
        _, stacks, whole = self._buffer(owned[self._rank])
        names = [[matrix.name for matrix in chain(*batches)] for batches in owned]
        held = [[slices[name] for name in own if name in slices] for own in names]
        assembled: list[list[Tensor]] = [[] for _ in owned]
        for name, flat in whole.items():
            for rank, place in self._places[name].items():
                assembled[rank].append(flat.narrow(0, place.start, place.length))
        travels = any(len(self._places[name]) > 1 for name in chain(*names))
        self._move(held, assembled, travels=travels)
        for stack in stacks:
            stack.copy_(transform(stack))
        self._move(assembled, held, travels=travels)

    def _replicated(self, transform: Transform, slices: Mapping[str, Tensor], owned: Round) -> None:
        own = _, stacks, whole = self._buffer(owned[self._rank])
        _copy([slices[name] for name in whole], list(whole.values()))
        for stack in stacks:
            stack.copy_(transform(stack))
        for rank, batches in enumerate(owned):
            buffer, _, whole = own if rank == self._rank else self._buffer(batches)
            if batches and self._processes > 1:
                dist.broadcast(buffer, src=rank)
            _copy(list(whole.values()), [slices[name] for name in whole])

    def _buffer(self, batches: Sequence[Batch]) -> tuple[Tensor, list[Tensor], dict[str, Tensor]]:
        """A flat buffer, its views (n, rows, columns) by batch, and its flat views by name."""
        sizes = {matrix.name: matrix.elements for matrix in chain(*batches)}
        buffer = self._zeros(sum(sizes.values()))
        parts = buffer.split_with_sizes([sum(one.elements for one in batch) for batch in batches])
        stacks = [p.view(-1, b[0].rows, b[0].columns) for p, b in zip(parts, batches, strict=True)]
        flats = buffer.split_with_sizes(list(sizes.values()))
        return buffer, stacks, dict(zip(sizes, flats, strict=True))

    def _move(
        self, sources: list[list[Tensor]], targets: list[list[Tensor]], *, travels: bool
    ) -> None:
        """Send ``sources[r]`` to rank r, and fill ``targets[r]`` with what rank r sends."""
        _copy(sources[self._rank], targets[self._rank])
        if not travels:
            return
        sources, targets = (
            [[] if rank == self._rank else row for rank, row in enumerate(rows)]
            for rows in (sources, targets)
        )
        sent, due = ([sum(map(len, row)) for row in rows] for rows in (sources, targets))
        outgoing, incoming = self._zeros(sum(sent)), self._zeros(sum(due))
        leaving, arriving = list(chain(*sources)), list(chain(*targets))
        _copy(leaving, outgoing.split_with_sizes(list(map(len, leaving))))
        dist.all_to_all_single(incoming, outgoing, due, sent)
        _copy(incoming.split_with_sizes(list(map(len, arriving))), arriving)

    def _zeros(self, elements: int) -> Tensor:
        """On the GPU also under offloading. Zeroed, since a dry run's collectives fill nothing."""
        return torch.zeros(elements, dtype=self._dtype, device=distributed.device())


def _copy(sources: Sequence[Tensor], targets: Sequence[Tensor]) -> None:
    if targets:
        torch._foreach_copy_(list(targets), list(sources))
