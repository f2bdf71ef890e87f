"""Ending a run whose processes all wait for one another, whatever it is doing."""

import faulthandler
import itertools
import math
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import torch
from tqdm import tqdm

from pvvae import distributed
from pvvae.distributed import collectives

HUNG = 1
"""Exit status of a process that hung."""
STEPS = 2.0
"""A run is ended after this many times its longest step without a heartbeat. Ours: a single call,
such as reading a file, may take longer than any step. Three would reach the half hour after which
collective calls time out, and the stack traces would be lost."""
PULSE = ".alive"
"""The heartbeat file in the run folder, which every active process touches."""
LOOKS = 10
"""The number of checks per hang timeout. Ours: a hang is noticed at most a tenth late."""
SAMPLE_EVERY = 1.0
"""Seconds between samples of where the main thread is. Ours: each takes microseconds."""


class Movement:
    """Sends a heartbeat whenever a thread's stack has changed since the last sample.

    So hashing, fitting and measuring need no heartbeats of their own. A thread that hangs in a
    collective call, on its GPU or on a lock stays at one instruction.
    """

    def __init__(self, thread: threading.Thread) -> None:
        self._ident = thread.ident or 0
        self._place = self._stack()

    def sample(self) -> None:
        """Sample the thread's stack, and send a heartbeat if it has changed."""
        before, self._place = self._place, self._stack()
        if self._place != before:
            collectives.alive()

    def _stack(self) -> list[tuple[int, int]]:
        """Function and instruction of each frame. Frames are not kept: they hold tensors."""
        frame, stack = sys._current_frames().get(self._ident), []
        while frame is not None:
            stack.append((id(frame.f_code), frame.f_lasti))
            frame = frame.f_back
        return stack


class GroupHang:
    """Ends this process if no process of its run has sent a heartbeat for too long.

    A process that waits for a busy one sends none. So active processes touch a file in the run
    folder, which all processes watch.
    """

    def __init__(
        self,
        run: Path,
        *,
        rank: int,
        seconds: float,
        clock: Callable[[], float] = time.monotonic,
        leave: Callable[[int], None] = os._exit,
    ) -> None:
        """Begin watching when :meth:`start` is called.

        Args:
            run: its folder, in which ``stalls/stacks_RANK.txt`` is appended to.
            rank: the rank of this process.
            seconds: the longest allowed time without a heartbeat from any process.
            clock: returns the time in seconds.
            leave: ends the process with a status.
        """
        self.path, self._pulse = run / "stalls" / f"stacks_{rank:05d}.txt", run / PULSE
        self._rank, self._seconds, self._clock, self._leave = rank, seconds, clock, leave
        self._last, self._signs, self._touched = (
            clock(),
            collectives.heartbeat_count(),
            self._last_heartbeat(),
        )
        self._written = False
        self._end = threading.Event()

    def check(self) -> None:
        """After too long without a heartbeat, write the stack traces, and exit at the next check.

        The delay lets the other processes write theirs, since the launcher kills all when one
        exits.
        """
        signs, touched = collectives.heartbeat_count(), self._last_heartbeat()
        if signs != self._signs:
            with suppress(OSError):  # before the run has its folder there is nothing to tell
                self._pulse.touch()
            touched = self._last_heartbeat()
        if (signs, touched) != (self._signs, self._touched):
            self._last, self._signs, self._touched = self._clock(), signs, touched
            self._written = False
            return
        quiet = self._clock() - self._last
        if quiet < self._seconds:
            return
        if not self._written:
            self._written = True
            write_stacks(self.path, f"rank {self._rank}: nothing of any process for {quiet:.0f} s")
            return
        tqdm.write(
            f"rank {self._rank}: no process has done anything for {quiet:.0f} seconds, so the run "
            f"was stopped; stack traces: {self.path}; run the same command again to continue",
            file=sys.stderr,
        )
        self._leave(HUNG)

    def _last_heartbeat(self) -> int:
        """The time at which any process last touched the heartbeat file."""
        try:
            return self._pulse.stat().st_mtime_ns
        except OSError:
            return 0

    def start(self) -> None:
        """Check from a thread of its own until :meth:`stop`."""

        movement, between = Movement(threading.current_thread()), self._seconds / LOOKS
        samples = math.ceil(between / SAMPLE_EVERY)

        def watch() -> None:
            for number in itertools.count(1):
                if self._end.wait(between / samples):
                    return
                movement.sample()
                if number % samples == 0:
                    self.check()

        threading.Thread(target=watch, name="group", daemon=True).start()

    def stop(self) -> None:
        """Stop watching."""
        self._end.set()


@contextmanager
def ended_if_hung(run: Path, *, longest_step: float | None) -> Iterator[None]:
    """End the run if it hangs inside this block. This needs several GPUs and a ``longest_step``."""
    if longest_step is None or not torch.cuda.is_available() or distributed.world_size() == 1:
        yield
        return
    watch = GroupHang(run, rank=distributed.rank(), seconds=STEPS * longest_step)
    watch.start()
    try:
        yield
    finally:
        watch.stop()


def write_stacks(path: Path, why: str) -> None:
    """Append a line and the stacks of all threads to a file."""
    with suppress(OSError):  # without room for them a run that hangs must end all the same
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as file:
            file.write(f"{why}\n")
            file.flush()
            faulthandler.dump_traceback(file=file, all_threads=True)
