"""Bandwidth of all-reduce over a node's processes, by size."""

import time
from collections.abc import Iterator

import torch
import torch.distributed as dist

from launchers.doctor.findings import in_bytes
from launchers.gpu_checks.declarations import Figure
from launchers.gpu_checks.process_group import join_group, told_by_group

SIZES = {"cpu": (2**16, 2**20, 2**24), "cuda": (2**20, 2**25, 2**30)}
"""Message sizes in bytes. Ours: from latency-bound to larger than a ZeRO bucket."""
ROUNDS = 5


def all_reduce() -> Iterator[Figure]:
    """Bandwidth of the bus at each size, as NCCL's tests count it."""
    for line in told_by_group("launchers.gpu_checks.all_reduce"):
        size, rate = line.split()
        yield Figure(name=f"{in_bytes(int(size))}:", value=float(rate), unit="GB/s")


def bus_rate(size: int, seconds: float, *, processes: int) -> float:
    """GB/s through each process's link: all but its own part of the sum goes out and comes in."""
    return 2.0 * (processes - 1) / processes * size / seconds / 1e9


def _seconds(size: int, device: torch.device) -> float:
    """The shortest time of several all-reduces of ``size`` bytes, after one warm-up."""
    summed, spent = torch.zeros(size // 4, device=device), []
    for _ in range(ROUNDS + 1):
        dist.barrier()
        began = time.perf_counter()
        dist.all_reduce(summed)
        summed[0].item()  # waits for the device
        spent.append(time.perf_counter() - began)
    return min(spent[1:])


if __name__ == "__main__":
    mine = join_group("nccl" if torch.cuda.is_available() else "gloo")
    for each in SIZES[mine.type]:
        found = bus_rate(each, _seconds(each, mine), processes=dist.get_world_size())
        if dist.get_rank() == 0:
            print(each, found, flush=True)
    dist.destroy_process_group()
