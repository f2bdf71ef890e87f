"""Locks on open files, which the kernel releases however their holder dies.

They are ``flock`` locks. GPFS keeps those within each node, so there a file also gets a lock on
its open file description, which all nodes see. Other file systems do not get both, since some let
the two kinds block each other, and some do not release the second when its holder is killed.

Some mounts keep all locks within a node. There a run's lock also holds by its holder's signature.
"""

import fcntl
import os
import socket
import struct
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import IO, Any

from pvvae.files import is_on

LOCAL = ("localflock", "nolock", "local_lock=all", "local_lock=flock")
"""The mount options of Lustre and NFS with which locks reach no other node."""
RENEW = 15.0
"""Seconds between two renewals of a signature."""
LAPSE = 100.0
"""Seconds after which a signature that was not renewed is void. Ours: NFS caches a file's time for
a minute, and Slurm restarts a job after two."""


def lock(file: IO[Any], *, shared: bool = False, wait: bool = False) -> None:
    """Lock a file until it is closed. A shared lock needs it open for reading, another for writing.

    Raises:
        BlockingIOError: without ``wait``, if another has the lock.
        OSError: if the file system has no locks.
    """
    fcntl.flock(file, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | (0 if wait else fcntl.LOCK_NB))
    try:
        _between_nodes(file, fcntl.F_RDLCK if shared else fcntl.F_WRLCK, wait=wait)
    except (BlockingIOError, PermissionError) as error:  # POSIX allows either for a held lock
        fcntl.flock(file, fcntl.LOCK_UN)
        raise BlockingIOError(*error.args) from None


def unlock(file: IO[Any]) -> None:
    """Release a lock, also if forked processes still have the file open."""
    _between_nodes(file, fcntl.F_UNLCK)
    fcntl.flock(file, fcntl.LOCK_UN)


def _between_nodes(file: IO[Any], kind: int, *, wait: bool = False) -> None:
    if is_on("gpfs", file.fileno()):
        whole_file = struct.pack("hhqqi4x", kind, 0, 0, 0, 0)  # Linux's struct flock
        fcntl.fcntl(file, fcntl.F_OFD_SETLKW if wait else fcntl.F_OFD_SETLK, whole_file)


# --- Signatures


def is_local(path: Path | int) -> bool:
    """Whether the locks of a path or a descriptor are known to reach no other node."""
    return any(is_on(option, path) for option in LOCAL)


def sign(file: IO[str]) -> None:
    """Write this host and job into a locked file, and renew that while the file is open."""
    job = f", job {os.environ['SLURM_JOB_ID']}" if "SLURM_JOB_ID" in os.environ else ""
    with suppress(OSError):  # a full disk is reported by whoever needs it
        file.truncate(0)
        os.write(file.fileno(), os.fsencode(socket.gethostname() + job))

    def renew() -> None:
        while not file.closed:
            with suppress(OSError, ValueError):
                os.utime(file.fileno())
            time.sleep(RENEW)

    if is_local(file.fileno()):
        threading.Thread(target=renew, name="signature", daemon=True).start()


def signature(path: Path) -> str:
    """The host and the job that hold a file's lock, or held it until they were killed."""
    with suppress(OSError):
        return os.fsdecode(path.read_bytes())
    return ""


def is_held_elsewhere(path: Path) -> bool:
    """Whether another node holds a lock that this one cannot see."""
    host, _, job = signature(path).partition(", job ")
    if host in ("", socket.gethostname()) or job == os.environ.get("SLURM_JOB_ID"):
        return False
    return is_local(path) and time.time() - path.stat().st_mtime < LAPSE
