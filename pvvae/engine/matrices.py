"""A network's weight matrices, and which process works on each of them at what time."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import torch
from torch import nn

from arch.layers.fused import fused_parts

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
        """Of all parts."""
        return self.parts * self.rows * self.columns


Batch = list[Matrix]
"""Matrices with equal rows and columns."""
Round = list[list[Batch]]
"""By rank, the batches that it works on between two exchanges."""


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

    Under ZeRO 1 and 2 most matrices have one holder, so only those on a shard's boundary travel.

    Args:
        matrices: in the same order on all processes.
        holders: by name, the number of elements that each rank holds, if any.
        processes: that share the work.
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
    """By parameter, the elements that ZeRO will give each rank, apart from its alignment."""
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
