"""Outages of disks and servers, which are waited for, and are never a mistake or damage.

Code that replaces a damaged clip or skips a damaged checkpoint catches ``ConfigError`` or
``OSError``. :class:`OutageError` is neither, so it passes those handlers and ends the command with
a status after which a job is queued again.
"""

import errno
import math
import os
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import wraps
from itertools import chain, repeat
from typing import Concatenate

from pvvae.errors import ConfigError, one_line

PASSING = (
    errno.EIO,
    errno.ESTALE,
    errno.ETIMEDOUT,
    errno.ENOTCONN,
    errno.EHOSTDOWN,
    errno.EHOSTUNREACH,
    errno.ECONNRESET,
    errno.ECONNABORTED,
    errno.EREMOTEIO,
    errno.ESHUTDOWN,  # a Lustre client that was evicted, until it reconnects
)
"""The errors that network disks give while their server is away."""
SECONDS_VARIABLE = "PVVAE_OUTAGE_SECONDS"
SECONDS = 480.0
"""How long an outage is waited for. Ours: a file server fails over within minutes, and after ten a
step on several GPUs counts as hung."""
PAUSES = (0.2, 1.0, 5.0, 15.0)
"""Seconds before each further attempt; the last one repeats. Ours: most faults are single ones."""
OUTAGE = 74
"""The exit status after an outage that has lasted: EX_IOERR of sysexits.h."""


class OutageError(Exception):
    """A disk or a server stays away. The same command continues once it is back."""

    @classmethod
    def of(cls, where: object, fault: object) -> OutageError:
        """The error with its line for the user."""
        return cls(
            one_line(
                f"{where}: its storage is unavailable ({fault}); nothing already saved is lost. "
                "Give the same command again when it can be read and written"
            )
        )


class UnavailableError(ConnectionError):
    """A server exists, but does not serve at present."""


def error_number(error: BaseException) -> int:
    """The errno of an OSError or a safetensors error; 0 if it has none."""
    if isinstance(error, OSError):
        return error.errno or 0
    found = re.search(r"\(os error (\d+)\)", str(error))  # safetensors
    return int(found[1]) if found else 0


def passing_fault(error: BaseException | None) -> str | None:
    """The fault of a disk or a server behind an error, even one that was reworded; else None."""
    while isinstance(error, Exception) and not isinstance(error, OutageError):
        if isinstance(error, UnavailableError):
            return str(error)
        # FFmpeg also gives EIO for a damaged video.
        if error_number(error) in PASSING and not type(error).__module__.startswith("av."):
            return os.strerror(error_number(error))
        error = error.__cause__ or error.__context__
    return None


def outage_behind(error: BaseException) -> OutageError | None:
    """The outage that has caused an error which ends a command; None if there is none."""
    if isinstance(error, OutageError):
        return error
    # Our messages begin with the keys and the path that they are about.
    names = str(error).split(": ")[:-1] if isinstance(error, ConfigError) else []
    if fault := passing_fault(error):
        where = getattr(error, "filename", None) or next(iter(names), "a file")
        return OutageError.of(where, fault)
    for name in names:  # Path.exists() takes a file that cannot be reached for a missing one
        try:
            os.stat(name)
        except (OSError, ValueError) as found:
            if error_number(found) in PASSING:
                return OutageError.of(name, os.strerror(error_number(found)))
    return None


@contextmanager
def naming_outages() -> Iterator[None]:
    """Turn an error that an outage has caused, and that nothing waited for, into an OutageError."""
    try:
        yield
    except Exception as error:
        if (outage := outage_behind(error)) is None:
            raise
        raise outage from None


def patience() -> float:
    """The seconds for which an outage is waited for.

    Raises:
        ConfigError: if the variable that sets them is no such number.
    """
    given = os.environ.get(SECONDS_VARIABLE) or SECONDS
    with suppress(ValueError):
        if 0 <= float(given) < math.inf:
            return float(given)
    raise ConfigError(f"{SECONDS_VARIABLE}: must be a number of seconds, got {given!r}")


given_up: ContextVar[threading.Event] = ContextVar("given_up")
"""An event that a thread may name, with which another one ends its waiting."""
observers: list[Callable[[bool], None]] = []
"""Functions that are given True before each attempt of :func:`waited`, and False after the last.
With them, a watchdog tells a disk that hangs from a decoder that hangs."""


def waited[T](action: Callable[[], T], where: object) -> T:
    """Call ``action``, and again for as long as the storage of ``where`` has a passing fault.

    Raises:
        OutageError: if the fault outlasts :func:`patience`.
    """
    deadline, pauses = None, chain(PAUSES, repeat(PAUSES[-1]))
    try:
        while True:
            _tell(True)
            try:
                return action()
            except Exception as error:
                if (fault := passing_fault(error)) is None:
                    raise
            if deadline is None:
                deadline = time.monotonic() + patience()
                line = one_line(f"{where}: {fault}; trying again for up to {patience():g} seconds")
                with suppress(OSError):  # the log may be on the same disk
                    print(f"pvvae: {line}", file=sys.stderr, flush=True)
            left = deadline - time.monotonic()
            if left <= 0 or given_up.get(threading.Event()).wait(min(next(pauses), left)):
                raise OutageError.of(where, fault)
    finally:
        _tell(False)


def _tell(is_at_storage: bool) -> None:
    for observer in observers:
        observer(is_at_storage)


def waiting[W, **P, T](
    function: Callable[Concatenate[W, P], T],
) -> Callable[Concatenate[W, P], T]:
    """Apply :func:`waited` to a function that may be repeated, and that takes a path first."""

    @wraps(function)
    def call(where: W, /, *arguments: P.args, **keywords: P.kwargs) -> T:
        return waited(lambda: function(where, *arguments, **keywords), where)

    return call
