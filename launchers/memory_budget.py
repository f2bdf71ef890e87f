"""How much memory a command may still take: what is free, or what ``--memory`` allows."""

import argparse
import ctypes
import re
import resource
from contextlib import suppress
from pathlib import Path

from launchers.doctor.host import available

USABLE_SHARE = 0.85
"""The share of the free memory that is used. The rest is left to other programs."""
HEAP_GROWTH = 3
"""A generous limit on how many times its planned memory a process holds if it keeps what it frees.
Blocks of changing sizes leave gaps in the heap."""
STATUS = Path("/proc/self/status")


def memory_size(word: str) -> int:
    """Read 4GiB, 4G, 4GB or 500MiB as bytes. A bare number is in GiB."""
    found = re.fullmatch(r"(\d{1,9}(?:\.\d*)?|\.\d+) *(?:([MGT])(i?B?))?", word.strip(), re.I)
    if found is None or not float(found[1]):
        raise argparse.ArgumentTypeError(f"must be a size such as 4GiB or 500MiB, got {word!r}")
    base = 1000 if (found[3] or "").upper() == "B" else 1024
    return int(float(found[1]) * base ** (2 + "MGT".index((found[2] or "G").upper())))


def held(*, peak: bool = False) -> int:
    """Bytes that this process holds on its device, now or at its peak; 0 where that is unknown."""
    import torch

    from pvvae import distributed

    if (device := distributed.device()).type == "cuda":
        return (torch.cuda.max_memory_reserved if peak else torch.cuda.memory_allocated)(device)
    return _status_bytes("VmHWM" if peak else "VmRSS")


def peak_resident() -> int:
    """This process's own peak resident memory in bytes.

    On Linux, ``ru_maxrss`` begins at the parent's peak, so it is used only where there is no /proc.
    """
    return _status_bytes("VmHWM") or resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


def _status_bytes(name: str) -> int:
    status = STATUS.read_text() if STATUS.is_file() else ""
    found = re.search(rf"^{name}:\s*(\d+) kB", status, re.MULTILINE)
    return 0 if found is None else int(found[1]) * 1024


def release_freed_memory() -> None:
    """Return the gaps in glibc's heap to the system. Buffers of single frames leave large ones."""
    with suppress(AttributeError):  # other C libraries have no such call
        ctypes.CDLL(None).malloc_trim(0)


def room(budget: int | None) -> int:
    """Bytes that this process may still take on its device, if it may hold ``budget`` in all."""
    import torch

    from pvvae import distributed

    if (device := distributed.device()).type == "cuda":
        torch.cuda.empty_cache()
        free = torch.cuda.mem_get_info(device)[0]
    else:
        free = available()
    usable = int(USABLE_SHARE * free)
    return usable if budget is None else min(usable, budget - held())
