"""Copies to a device, and the facts about it by which layers choose their kernels.

Whether our kernel replaces torch's depends only on a call's arguments and on the processor, never
on a timing, so a resumed run chooses as the original did.
"""

import functools
from pathlib import Path

import torch
from torch import Tensor


def to_device(tensor: Tensor, device: torch.device) -> Tensor:
    """``tensor.to(device)``, queued behind the GPU's work instead of waiting for it to finish."""
    if device.type == "cuda" and tensor.device.type == "cpu":
        return tensor.contiguous().pin_memory().to(device, non_blocking=True)
    return tensor.to(device)


def eager() -> bool:
    """Whether no compiler, exporter, ``torch.func`` or forward-mode autograd is at work.

    These get the plain formulas, which they can read and fuse.
    """
    return (
        not torch.compiler.is_compiling()
        and not torch.jit.is_tracing()  # type: ignore[attr-defined,no-untyped-call]
        and not torch._C._are_functorch_transforms_active()
        and torch.autograd.forward_ad._current_level < 0
    )


def eager_on_cpu(*tensors: Tensor) -> bool:
    """Whether execution is :func:`eager`, without autocast, and all are float32 on a CPU."""
    return (
        eager()
        and all(t.is_cpu and t.dtype == torch.float32 for t in tensors)
        and not torch.is_autocast_enabled("cpu")
    )


@functools.cache
def processor() -> dict[str, str]:
    """Linux's description of the first core, such as ``vendor_id``; empty on other systems."""
    try:
        first = Path("/proc/cpuinfo").read_text().partition("\n\n")[0]
    except OSError:
        return {}
    fields = (line.partition(":") for line in first.splitlines())
    return {key.strip(): value.strip() for key, _, value in fields}
