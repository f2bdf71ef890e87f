"""Finding a process that is slower than the others, by rank and node."""

import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from statistics import median

import torch
import torch.distributed as dist

from launchers.gpu_checks.declarations import Figure
from launchers.gpu_checks.process_group import join_group, told_by_group

MOST = 2.0
"""The allowed multiple of the median time. Ours: noise adds tens of percent, a fault far more."""
ROUNDS = 3
SIDE = 512
"""Rows of the matrices that are multiplied. Ours: some hundredths of a second of a core."""


def ranks() -> Iterator[Figure]:
    """Find slow ranks by timing one matrix product in a process per GPU (at least two)."""
    (line,) = told_by_group("launchers.gpu_checks.ranks")
    yield from judge([float(word) for word in line.split()])


def judge(seconds: Sequence[float]) -> Iterator[Figure]:
    """Each rank's time as a multiple of the median."""
    usual = median(sorted(seconds)[: len(seconds) - 1])  # the slowest says nothing of what is usual
    for rank, spent in enumerate(seconds):
        yield Figure(name=f"rank {rank}: times the others' median", value=spent / usual, most=MOST)


def timed_together(work: Callable[[], object]) -> list[float]:
    """Seconds that each process of the group took for ``work``, the same list on all."""
    dist.barrier()
    began = time.perf_counter()
    for _ in range(ROUNDS):
        work()
    spent = torch.tensor([time.perf_counter() - began], dtype=torch.float64)
    gathered = [torch.zeros_like(spent) for _ in range(dist.get_world_size())]
    dist.all_gather(gathered, spent)
    return [float(each) for each in gathered]


def product(device: torch.device) -> None:
    """Compute one matrix product, and wait for the device."""
    a = torch.ones(SIDE, SIDE, device=device)
    (a @ a).sum().item()


if __name__ == "__main__":
    mine = join_group("gloo")  # what is gathered lies in the CPU's memory
    product(mine)  # the first one loads libraries
    told = timed_together(partial(product, mine))
    if dist.get_rank() == 0:
        print(*told)
    dist.destroy_process_group()
