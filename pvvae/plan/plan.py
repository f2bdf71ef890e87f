"""The plan of one training stage on one kind of GPU: its time, memory and largest batches."""

import dataclasses
import functools
from collections.abc import Callable
from dataclasses import dataclass

from pvvae.data.idle_processes import enough_sp_groups
from pvvae.data.schedule import Bucket
from pvvae.engine import Recomputed
from pvvae.plan import ENCODING
from pvvae.plan.compute import (
    MicroBatchFlops,
    Sent,
    StepFlops,
    micro_batch_work,
    schedule_of,
    sent_bytes,
    step_flops,
    updated_bytes,
)
from pvvae.plan.counting import MemoryPlan, memory_of
from pvvae.plan.floors import Limits
from pvvae.plan.loader import Cpus
from pvvae.plan.stage import Rehearsal, Stage
from pvvae.plan.states import FP32, Sizes, States, states
from pvvae.training.monitoring.gpus import Device, usable_memory


class BatchBytes:
    """A micro-batch's peak memory by its number of clips, from as few measurements as possible.

    At any moment, memory is linear in the number of clips, so the peak is convex. It therefore lies
    on or above the line through any two neighbouring points, and is linear between three collinear
    points. A single clip may need less, since it avoids some copies.
    """

    def __init__(self, measure: Callable[[int], int]) -> None:
        """``measure`` gives the bytes of a number of clips."""
        self._measure = measure
        self._known: dict[int, int] = {}

    def of(self, clips: int) -> int:
        """Bytes of a micro-batch with ``clips`` clips."""
        if clips not in self._known:
            found = self._between(clips)
            self._known[clips] = self._measure(clips) if found is None else found
        return self._known[clips]

    def largest(self, room: int, *, near: int) -> int:
        """The most clips that need no more than ``room`` bytes; 0 where not even one does.

        Args:
            room: the available memory in bytes.
            near: the batch size at which the search starts; at least 2.
        """
        clips = near
        while True:
            more = self.of(clips + 1) - self.of(clips)  # above 0: the clips themselves are held
            clips += (room - self.of(clips)) // more  # the curve is above this line: no more fit
            if clips < 2:
                return int(self.of(1) <= room)
            if self.of(clips) <= room:
                return clips

    def _between(self, clips: int) -> int | None:
        """Interpolate the bytes if the measured points around are collinear; otherwise None."""
        below = sorted(n for n in self._known if n < clips)[-2:]
        above = sorted(n for n in self._known if n > clips)[:2]
        if not below or not above:
            return None
        near, far = below[-1], above[0]
        rise, run = self._known[far] - self._known[near], far - near
        others = (n for n in (*below, *above) if n not in (near, far))
        if any((self._known[n] - self._known[near]) * run == rise * (n - near) for n in others):
            return self._known[near] + rise * (clips - near) // run
        return None


def checkpoint_bytes(stage: Stage) -> int:
    """The size in bytes of one checkpoint, including the shards of all processes.

    The whole network in fp32, and of what is trained the optimizer's states and the average.
    """
    total = 0
    for sizes, config in stage.engines.values():
        kinds = sizes.moments + (config.ema_decay is not None)
        total += FP32 * (kinds * sizes.trainable + sizes.total)
    return total


def kept_checkpoints(stage: Stage) -> int:
    """The most checkpoints on disk: recent, older and named ones, the best, and one in progress."""
    return stage.loop.keep_last + stage.loop.keep_older + len(stage.loop.keep_steps or ()) + 2


ZERO_STAGES = (0, 1, 2, 3)
BACKWARD = 0.5
"""The fraction of a step spent in the backward pass. Ours: it takes twice as long as the forward
pass, and the losses and the discriminator take time too."""


@dataclass(frozen=True, kw_only=True)
class Machines:
    """The hardware that a stage is planned for."""

    nodes: int
    gpus: int
    """Number of GPUs of each node."""
    device: Device
    fraction: float
    """Share of the device's peak FLOP/s that training reaches."""
    fabric: float = 8 * 400e9 / 8
    """Bytes a second that a node can send to others. Ours: eight ports of 400 Gbit/s, as nodes of
    eight H100s have."""
    measured_limits: Limits | None = None
    """Measured kernel speeds, which replace those assumed for the device."""
    cpus: Cpus = dataclasses.field(default_factory=Cpus)
    """The CPUs for each GPU."""

    @property
    def limits(self) -> Limits:
        """The speeds that single kernels achieve: measured if known, otherwise assumed."""
        return self.measured_limits or Limits.of(self.device)

    @property
    def processes(self) -> int:
        """The total number of processes, one for each GPU."""
        return self.nodes * self.gpus

    @property
    def link(self) -> float:
        """Bytes a second of a ring through all GPUs, which is as fast as its slowest part."""
        return self.device.link if self.nodes == 1 else min(self.device.link, self.fabric)

    @property
    def pair_link(self) -> float:
        """Bytes a second between two GPUs, while the others send too."""
        return self.link if self.nodes == 1 else min(self.link, self.fabric / self.gpus)


@dataclass(frozen=True, kw_only=True)
class LevelPlan:
    """A bucket's cost at one activation checkpointing level, with ``dropped = 0`` and the GAN."""

    flops: float
    """FLOPs of a micro-batch."""
    memory: MemoryPlan
    largest_batch: dict[int, int]
    """Clips that fit, by ZeRO stage; 0 where not even one does."""


@dataclass(frozen=True, kw_only=True)
class BucketPlan:
    """The FLOPs and memory of one bucket's micro-batch on one GPU."""

    bucket: Bucket
    flops: MicroBatchFlops
    """FLOPs at the config's level of activation checkpointing."""
    levels: dict[Recomputed, LevelPlan]


@dataclass(frozen=True, kw_only=True)
class Plan:
    """All that ``pvvae plan`` prints; bytes and FLOPs are plain numbers."""

    machines: Machines
    steps: int
    micro_batches: int
    sp_size: int
    """Processes that share each micro-batch. A bucket's FLOPs and memory are per process."""
    zero_stage: int
    """ZeRO stage of the config."""
    level: Recomputed
    """Activation checkpointing of the config."""
    networks: dict[str, Sizes]
    states: dict[int, dict[str, States]]
    """Bytes of each engine, by ZeRO stage."""
    helper_bytes: int
    """Bytes of the frozen network: of LPIPS, or of the VAE that encodes a denoiser's clips."""
    usable_bytes: int
    buckets: tuple[BucketPlan, ...]
    step: StepFlops
    enough: int
    """The fewest GPUs with which a step is as fast; all of them, if that would save hardly any."""
    checkpoint_bytes: int
    checkpoints: int
    checkpoint_every: int
    """Steps between checkpoints."""
    checkpoint_minutes: float | None
    """Minutes after which a checkpoint is due, whatever the step."""
    least_minutes: float
    """Least minutes between two checkpoints that are due by steps."""
    sent: Sent
    updated: int
    """Bytes that each process moves to reduce gradients and update weights."""
    overlap: bool
    """Whether gradients are sent while the backward pass goes on. ZeRO 1 and 2 are taken to hide
    none of it: DeepSpeed 0.19.8 lets the GPU finish all its work before it sends a part."""
    readers: int
    """Processes that decode clips for each GPU."""
    runs_at: dict[int, bool]
    """Whether DeepSpeed runs this precision at each ZeRO stage."""
    measured: float | None = None
    """Seconds of a step by ``pvvae plan --measure``, which replace the estimate."""
    optimizer_seconds: float = 0.0
    """The optimizers' extra seconds per step compared with AdamW, including communication."""
    workers_key: str = "data.workers"
    """The key of the config that sets ``readers``."""

    @property
    def parts(self) -> dict[str, float]:
        """Seconds of a step by activity. Loading counts only where other work does not hide it."""
        device, encoded = self.machines.device, self.encoded
        slower = encoded * device.bf16_flops / device.fp32_flops
        speed = device.bf16_flops * self.machines.fraction
        mean = self.step.all_processes / self.machines.processes / speed
        computing, encoding = mean * (1.0 - encoded), mean * slower
        slowest = self.step.slowest_process / speed * (1.0 - encoded + slower)
        hidden = BACKWARD * computing if self.overlap and self.zero_stage == 3 else 0.0
        sending = self.sent.seconds(self.machines.link, backward=hidden)
        moving = max(self.step.kernel_floor - slowest, 0.0)
        launching = max(self.step.launch_floor - slowest - moving, 0.0)
        updating = self.updated / self.machines.limits.bandwidth
        busy = slowest + moving + launching + updating + self.optimizer_seconds
        return {
            "computing": computing,
            **({"encoding clips": encoding} if encoding else {}),
            "waiting for the slowest GPU": slowest - computing - encoding,
            "moving bytes": moving,
            "launching operators": launching,
            "updating weights": updating,
            **(
                {"optimizer, beyond AdamW": self.optimizer_seconds}
                if self.optimizer_seconds
                else {}
            ),
            "sending gradients and weights": sending,
            "waiting for clips": max(self.reading - busy - sending, 0.0),
        }

    @property
    def encoded(self) -> float:
        """The fraction of a denoiser step's FLOPs spent encoding clips, all of one shape."""
        flops = self.buckets[0].flops
        return flops.phases.get(ENCODING, 0.0) / flops.total

    @property
    def reading(self) -> float:
        """Seconds that the loader's workers need to decode the clips of a step."""
        if not self.readers:
            return 0.0
        cores = self.machines.cpus.decoding(self.readers)
        return self.step.loading / (cores * self.machines.processes)

    @property
    def decoding_cores(self) -> float:
        """Cores that must decode for each GPU, so that it never waits for clips."""
        if not self.readers:
            return 0.0
        parts = self.parts
        busy = self.measured or sum(parts.values()) - parts["waiting for clips"]
        return self.step.loading / self.machines.processes / busy

    @property
    def checkpoint_rate(self) -> float:
        """Bytes a second that a disk takes for checkpoints, written while the run goes on."""
        seconds = max(self.checkpoint_every * self.seconds_per_step, 60 * self.least_minutes)
        if self.checkpoint_minutes is not None:
            seconds = min(seconds, 60 * self.checkpoint_minutes)
        return self.checkpoint_bytes / seconds

    @property
    def seconds_per_step(self) -> float:
        """The time of a step on the slowest process: measured if known, otherwise estimated."""
        return self.measured or sum(self.parts.values())

    @property
    def hours(self) -> float:
        """Hours that the whole stage takes."""
        return self.steps * self.seconds_per_step / 3600

    @property
    def gpu_hours(self) -> float:
        return self.hours * self.machines.processes

    def lasting(self, zero: int) -> int:
        """Bytes that do not depend on the batch."""
        return self.helper_bytes + sum(each.total for each in self.states[zero].values())

    def needed(self, zero: int, level: Recomputed) -> int:
        """Bytes of a process in its largest bucket."""
        return self.lasting(zero) + self.worst(level).memory.peak

    def worst(self, level: Recomputed) -> LevelPlan:
        """The bucket that needs the most memory."""
        return max((each.levels[level] for each in self.buckets), key=lambda at: at.memory.peak)


def make_plan(stage: Stage, machines: Machines, *, measured: float | None = None) -> Plan:
    """Plan a stage's time and memory; ``measured`` is a trial's seconds per step, if known."""
    helper = stage.text_bytes + (0 if stage.helper is None else FP32 * stage.helper.total)
    by_zero = {zero: _states(stage, zero, machines.processes) for zero in ZERO_STAGES}
    room = {
        zero: usable_memory(machines.device) - helper - sum(each.total for each in engines.values())
        for zero, engines in by_zero.items()
    }
    rehearsals = {level: make() for level, make in stage.rehearsals.items()}
    works = [micro_batch_work(stage, bucket, machines.limits) for bucket in stage.buckets]
    buckets = tuple(
        BucketPlan(
            bucket=bucket,
            flops=work[0],
            levels={level: _level_plan(r, bucket, room) for level, r in rehearsals.items()},
        )
        for bucket, work in zip(stage.buckets, works, strict=True)
    )
    flops, floors = [work[0] for work in works], [work[1:] for work in works]
    networks = {name: sizes for name, (sizes, _) in stage.engines.items()}
    (_, main), *_ = stage.engines.values()
    step = step_flops(stage, flops, processes=machines.processes, floors=floors)
    if measured is not None:  # a trial has the GAN from the start
        tried = dataclasses.replace(stage, gan_steps=stage.steps * bool(stage.gan_steps))
        most = step_flops(tried, flops, processes=machines.processes).slowest_process
        measured *= step.slowest_process / most
    return Plan(
        machines=machines,
        steps=stage.steps,
        micro_batches=stage.micro_batches,
        sp_size=stage.sp_size,
        zero_stage=main.zero_stage,
        level=main.activation_checkpointing,
        networks=networks | ({} if stage.helper is None else {stage.helper_name: stage.helper}),
        states=by_zero,
        helper_bytes=helper,
        usable_bytes=usable_memory(machines.device),
        buckets=buckets,
        step=step,
        measured=measured,
        enough=stage.sp_size
        * enough_sp_groups(schedule_of(stage), machines.processes // stage.sp_size),
        checkpoint_bytes=checkpoint_bytes(stage),
        checkpoints=kept_checkpoints(stage),
        checkpoint_every=stage.loop.checkpoint_every,
        checkpoint_minutes=stage.loop.checkpoint_minutes,
        least_minutes=stage.loop.least_minutes or 0.0,
        sent=sent_bytes(stage, zero=main.zero_stage, processes=machines.processes),
        updated=updated_bytes(stage, processes=machines.processes),
        optimizer_seconds=optimizer_seconds(stage, machines),
        overlap=main.overlap,
        readers=stage.readers,
        workers_key="data.workers" if stage.clip_pixels is None else "latents.workers",
        runs_at={zero: zero > 0 or main.precision == "fp32" for zero in ZERO_STAGES},
    )


def optimizer_seconds(stage: Stage, machines: Machines) -> float:
    """The optimizers' extra seconds per step compared with AdamW, from ``machines.limits``."""
    limits, seconds = machines.limits, 0.0
    for name, (optimizer, network) in stage.optimizers.items():
        _, config = stage.engines[name]
        cost = optimizer.cost(network, config, processes=machines.processes)
        rate = limits.half_flops if config.precision == "bf16" else limits.full_flops
        kernels = cost.flops / rate + cost.moved / limits.bandwidth
        launching = cost.launches * limits.launch
        seconds += kernels + launching if limits.is_host else max(kernels, launching)
        seconds += cost.sent / machines.pair_link
    return seconds


def configured_memory(stage: Stage, *, processes: int) -> tuple[int, int]:
    """The bytes that a process needs on its device and on the host, with the config's options."""
    (_, main), *_ = stage.engines.values()
    held, work = _states(stage, main.zero_stage, processes).values(), stage.rehearsal
    peak = max(
        memory_of(functools.partial(work.phases, bucket), work.networks).peak
        for bucket in stage.buckets
    )
    helper = stage.text_bytes + (0 if stage.helper is None else FP32 * stage.helper.total)
    return helper + sum(each.total for each in held) + peak, sum(each.host for each in held)


def _states(stage: Stage, zero: int, processes: int) -> dict[str, States]:
    """Each engine's state memory: the first at ZeRO stage ``zero``, the others as configured."""
    found: dict[str, States] = {}
    for name, (sizes, config) in stage.engines.items():
        level = config.zero_stage if found else zero
        found[name] = held = states(sizes, config, stage=level, processes=processes)
        if name in stage.optimizers:
            optimizer, network = stage.optimizers[name]
            scratch = optimizer.cost(network, config, processes=processes).memory
            found[name] = dataclasses.replace(held, optimizer=held.optimizer + scratch)
    return found


def _level_plan(rehearsal: Rehearsal, bucket: Bucket, room: dict[int, int]) -> LevelPlan:
    @functools.cache
    def memory(batch: int) -> MemoryPlan:
        shape = dataclasses.replace(bucket, batch=batch)
        return memory_of(lambda: rehearsal.phases(shape), rehearsal.networks)

    configured = memory(bucket.batch)
    peaks, near = BatchBytes(lambda batch: memory(batch).peak), max(bucket.batch, 2)
    # Most room first: what is measured for it tells of all smaller batches.
    largest = {free: peaks.largest(free, near=near) for free in sorted(room.values(), reverse=True)}
    return LevelPlan(
        flops=configured.flops,
        memory=configured,
        largest_batch={zero: largest[free] for zero, free in room.items()},
    )
