"""Progress bars, messages, and the file in which a run without steps records its progress."""

import math
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Sized
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from time import monotonic
from typing import TextIO

from tqdm import tqdm

from pvvae import distributed
from pvvae.config.reading import read_object
from pvvae.distributed import collectives
from pvvae.errors import ConfigError

PLACE = "PVVAE_PLACE"
"""The variable with this command's position in its pipeline, such as 3/21, which the bar shows."""
LOG = "PVVAE_LOG"
"""Variable that names a file for all messages; the lines of steps then go only there."""


class Bar(tqdm):  # type: ignore[misc]  # its types are not known
    """A progress bar that also sends a heartbeat on every update, even if it is hidden."""

    def update(self, n: float | None = 1) -> None:
        """Advance the bar by ``n``, and send a heartbeat."""
        collectives.alive()
        super().update(n)


class LogBar(Bar):
    """A bar for a log file: it writes whole lines, and none that only repeats the last count."""

    sp: Callable[[str], None] | None
    _written: float | None = None

    @staticmethod
    def status_printer(file: TextIO) -> Callable[[str], None]:
        """Write each state on its own line."""
        return lambda text: print(text, file=file, flush=True)

    def display(self, msg: str | None = None, pos: int | None = None) -> bool:
        """Write the state if the count has changed."""
        if self.sp and self.n != self._written:
            self._written = self.n
            self.sp(str(self))
        return True

    def clear(self, nolock: bool = False) -> None:
        """Do nothing: a message needs no room in a log."""

    def refresh(self, nolock: bool = False, lock_args: object = None) -> None:
        """Write the state, except after a message, where tqdm passes ``nolock`` to redraw it."""
        if not nolock:
            super().refresh(lock_args=lock_args)

    def close(self) -> None:
        """Write the last state, without the empty line that tqdm adds."""
        if not self.disable:
            self.display()
            self.sp = None
        super().close()


def progress(title: str, total: int, *, start: int = 0) -> tqdm[None]:
    """A bar of ``total`` units of which ``start`` are done; silent on other processes.

    Without a terminal it prints a line every ten seconds rather than rewriting one.
    """
    place = os.environ.get(PLACE)
    terminal = sys.stderr.isatty()
    return (Bar if terminal else LogBar)(
        total=total,
        initial=start,
        desc=f"[{place}] {title}" if place else title,
        disable=not distributed.is_main(),
        dynamic_ncols=True,
        mininterval=0.5 if terminal else 10.0,
        file=sys.stderr,
    )


def say(text: str) -> None:
    """Print one line from the main process, without breaking a progress bar."""
    if distributed.is_main():
        say_here(text)


def say_here(text: str) -> None:
    """Print one line from this process, whatever its rank, without breaking a progress bar."""
    log_line(text)
    # The bar is the main process's; another process cannot take it away, and begins a new line.
    tears = sys.stderr.isatty() and not distributed.is_main()
    tqdm.write(f"\n{text}" if tears else text, file=sys.stderr)


def say_step(text: str) -> None:
    """Write a line about a training step to the log, or print it if there is no log."""
    if distributed.is_main() and not log_line(text):
        say_here(text)


def log_line(text: str) -> bool:
    """Append a line to the log. Returns False if there is none, or it cannot be written."""
    with suppress(KeyError, OSError):
        path = Path(os.environ[LOG])
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a", errors="backslashreplace") as file:
            file.write(f"{text}\n")
        return True
    return False


# --- The progress file

PROGRESS_FILE = "progress.json"
"""Only ``pvvae status`` reads it. A resumed run looks at which results are on disk instead."""


@dataclass(frozen=True, kw_only=True)
class ItemProgress:
    """The progress of a run without steps. A training run has ``metrics.jsonl`` instead."""

    done: int
    """The number of clips whose results are on disk, from all processes."""
    total: int
    begun: int
    """Clips that were already done when the run was started last."""
    seconds: float
    """Seconds since the run was started last."""

    @property
    def pace(self) -> float | None:
        """Seconds for each clip since the last start; None before the first."""
        new = self.done - self.begun
        return self.seconds / new if new else None

    @classmethod
    def read(cls, run: Path) -> ItemProgress | None:
        """Read a run's progress; None if the file is missing or damaged."""
        try:
            found = cls(**read_object(run / PROGRESS_FILE))  # the codec would import torch
        except ConfigError, TypeError:
            return None
        counts = (found.done, found.total, found.begun)
        is_time = type(found.seconds) in (int, float) and 0 <= found.seconds < math.inf
        return found if is_time and all(type(count) is int for count in counts) else None


# --- Bars for loops that are usually short

QUIET = 0.3
"""Seconds that a loop may take without a bar."""
FEW = 200
"""Loops with fewer items get no bar, so that a slow import at the start does not trigger one."""


def tracked[T](items: Iterable[T], title: str, *, total: int = 0, few: int = FEW) -> Iterator[T]:
    """Yield the items, with a bar once the loop is slow. Without a total, the bar only counts."""
    total = len(items) if isinstance(items, Sized) else total
    rest, deadline = iter(items), monotonic() + QUIET
    for done, item in enumerate(rest, 1):
        yield item
        if done >= few and done != total and monotonic() >= deadline:
            with progress(title, total, start=done) as bar:
                for item in rest:
                    yield item
                    bar.update()
