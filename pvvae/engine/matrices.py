"""Applying a function to whole weight matrices whose elements are spread over processes."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from itertools import chain
from typing import NamedTuple, cast

import torch
import torch.distributed as dist
from torch import Tensor, nn

from arch.layers.parameters import fused_parts
from pvvae import distributed
from pvvae.engine.sharding import Place, Sharding

# --- Assigning matrices to processes

ROUND_ELEMENTS = 2**26
"""Elements that a process assembles at a time, unless one parameter has more. Ours: 128 MiB in
bf16, or four of the 1.2B Transformer's largest matrices."""


class Matrix(NamedTuple):
    """A parameter viewed as (parts, rows, columns); a kernel's taps count as columns."""

    name: str
    parts: int
    rows: int
    columns: int

    @property
    def elements(self) -> int:
        """The number of elements in all parts together."""
        return self.parts * self.rows * self.columns


Batch = list[Matrix]
"""Matrices with equal rows and columns."""
Round = list[list[Batch]]
"""For each rank, the batches of matrices that it transforms between two exchanges."""


def matrices_of(network: nn.Module, shapes: Mapping[str, torch.Size]) -> list[Matrix]:
    """The weights of linear layers and dense convolutions among the parameters in ``shapes``."""
    found = []
    for prefix, layer in network.named_modules():
        name = f"{prefix}.weight".removeprefix(".")
        is_dense = isinstance(layer, nn.modules.conv._ConvNd) and layer.groups == 1
        if name in shapes and (is_dense or isinstance(layer, nn.Linear)):
            shape, parts = shapes[name], fused_parts(layer)
            found.append(Matrix(name, parts, shape[0] // parts, shape[1:].numel()))
    return [matrix for matrix in found if min(matrix.rows, matrix.columns) > 1]


def schedule(
    matrices: Sequence[Matrix], holders: Mapping[str, Mapping[int, int]], *, processes: int
) -> list[Round]:
    """Give each matrix to the least busy process that holds a part of it.

    Under ZeRO 1 and 2 most matrices have one holder, so only those on a shard's boundary are sent.

    Args:
        matrices: the matrices to assign, in the same order on all processes.
        holders: by name, the number of elements that each rank holds, if any.
        processes: the number of processes that share the work.
    """

    def work(matrix: Matrix) -> int:
        return matrix.elements * min(matrix.rows, matrix.columns)

    loads = [0] * processes
    owned: list[list[Matrix]] = [[] for _ in loads]
    for matrix in sorted(matrices, key=lambda one: (len(holders[one.name]) > 1, -work(one))):
        owner = min(holders[matrix.name], key=loads.__getitem__)
        loads[owner] += work(matrix)
        owned[owner].append(matrix)
    turns = [_in_rounds(own) for own in owned]
    count = max(map(len, turns))
    return [[own[i] if i < len(own) else [] for own in turns] for i in range(count)]


def _in_rounds(matrices: Sequence[Matrix]) -> list[list[Batch]]:
    rounds: list[dict[tuple[int, int], Batch]] = []
    room = 0
    for matrix in sorted(matrices, key=lambda one: (-one.rows * one.columns, one.rows)):
        if matrix.elements > room:
            rounds.append(defaultdict(list))
            room = ROUND_ELEMENTS
        rounds[-1][matrix.rows, matrix.columns].append(matrix)
        room -= matrix.elements
    return [list(batches.values()) for batches in rounds]


def planned_holders(
    shapes: Mapping[str, torch.Size], *, zero_stage: int, processes: int
) -> dict[str, dict[int, int]]:
    """Predict how many elements of each parameter ZeRO gives each rank, ignoring alignment."""
    if zero_stage == 0:
        return {name: dict.fromkeys(range(processes), s.numel()) for name, s in shapes.items()}
    found, start, total = {}, 0, sum(shape.numel() for shape in shapes.values())
    for name, shape in shapes.items():
        end = start + shape.numel()
        shard = -(-(shape.numel() if zero_stage == 3 else total) // processes)
        ranks = range(start // shard, -(-end // shard))
        found[name] = {r: min(end, (r + 1) * shard) - max(start, r * shard) for r in ranks}
        start = 0 if zero_stage == 3 else end
    return found


# --- Exchanging slices

Transform = Callable[[Tensor], Tensor]
"""Maps a stack of matrices (n, rows, columns) to another of the same shape."""


class MatrixExchange:
    """Sends each matrix's slices to one owner, and the owner's result back."""

    def __init__(self, matrices: Sequence[Matrix], sharding: Sharding, dtype: torch.dtype) -> None:
        """Assign each matrix to a process (collective). ``dtype`` is for sending and computing."""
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
        """A buffer on the GPU, even with offloading; zeroed, as a dry run does not fill it."""
        return torch.zeros(elements, dtype=self._dtype, device=distributed.device())


def _copy(sources: Sequence[Tensor], targets: Sequence[Tensor]) -> None:
    if targets:
        torch._foreach_copy_(list(targets), list(sources))
