"""The speed and memory use of training, and the specifications of the GPUs that we know."""

import resource
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import torch

from arch.interface import Network
from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.run.progress import say

# --- Time and memory

_STATM = Path("/proc/self/statm")
_PAGE = resource.getpagesize()
_GIB = 2**30


class Wait:
    """Seconds that this process has waited for its data."""

    def __init__(self) -> None:
        """Start at zero."""
        self.seconds = 0.0

    @contextmanager
    def measured(self) -> Iterator[None]:
        """Count the time spent in this context as waiting for data."""
        began = time.perf_counter()
        try:
            yield
        finally:
            self.seconds += time.perf_counter() - began

    def take(self) -> float:
        """Return the seconds spent waiting since the last call, and reset the timer."""
        seconds, self.seconds = self.seconds, 0.0
        return seconds


class ForwardTime:
    """Seconds of this process's forward passes, by the GPU's clock where there is one."""

    def __init__(self) -> None:
        """Start at zero."""
        self._seconds = 0.0
        self._events: list[tuple[torch.cuda.Event, torch.cuda.Event]] = []

    @contextmanager
    def measured(self) -> Iterator[None]:
        """Time the enclosed code, without synchronizing with the GPU."""
        if torch.cuda.is_available():
            begin, end = _cuda_event(), _cuda_event()
            begin.record()
            yield
            end.record()
            self._events.append((begin, end))
        else:
            began = time.perf_counter()
            yield
            self._seconds += time.perf_counter() - began

    def take(self) -> float:
        """Return the seconds spent in forward passes since the last call, and reset the timer."""
        for begin, end in self._events:
            end.synchronize()
            self._seconds += begin.elapsed_time(end) / 1000
        seconds, self._seconds, self._events = self._seconds, 0.0, []
        return seconds


def _cuda_event() -> torch.cuda.Event:
    return torch.cuda.Event(enable_timing=True)  # type: ignore[no-untyped-call]


def pace(
    *,
    seconds: float,
    waited: float,
    steps: int,
    clips: float,
    pixels: float,
    flops: float = 0.0,
    peak: float | None = None,
) -> dict[str, float]:
    """The throughput of one log interval, by the names that the log uses.

    Args:
        seconds: the interval's duration, without validations and checkpoints.
        waited: the part of ``seconds`` that was spent waiting for data.
        steps: the number of steps, including skipped ones.
        clips, pixels: totals over all processes, without skipped steps.
        flops: the total over all processes; 0 if FLOPs are not counted.
        peak: FLOP/s that all processes could do, if known.
    """
    found = {
        "seconds_per_step": seconds / steps,
        "clips_per_second": clips / seconds,
        "data_wait_share": waited / seconds,
    }
    if pixels:
        found["pixels_per_second"] = pixels / seconds
    if flops:
        found["flops_per_second"] = flops / seconds
    if flops and peak:
        found["peak_share"] = flops / seconds / peak
    return found


def memory() -> dict[str, float]:
    """The largest memory use of any process, in GiB; a collective call.

    On CUDA this is the peak allocated to tensors since the last call. On a CPU it is the current
    resident memory, without that of the data workers.
    """
    if torch.cuda.is_available():
        held = torch.cuda.max_memory_allocated()
        torch.cuda.reset_peak_memory_stats()
    else:
        held = _resident()
    most = max(int(str(part)) for part in distributed.gather_objects(held))
    return {"memory_gib": most / _GIB}


def _resident() -> int:
    """This process's resident memory in bytes; on macOS, which has no /proc, its peak instead."""
    try:
        return int(_STATM.read_text().split()[1]) * _PAGE
    except FileNotFoundError:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


# --- GPUs

GB = 10**9


@dataclass(frozen=True, kw_only=True)
class Device:
    """The specifications of a GPU model that planning uses: peak FLOP/s, memory and bandwidth."""

    name: str
    bf16_flops: float
    """Peak dense bf16 FLOP/s; data sheets print twice as much, "with sparsity"."""
    fp32_flops: float
    """Peak fp32 FLOP/s, without tensor cores; from the same sheets."""
    memory: int
    """The advertised memory, in bytes."""
    link: float
    """The one-way bandwidth to the other GPUs of the node, in bytes per second."""


PCIE = 32e9
"""The one-way bandwidth of 16 lanes of PCIe 4, in bytes per second."""

DEVICES = {
    # Links are half of what data sheets print, which count both ways: NVLink of 400, 900 and 600
    # GB/s, PCIe for all that have none.
    # NVIDIA H100 data sheet, SXM5: 1,979 TFLOPS bf16 with sparsity, 80 GB HBM3. NVIDIA publishes no
    # sheet of the H800 SXM; it is the same chip with less NVLink (400 GB/s) and fp64. Of its
    # 200 GB/s one way, 160 are delivered (DeepSeek-V3, arXiv 2412.19437).
    "h800": Device(
        name="H800", bf16_flops=989.4e12, fp32_flops=66.9e12, memory=80 * GB, link=160e9
    ),
    # NVIDIA H100 data sheet, SXM5; 989.4 dense is printed in the Hopper architecture white paper.
    "h100": Device(
        name="H100", bf16_flops=989.4e12, fp32_flops=66.9e12, memory=80 * GB, link=450e9
    ),
    # NVIDIA H200 data sheet, SXM: 1,979 TFLOPS bf16 with sparsity, 141 GB HBM3e.
    "h200": Device(
        name="H200", bf16_flops=989.4e12, fp32_flops=66.9e12, memory=141 * GB, link=450e9
    ),
    # NVIDIA A100 data sheet, 80 GB SXM: 312 TFLOPS bf16 (624 with sparsity), 80 GB HBM2e.
    "a100": Device(
        name="A100 80GB", bf16_flops=312.0e12, fp32_flops=19.5e12, memory=80 * GB, link=300e9
    ),
    # NVIDIA A40 data sheet: 149.7 TFLOPS bf16 (299.4 with sparsity), 48 GB GDDR6.
    "a40": Device(name="A40", bf16_flops=149.7e12, fp32_flops=37.4e12, memory=48 * GB, link=PCIE),
    # NVIDIA's white papers of the Ada and GA102 architectures, tables of specifications: dense bf16
    # with sums in fp32, on which a GeForce spends twice the time of a data centre's GPU.
    "4090": Device(
        name="RTX 4090", bf16_flops=165.2e12, fp32_flops=82.6e12, memory=24 * GB, link=PCIE
    ),
    "3090": Device(
        name="RTX 3090", bf16_flops=71.0e12, fp32_flops=35.6e12, memory=24 * GB, link=PCIE
    ),
    "4080": Device(
        name="RTX 4080", bf16_flops=97.5e12, fp32_flops=48.7e12, memory=16 * GB, link=PCIE
    ),
    "3070": Device(
        name="RTX 3070", bf16_flops=40.6e12, fp32_flops=20.3e12, memory=8 * GB, link=PCIE
    ),
}
"""The known GPUs, by the value of ``--device``."""

VARIANT_WORDS = {"ti", "super", "laptop", "d"}
"""Words in a GPU's name that mark a variant with a different peak."""

RESERVED = 0.08
"""The fraction of GPU memory unavailable to tensors. Our estimate for CUDA's context, NCCL's
buffers, convolution workspaces and allocator fragmentation."""


def device_named(word: str) -> Device:
    """Look up a GPU's specifications by its ``--device`` name.

    Raises:
        ConfigError: if the name is unknown; the message lists the known ones.
    """
    if word not in DEVICES:
        raise ConfigError(f"--device: no device is called {word!r}; known: {', '.join(DEVICES)}")
    return DEVICES[word]


def usable_memory(device: Device) -> int:
    """The bytes of a GPU's memory that are available to tensors."""
    return int(device.memory * (1.0 - RESERVED))


def say_attention(network: Network, *, dtype: torch.dtype, key: str = "backbone") -> None:
    """Print which attention kernel training uses, if the network offers a choice.

    Raises:
        ConfigError: if the requested kernel cannot run on this device.
    """
    try:
        line = network.attention_used(distributed.device(), dtype)
    except ValueError as error:
        raise ConfigError(f"{key}.{error}") from None
    if line is not None:
        say(line)


# --- Counting FLOPs


class MicroBatchWork(NamedTuple):
    """The properties of a micro-batch that determine its FLOPs."""

    shape: tuple[int, int, int, int]
    """(B, T, H, W) of its clips; (B, t, h, w) of latents."""
    dropped: int = 0
    """The number of trailing frame groups that are not encoded."""
    gan: bool = False
    """Whether the discriminator runs on this micro-batch."""
    forward_passes: int = 1
    """Forward passes: 2 if the adaptive GAN weight needs an extra one."""


CountFlops = Callable[[MicroBatchWork], float]
"""A function that returns the FLOPs of one micro-batch."""


class Work:
    """Tallies this process's micro-batches, and computes their FLOPs only when asked."""

    def __init__(self, count: CountFlops | None) -> None:
        """``count`` computes the FLOPs of a micro-batch; None turns counting off."""
        self._count = count
        self.forward = ForwardTime()
        self._done: Counter[MicroBatchWork] = Counter()
        self._known: dict[MicroBatchWork, float] = {}

    def add(self, micro_batch: MicroBatchWork) -> None:
        """Record a finished micro-batch."""
        if self._count is not None:
            self._done[micro_batch] += 1

    def take(self) -> float:
        """FLOPs since the last call; 0 where nothing is counted."""
        done, self._done = self._done, Counter()
        return sum(number * self._flops(micro_batch) for micro_batch, number in done.items())

    def _flops(self, micro_batch: MicroBatchWork) -> float:
        if micro_batch not in self._known:
            assert self._count is not None, "nothing is counted"
            self._known[micro_batch] = self._count(micro_batch)
        return self._known[micro_batch]


def peak_flops(peak_tflops: float | None) -> float | None:
    """Peak FLOP/s of one process: what the config says, or its GPU's; None if neither is known."""
    if peak_tflops is not None:
        return peak_tflops * 1e12
    if not torch.cuda.is_available():
        return None
    name = torch.cuda.get_device_name().lower().split()  # such as "NVIDIA H100 80GB HBM3"
    if VARIANT_WORDS & set(name):
        return None
    words = {part for each in name for part in each.split("-")}  # "NVIDIA A100-SXM4-80GB"
    return next((device.bf16_flops for word, device in DEVICES.items() if word in words), None)
