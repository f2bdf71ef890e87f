"""Atomic writes: after a kill or on a full disk, the old file or the new one is there, whole.

It also finds files on disks that other machines write to, or that are away for a while, and tells
a disk's kind.
"""

import errno
import json
import os
import shutil
import stat
import tempfile
import uuid
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pvvae.errors import ConfigError
from pvvae.outages import OutageError, error_number, passing_fault, waited, waiting

if TYPE_CHECKING:
    import numpy as np

NOTHING = 2**20
"""Free bytes below which a disk counts as full. Ours: below any checkpoint, above rounding."""
REFUSALS = (
    errno.EACCES,
    errno.EPERM,
    errno.EROFS,
    errno.ENOTDIR,
    errno.EEXIST,
    errno.EISDIR,
    errno.EFBIG,
)
"""Error numbers that mean that writing is not allowed."""


def write_atomic(
    path: Path, write: Callable[[Path], object], *, shared: bool = False, repeatable: bool = False
) -> None:
    """Let ``write`` fill a temporary file beside ``path``, then put it in place.

    Args:
        path: the destination, which is replaced if it exists.
        write: fills the file that it is given.
        shared: whether others may write the same file meanwhile; the last to end wins.
        repeatable: whether ``write`` may be called again after an outage. One that consumes an
            iterator may not.

    Raises:
        ConfigError: if the disk is full or not writable; ``path`` is then unchanged.
        OutageError: if the disk stays away.
    """
    try:
        (waiting(_replace) if repeatable else _replace)(path, write, shared=shared)
    except Exception as error:
        raise_if_unwritable(error, path)
        raise


def _replace(path: Path, write: Callable[[Path], object], *, shared: bool) -> None:
    writer = f".{uuid.uuid4().hex}" if shared else ""
    partial = path.with_name(f".{path.name}{writer}.partial")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write(partial)
        apply_umask(partial)
        with partial.open("rb") as file:
            os.fsync(file.fileno())
        os.replace(partial, path)
    except BaseException:  # an interrupt too: nothing half-written stays behind
        with suppress(OSError):
            partial.unlink()
        raise


def append_text(path: Path, text: str) -> None:
    """Add to a file that only this process writes. It fails as :func:`write_atomic` does."""
    size = size_of(path) or 0

    def append() -> None:
        with path.open("a") as file:
            if file.tell() > size:  # an earlier attempt has written a part
                file.truncate(size)
            file.write(text)

    try:
        waited(append, path)
    except OSError as error:
        raise_if_unwritable(error, path)
        raise


def _status(path: Path | str) -> os.stat_result | None:
    try:
        return waited(lambda: os.stat(path), path)
    except OSError, ValueError:
        return None


def size_of(path: Path | str) -> int | None:
    """The size of a file; None if there is none. An outage is waited for."""
    found = _status(path)
    return found.st_size if found and stat.S_ISREG(found.st_mode) else None


def is_file(path: Path | str) -> bool:
    """Like ``Path.is_file``, which would take an outage for a missing file."""
    return size_of(path) is not None


def is_folder(path: Path | str) -> bool:
    """Like ``Path.is_dir``, which would take an outage for a missing folder."""
    found = _status(path)
    return found is not None and stat.S_ISDIR(found.st_mode)


def names_in(folder: Path) -> set[str]:
    """List the names in a folder, bypassing stale NFS lookups; empty if the folder is missing.

    A network file system (NFS) may report a file as missing for a minute after another machine
    has written it. Listing the folder refreshes its cache. An outage is waited for.
    """
    try:
        return set(waited(lambda: os.listdir(folder), folder))
    except OSError:
        return set()


def find_below(folder: Path, name: str) -> list[Path]:
    """Sorted paths of the files called ``name`` at or below ``folder``.

    Links to folders are followed, but not those that lead back up. A folder that can be reached in
    several ways is listed once, by its own path if it has one below ``folder``.
    """
    found, seen, tops = [], set(folder.resolve().parents), [folder]
    for top in tops:  # grows by the links that are met
        for root, folders, files in os.walk(top):
            here = Path(root)
            if (real := here.resolve()) in seen:
                folders.clear()
                continue
            seen.add(real)
            folders.sort()
            tops += [here / inner for inner in folders if (here / inner).is_symlink()]
            if name in files:
                found.append(here / name)
    return sorted(found)


def can_write(folder: Path) -> bool:
    """Whether files can be made in ``folder``, or it can be made itself; nothing is left behind."""
    try:
        there = next(p for p in (folder.absolute(), *folder.absolute().parents) if p.exists())
        with tempfile.TemporaryFile(dir=there):
            return True
    except OSError:
        return False


def apply_umask(path: Path) -> None:
    """Give a file, or all files below a folder, the mode of new files there.

    safetensors writes files for their owner alone, whatever the umask.
    """
    if path.is_dir():
        for file in [inner for inner in path.rglob("*") if inner.is_file()]:
            apply_umask(file)
        return
    if stat.S_IMODE(path.stat().st_mode) & 0o077:
        return
    # Reading the umask would set it for all threads, so look at the mode of a new file instead.
    new = path.with_name(f".{uuid.uuid4().hex}.partial")
    new.touch()
    try:
        mode = stat.S_IMODE(new.stat().st_mode)
        if mode != stat.S_IMODE(path.stat().st_mode):  # some disks let no mode be set
            path.chmod(mode)
    finally:
        new.unlink()


def write_text(path: Path, text: str, *, shared: bool = False) -> None:
    """Replace a text file atomically; ``shared`` as for :func:`write_atomic`."""

    def write(partial: Path) -> None:
        partial.write_text(text)

    write_atomic(path, write, shared=shared, repeatable=True)


def write_bytes(path: Path, content: bytes) -> None:
    """Replace a file atomically."""

    def write(partial: Path) -> None:
        partial.write_bytes(content)

    write_atomic(path, write, repeatable=True)


def write_json(path: Path, data: Any, *, shared: bool = False) -> None:
    """Replace a JSON file atomically; ``shared`` as for :func:`write_atomic`."""
    write_text(path, json.dumps(data, indent=1, sort_keys=True) + "\n", shared=shared)


def raise_if_unwritable(error: Exception, path: Path) -> None:
    """Turn the error of a full, write-protected or absent disk into one line for the user.

    For any other error, do nothing.
    """
    if fault := passing_fault(error):
        raise OutageError.of(path, fault) from None
    if _means_full(error, path):
        what, advice = "the disk is full", "Free some space"
    elif (number := error_number(error)) in REFUSALS:
        what, advice = f"cannot be written ({os.strerror(number)})", "See to that"
    else:
        return
    raise ConfigError(
        f"{path}: {what}; nothing already saved is lost. {advice} and give the same command again"
    ) from None


def _means_full(error: Exception, path: Path) -> bool:
    if error_number(error) in (errno.ENOSPC, errno.EDQUOT):
        return True
    # torch.save says at which byte its file is wrong, not why.
    return isinstance(error, RuntimeError) and shutil.disk_usage(path.parent).free < NOTHING


def write_array(path: Path, array: np.ndarray, *, shared: bool = False) -> None:
    """Replace a ``.npy`` file atomically; ``shared`` as for :func:`write_atomic`."""
    import numpy as np  # commands that write text start without it

    def write(partial: Path) -> None:
        with partial.open("wb") as file:  # numpy would append .npy to a name
            np.save(_Written(file.write), array)

    write_atomic(path, write, shared=shared, repeatable=True)


@dataclass(frozen=True)
class _Written:
    """A wrapper that makes numpy call ``write``, so that a full disk raises its error number.

    numpy writes to a real file directly, and then reports only how many bytes are missing.
    """

    write: Callable[[bytes], int]


def is_on(kind: str, path: Path | int) -> bool:
    """Whether a path or a descriptor is on a file system, or a mount option, such as "tmpfs"."""
    import psutil

    device = os.stat(path).st_dev
    for mount in psutil.disk_partitions(all=True):
        is_kind = kind == mount.fstype or kind in mount.opts.split(",")
        with suppress(OSError):  # a mount that we may not look at
            if is_kind and os.stat(mount.mountpoint).st_dev == device:
                return True
    return False


def default_cache() -> Path:
    """The user's cache: ``$PVVAE_CACHE``, else ``~/.cache/pvvae``. It is not created here."""
    named = os.environ.get("PVVAE_CACHE")
    return Path(named) if named else Path.home() / ".cache" / "pvvae"
