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
from pvvae.distributed import life

HUNG = 1
"""Exit status of a process that hung."""
STEPS = 2.0
"""Time without a sign of life that ends a run, in longest steps. Ours: a single call, such as
reading a file, may take longer than any step; three would be the half hour after which collective
calls give up, and take the stacks along."""
PULSE = ".alive"
"""In the run folder: touched by every process that has done something."""
LOOKS = 10
"""Looks in that time. Ours: a hang is noticed a tenth later than it could be."""
SAMPLE_EVERY = 1.0
"""Seconds between samples of where the main thread is. Ours: each takes microseconds."""


class Movement:
    """Gives a sign of life whenever a thread is at another place in the code than last time.

    So hashing, fitting or measuring counts as life without having to say so. A thread that hangs in
    a collective call, on its GPU or on a lock stays at one instruction.
    """

    def __init__(self, thread: threading.Thread) -> None:
        self._ident = thread.ident or 0
        self._place = self._stack()

    def sample(self) -> None:
        """Look at the thread once."""
        before, self._place = self._place, self._stack()
        if self._place != before:
            life.alive()

    def _stack(self) -> list[tuple[int, int]]:
        """Function and instruction of each frame. Frames are not kept: they hold tensors."""
        frame, stack = sys._current_frames().get(self._ident), []
        while frame is not None:
            stack.append((id(frame.f_code), frame.f_lasti))
            frame = frame.f_back
        return stack


class GroupHang:
    """Watches one process of several: ends it when none of them has shown a sign of life for long.

    A process that waits for a busy one gives no signs. So those that do touch a file in the run
    folder, and all look at it.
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
            rank: of this process.
            seconds: without a sign of any process that are too many.
            clock: tells seconds.
            leave: ends the process with a status.
        """
        self.path, self._pulse = run / "stalls" / f"stacks_{rank:05d}.txt", run / PULSE
        self._rank, self._seconds, self._clock, self._leave = rank, seconds, clock, leave
        self._last, self._signs, self._touched = clock(), life.signs(), self._look()
        self._written = False
        self._end = threading.Event()

    def check(self) -> None:
        """Look for signs; without any for long write the stacks, and a look later end.

        In between the other processes write theirs: once one has ended, a launcher ends all.
        """
        signs, touched = life.signs(), self._look()
        if signs != self._signs:
            with suppress(OSError):  # before the run has its folder there is nothing to tell
                self._pulse.touch()
            touched = self._look()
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

    def _look(self) -> int:
        """When any process touched the file."""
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
        """Watch no longer."""
        self._end.set()


@contextmanager
def ended_if_hung(run: Path, *, longest_step: float | None) -> Iterator[None]:
    """Watch while this lasts, on several GPUs; without a ``longest_step`` nothing is ended."""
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
