"""Measurements of training: steps, their options, checkpoints and copies to the GPU."""

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Literal

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from launchers.gpu_checks.comparing import fresh, median_seconds, shipped_backbone
from launchers.gpu_checks.declarations import Figure
from launchers.tuning.group import Group
from launchers.tuning.search import trials_of
from launchers.tuning.worker import NO_MEMORY
from pvvae import distributed
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.data.clips import SentClips, one_ahead
from pvvae.data.video.pixels import to_pixels
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.engine import Engine, EngineConfig, start, stop
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError
from pvvae.evaluate.timing.speed import ceiling, now
from pvvae.model import PredictiveVAE
from pvvae.plan import FRACTION
from pvvae.plan.plan import Machines, make_plan
from pvvae.plan.stage import stage_of
from pvvae.plan.trials.trial import TIMED, on_whole_clips
from pvvae.plan.vae_rehearsal import dtype_of
from pvvae.run import checkpoints
from pvvae.training.loop import write_snapshot
from pvvae.training.monitoring.gpus import DEVICES
from pvvae.training.monitoring.throughput import ForwardTime
from pvvae.vae.config import VAETrainingConfig
from stages import program

# --- One trial beside the plan


@dataclasses.dataclass(frozen=True, kw_only=True)
class StageSteps:
    """Measurements of one process's steps at one batch shape, with the GAN and without drops."""

    batch: int
    """Clips of a step."""
    seconds: float
    """Seconds per step, excluding the wait for data."""
    share: float
    """A step's FLOP/s as a fraction of a large matrix product's on this device."""
    peak: int
    """Peak bytes of tensors; 0 on a CPU, whose allocator does not count."""
    planned: int
    """The peak bytes that ``pvvae plan`` predicts."""


def stage_steps(path: Path, overrides: Sequence[str], divisor: int) -> StageSteps | None:
    """Take steps with the config's batches divided; None if they do not fit.

    Raises:
        ConfigError: if they fail for another reason, or a batch cannot be divided any more.
    """
    # Autotuning would keep kernels with large workspaces, which the plan does not count.
    _, loaded = program.load(path, [*_alone(path), "engine.autotune=false", *overrides])
    config = smaller(loaded, divisor)
    if config is None:
        raise ConfigError(f"{path}: not even one clip fits into this GPU's memory")
    with trials_of(on_whole_clips(config), Group(processes=1), seconds=0.0) as trials:
        found = trials.take({})
    if found == NO_MEMORY:
        return None
    if isinstance(found, str):
        raise ConfigError(f"{path}: no steps could be taken: it {found}")
    stage = stage_of(config, freeze_encoder=False, processes=1)
    level = config.engine.activation_checkpointing
    machines = Machines(nodes=1, gpus=1, device=DEVICES["h100"], fraction=FRACTION)
    plan = make_plan(replace(stage, rehearsals={level: stage.rehearsals[level]}), machines)
    rate, seconds = (
        ceiling(distributed.device(), dtype_of(config.engine)),
        found.seconds - found.waited,
    )
    torch.cuda.empty_cache()  # for the next trial
    return StageSteps(
        batch=stage.buckets[0].batch * stage.micro_batches,
        seconds=seconds,
        share=plan.worst(level).flops * stage.micro_batches / seconds / rate,
        peak=found.peak,
        planned=plan.needed(plan.zero_stage, level),
    )


def smaller(config: object, divisor: int) -> VAETrainingConfig | DenoiserTrainingConfig | None:
    """The config with only its first batch shape, divided by ``divisor``; None below one clip."""
    if isinstance(config, VAETrainingConfig):
        first = config.data.buckets[0]
        if first.batch < divisor:
            return None
        buckets = (replace(first, batch=first.batch // divisor),)
        return replace(config, data=replace(config.data, buckets=buckets))
    assert isinstance(config, DenoiserTrainingConfig), "a stage that trains"
    return replace(config, batch=config.batch // divisor) if config.batch >= divisor else None


def _alone(path: Path) -> tuple[str, ...]:
    """Overrides that give a single process the work of one of the paper's processes."""
    if path.stem == "latte":
        return ("slots=1", "batch=4")  # 64 latents in 16 micro-batches (configs/shared/latte.yaml)
    return ("data.slots=1",)


# --- Steps of the paper's networks

STAGES = {
    "cuda": ("cnn/predictive", "vit/predictive", "cnn/latte"),
    "cpu": ("tiny/cnn/predictive", "tiny/vit/predictive", "tiny/cnn/latte"),
}
MOST_MEMORY_ERROR = 0.10
"""The allowed relative error of the planned memory. Ours: less than is lost to fragmentation."""
LEAST_LATTE_SHARE = 0.45
"""The share of peak matmul FLOP/s that Latte must reach on a GPU. Ours, from its operator mix."""
TrySize = Callable[[int], StageSteps | None]
"""A function that measures steps at the batch size over a divisor; None if out of memory."""


def paper_steps() -> Iterator[Figure]:
    """Measure steps of each network with its shipped config."""
    for name in _stages():
        yield from steps_of(name)


def planned_memory() -> Iterator[Figure]:
    """Compare each network's peak memory with the plan, under full activation checkpointing."""
    for name in _stages():
        found = steps_of(name, "engine.activation_checkpointing=all")
        yield from (figure for figure in found if figure.most)


def _stages() -> tuple[str, ...]:
    return STAGES["cuda" if torch.cuda.is_available() else "cpu"]


def steps_of(name: str, *overrides: str) -> Iterator[Figure]:
    """Steps of a config's stage, with the largest batch that fits.

    Raises:
        ConfigError: if there were none, or their losses were not finite.
    """
    divisor, found = largest(partial(stage_steps, SHIPPED_CONFIGS / f"{name}.yaml", overrides))
    yield from figures(name, divisor, found)


def figures(name: str, divisor: int, found: StageSteps) -> Iterator[Figure]:
    """The step time, utilisation and memory of a network, with their bounds."""
    whose = "the config's" if divisor == 1 else f"the largest that fits, of {found.batch * divisor}"
    what = f"{name}, batch {found.batch} ({whose}):"
    yield Figure(name=what, value=found.seconds, unit="s a step")
    yield Figure(name=f"{name}, of a matrix product's FLOP/s:", value=found.share)
    if found.peak and name.endswith("latte"):
        yield Figure(
            name=f"{name}, {LEAST_LATTE_SHARE:.0%} over that share:",
            value=LEAST_LATTE_SHARE / found.share,
            most=1.0,
        )
    if found.peak:
        yield Figure(name=f"{name}, peak:", value=found.peak / 2**30, unit="GiB")
        away = abs(found.peak / found.planned - 1.0)
        yield Figure(name=f"{name}, away from the plan by", value=away, most=MOST_MEMORY_ERROR)


def largest(attempt: TrySize) -> tuple[int, StageSteps]:
    """The smallest power of two by which the batch must be divided to fit, and its steps.

    Raises:
        ConfigError: if not even one clip does.
    """
    divisor = 1
    while (found := attempt(divisor)) is None:
        divisor *= 2
    return divisor, found


# --- Steps with other options

OPTION_STAGES = {"cuda": "vit/predictive", "cpu": "tiny/vit/predictive"}


def masks_drop() -> Iterator[Figure]:
    """Steps in which each clip drops its own number of groups, with overlapped communication."""
    drop = ("objective.drop=sample", "objective.max_drop_ratio=1")
    yield from _with_options(*drop, "engine.overlap=true")


def offload() -> Iterator[Figure]:
    """Steps with the optimizer's state and update offloaded to the CPU."""
    yield from _with_options("engine.offload=optimizer")


def _with_options(*overrides: str) -> Iterator[Figure]:
    name = OPTION_STAGES["cuda" if torch.cuda.is_available() else "cpu"]
    found = list(steps_of(name, *overrides))  # raises unless all losses were finite
    yield Figure(name="steps with finite losses:", value=TIMED.start)
    yield from found


# --- Checkpoints in the background

CHECKPOINT_SIZES = {"cuda": ("cnn", (1, 3, 17, 128, 128)), "cpu": ("tiny/vit", (1, 3, 5, 64, 64))}
"""Backbone and clip of a step."""
MOST_PAUSE = 0.5
"""Share of a checkpoint's time that a step may wait. Ours: copies in memory are faster than files
and their checksums, and they alone keep a step waiting."""


def background_checkpoints() -> Iterator[Figure]:
    """Time that a training step waits for a checkpoint, with the engine that stages use."""
    start()
    name, shape = CHECKPOINT_SIZES[distributed.device().type]
    vae = PredictiveVAE(fresh(shipped_backbone(name))).to(distributed.device())
    precision: Literal["fp32", "bf16"] = "bf16" if distributed.device().type == "cuda" else "fp32"
    config = EngineConfig(precision=precision, ema_decay=0.999)
    engine = Engine(vae, config=config, optimizer=OptimizerConfig(), accumulation=1)
    clip = torch.zeros(shape, device=distributed.device())
    with TemporaryDirectory() as folder:
        yield from pause(engine, partial(_step, engine, clip), Path(folder))
    stop()


def pause(engine: Engine, step: Callable[[], None], folder: Path) -> Iterator[Figure]:
    """Time a checkpoint, then check that a step taken during another does not alter it."""
    yield Figure(name="a step:", value=median_seconds({"step": step})["step"], unit="s")
    with checkpoints.Writer(folder, keep_last=1) as writer:
        began = now()
        writer.save(1, write=_state(engine), facts={})
        waited = now() - began
        writer.wait()
        share = waited / (now() - began)
        saved = engine.weights(averaged=True)
        writer.save(2, write=_state(engine), facts={})
        began = now()
        step()
        beside = now() - began
    engine.load(checkpoints.at_step(folder, 2).folder / "vae")
    loaded = engine.weights(averaged=True)
    changed = sum(not torch.equal(weights, loaded[name]) for name, weights in saved.items())
    yield Figure(name="a step while a checkpoint is written:", value=beside, unit="s")
    yield Figure(name="a step waits for one:", value=waited, unit="s")
    yield Figure(name="of the time until it is on disk:", value=share, most=MOST_PAUSE)
    yield Figure(name="weights that are not as they were saved:", value=changed, most=0)


def _state(engine: Engine) -> checkpoints.Write:
    """Snapshot the engine's state, and return a function that writes it as a checkpoint."""
    return partial(write_snapshot, {"vae": engine.snapshot()}, {})


def _step(engine: Engine, clip: Tensor) -> None:
    """Take a step with one group dropped, so that every parameter gets a gradient."""
    recon, mean, logvar = engine(clip.to(engine.dtype), 1)
    engine.backward(F.mse_loss(recon.float(), clip) + mean.float().square().mean() + logvar.mean())
    engine.step(lr=1e-5)


# --- Copying clips to the GPU ahead of their step

COPY_SIZES = {"cuda": ((8, 17, 256, 256, 3), 8192), "cpu": ((1, 5, 32, 32, 3), 64)}
"""A batch, and the edge of the matrices that stand for a step. Ours: on a GPU these take some
milliseconds, and the copy half of one."""
COPY_STEPS = 8
MOST_COPY_WAIT = {"cuda": 0.5, "cpu": None}
"""Share of a copy's time that a step may wait. Ours: nearly all of it should be hidden. On a CPU
nothing is copied meanwhile."""


def copied_ahead() -> Iterator[Figure]:
    """Compare a step's wait for its batch with and without prefetching to the device."""
    most = MOST_COPY_WAIT[distributed.device().type]
    late, _ = waits(iter)
    early, wrong = waits(one_ahead)
    yield Figure(name="a step waits for clips sent as it begins:", value=1000 * late, unit="ms")
    yield Figure(name="of that, for clips sent one ahead:", value=early / late, most=most)
    yield Figure(name="batches that did not arrive as they were:", value=wrong, most=0)


def waits(order: Callable[[Iterable[SentClips]], Iterator[SentClips]]) -> tuple[float, int]:
    """A step's median wait for its clips in GPU seconds, and the number of corrupted batches.

    Args:
        order: hands over the batches; taking one from it sends it.
    """
    device = distributed.device()
    shape, edge = COPY_SIZES[device.type]
    batches = np.random.default_rng(0).integers(0, 256, (COPY_STEPS, *shape), np.uint8)
    matrix = torch.ones(edge, edge, device=device)
    clock, waited, wrong = ForwardTime(), [], 0
    sent = order(SentClips(clips, device) for clips in batches)
    for clips, coming in zip(batches, sent, strict=True):
        with clock.measured():
            coming.arrived()
        waited.append(clock.take())
        x = coming.pixels()
        float((matrix @ matrix).sum())  # as a step does, it ends when the device has
        wrong += not torch.equal(x.cpu(), to_pixels(clips))
    return median(waited[1:]), wrong  # the first allocates
