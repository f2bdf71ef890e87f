"""The memory that a job asks Slurm for. Without a request, it would reserve a whole node's."""

import math
import os
import re
from typing import Any

from launchers.machines import resources
from launchers.machines.nodes import gpus_per_node

PER_GPU, PER_LOADER_CORE, PER_CORE = 24, 2, 4
"""GiB for each GPU, for each core of a GPU job, and for each core of a CPU job. Ours: a process
builds the 1.2B network and copies its checkpoint on the host, and 8 GPUs with 64 cores fit in 384
GiB."""
UNITS = {"K": 2**-20, "": 2**-10, "M": 2**-10, "G": 1, "T": 2**10}


def with_memory(
    slurm: resources.Options,
    own: resources.Options,
    *,
    processes: int | None = None,
    offloaded: int = 0,
) -> dict[str, Any]:
    """A job's options with its share of ``slurm``'s ``mem``, or else with a default.

    Args:
        slurm: the options of a training job.
        own: the options of this job.
        processes: on each node, if the job names a number.
        offloaded: bytes that each process moves from its GPU to the host.
    """
    stated = own.get("mem")
    is_settled = stated is False or stated != slurm.get("mem")  # or it is from ``slurm.cpu``
    is_settled |= any(own.get(name) for name in ("exclusive", "mem-per-cpu", "mem-per-gpu"))
    if is_settled or any(name.startswith("SBATCH_MEM") for name in os.environ):
        return dict(own)
    cores, has_gpus = resources.cores_of(own), resources.asks_for_gpus(own)
    if has_gpus:
        gpus = gpus_per_node(own)
        share = gpus / gpus_per_node(slurm)
        usual = gpus * (PER_GPU + offloaded / 2**30) + cores * PER_LOADER_CORE
    else:
        share = cores / resources.cores_of(slurm)
        usual = max(cores, processes or 1) * PER_CORE
    if stated is None:
        # Some clusters give GPUs unasked, so a job without a request may still be a large one.
        is_known = has_gpus or ("cpus-per-task" in own and "PVVAE_PROCESSES" not in os.environ)
        return {**own, "mem": f"{math.ceil(usual)}G"} if is_known else dict(own)
    size = re.fullmatch(r"(\d+)([KMGT]?)B?", str(stated).upper())
    if size is None or (share >= 1 and has_gpus == resources.asks_for_gpus(slurm)):
        return dict(own)
    whole = int(size[1]) * UNITS[size[2]]  # 0 is all that a node has
    part = math.ceil(max(whole * share if share < 1 else 0, usual))
    return dict(own) if 0 < whole <= part else {**own, "mem": f"{part}G"}
