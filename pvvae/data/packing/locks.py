"""File locks between commands that prepare one folder at the same time."""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from pvvae.run.progress import say

LOCK = ".preparing"
"""In the output folder while a command is at work there."""


@contextmanager
def folder_lock(out: Path, *, shared: bool = False) -> Iterator[None]:
    """Wait until ``out`` is this command's alone, or shared with other parts only.

    The lock file, and folders that were made just for it, are removed by the last holder. A
    folder that is read-only or has no locks is used without.
    """
    made = [path for path in (out, *out.parents) if not os.path.lexists(path)]
    file = _acquire(out / LOCK, fcntl.LOCK_SH if shared else fcntl.LOCK_EX)
    try:
        yield
    finally:
        with suppress(OSError):  # another command holds it too, or the folder has contents
            if file is not None:
                with file:
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    if _is_at(file, out / LOCK):
                        (out / LOCK).unlink()
            for path in made:
                path.rmdir()


@contextmanager
def unit_lock(path: Path, *, wait: bool) -> Iterator[bool]:
    """Yield whether this process may write the unit; always, if it may ``wait`` for that."""
    with path.open("a") as file:
        is_free = True
        try:
            fcntl.flock(file, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
        except BlockingIOError:
            is_free = False
        except OSError:
            pass  # the file system has no locks
        yield is_free


def _acquire(path: Path, mode: int) -> IO[str] | None:
    while True:
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            file = path.open("a+")  # NFS needs reading for a shared lock, writing for the other
        except OSError:
            return None
        try:
            try:
                fcntl.flock(file, mode | fcntl.LOCK_NB)
            except BlockingIOError:
                say(f"{path.parent}: another command is preparing it; waiting for that")
                fcntl.flock(file, mode)
        except OSError:
            file.close()
            path.unlink(missing_ok=True)
            return None
        if _is_at(file, path):
            return file
        file.close()  # its holder has removed it meanwhile


def _is_at(file: IO[str], path: Path) -> bool:
    try:
        with path.open("rb") as there:  # unlike stat, opening asks an NFS server anew
            return os.path.sameopenfile(file.fileno(), there.fileno())
    except OSError:
        return False
