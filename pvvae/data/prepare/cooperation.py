"""How several commands prepare one folder at the same time: locks, and shared headers."""

import hashlib
import json
import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import IO, Any

from pvvae.data.prepare.headers import AT_ONCE, Header, SourcesFrom, header_jobs, read_job
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Check, Source
from pvvae.data.prepare.workers import work_off
from pvvae.data.video.timeline import Listing
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.run.locks import lock, unlock
from pvvae.run.progress import say, tracked

# --- File locks

LOCK = ".preparing"
"""The name of the lock file that exists in the output folder while it is being prepared."""


@contextmanager
def folder_lock(out: Path, *, shared: bool = False) -> Iterator[None]:
    """Wait until ``out`` is this command's alone, or shared with other parts only.

    The lock file, and folders that were made just for it, are removed by the last holder. A
    folder that is read-only or has no locks is used without.
    """
    made = [path for path in (out, *out.parents) if not os.path.lexists(path)]
    file = _acquire(out / LOCK, shared=shared)
    try:
        yield
    finally:
        with suppress(OSError):  # another command holds it too, or the folder has contents
            if file is not None:
                with file:
                    if shared:
                        unlock(file)  # or two that end at once would block each other
                        lock(file)
                    if _is_at(file, out / LOCK):
                        (out / LOCK).unlink()
            for path in made:
                path.rmdir()


@contextmanager
def unit_lock(path: Path, *, wait: bool) -> Iterator[bool]:
    """Lock a unit and yield whether that succeeded. With ``wait``, block until it does."""
    with path.open("a") as file:
        is_free = True
        try:
            lock(file, wait=wait)
        except BlockingIOError:
            is_free = False
        except OSError:
            pass  # the file system has no locks
        yield is_free


def _acquire(path: Path, *, shared: bool) -> IO[str] | None:
    while True:
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            file = path.open("a+")  # NFS needs reading for a shared lock, writing for the other
        except OSError:
            return None
        try:
            try:
                lock(file, shared=shared)
            except BlockingIOError:
                say(f"{path.parent}: another command is preparing it; waiting for that")
                lock(file, shared=shared, wait=True)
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


# --- Shared headers


def read_headers_of_all(
    sources: Sequence[Source],
    settings: PackSettings,
    *,
    processes: int,
    check: Check,
    out: Path,
    part: tuple[int, int],
) -> list[Header]:
    """Like ``read_headers``, but share the reading with other commands that pack ``out``.

    How the work is divided follows from all headers, so each call needs them. It reads its share
    first, then what no other has read by then, and waits for none: the others may not have begun.

    Args:
        sources: all sources, which must be the same in every call.
        settings: the settings of the pack.
        processes: number of worker processes; 0 reads in this process.
        check: whether videos will be decoded, or their containers trusted.
        out: the folder to be packed; headers are cached beside it until :func:`forget_headers`.
        part: (k, n) of the k-th of n calls, counted from 1.
    """
    jobs = header_jobs(sources)
    found: dict[int, list[Header]] = {}

    def place(some: Sequence[Source]) -> Path:
        states = [(source, _state(source.path)) for source in some]
        digest = hashlib.sha256(repr((settings, check, states)).encode("utf-8", "backslashreplace"))
        return _folder(out) / f"{digest.hexdigest()}.json"

    def left() -> Iterator[SourcesFrom]:
        for start, some in _own_first(jobs, *part):
            path = place(some)
            try:
                known = json.loads(path.read_text())
            except OSError:  # not there, or removed by the call that ended last
                yield start, some
            else:
                found[start] = list(map(_header, some, known, strict=True))

    helpers = min(processes, len(jobs) - 1)
    done = work_off(left(), partial(read_job, settings, check), processes=helpers)
    for job, headers in tracked(done, f"reading headers, {AT_ONCE} at a time", few=4):
        found[job[0]] = headers
        with suppress(OSError, ConfigError):  # where nothing can be kept, each reads all
            write_text(place(job[1]), json.dumps(list(map(_plain, headers))), shared=True)
    return [header for start, _ in jobs for header in found[start]]


def forget_headers(out: Path) -> None:
    """Delete the headers that cooperating commands have cached, once the pack is complete."""
    shutil.rmtree(_folder(out), ignore_errors=True)


def _folder(out: Path) -> Path:
    out = out.absolute()
    return out.with_name(f".{out.name}.headers")


def _own_first(jobs: Sequence[SourcesFrom], k: int, n: int) -> list[SourcesFrom]:
    """Order the jobs for the k-th of n calls: its own first, then each other's in reverse."""
    others = [job for i in range(k, k + n - 1) for job in reversed(jobs[i % n :: n])]
    return [*jobs[k - 1 :: n], *others]


def _state(path: Path) -> tuple[int, int] | None:
    """A file's size and modification time, to detect changes; None if it is inaccessible."""
    try:
        facts = os.stat(path)
    except OSError:
        return None
    return facts.st_size, facts.st_mtime_ns


def _plain(header: Header) -> dict[str, Any]:
    """Convert a header to JSON data, omitting the source fields that every call already has."""
    source = header.source
    known = {name: value for name, value in vars(header).items() if name != "source"}
    listing = source.listing and asdict(source.listing)
    return known | {"part": [source.start, source.stop], "listing": listing}


def _header(source: Source, plain: dict[str, Any]) -> Header:
    """The inverse of :func:`_plain`."""
    (start, stop), listing = plain.pop("part"), plain.pop("listing")
    whole = listing and Listing(**listing)
    source = replace(source, start=start, stop=stop, seconds=None, listing=whole)
    plain["size"] = tuple(plain["size"])
    return Header(source, **plain)
