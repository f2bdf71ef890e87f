"""Seconds, bytes and FLOPs of several VAEs on the same clip, measured in turn."""

import platform
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

import torch
from torch import Tensor
from torch.nn import functional as F

from arch.interface import Backbone, PeerConfig
from arch.layers.devices import processor
from arch.layers.linear import product
from arch.ranges import Count, Number
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.data.clip_shape import ClipShape
from pvvae.errors import ConfigError
from pvvae.evaluate.timing.rounds import interleaved, timed
from pvvae.metrics.results import Results, Value
from pvvae.plan.counting import flops_of
from pvvae.plan.storages import LiveStorages
from pvvae.pretrained.vae_source import fresh_vae
from pvvae.run.interface import UNRECORDED
from pvvae.run.run import RunConfig

SecondsOfModels = dict[str, dict[str, list[float]]]
"""The seconds of each round, by operation (encode, decode, ...) and then by model."""


@dataclass(frozen=True, kw_only=True)
class Rounds:
    """The numbers of warm-up rounds and of timed rounds."""

    warmup: int
    timed: int


def time_in_turn(
    models: Mapping[str, Backbone], x: Tensor, *, rounds: Rounds, train: bool
) -> SecondsOfModels:
    """Time each model once per round, so that the machine's load affects all of them alike.

    Args:
        models: the networks by name, on the device of ``x``, in its dtype.
        x: clips (B, 3, T, H, W).
        rounds: the numbers of warm-up rounds and of timed rounds.
        train: whether to time a forward and backward pass of the squared error too.
    """

    def parts(model: Backbone) -> dict[str, float]:
        return reconstruct(model, x) | ({"train": _train(model, x)} if train else {})

    timers = {name: partial(parts, model) for name, model in models.items()}
    found: SecondsOfModels = {}
    for name, laps in interleaved(timers, warmup=rounds.warmup, rounds=rounds.timed).items():
        for lap in laps:
            for part, seconds in lap.items():
                found.setdefault(part, {}).setdefault(name, []).append(seconds)
    return found


@torch.inference_mode()
def reconstruct(model: Backbone, x: Tensor) -> dict[str, float]:
    """Seconds of encoding to the posterior's mean, decoding it, and both."""
    began = now()
    z = model.encode(x).mean
    encoded = now()
    model.decode(z)
    ended = now()
    return {"encode": encoded - began, "decode": ended - encoded, "reconstruct": ended - began}


def _train(model: Backbone, x: Tensor) -> float:
    began = now()
    F.mse_loss(model.decode(model.encode(x).mean), x).backward()  # type: ignore[no-untyped-call]
    seconds = now() - began
    model.zero_grad(set_to_none=True)
    return seconds


def peak_bytes(model: Backbone, x: Tensor) -> int:
    """Most bytes of tensors alive at once in a reconstruction, weights and clip included.

    Workspaces inside a kernel are not tensors, and not in it; on CUDA the allocator knows them.
    """
    held = [*model.parameters(), *model.buffers(), x]
    if x.is_cuda:
        torch.cuda.reset_peak_memory_stats()
        reconstruct(model, x)
        return int(torch.cuda.max_memory_allocated())
    with LiveStorages(held) as live:
        reconstruct(model, x)
    return int(live.peak) + sum(t.numel() * t.element_size() for t in held)


def flops(build: Callable[[], Backbone], shape: tuple[int, ...]) -> int:
    """FLOPs of one reconstruction of clips (B, 3, T, H, W), on tensors without memory."""
    with torch.device("meta"):
        # Some code makes parameters by torch.Tensor(...), which no device context moves (VidTok).
        model, x = build().eval().to("meta"), torch.empty(shape)

    def phases():  # type: ignore[no-untyped-def]
        with torch.no_grad():
            model.decode(model.encode(x).mean)
        yield "reconstruct"

    return flops_of(phases)["reconstruct"]


def device_name() -> str:
    """The GPU's name, or "CPU" with the thread count, for the protocol in results.json."""
    if torch.cuda.is_available():
        return torch.cuda.get_device_name()
    threads = torch.get_num_threads()
    return f"CPU, {threads} thread{'s' if threads > 1 else ''}"


def processor_name() -> str:
    """The model of the GPU, or without one of the CPU."""
    if torch.cuda.is_available():
        return torch.cuda.get_device_name()
    return processor().get("model name") or platform.machine()


SIDES = {"cuda": 8192, "cpu": 1536}
"""Rows of the square matrices that :func:`ceiling` multiplies. Ours: enough to reach the peak."""


def ceiling(device: torch.device, dtype: torch.dtype) -> float:
    """FLOP/s of the fastest large product or convolution on this machine."""
    return max(kernel_rates(device, dtype).values())


def kernel_rates(
    device: torch.device, dtype: torch.dtype, *, clock: Callable[[], float] | None = None
) -> dict[str, float]:
    """FLOP/s of each kind of kernel, at the best of some tries.

    On a CPU, torch's product and its convolutions come from different libraries, and which is the
    faster depends on the processor.
    """
    size = SIDES.get(device.type, SIDES["cpu"])
    channels, side = size // 12, 66

    def random(*shape: int) -> Tensor:
        return torch.randn(shape, device=device, dtype=dtype).movedim(-1, 1)  # channels last

    a = random(size, size)
    kernels = {"matrix product": (partial(torch.mm, a, a), 2.0 * size**3)}
    if device.type == "cpu" and dtype == torch.float32:
        kernels["oneDNN matrix product"] = partial(product, a, a), 2.0 * size**3
    for name, convolve, x, taps in (
        ("2D convolution", F.conv2d, random(6, side, side, channels), (3, 3)),
        ("3D convolution", F.conv3d, random(1, 4, side, side, channels), (3, 3, 3)),
    ):
        work = partial(convolve, x, random(channels, *taps, channels))  # no padding to skip
        kernels[name] = work, 2.0 * work().numel() * channels * 3 ** len(taps)
    timers = {name: timed(work, clock=clock or now) for name, (work, _) in kernels.items()}
    seconds = interleaved(timers, warmup=0, rounds=5)
    return {name: count / min(seconds[name]) for name, (_, count) in kernels.items()}


def now() -> float:
    """The clock in seconds, after the device has finished its queued work."""
    if distributed.device().type == "cuda":
        torch.cuda.synchronize()
    return time.perf_counter()


# --- The protocol that is printed beside every table of speeds

SPEED_INPUTS = {"vae": UNRECORDED, "vae.weights": UNRECORDED}
"""Speed depends on the network, but not on its weights."""


@dataclass(frozen=True, kw_only=True)
class SpeedConfig(ClipShape, RunConfig):
    """One network on one batch in one process, with fresh weights, which do not affect speed.

    The defaults are section 4.1's: clips of 17 x 256 x 256, a batch of 4, 100 rounds after 50.
    """

    vae: str | PeerConfig
    """Run folder of a VAE stage, or a peer; neither needs weights."""
    batch: Count = 4
    """Clips at a time."""
    warmup: Number = 50
    """Number of untimed warm-up iterations."""
    rounds: Count = 100
    """Rounds that are timed."""
    precision: Literal["fp32", "bf16"] = "bf16"
    """Compute precision. The paper names none; bf16, ours, as everybody trains and samples on
    GPUs."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def check(self, processes: int) -> None:
        if processes != 1:
            raise ConfigError(
                f"speed is measured with one process, got {processes}; give --processes 1"
            )

    @property
    def turns(self) -> Rounds:
        """The numbers of warm-up rounds and of timed rounds."""
        return Rounds(warmup=self.warmup, timed=self.rounds)

    @property
    def shape(self) -> tuple[int, ...]:
        """The shape (B, 3, T, H, W) of the timed batch."""
        return (self.batch, 3, self.frames, self.height, self.width)

    @property
    def dtype(self) -> torch.dtype:
        """The dtype in which the networks compute."""
        return torch.bfloat16 if self.precision == "bf16" else torch.float32

    def build(self) -> tuple[Backbone, int]:
        """The backbone, on the CPU in fp32, and the parameters of its VAE.

        Raises:
            ConfigError: if it does not load, or does not take the clips.
        """
        vae = fresh_vae(self.vae)
        self.grid(vae.backbone)
        return vae.backbone, sum(p.numel() for p in vae.parameters())

    def results(
        self, speed: str, *, latent: str, parameters: Mapping[str, int], times: Mapping[str, float]
    ) -> Results:
        """Build the contents of results.json for a speed measurement.

        Args:
            speed: name of the metric.
            latent: the latents, as ``Backbone.latent_config`` has it.
            parameters: each network's parameter count, by the name of its metric.
            times: speed, memory (bytes) and the machine's load.
        """
        return Results(
            metrics={name: Value(value=number) for name, number in parameters.items()},
            protocol=self.protocol(speed),
            counts={"clips": self.batch},
            seeds={"clips": self.seed},
            facts={"latent": latent},
            times=times,
        )

    def protocol(self, speed: str) -> dict[str, Any]:
        """The timing settings of the metric named ``speed``, for results.json."""
        how = {
            "batch": self.batch,
            "precision": self.precision,
            "device": device_name(),
            "warmup": self.warmup,
            "rounds": self.rounds,
        }
        return {"size": self.size, speed: how}
