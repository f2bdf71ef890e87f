"""The CPUs of the machines that jobs run on, which bound how fast clips are decoded."""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launchers.machines import resources
from launchers.slurm_client import Node
from pvvae.distributed import visible_cores
from pvvae.workflows.plan.loader import Cpus

TOPOLOGY = Path("/sys/devices/system/cpu")


@dataclass(frozen=True, kw_only=True)
class NodeCpus:
    """What a node has."""

    count: int | None = None
    """None if it is not known."""
    hyperthreads: bool = False


def cpus_here() -> NodeCpus:
    """The CPUs that this process may use."""
    count, cores = visible_cores(), set()
    with suppress(AttributeError, OSError):  # not Linux
        files = (
            TOPOLOGY / f"cpu{n}/topology/thread_siblings_list" for n in os.sched_getaffinity(0)
        )
        cores = {file.read_text() for file in files}
    return NodeCpus(count=count, hyperthreads=0 < 2 * len(cores) <= count)


def cpus_of_smallest(nodes: Sequence[Node]) -> NodeCpus:
    """The CPUs of the smallest of these nodes; unknown if there is none."""
    if not nodes:
        return NodeCpus()
    # Some sites count cores as CPUs, although each has two threads.
    count, cores = min((node.cpus, node.cores) for node in nodes)
    return NodeCpus(count=count, hyperthreads=0 < 2 * cores <= count)


def cpus_of_job(own: Mapping[str, Any] | None, node: NodeCpus, *, processes: int) -> Cpus:
    """The CPUs for each process of a job with these options of sbatch; None is this machine."""
    if own is None:
        count = None if node.count is None else node.count / processes
        return Cpus(count=count, hyperthreads=node.hyperthreads)
    is_named = any(str(own.get(key)).isdecimal() for key in ("cpus-per-task", "cpus-per-gpu"))
    whole_cores = own.get("hint") == "nomultithread" or str(own.get("threads-per-core")) == "1"
    return Cpus(
        count=resources.cores_of(own) / processes if is_named else None,
        hyperthreads=node.hyperthreads and not whole_cores,
    )
