"""The wrapper around DeepSpeed, which no other package imports.

Begin with ``Engine`` in ``engine.py``: one network with its optimizer and EMA, sharded by ZeRO.

- ``settings.py`` has ``EngineConfig``, and ``OptimizerConfig`` with the learning rate schedules.
- ``optimizers`` has the alternatives to AdamW, which build on ``update.py`` and ``matrices.py``.
  ``auto_rate.py`` derives a learning rate from a network's width, and ``own_rate.py`` decides
  the rate of an optimizer that replaces another.
- ``processes.py`` starts the process group, and ``sequence_parallel.py`` splits a clip's tokens.
- ``observers.py`` makes the logs, profiles and monitors of a user's DeepSpeed config work.
- ``buffers.py`` looks after layers with state, and after the network's mode in validation.
- ``segments.py`` applies activation checkpointing and ``torch.compile``.
- ``sharding.py``, ``gradients.py`` and ``probing.py`` give access to ZeRO's weights and gradients.
"""

from pvvae.engine.engine import Engine, step_all_or_none
from pvvae.engine.processes import pretend, start, stop
from pvvae.engine.segments import LEVELS, Recomputed, compile_static, compile_whole, recompute
from pvvae.engine.sequence_parallel import share_clips
from pvvae.engine.settings import EngineConfig, KernelFlags, check_precision

__all__ = [
    "LEVELS",
    "Engine",
    "EngineConfig",
    "KernelFlags",
    "Recomputed",
    "check_precision",
    "compile_static",
    "compile_whole",
    "pretend",
    "recompute",
    "share_clips",
    "start",
    "step_all_or_none",
    "stop",
]
