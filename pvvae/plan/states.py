"""Memory of weights, gradients and optimizer states, for each ZeRO stage.

Source: the tensors of DeepSpeed 0.19.8 under our settings (``engine/settings.py``), listed for each
stage and precision in groups of 1 and 4 processes; padding of shards is left out.
"""

from dataclasses import dataclass

from torch import nn

from pvvae.engine import EngineConfig
from pvvae.engine.settings import OptimizerConfig

FP32 = 4
GATHERED = 1_000_000_000
"""Elements that ZeRO 3 keeps gathered until the backward pass is over: DeepSpeed's default of
``stage3_max_live_parameters`` and ``stage3_max_reuse_distance``, which we do not change."""


@dataclass(frozen=True)
class Sizes:
    """The parameter counts of one network."""

    trainable: int
    frozen: int
    small: int
    """Elements in parameters that ZeRO 3 does not shard."""
    moments: int = len(OptimizerConfig.states)
    """Numbers that the optimizer keeps for each trainable element."""

    @property
    def total(self) -> int:
        return self.trainable + self.frozen

    @classmethod
    def of(
        cls, network: nn.Module, config: EngineConfig, optimizer: OptimizerConfig | None = None
    ) -> Sizes:
        """Sizes of a network as it enters its engine, frozen or not."""
        parameters = list(network.parameters())
        return cls(
            trainable=sum(p.numel() for p in parameters if p.requires_grad),
            frozen=sum(p.numel() for p in parameters if not p.requires_grad),
            small=sum(p.numel() for p in parameters if p.numel() <= config.persistent_elements),
            moments=len((optimizer or OptimizerConfig).states),
        )


@dataclass(frozen=True)
class States:
    """The bytes that one process holds for a network's weights, gradients and optimizer."""

    weights: int
    gradients: int
    optimizer: int
    """The optimizer's states and temporary tensors, and any separate fp32 master weights."""
    average: int
    host: int
    """Bytes in CPU memory, where ``offload`` keeps the optimizer's share."""
    buckets: int
    """Where gradients wait to be reduced; under ZeRO 3 also the weights gathered for use."""

    @property
    def total(self) -> int:
        return self.weights + self.gradients + self.optimizer + self.average + self.buckets


def states(sizes: Sizes, config: EngineConfig, *, stage: int, processes: int) -> States:
    """The memory that a network's engine holds near the end of the backward pass.

    Args:
        sizes: the network's parameter counts.
        config: the engine's precision, bucket size and weight averaging.
        stage: the ZeRO stage, which overrides the config's.
        processes: number of processes over which states are sharded.
    """
    width = weight_bytes(config)
    trained = sizes.trainable
    shard = -(-trained // processes)
    offloaded = config.offload == "optimizer" and stage > 0
    average = 0 if config.ema_decay is None else FP32 * (trained if stage == 0 else shard)
    return States(
        weights=_weights(sizes, width, stage, processes),
        gradients=_gradients(trained, shard, width, stage, offloaded=offloaded),
        optimizer=0 if offloaded else _optimizer(sizes, shard, width, stage),
        average=0 if offloaded else average,
        host=average + _host(sizes, shard, width, stage) if offloaded else 0,
        buckets=_buckets(sizes, config, width, stage, processes),
    )


def weight_bytes(config: EngineConfig) -> int:
    """The bytes per parameter at the engine's precision."""
    return 2 if config.precision == "bf16" else FP32


def _weights(sizes: Sizes, width: int, stage: int, processes: int) -> int:
    if stage < 3:
        return width * sizes.total
    return width * (-(-sizes.total // processes) + sizes.small)


def _gradients(trained: int, shard: int, width: int, stage: int, *, offloaded: bool) -> int:
    if offloaded and (stage == 3 or (stage == 2 and width == FP32)):
        return 0  # they are summed up in the memory of the CPU
    if stage >= 2:
        return FP32 * shard
    return FP32 * trained  # ZeRO 1 shards them only after the backward pass


def _optimizer(sizes: Sizes, shard: int, width: int, stage: int) -> int:
    if stage == 0:
        return (sizes.moments * FP32 + (0 if width == FP32 else FP32)) * sizes.trainable
    return (sizes.moments + 1) * FP32 * shard


def _host(sizes: Sizes, shard: int, width: int, stage: int) -> int:
    """Offloaded bytes on the CPU: moments, fp32 weights, gradients and DeepSpeed's buffers."""
    if stage == 3:
        return (sizes.moments + 3) * FP32 * shard  # gradients as they are summed, and as used
    return ((sizes.moments + 2) * FP32 + width) * shard  # weights as they go back


def _buckets(sizes: Sizes, config: EngineConfig, width: int, stage: int, processes: int) -> int:
    elements = min(config.bucket_elements, sizes.trainable)
    if stage == 0:
        return 0
    widened = config.reduce_precision == "fp32" and width < FP32 and stage > 1
    copy = FP32 * elements if widened else 0
    if stage < 3:  # ZeRO 1 fills a bucket with sums in fp32; with overlap one is sent meanwhile
        return (FP32 if stage == 1 else width) * elements * (2 if config.overlap else 1) + copy
    gathered = 0 if processes == 1 else width * min(sizes.total - sizes.small, GATHERED)
    return width * elements + gathered + copy
