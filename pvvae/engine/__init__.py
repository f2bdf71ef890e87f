"""The wrapper around DeepSpeed. No other package imports DeepSpeed."""

from pvvae.engine.activation_checkpointing import LEVELS, Recomputed, recompute
from pvvae.engine.compile import compile_static, compile_whole
from pvvae.engine.engine import Engine, step_all_or_none
from pvvae.engine.kernel_flags import KernelFlags
from pvvae.engine.precision import check_precision
from pvvae.engine.processes import pretend, start, stop
from pvvae.engine.sequence_parallel import share_clips
from pvvae.engine.settings import EngineConfig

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
