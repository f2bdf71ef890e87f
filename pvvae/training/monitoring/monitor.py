"""The stall watchdog and the profiler, and ``Monitor``, which runs them for the training loop."""

import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import torch
from tqdm import tqdm

from arch.ranges import Count, Positive, Range, Share, Step, Steps
from pvvae import distributed
from pvvae.config import check_ranges
from pvvae.run.checkpoints import Write
from pvvae.run.group_hang import HUNG, write_stacks
from pvvae.run.quarantine import MOST_UNUSABLE
from pvvae.run.run import HANG_SECONDS
from pvvae.training.monitoring.interval import LogInterval, Spikes
from pvvae.training.monitoring.throughput import Wait, Work, peak_flops

# --- The stall watchdog


class Stall:
    """A watchdog that warns and dumps every thread's stack when its process makes no progress.

    If one process hangs, the others wait in a collective call, which times out after half an hour
    and leaves no evidence. So each process writes its own stacks, and the culprit is the one that
    is not in a collective call. Each stall is reported once.
    """

    def __init__(
        self,
        folder: Path,
        *,
        rank: int,
        seconds: float,
        hangs: float | None = None,
        clock: Callable[[], float] = time.monotonic,
        leave: Callable[[int], None] = os._exit,
    ) -> None:
        """Set up the watchdog, which runs once :meth:`start` is called.

        Args:
            folder: where ``stacks_RANK.txt`` is appended to.
            rank: this process's rank, for messages.
            seconds: the time without progress that counts as a stall.
            hangs: seconds that one step may take before this process exits; None sets no limit.
            clock: returns the time in seconds.
            leave: ends the process with a status.
        """
        self.path = folder / f"stacks_{rank:05d}.txt"
        self._rank, self._seconds, self._clock = rank, seconds, clock
        self._hangs, self._leave = hangs, leave
        self._step: float | None = None
        self._last, self._what = clock(), "the start"
        self._said = False
        self._end = threading.Event()

    def alive(self, what: str) -> None:
        """Record progress. ``what`` names the work that has just ended, for messages."""
        self._last, self._what, self._said = self._clock(), what, False
        self._step = None

    def step_begins(self) -> None:
        """Start timing a step, which, unlike a validation, has a time limit."""
        self._step = self._clock()

    def check_hang(self) -> None:
        """Exit if a step hangs. The launcher then ends the others, and the run can be resumed."""
        began = self._step
        if self._hangs is None or began is None or self._clock() - began < self._hangs:
            return
        self._dump(self._clock() - began)
        tqdm.write(
            f"rank {self._rank}: a step hung for {self._clock() - began:.0f} seconds, so the run "
            f"was stopped; stack traces: {self.path}; run the same command again to continue",
            file=sys.stderr,
        )
        self._leave(HUNG)

    def check(self) -> bool:
        """Report a new stall and dump the stacks; return whether there was one."""
        quiet = self._clock() - self._last
        if self._said or quiet < self._seconds:
            return False
        self._said = True
        self._dump(quiet)
        tqdm.write(
            f"rank {self._rank}: nothing for {quiet:.0f} seconds since {self._what}; "
            f"all stacks are in {self.path}",
            file=sys.stderr,
        )
        return True

    def _dump(self, quiet: float) -> None:
        write_stacks(self.path, f"rank {self._rank}: {quiet:.0f} seconds since {self._what}")

    def start(self) -> None:
        """Check for stalls and hangs in a background thread until :meth:`stop` is called."""

        def watch() -> None:
            while not self._end.wait(min(self._seconds, self._hangs or self._seconds) / 10):
                self.check()
                self.check_hang()

        threading.Thread(target=watch, name="stall", daemon=True).start()

    def stop(self) -> None:
        """Stop the watchdog's thread."""
        self._end.set()


# --- The profiler and the monitor

PROFILE_ROWS = 40  # of the table: what takes time is among the first few


class Profile:
    """Records some steps and writes a trace (for chrome://tracing or Perfetto) and a table."""

    def __init__(self, folder: Path, *, start: int, steps: int) -> None:
        """Record ``steps`` steps from ``start`` into ``folder``."""
        self._folder, self._start, self._steps = folder, start, steps
        self._profiler: torch.profiler.profile | None = None

    def before(self, step: int) -> None:
        """Start or stop the recording, if that is due before ``step``."""
        if step == self._start:
            self._profiler = torch.profiler.profile(record_shapes=True, profile_memory=True)
            self._profiler.start()
        elif step == self._start + self._steps:
            self.stop()

    def stop(self) -> None:
        """Stop the profiler, if it is running, and write its trace and table."""
        if self._profiler is None:
            return
        self._profiler.stop()
        self._folder.mkdir(parents=True, exist_ok=True)
        path = self._folder / f"step_{self._start:08d}.json"
        self._profiler.export_chrome_trace(str(path))
        order = "self_device_time_total" if torch.cuda.is_available() else "self_cpu_time_total"
        table = self._profiler.key_averages().table(sort_by=order, row_limit=PROFILE_ROWS)
        path.with_suffix(".txt").write_text(table + "\n")
        self._profiler = None


@dataclass(frozen=True, kw_only=True)
class MonitorConfig:
    """Detection of stalls, loss spikes and dead networks, and profiling.

    These settings change no result, so a run may resume with different ones.
    """

    stall_seconds: Annotated[float, Range(0.0, 1e7, above=True)] | None = 900.0
    """Seconds without a finished step, validation or checkpoint after which every process writes
    its stack traces to the run folder; null turns this off. Ours: half of what a collective call
    may wait, so that the stacks are there before it gives up; the slowest step compiles kernels for
    minutes."""
    hang_seconds: Positive | None = HANG_SECONDS
    """Seconds that a step on several GPUs may take before the run is aborted as hung, with stack
    traces from all processes. Without this limit, a collective call that one process never reaches
    waits for half an hour. Outside steps, as during startup, validation or a checkpoint, the run is
    aborted when no process has shown activity for twice as long. null turns both limits off; a file
    that cannot be read within half an hour still ends the run."""
    peak_tflops: Positive | None = None
    """Peak TFLOP/s of one GPU, used to compute FLOPs utilisation; null looks up the dense bf16 peak
    of a known GPU, and counts no FLOPs on other devices."""
    profile_start: Step | None = None
    """First step that the PyTorch profiler records on the main process, into ``profile/`` in the
    run folder; null turns profiling off."""
    profile_steps: Steps = 3
    """Number of steps that the profiler records. Ours: one can be odd, and a trace grows by
    megabytes a step."""
    spike_sigma: Annotated[float, Range(0.0, 1_000.0, above=True)] | None = 6.0
    """Number of standard deviations above its recent mean at which a loss or gradient norm counts
    as a spike; null turns spike detection off. The rule is that of OLMo-core's
    StabilityMonitorCallback."""
    spike_window: Annotated[int, Range(2, 1_000_000)] = 128
    """Number of recent steps over which spike detection computes its mean and standard deviation.
    The default is OLMo-core's."""
    max_unusable: Share = MOST_UNUSABLE
    """Fraction of the clips, or of the cached latent files, that may be damaged, too short, too
    small or missing before the run fails; one is always allowed. Others take their places
    meanwhile."""
    max_dead: Count | None = 1_000
    """Number of consecutive steps with a gradient norm of exactly 0, or with saturated
    discriminator logits, after which the run stops with an error; null turns this check off. Ours:
    a hinge loss can be 0 for a while when a discriminator joins, and 1,000 steps are an hour at the
    paper's size."""

    def __post_init__(self) -> None:
        check_ranges(self)


class Monitor:
    """The training loop's interface to the watchdog, the profiler and the spike detector."""

    def __init__(self, config: MonitorConfig, *, folder: Path) -> None:
        """Stack traces and profiles are written into the run's ``folder``."""
        self._stall: Stall | None = None
        self._profile: Profile | None = None
        self._peak = peak_flops(config.peak_tflops)
        self._spikes: Spikes | None = None
        if config.spike_sigma is not None:
            self._spikes = Spikes(window=config.spike_window, sigma=config.spike_sigma)
        if config.stall_seconds is not None:
            rank, seconds = distributed.rank(), config.stall_seconds
            together = torch.cuda.is_available() and distributed.world_size() > 1
            hangs = config.hang_seconds if together else None
            self._stall = Stall(folder / "stalls", rank=rank, seconds=seconds, hangs=hangs)
        if config.profile_start is not None and distributed.is_main():
            self._profile = Profile(
                folder / "profile", start=config.profile_start, steps=config.profile_steps
            )

    @contextmanager
    def on(self) -> Iterator[None]:
        """Run the watchdog within this context, and finish any profile when it ends."""
        with ExitStack() as stack:
            if self._stall is not None:
                self._stall.alive("the start")
                self._stall.start()
                stack.callback(self._stall.stop)
            if self._profile is not None:
                stack.callback(self._profile.stop)
            yield

    def window(self, wait: Wait, work: Work) -> LogInterval:
        """A new log interval that reads the trainer's ``wait`` and ``work``."""
        return LogInterval(wait, work, spikes=self._spikes, peak=self._peak)

    def before(self, step: int) -> None:
        """Tell the watchdog and the profiler that ``step`` begins."""
        if self._stall is not None:
            self._stall.step_begins()
        if self._profile is not None:
            self._profile.before(step)

    def alive(self, what: str) -> None:
        """Tell the watchdog that the work named ``what`` has ended."""
        if self._stall is not None:
            self._stall.alive(what)

    def snapshot(self) -> Write:
        """Copy the spike detector's state for a checkpoint, so resuming finds the same spikes."""
        return (lambda _: []) if self._spikes is None else self._spikes.snapshot()

    def load(self, folder: Path) -> None:
        """Restore the spike detector from a checkpoint."""
        if self._spikes is not None:
            self._spikes.load(folder)
