"""What a scan of foreign tars has found so far, for one process at a time to go on with."""

import errno
import fcntl
import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, fields
from pathlib import Path
from typing import IO, Any

from pvvae.data.shards.samples import Reject, Sample
from pvvae.run.progress_bar import say

COLUMNS = tuple(field.name for field in fields(Sample) if field.name != "digest")
"""What is kept of a sample. Earlier versions left out the last ones; their lines count as none."""


@dataclass(frozen=True)
class TarContents:
    """What is in one tar."""

    samples: tuple[Sample, ...]
    labels: tuple[int | str | None, ...]
    rejects: tuple[Reject, ...]
    problem: str | None
    """Why not all of it can be read."""
    doubts: tuple[str, ...] = ()
    """A line for each caption that may have been misread, or is not used."""


class ScanRecord:
    """A line for each tar, written as soon as it has been looked at."""

    def __init__(self, file: IO[str] | None, *, headers: bool = False) -> None:
        """Without a file nothing is kept."""
        self._file = file
        self.headers = headers
        """Whether this scan reads the headers of videos; one that does not is another."""

    @property
    def is_kept(self) -> bool:
        """Whether what is found will be there for the next process."""
        return self._file is not None

    def known(self, paths: Sequence[Path]) -> dict[int, TarContents]:
        """Contents, by place in ``paths``, of the tars that have not changed since they were read.

        A line that was cut when a scan was killed counts as none.
        """
        if self._file is None:
            return {}
        self._file.seek(0)
        numbers = {path.name: number for number, path in enumerate(paths)}
        found, line = {}, "\n"
        for line in self._file:
            with suppress(ValueError, KeyError, TypeError, OSError):
                tar = json.loads(line)
                number = numbers[tar["name"]]
                same = tar.get("headers", False) == self.headers
                if same and tar["state"] == _state(paths[number]):
                    found[number] = _read(tar, number)
        if not line.endswith("\n"):
            self._write("\n")
        return found

    def add(self, path: Path, contents: TarContents) -> None:
        """Keep what is in a tar."""
        with suppress(OSError):  # a tar that is gone by now is looked at again
            tar = {
                "name": path.name,
                "state": _state(path),
                "headers": self.headers,
                "samples": [[getattr(s, name) for name in COLUMNS] for s in contents.samples],
                "labels": contents.labels,
                "rejects": [vars(reject) for reject in contents.rejects],
                "problem": contents.problem,
                "doubts": contents.doubts,
            }
            self._write(json.dumps(tar) + "\n")

    def _write(self, text: str) -> None:
        """Append; on a full disk the scan goes on without a record."""
        if self._file is not None:
            try:
                self._file.write(text)
                self._file.flush()
            except OSError:
                self._file = None


@contextmanager
def scan_record(path: Path, *, headers: bool = False) -> Iterator[ScanRecord]:
    """The record at ``path``, which this process alone holds: others wait here until it is done.

    Where the folder cannot be written, or has no locks, every process scans for itself. ``headers``
    is as in :class:`ScanRecord`.
    """
    with ExitStack() as stack:
        try:
            file = stack.enter_context(path.open("a+", encoding="utf-8"))
            _hold(file, path)
        except OSError:
            yield ScanRecord(None, headers=headers)
            return
        try:
            yield ScanRecord(file, headers=headers)
        finally:
            if not os.fstat(file.fileno()).st_size:  # there were no tars
                path.unlink(missing_ok=True)


def _hold(file: IO[str], path: Path) -> None:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        if error.errno not in (errno.EAGAIN, errno.EACCES):
            raise
        say(f"{path.parent}: another process is indexing its shards; waiting for that")
        fcntl.flock(file, fcntl.LOCK_EX)


def _state(path: Path) -> list[int]:
    facts = path.stat()
    return [facts.st_size, facts.st_mtime_ns]


def _read(tar: Mapping[str, Any], number: int) -> TarContents:
    """What :meth:`ScanRecord.add` wrote of a tar that is shard ``number`` now."""
    rows = (dict(zip(COLUMNS, row, strict=True)) for row in tar["samples"])
    return TarContents(
        samples=tuple(Sample(**row | {"shard": number}) for row in rows),
        labels=tuple(tar["labels"]),
        rejects=tuple(Reject(**reject) for reject in tar["rejects"]),
        problem=tar["problem"],
        doubts=tuple(tar["doubts"]),
    )
