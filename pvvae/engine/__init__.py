"""The wrapper around DeepSpeed. No other package imports DeepSpeed."""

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
