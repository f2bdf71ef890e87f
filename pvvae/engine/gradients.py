"""Access to ZeRO's reduced gradients before the optimizer's step."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import torch
from deepspeed.runtime.zero import stage3, stage_1_and_2
from torch import Tensor, nn

from pvvae import distributed
from pvvae.engine.overriding import overridden


class Gradients:
    """This process's shard of one network's reduced gradient."""

    def __init__(self, network: nn.Module, optimizer: Any) -> None:
        """Find the gradient of ``network`` in DeepSpeed's ``optimizer``."""
        self._parameters, self._optimizer = list(network.parameters()), optimizer

    def square(self) -> Tensor:
        """This process's share of the squared norm, a scalar. The shares sum to the total."""
        norms, holders = self._norms()
        if not norms:  # a process that holds no part of a small network
            return torch.zeros((), device=distributed.device())
        return torch.stack(norms).to(distributed.device()).square().sum() / holders

    def clip(self, limit: float, *, square: Tensor | None = None) -> Tensor:
        """Under ZeRO 0, scale the gradient to a norm of at most ``limit``, unless that is 0.

        Returns the norm () before clipping. Without ``square``, the sum of :meth:`square` over
        processes, it is a collective call: all must scale by the same factor.
        """
        norm = (distributed.sum_(self.square()) if square is None else square).sqrt()
        # A GPU would have to be waited for to compare.
        if limit and not (norm.is_cpu and norm < limit):
            nn.utils.clip_grads_with_norm_(self._parameters, limit, norm)
        return norm

    @contextmanager
    def forced_overflow(self) -> Iterator[None]:
        """Fill the gradients with NaN so that ZeRO skips the step, and zero them afterwards."""
        gradients, _ = self._held()
        for gradient in gradients:
            gradient.fill_(torch.nan)
        if self._offloaded:
            norms = self._optimizer.norm_for_param_grads  # checked instead when offloading
            for key, norm in norms.items():
                norms[key] = torch.full_like(norm, torch.nan)
        yield
        for gradient in gradients:  # the buffers are reused, and ZeRO 3 never clears their padding
            gradient.zero_()

    @contextmanager
    def known_finite(self) -> Iterator[None]:
        """Turn off ZeRO's own overflow checks, for a gradient that has been checked already.

        Each check synchronizes with the GPU, and DeepSpeed has a setting for only the first. If a
        later version renames them, they simply stay on.
        """
        checks = {
            "is_invalid_grad_norm": lambda norm: False,
            "mask_nan_or_inf_with_val_inplace": lambda norm, **_: None,
        }
        with (
            overridden(self._optimizer, check_grad_overflow=False),
            overridden(stage_1_and_2, **checks),
            overridden(stage3, **checks),
        ):
            if hasattr(self._optimizer, "overflow"):
                self._optimizer.overflow = False  # a skipped step leaves it set
            yield

    @property
    def _offloaded(self) -> bool:
        """Whether the optimizer is offloaded. ZeRO 1 and 2 use the first attribute, 3 the
        second."""
        optimizer = self._optimizer
        return bool(
            getattr(optimizer, "cpu_offload", False)
            or getattr(optimizer, "offload_optimizer", False)
        )

    def _norms(self) -> tuple[list[Tensor], int]:
        """Norms of this process's gradient shards, and the number of processes with a copy."""
        if self._offloaded:  # the gradient is being copied to the CPU; use the norms from before
            found = self._optimizer.norm_for_param_grads.values()
            return [norm.float() for norm in found], 1
        gradients, holders = self._held()
        norms = torch._foreach_norm(gradients, 2, dtype=torch.float32) if gradients else ()
        return list(norms), holders

    def _held(self) -> tuple[list[Tensor], int]:
        """This process's reduced gradients, and the number of processes with a copy."""
        parts = getattr(self._optimizer, "averaged_gradients", None)
        if parts is not None:  # ZeRO 1 to 3
            return [g for group in parts.values() if group is not None for g in group], 1
        whole = [p.grad for p in self._parameters if p.grad is not None]
        return whole, distributed.world_size()
