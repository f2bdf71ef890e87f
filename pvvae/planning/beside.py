"""What a step takes beside arithmetic: what GPUs send each other, and the update."""

from dataclasses import dataclass

from pvvae.distributed.micro_batches import turns
from pvvae.planning.stage import Stage
from pvvae.planning.states import FP32, Sizes, weight_bytes

UPDATE = 56
"""Bytes that an update moves for each element of a process's shard. Ours: 28 for AdamW, and as many
to widen, measure and clip the gradient and to narrow the new weight."""


@dataclass(frozen=True)
class Sent:
    """Bytes that each process sends in a step."""

    backward: int
    """Gradients, and weights that ZeRO 3 gathers: while the networks are at work."""
    after: int
    """New weights, once the optimizer has made them."""

    def seconds(self, rate: float, *, backward: float) -> float:
        """Time that a step is longer, with ``backward`` seconds in which sending is hidden."""
        return max(self.backward / rate - backward, 0.0) + self.after / rate


def sent_bytes(stage: Stage, *, zero: int, processes: int) -> Sent:
    """What ZeRO sends (ZeRO paper, section 7), under our settings of DeepSpeed 0.19.8.

    Args:
        stage: whose networks are trained.
        zero: stage of ZeRO of the first network, in place of the config's.
        processes: that share them.
    """
    teams = processes // stage.team
    passes = turns(stage.slots, teams)
    others = (processes - 1) / processes
    backward = after = 0.0
    for number, (sizes, config) in enumerate(stage.engines.values()):
        level = config.zero_stage if number else zero
        during, then = _elements(sizes, level, passes)
        width = weight_bytes(config) * others
        backward, after = backward + width * during, after + width * then
        if config.reduce_precision == "fp32":
            gradients = sizes.trainable * (passes if level > 1 else 1)
            backward += (FP32 * others - width) * gradients
    return Sent(int(backward), int(after))


def updated_bytes(stage: Stage, *, processes: int) -> int:
    """Bytes of its own memory that a process moves in a step to reduce gradients and update."""
    passes, moved = turns(stage.slots, processes // stage.team), 0
    for sizes, config in stage.engines.values():
        shard = sizes.trainable // (processes if config.zero_stage else 1)
        moved += shard * (UPDATE + (0 if config.ema_decay is None else 3 * FP32))
        if config.zero_stage:  # every gradient is copied into a bucket, and divided there
            moved += passes * sizes.trainable * 4 * weight_bytes(config)
    return moved


def _elements(sizes: Sizes, zero: int, passes: int) -> tuple[int, int]:
    """Elements sent while a step computes, and after it."""
    trained = sizes.trainable
    if zero == 0:
        return 2 * trained, 0  # an all-reduce
    if zero == 1:
        return trained, trained  # gradients wait for the last slot
    if zero == 2:
        return passes * trained, trained
    return passes * (trained + 2 * (sizes.total - sizes.small)), 0
