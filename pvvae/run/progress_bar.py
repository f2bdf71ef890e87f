"""Progress bars with remaining time, on the main process alone."""

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TextIO

from tqdm import tqdm

from pvvae import distributed
from pvvae.distributed import life

PLACE = "PVVAE_PLACE"
"""The variable with this command's position in its pipeline, such as 3/21, which the bar shows."""
LOG = "PVVAE_LOG"
"""Variable that names a file for all messages; the lines of steps then go only there."""


class Bar(tqdm):  # type: ignore[misc]  # its types are not known
    """A progress bar that also sends a heartbeat on every update, even if it is hidden."""

    def update(self, n: float | None = 1) -> None:
        """Move by ``n``."""
        life.alive()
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


def progress(title: str, total: int, *, start: int = 0) -> "tqdm[None]":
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
