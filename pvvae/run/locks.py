"""Locks on open files, which the kernel releases however their holder dies.

They are ``flock`` locks. GPFS keeps those within each node, so there a file also gets a lock on
its open file description, which all nodes see. Other file systems do not get both, since some let
the two kinds block each other, and some do not release the second when its holder is killed.
"""

import fcntl
import struct
from typing import IO, Any

from pvvae.files import is_on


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
