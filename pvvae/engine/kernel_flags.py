"""torch's process-wide switches for cuDNN autotuning, TF32 and deterministic kernels."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace

import torch
import torch.utils.deterministic

from pvvae.engine.overriding import overridden
from pvvae.engine.settings import EngineConfig


@dataclass(frozen=True, kw_only=True)
class KernelFlags:
    """Which GPU kernels torch may choose."""

    autotune: bool = False
    tf32: bool = False
    deterministic: bool = False

    @classmethod
    def of(cls, *configs: EngineConfig) -> "KernelFlags":
        """The flags of a training step. Its engines share them, so the stricter setting wins."""
        deterministic = any(config.deterministic for config in configs)
        tf32 = [config.tf32 for config in configs if config.tf32 is not None]
        return cls(
            autotune=not deterministic and all(config.autotune is not False for config in configs),
            tf32=all(tf32) if tf32 else not deterministic,
            deterministic=deterministic,
        )

    def for_metrics(self) -> "KernelFlags":
        """Full float32, with kernels that are not chosen by timing them."""
        return replace(self, autotune=False, tf32=False)

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Set the flags, and restore the previous ones afterwards. Does nothing without a GPU."""
        with ExitStack() as stack:
            if torch.cuda.is_available():
                cudnn, matmul = torch.backends.cudnn, torch.backends.cuda.matmul
                stack.enter_context(overridden(cudnn, benchmark=self.autotune))
                stack.enter_context(overridden(cudnn, allow_tf32=self.tf32))
                stack.enter_context(overridden(matmul, allow_tf32=self.tf32))
                if self.deterministic:
                    stack.enter_context(_deterministic())
            yield


@contextmanager
def _deterministic() -> Iterator[None]:
    enabled = torch.are_deterministic_algorithms_enabled()
    warn_only = torch.is_deterministic_algorithms_warn_only_enabled()
    torch.use_deterministic_algorithms(True)
    try:
        # By default this mode fills every new buffer with NaN, ZeRO's padding included.
        with overridden(torch.utils.deterministic, fill_uninitialized_memory=False):
            yield
    finally:
        torch.use_deterministic_algorithms(enabled, warn_only=warn_only)
