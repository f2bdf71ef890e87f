"""InfiniBand ports, and the limit on locked memory that NCCL needs to use them."""

import resource
from collections.abc import Iterator
from pathlib import Path

import torch

from launchers.doctor.machine.bytes_in_words import in_bytes
from launchers.doctor.machine.finding import Finding, register_check
from launchers.doctor.machine.wanted import Wanted

ADAPTERS = Path("/sys/class/infiniband")
LOCKED = 2**30
"""Bytes that count as enough. Ours: usual defaults are 64 KiB to 64 MiB."""


@register_check("infiniband")
def infiniband(wanted: Wanted) -> Iterator[Finding]:
    """Ports and locked memory of a GPU node. They can only be wrong for a run on several nodes."""
    if not torch.cuda.is_available():
        return
    ports = sorted(ADAPTERS.glob("*/ports/*"))
    active = [port for port in ports if "ACTIVE" in (port / "state").read_text()]
    fault = False if wanted.nodes > 1 else None
    if not active:
        yield Finding(
            name="infiniband",
            found=f"none of {len(ports)} ports is active" if ports else "no adapter",
            right=fault if ports else None,
            advice="between nodes NCCL will use TCP, which is slower",
        )
        return
    yield Finding(name="infiniband", found=f"{len(active)} of {len(ports)} ports are active")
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
