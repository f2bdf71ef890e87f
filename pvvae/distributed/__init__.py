"""The processes of a run: their ranks, their communication, and their shares of a step.

Begin with ``collectives.py``, which has ``rank``, ``world_size`` and collective calls such as
``sum_`` and ``from_main``. ``micro_batches.py`` assigns micro-batches and validation clips to
processes. ``pvvae.engine`` starts the process group and implements ZeRO and sequence parallelism.
"""

from pvvae.distributed.collectives import (
    agree,
    barrier,
    broadcast_,
    device,
    from_main,
    gather_objects,
    is_main,
    leave,
    rank,
    share_cores,
    sum_,
    visible_cores,
    world_size,
)

__all__ = [
    "agree",
    "barrier",
    "broadcast_",
    "device",
    "from_main",
    "gather_objects",
    "is_main",
    "leave",
    "rank",
    "share_cores",
    "sum_",
    "visible_cores",
    "world_size",
]
