"""Turning SIGTERM and Ctrl-C into a request to save and stop, outside Slurm."""

import math
import os
import signal
import tempfile
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from types import FrameType

from pvvae.errors import ConfigError, Terminated
from pvvae.run.processes import STOP_FILE_VARIABLE

SECONDS_VARIABLE = "PVVAE_STOP_SECONDS"
SECONDS = 120.0
"""How long a run has to finish its step and save. Ours: the 1.2B network writes about 15 GB."""
ECHO = 1.0
"""Seconds within which a second SIGTERM is the same request, as `timeout` and make send two."""


class StopRequest:
    """Creates a stop file at the first signal, and interrupts at the second or after a time."""

    def __init__(self, file: Path) -> None:
        self.file = file
        self.number = 0
        """The first signal that came; 0 if none has."""
        self._seconds, self._process = _seconds(), os.getpid()
        self._since = 0.0
        self._timer = threading.Timer(self._seconds, self._run_out)

    def handle(self, number: int, _frame: FrameType | None) -> None:
        """The handler of both signals."""
        if os.getpid() != self._process:  # a forked worker has nothing to save
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        elif not self.number and self._seconds:
            self.number, self._since = number, time.monotonic()
            self.file.touch()
            self._timer.start()
            _say(f"saving and stopping, within {self._seconds:g} s; Ctrl-C now ends at once")
        elif number == signal.SIGINT or time.monotonic() - self._since > ECHO:
            self.number = self.number or number
            raise Terminated if self.number == signal.SIGTERM else KeyboardInterrupt

    def _run_out(self) -> None:
        _say(f"the run did not save in {self._seconds:g} s; {SECONDS_VARIABLE} allows more time")
        self._since = -math.inf
        signal.pthread_kill(threading.main_thread().ident or 0, self.number)

    def status(self, returned: int) -> int:
        """A command's exit status. After a signal it is never 0, so that no later one starts."""
        return 128 + self.number if self.number else returned

    def close(self) -> None:
        """Withdraw the request, so that it does not stop the next run."""
        self._timer.cancel()
        if self.number:
            self.file.unlink(missing_ok=True)


@contextmanager
def saving_at_signals(folder: Path | None = None) -> Iterator[StopRequest]:
    """Let a signal ask the runs that start in this block to save and stop.

    The stop file lies in ``folder``, or among the temporary files, unless one is already named.
    """
    own = Path(folder or tempfile.gettempdir(), f".pvvae-stop-{uuid.uuid4().hex}")
    request = StopRequest(Path(os.environ.get(STOP_FILE_VARIABLE) or own))
    with ExitStack() as stack:
        if threading.current_thread() is threading.main_thread():
            if request.file == own:
                os.environ[STOP_FILE_VARIABLE] = str(own)
                stack.callback(os.environ.pop, STOP_FILE_VARIABLE)
            for number in (signal.SIGINT, signal.SIGTERM):
                if signal.getsignal(number) not in (signal.SIG_IGN, None):
                    stack.callback(signal.signal, number, signal.signal(number, request.handle))
            stack.callback(request.close)
        yield request


def _seconds() -> float:
    given = os.environ.get(SECONDS_VARIABLE) or SECONDS
    with suppress(ValueError):
        if 0 <= float(given) < threading.TIMEOUT_MAX:
            return float(given)
    raise ConfigError(f"{SECONDS_VARIABLE}: must be a number of seconds, got {given!r}")


def _say(text: str) -> None:
    # A handler may interrupt a print, which must not be entered again. Ctrl-C also closes pipes.
    with suppress(OSError):
        os.write(2, f"\npvvae: {text}\n".encode())
