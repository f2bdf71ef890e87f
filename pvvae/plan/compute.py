"""The FLOPs of a stage's steps, and the time that communication and the update add to them."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from pvvae.data.schedule import Bucket, Schedule
from pvvae.distributed.micro_batches import accumulation_steps
from pvvae.plan.counting import flops_in, operators_of
from pvvae.plan.floors import Limits, Operator, kernel_seconds
from pvvae.plan.loader import PIXELS_A_SECOND
from pvvae.plan.stage import Stage, stage_of
from pvvae.plan.states import FP32, Sizes, weight_bytes
from pvvae.plan.training_configs import Training

# --- Communication and the weight update

UPDATE_BYTES = 56
"""Bytes that an update moves for each element of a process's shard. Ours: 28 for AdamW, and as many
to widen, measure and clip the gradient and to narrow the new weight."""


@dataclass(frozen=True)
class Sent:
    """Bytes that each process sends in a step."""

    backward: int
    """Bytes sent during computation: gradients, and the weights that ZeRO 3 gathers."""
    after: int
    """Bytes of updated weights, sent after the optimizer step."""

    def seconds(self, rate: float, *, backward: float) -> float:
        """Seconds that sending adds to a step, if it may overlap with ``backward`` seconds."""
        return max(self.backward / rate - backward, 0.0) + self.after / rate


def sent_bytes(stage: Stage, *, zero: int, processes: int) -> Sent:
    """Bytes that a process sends per step (ZeRO paper, section 7), as we run DeepSpeed 0.19.8.

    Args:
        stage: the training stage.
        zero: stage of ZeRO of the first network, in place of the config's.
        processes: total number of processes.
    """
    sp_groups = processes // stage.sp_size
    passes = accumulation_steps(stage.micro_batches, sp_groups)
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
    passes, moved = accumulation_steps(stage.micro_batches, processes // stage.sp_size), 0
    for sizes, config in stage.engines.values():
        shard = sizes.trainable // (processes if config.zero_stage else 1)
        moved += shard * (UPDATE_BYTES + (0 if config.ema_decay is None else 3 * FP32))
        if config.zero_stage:  # every gradient is copied into a bucket, and divided there
            moved += passes * sizes.trainable * 4 * weight_bytes(config)
    return moved


def _elements(sizes: Sizes, zero: int, passes: int) -> tuple[int, int]:
    """Elements sent while a step computes, and after it."""
    trained = sizes.trainable
    if zero == 0:
        return 2 * trained, 0  # an all-reduce
    if zero == 1:
        return trained, trained  # gradients wait for the last micro-batch
    if zero == 2:
        return passes * trained, trained
    return passes * (trained + 2 * (sizes.total - sizes.small)), 0


# --- FLOPs of micro-batches and steps

DRAWN_STEPS = 500
"""Scheduled steps to average over. Ours: at 16 micro-batches each, the mean is within 1%."""
Phased = dict[str, Counter[Operator]]


@dataclass(frozen=True)
class MicroBatchFlops:
    """FLOPs of one micro-batch with the GAN on, for one process of a sequence-parallel group.

    The floors of a micro-batch have the same form, in seconds.
    """

    phases: dict[str, float]
    """By phase, mean over the numbers of dropped groups."""
    by_dropped: tuple[float, ...]
    """All phases, for each number of dropped groups."""
    forward: tuple[float, ...]
    """The forward pass alone, for each number of dropped groups."""
    without_gan: float
    """All phases before the GAN starts, mean over the numbers of dropped groups."""

    @property
    def total(self) -> float:
        return sum(self.phases.values())


@dataclass(frozen=True)
class StepFlops:
    """The mean work of a step over a stage, counting the GAN only in the steps that use it."""

    all_processes: float
    slowest_process: float
    """FLOPs of the process with the most work, for which the others wait."""
    pixels: float
    """Pixels of all clips; cells of latents where those are read."""
    loading: float = 0.0
    """Seconds that one core needs to load all clips."""
    kernel_floor: float = 0.0
    """A lower bound on the slowest GPU's kernel seconds, from memory traffic and FLOPs."""
    launch_floor: float = 0.0
    """Seconds in which the busiest process launches its operators."""

    def most_over_mean(self, *, processes: int) -> float:
        """FLOPs of the process with the most work over the mean of all; 1 where none waits."""
        return self.slowest_process * processes / self.all_processes


def micro_batch_flops(stage: Stage, bucket: Bucket) -> MicroBatchFlops:
    """The FLOPs of a bucket's micro-batch, counted for every number of dropped groups."""
    return _summed(stage, bucket, _rehearsed(stage, bucket), flops_in)


def micro_batch_work(stage: Stage, bucket: Bucket, limits: Limits) -> tuple[MicroBatchFlops, ...]:
    """A micro-batch's FLOPs, and the least seconds that its kernels and their launches take."""
    rehearsed = _rehearsed(stage, bucket)
    counts: list[Callable[[Counter[Operator]], float]] = [
        flops_in,
        lambda operators: kernel_seconds(operators, limits),
        lambda operators: limits.launch * operators.total(),
    ]
    return tuple(_summed(stage, bucket, rehearsed, count) for count in counts)


def _rehearsed(stage: Stage, bucket: Bucket) -> tuple[list[Phased], Phased | None]:
    """Trace the kernels per number of dropped groups (GAN on for 0), and a GAN-free reference."""
    rehearsal = stage.rehearsal
    found = [
        operators_of(lambda k=k: rehearsal.phases(bucket, dropped=k, gan=k == 0))  # type: ignore[misc]
        for k in range(max(rehearsal.drops(bucket)) + 1)
    ]
    if "discriminator" not in found[0]:
        return found, None
    if len(found) > 1:
        return found, found[1]
    return found, operators_of(lambda: _until_losses(rehearsal.phases(bucket, gan=False)))


def _summed(
    stage: Stage,
    bucket: Bucket,
    rehearsed: tuple[list[Phased], Phased | None],
    count: Callable[[Counter[Operator]], float],
) -> MicroBatchFlops:
    drops, (measured, plain) = stage.rehearsal.drops(bucket), rehearsed
    first, *others = ({name: count(of) for name, of in each.items()} for each in measured)
    gan = 0 if plain is None else first["discriminator"] + first["losses"] - count(plain["losses"])
    # A reconstruction is whole whatever was dropped, and is judged at the same cost.
    judged = {name: first[name] for name in ("losses", "discriminator") if name in first}
    found = [first, *(each | judged for each in others)]
    phases = {name: sum(found[k][name] for k in drops) / len(drops) for name in first}
    total = sum(phases.values())
    return MicroBatchFlops(
        phases,
        by_dropped=tuple(float(sum(each.values())) for each in found),
        forward=tuple(float(each["forward"]) for each in found),
        without_gan=total - gan,
    )


def _until_losses(phases: Iterator[str]) -> Iterator[str]:
    for name in phases:
        yield name
        if name == "losses":
            return


def schedule_of(stage: Stage) -> Schedule:
    """The first steps that the stage's own schedule draws."""
    return Schedule(
        stage.buckets,
        micro_batches=stage.micro_batches,
        steps=min(stage.steps, DRAWN_STEPS),
        num_samples=1,  # which clips does not matter here
        seed=stage.seed,
        image_ratio=stage.image_ratio,
        bucket_per=stage.bucket_per,
        mixed=stage.mixed,
    )


def step_flops(
    stage: Stage,
    micro_batches: list[MicroBatchFlops],
    *,
    processes: int,
    floors: Sequence[Sequence[MicroBatchFlops]] | None = None,
) -> StepFlops:
    """Means over the scheduled steps; ``floors`` has each bucket's kernel and launch floors."""
    schedule = schedule_of(stage)
    part = stage.gan_steps / stage.steps
    sp_groups = processes // stage.sp_size
    batches = accumulation_steps(stage.micro_batches, sp_groups) * sp_groups
    work, pixels, loading, kernels, launches = np.zeros((5, schedule.steps, batches))
    # The adaptive GAN weight needs a forward pass over all batches before the first backward pass.
    twice = stage.adaptive and batches > sp_groups

    def whole(of: MicroBatchFlops, k: int) -> float:
        once = of.by_dropped[k] - (1.0 - part) * (of.total - of.without_gan)
        return once + (part * of.forward[k] if twice else 0.0)

    for at in np.ndindex(work.shape):
        draw = schedule.draw(*at, sp_groups=sp_groups)
        which, clips = schedule.buckets.index(draw.bucket), len(draw.positions)
        most = len(micro_batches[which].by_dropped) - 1
        k = min(stage.skipped(draw), most) if most and stage.skipped else 0
        work[at] = whole(micro_batches[which], k) * clips / draw.bucket.batch
        pixels[at] = clips * (stage.clip_pixels or draw.bucket.pixels)
        seconds = stage.clip_seconds.get(draw.bucket)
        loading[at] = pixels[at] / PIXELS_A_SECOND if seconds is None else clips * seconds
        if floors is not None and clips:
            kernels[at] = whole(floors[which][0], k) * clips / draw.bucket.batch
            launches[at] = whole(floors[which][1], k)  # as many for few clips as for all

    def slowest(of: NDArray[np.float64]) -> float:
        shares = [of[:, mine::sp_groups].sum(axis=1) for mine in range(sp_groups)]
        return float(np.max(shares, axis=0).mean())

    return StepFlops(
        float(work.sum(axis=1).mean()) * stage.sp_size,
        slowest(work),
        float(pixels.sum(axis=1).mean()),
        loading=float(loading.sum(axis=1).mean()),
        kernel_floor=slowest(kernels),
        launch_floor=slowest(launches),
    )


def optimizer_flops(stage: Stage) -> float:
    """FLOPs of the optimizers' matrix products in all steps of a stage. AdamW has none."""
    return sum(
        optimizer.cost(network, stage.engines[name][1], processes=1).flops
        * (stage.gan_steps if name == "discriminator" else stage.steps)
        for name, (optimizer, network) in stage.optimizers.items()
    )


def total_flops(config: Training, *, freeze_encoder: bool, count_optimizer: bool = False) -> float:
    """FLOPs of all steps of a training stage, as ``pvvae plan`` counts them.

    ``count_optimizer`` adds :func:`optimizer_flops`.

    Raises:
        ConfigError: for shapes that do not fit the network.
    """
    sp_size = config.sequence_parallel
    stage = stage_of(config, freeze_encoder=freeze_encoder, processes=sp_size)
    micro_batches = [micro_batch_flops(stage, bucket) for bucket in stage.buckets]
    networks = stage.steps * step_flops(stage, micro_batches, processes=sp_size).all_processes
    return networks + (optimizer_flops(stage) if count_optimizer else 0.0)
