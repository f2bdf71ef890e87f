"""The checks of a cluster: InfiniBand, locked memory, and defaults of Slurm that end long runs."""

import resource
import shutil
from collections.abc import Iterator

import torch

from launchers.doctor.findings import Finding, Wanted, in_bytes, register_check
from launchers.slurm.client import configuration, default_partition, requeues_by_default
from pvvae.allocation import ADAPTERS, chosen_network, fabric_ports, unused_fabric
from pvvae.errors import ConfigError

LOCKED = 2**30
"""Bytes of locked memory that count as enough for NCCL. Ours: defaults are 64 KiB to 64 MiB."""


@register_check("infiniband")
def infiniband(wanted: Wanted) -> Iterator[Finding]:
    """Check a GPU node's InfiniBand ports, library and locked memory. Only several nodes fail."""
    if not torch.cuda.is_available():
        return
    ports, fault = fabric_ports(ADAPTERS), False if wanted.nodes > 1 else None
    if chosen := chosen_network():
        is_tcp = chosen.startswith("NCCL_IB_DISABLE") or chosen.lower().endswith("=socket")
        if is_tcp or not ports or not ports.active:
            yield Finding(name="infiniband", found=f"{chosen} chooses the network", right=None)
            return
    if ports is None or not ports.active:
        yield Finding(
            name="infiniband",
            found=str(ports or "no adapter"),
            right=fault if ports else None,
            advice="between nodes NCCL will use a slower network",
        )
        return
    if unused := unused_fabric(ADAPTERS):
        yield Finding(name="infiniband", found=unused[0], right=fault, advice=unused[1])
    else:
        yield Finding(name="infiniband", found=str(ports))
    limit = resource.getrlimit(resource.RLIMIT_MEMLOCK)[0]
    found = "unlimited" if limit == resource.RLIM_INFINITY else in_bytes(limit)
    if limit == resource.RLIM_INFINITY or limit >= LOCKED:
        yield Finding(name="locked memory", found=found)
    else:
        yield Finding(
            name="locked memory",
            found=f"{found}, too little for NCCL over InfiniBand",
            right=fault,
            advice="run `ulimit -l unlimited` first, or submit with `sbatch --propagate=NONE`",
        )


SLURM_TIMEOUT = 3.0
"""Timeout in seconds for Slurm's controller. Ours: ``pvvae doctor`` should take ten in all."""


@register_check("slurm")
def slurm(wanted: Wanted) -> Iterator[Finding]:
    """Report the Slurm cluster's defaults, or that Slurm is missing or does not answer."""
    if shutil.which("scontrol") is None:
        yield Finding(name="slurm", found="none here", right=None)
        return
    try:
        settings, partitions = configuration(timeout=SLURM_TIMEOUT)
    except ConfigError as error:
        yield Finding(
            name="slurm",
            found=f"installed, and does not answer: {error}",
            right=None,
            advice="no matter unless you mean to use sbatch from here",
        )
        return
    yield from defaults(settings, partitions)


def defaults(settings: str, partitions: str) -> Iterator[Finding]:
    """Report Slurm's defaults for requeueing, partition, time limit and memory.

    Args:
        settings: what ``scontrol show config`` prints.
        partitions: what ``scontrol --oneliner show partition`` prints.
    """
    requeues = requeues_by_default(settings)
    yield Finding(
        name="slurm: requeue",
        found="a job may queue itself again"
        if requeues
        else "JobRequeue=0: jobs are not queued again",
        right=True if requeues else None,
        advice=""
        if requeues
        else "launchers/slurm.sbatch asks for it with --requeue; if the "
        "cluster forbids it, give the same line again after each time limit",
    )
    if (partition := default_partition(settings, partitions)) is None:
        yield Finding(
            name="slurm: partition",
            found="no default",
            right=None,
            advice="name one: sbatch --partition=..., or slurm.partition=... of a pipeline",
        )
        return
    name, time, most, memory = partition
    yield Finding(
        name="slurm: partition",
        found=f"{name}: {'no default time' if time is None else time}, at most {most}; "
        f"memory of a job {memory}",
        advice="pipelines and studies set both; give --time and --mem to an sbatch of your own",
    )
