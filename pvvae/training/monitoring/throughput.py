"""The speed, memory use and FLOPs of training."""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

import psutil
import torch

from pvvae import distributed
from pvvae.errors import shown
from pvvae.run.progress import say
from pvvae.training.monitoring.gpus import DEVICES, VARIANT_WORDS

# --- Time and memory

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


SOURCE_PREFIX = "clips_of_source_"
"""With a number, the logged count of clips from one data set of a mix; ``data.train`` is 0."""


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
        held = psutil.Process().memory_info().rss
    most = max(int(str(part)) for part in distributed.gather_objects(held))
    return {"memory_gib": most / _GIB}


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
        try:
            return sum(number * self._flops(micro_batch) for micro_batch, number in done.items())
        except Exception as error:  # a user's network may raise anything, and it trains well
            self._count = None
            why = shown(f"{type(error).__name__}: {error}", 400)
            say(f"this run's FLOPs are not logged: {why}")
            return 0.0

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
