"""A process's rank and heartbeat, and the few collectives that the engine does not cover.

Everything also works in a single process without a process group. Commands that run no network ask
for their rank too, so torch, which takes seconds to import, is imported only where it is used.
"""

import os
import sys
from collections.abc import Callable, Mapping
from itertools import count
from typing import TYPE_CHECKING, Any, NoReturn

from pvvae.errors import ConfigError
from pvvae.outages import OutageError, outage_behind

if TYPE_CHECKING:
    import torch
    from torch import Tensor


def _group() -> Any:
    """``torch.distributed``, if this process is in a group; else None."""
    torch = sys.modules.get("torch")
    return torch.distributed if torch and torch.distributed.is_initialized() else None


def rank() -> int:
    """Rank of this process; 0 without a process group."""
    group = _group()
    return int(group.get_rank() if group else os.environ.get("RANK", 0))


def world_size() -> int:
    """Number of processes; 1 without a process group."""
    group = _group()
    return int(group.get_world_size() if group else os.environ.get("WORLD_SIZE", 1))


def is_main() -> bool:
    """Whether this process writes files and talks to the user."""
    return rank() == 0


def device() -> torch.device:
    """The accelerator of this process, or the CPU."""
    import torch

    if torch.cuda.is_available():
        return torch.device("cuda", int(os.environ.get("LOCAL_RANK", 0)))
    return torch.device("cpu")


def barrier() -> None:
    """Wait for all processes."""
    if (group := _group()) and world_size() > 1:
        group.barrier()


def divide_by_sp_size(values: Mapping[str, Tensor], *, sp_size: int) -> dict[str, Tensor]:
    """Divide by ``sp_size``, so that a sum over processes counts each micro-batch once.

    All processes of a sequence-parallel group hold the same values.
    """
    return {name: value / sp_size for name, value in values.items()}


def sum_(values: Tensor) -> Tensor:
    """Sum over processes, in place."""
    if (group := _group()) and world_size() > 1:
        group.all_reduce(values)
    return values


def broadcast_(values: Tensor) -> Tensor:
    """Give every process the values of the main one, in place."""
    if (group := _group()) and world_size() > 1:
        group.broadcast(values, src=0)
    return values


def agree(ok: bool) -> bool:
    """Whether ``ok`` is true on all processes; a collective call."""
    import torch

    return bool(sum_(torch.full((), 0.0 if ok else 1.0, device=device())).item() == 0)


def from_main[T](make: Callable[[], T]) -> T:
    """Call ``make`` on the main process only, and return its result on every process.

    Raises:
        ConfigError: from ``make``. Every process raises it, or the others would wait forever.
        OutageError: likewise.
    """
    made: T | None = None
    problem: Exception | None = None
    if is_main():
        try:
            made = make()
        except (ConfigError, OutageError) as error:
            problem = outage_behind(error) or ConfigError(str(error))
    found: list[Any] = [made, problem]
    if (group := _group()) and world_size() > 1:
        # An all-gather would hold the largest object once for each process, on every device.
        group.broadcast_object_list(found, src=0)
        barrier()  # unlike an all-gather, a broadcast does not wait for its receivers
    if found[1] is not None:
        raise found[1]
    return found[0]  # type: ignore[no-any-return]


def gather_objects(value: object) -> list[object]:
    """Every process's ``value``, in rank order, on every process."""
    group = _group()
    if group is None or world_size() == 1:
        return [value]
    values: list[object] = [None] * world_size()
    group.all_gather_object(values, value)
    return values


def leave(status: int) -> NoReturn:
    """Flush the output and exit immediately, without Python's normal shutdown.

    In a normal shutdown, Python ends before gloo's threads. One of them may still hold the tensors
    of the last collective, and aborts when it frees them ("terminate called without an active
    exception", about once in a hundred exits on a busy machine; torch 2.13).
    """
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)


def visible_cores() -> int:
    """Cores that this process may use: a container or a job has fewer than the machine."""
    try:
        return len(os.sched_getaffinity(0))
    except AttributeError:  # macOS binds no process to cores
        return os.cpu_count() or 1


def share_cores() -> None:
    """Give each process of this machine its part of the CPU cores (at least one).

    Nothing changes where OMP_NUM_THREADS is set.
    """
    if "OMP_NUM_THREADS" in os.environ:
        return
    import torch

    local = int(os.environ.get("LOCAL_SIZE", os.environ.get("LOCAL_WORLD_SIZE", 1)))
    torch.set_num_threads(max(1, visible_cores() // max(1, local)))


# --- The heartbeat, by which ``pvvae.run.group_hang`` tells slow work from a hang

_next = count()
_signs = 0


def alive() -> None:
    """Record a heartbeat. Long work outside training steps calls this after each of its parts."""
    global _signs
    _signs = next(_next) + 1


def heartbeat_count() -> int:
    """The number of heartbeats so far."""
    return _signs
