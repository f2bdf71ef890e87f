"""The lifetime of a run's processes: locks, ending with the parent, and requests to stop.

The locks are the kernel's file locks, which are released however their holder dies.
"""

import fcntl
import os
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.outages import waiting
from pvvae.run.locks import is_held_elsewhere, lock, sign, signature, unlock

LIFELINE_VARIABLE = "PVVAE_LIFELINE"
PATIENCE = 15.0  # seconds; ours: longer than a killed run's processes take to notice


@contextmanager
def hold_lifeline() -> Iterator[dict[str, str]]:
    """Hold a lock, and yield the environment with which all descendants exit when it is released.

    Raises:
        ConfigError: where the folder for temporary files has no locks.
    """
    descriptor, path = tempfile.mkstemp(prefix="pvvae-lifeline-")
    try:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        except OSError as error:
            raise ConfigError(
                f"{Path(path).parent}: has no file locks ({error.strerror}), by which processes "
                "end with the command that started them; set TMPDIR to a folder on a local disk"
            ) from None
        yield {LIFELINE_VARIABLE: path}
    finally:
        os.unlink(path)
        os.close(descriptor)


def follow_lifeline() -> None:
    """Exit as soon as the lock of :func:`hold_lifeline` is released, if there is such a lock."""
    path = os.environ.get(LIFELINE_VARIABLE)
    if path is None:
        return
    try:
        file = open(path)  # noqa: SIM115 - held until this process ends
    except FileNotFoundError:
        os._exit(1)  # the holder ended before we began

    def wait() -> None:
        fcntl.flock(file, fcntl.LOCK_SH)  # granted only when the holder is gone
        os._exit(1)

    threading.Thread(target=wait, name="lifeline", daemon=True).start()


def end_with_parent() -> None:
    """End this process, and every process that holds its lifeline, once its parent has ended."""
    parent = os.getppid()

    def watch() -> None:
        while os.getppid() == parent:
            time.sleep(0.2)
        os._exit(1)

    threading.Thread(target=watch, name="parent", daemon=True).start()


@waiting
def lock_folder(folder: Path, *, patience: float = PATIENCE) -> IO[str]:
    """Lock ``folder`` for this process until the returned file is closed or the process ends.

    Raises:
        ConfigError: if another process still holds it after ``patience`` seconds, or nothing can
            be written or locked there.
    """
    try:
        folder.mkdir(parents=True, exist_ok=True)
        file = (path := folder / ".lock").open("a")
    except OSError as error:
        raise ConfigError(
            f"{folder}: cannot be written ({error.strerror}); choose another run=..."
        ) from None
    deadline = time.monotonic() + patience
    while True:
        try:
            if is_held_elsewhere(path):
                raise BlockingIOError
            lock(file)
            sign(file)
            return file
        except BlockingIOError:
            if time.monotonic() > deadline:
                where = f" on {holder}" if (holder := signature(path)) else ""
                raise ConfigError(
                    f"{folder}: another process is writing this run{where}; wait for it, or stop "
                    "it first (`pvvae status` shows how far it is)"
                ) from None
            time.sleep(0.1)
        except OSError as error:  # some network disks have none
            raise ConfigError(
                f"{folder}: its file system has no file locks ({error.strerror}), so two jobs "
                "could write this run at once; choose a run=... on one that has, or mount it with "
                "them (Lustre: -o flock)"
            ) from None


def unlock_folder(file: IO[str]) -> None:
    """Release a lock of :func:`lock_folder`.

    Closing the file is not enough, because forked data loaders keep their copies of it open.
    """
    with file, suppress(OSError):  # a network disk may have lost the lock already
        try:
            file.truncate(0)
        finally:
            unlock(file)


# --- Requests to stop

STOP_FILE_VARIABLE = "PVVAE_STOP_FILE"
"""Names a file whose creation asks the run to save and stop. A signal that is passed on would kill
the launcher. So the signal's receiver, such as Slurm's batch script, creates this file, and the
loop polls it."""
STOPPED = 75
"""The exit status of a stage that saved and stopped on request: EX_TEMPFAIL of sysexits.h."""


class Stopped(Exception):  # noqa: N818 - no error
    """The run was asked to stop, and has saved its state. The same command resumes it."""


_requests: list[threading.Event] = []


@contextmanager
def accepting_requests() -> Iterator[threading.Event]:
    """Yield an event with which this process can stop the run. All processes must call this."""
    _requests.append(threading.Event())
    try:
        yield _requests[-1]
    finally:
        _requests.pop()


def stop_asked() -> bool:
    """Whether the stop file exists, or any process wants to stop; a collective call.

    All processes get the same answer, although a signal may reach them in different steps. Only
    the main process looks for the file, because it is created on its node, where a network file
    system cannot hide it. If nobody can ask, nothing is communicated.
    """
    name = os.environ.get(STOP_FILE_VARIABLE, "")
    if not name and not _requests:
        return False
    has_file = bool(name) and distributed.is_main() and Path(name).exists()
    return not distributed.agree(not (has_file or any(one.is_set() for one in _requests)))
