"""A DeepSpeed engine that sends each gradient shard only to the process that owns it."""

from collections.abc import Sequence
from typing import Any

from deepspeed.runtime.config import DeepSpeedConfig
from deepspeed.runtime.constants import BFLOAT16
from deepspeed.runtime.engine import DeepSpeedEngine
from deepspeed.runtime.zero.config import ZERO_OPTIMIZATION
from torch import nn

from pvvae import distributed


class ReducingEngine(DeepSpeedEngine):  # type: ignore[misc]
    """Reduces gradients as the ZeRO paper does, also for ZeRO 1 in bf16 (DeepSpeed 0.19.8)."""

    def _do_optimizer_sanity_check(self, basic_optimizer: Any) -> str | None:
        # For ZeRO 1 in bf16, DeepSpeed picks a separate optimizer that all-reduces the full
        # gradient, which doubles the traffic, and that ignores `overlap_comm`. Use the common ZeRO
        # 1/2 optimizer instead, as DeepSpeed does in other precisions and with offloading. It also
        # sums in fp32, and the losses are bitwise identical.
        chosen: str | None = super()._do_optimizer_sanity_check(basic_optimizer)
        return ZERO_OPTIMIZATION if chosen == BFLOAT16 else chosen

    def buffered_allreduce_fallback(self, *arguments: Any, **named: Any) -> None:
        # ZeRO 0 copies all gradients into a buffer and back, even if there is nobody to send to.
        if distributed.world_size() > 1:
            super().buffered_allreduce_fallback(*arguments, **named)


def deepspeed_engine(
    network: nn.Module, trained: Sequence[nn.Parameter], settings: dict[str, Any]
) -> ReducingEngine:
    """Like ``deepspeed.initialize``, but with :class:`ReducingEngine`. Needs a process group.

    Args:
        network: with its initial weights.
        trained: the parameters to optimize.
        settings: DeepSpeed's configuration.
    """
    return ReducingEngine(
        args=None,
        model=network,
        model_parameters=list(trained),
        dist_init_required=False,
        config=settings,
        config_class=DeepSpeedConfig(settings),
    )
