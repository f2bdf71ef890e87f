"""Writing tar shards sample by sample, with rollback of a source found to be damaged."""

import hashlib
import os
import tarfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import IO, NamedTuple

from pvvae.data.shards.samples import Shard
from pvvae.data.shards.tars import DIGITS
from pvvae.errors import ConfigError

AT_ONCE = 2**18
"""Bytes that are read, hashed and written before the next. Ours: they stay in a core's cache, which
makes half the work of a whole file in memory."""
MODE, OWNER = 0o444, "bigdata"
"""What WebDataset's own writer gives members: equal clips make equal bytes."""
LARGEST = 8**11
"""Bytes of a member at which ustar's eleven octal digits end: 8 GiB."""


class Written(NamedTuple):
    """The contents of a member: where they lie, and their digest."""

    offset: int
    size: int
    digest: str


class Mark(NamedTuple):
    """A place to which a writer can go back."""

    tars: int
    samples: int
    offset: int
    digest: "hashlib._Hash"


class ShardWriter:
    """The tars ``NAME-000.tar``, ``NAME-001.tar``, ... of one unit, each of ``most`` samples.

    None has been promised to anyone before :meth:`close`; those of a process that was killed are
    written over.
    """

    def __init__(self, folder: Path, name: str, *, most: int, hashed: bool = True) -> None:
        """Nothing is written yet; ``hashed`` is whether each tar as a whole gets a digest too."""
        self._folder, self._name, self._most, self._hashed = folder, name, most, hashed
        self._tars = 0
        self._samples = 0  # in the tar that grows
        self._shards: list[Shard] = []  # those that are full
        self._file: IO[bytes] | None = None
        self._digest = hashlib.sha256()
        self._buffer = memoryview(bytearray(AT_ONCE))

    def add(self, key: str, members: Mapping[str, bytes | Path]) -> tuple[int, dict[str, Written]]:
        """Write one sample, of contents or of files to be copied.

        Returns:
            which tar it is in, and the places of its members.

        Raises:
            ConfigError: if a file cannot be read to its end.
        """
        if self._file is None or self._samples == self._most:
            self._next()
        assert self._file is not None
        places = {}
        for extension in sorted(members):
            content = members[extension]
            info = tarfile.TarInfo(f"{key}.{extension}")
            info.size, info.mode, info.uname, info.gname = _size(content), MODE, OWNER, OWNER
            if info.size >= LARGEST:
                raise ConfigError(f"{content!s}: 8 GiB or more, too large for a file in a tar")
            self._write(info.tobuf(tarfile.USTAR_FORMAT, "utf-8", "surrogateescape"))
            begin, digest = self._file.tell(), hashlib.sha256()
            for piece in self._pieces(content):
                digest.update(piece)
                self._write(piece)
            if self._file.tell() != begin + info.size:
                raise ConfigError(f"{content!s}: changed while it was copied")
            self._write(bytes(-info.size % tarfile.BLOCKSIZE))
            places[extension] = Written(begin, info.size, digest.hexdigest()[:DIGITS])
        self._samples += 1
        return self._tars - 1, places

    def mark(self) -> Mark:
        """The place after the last sample."""
        offset = self._file.tell() if self._file else 0
        return Mark(self._tars, self._samples, offset, self._digest.copy())

    def back_to(self, mark: Mark) -> None:
        """Forget all samples since ``mark``."""
        if self._file is not None:
            self._file.close()
        for number in range(mark.tars, self._tars):
            self._path(number).unlink()
        self._tars, self._samples, self._digest = mark.tars, mark.samples, mark.digest.copy()
        del self._shards[max(mark.tars - 1, 0) :]
        self._file = None
        if mark.tars:
            self._file = self._path(mark.tars - 1).open("r+b")
            self._file.truncate(mark.offset)
            self._file.seek(mark.offset)

    def close(self) -> list[Shard]:
        """End the last tar; all of them, safe on the disk."""
        if self._file is not None:
            self._end()
        return self._shards

    def _next(self) -> None:
        if self._file is not None:
            self._end()
        self._file = self._path(self._tars).open("wb")
        self._tars, self._samples, self._digest = self._tars + 1, 0, hashlib.sha256()

    def _end(self) -> None:
        assert self._file is not None
        size = self._file.tell() + 2 * tarfile.BLOCKSIZE
        self._write(bytes(2 * tarfile.BLOCKSIZE + -size % tarfile.RECORDSIZE))
        self._file.flush()
        os.fsync(self._file.fileno())
        path = self._path(self._tars - 1)
        sha256 = self._digest.hexdigest() if self._hashed else ""
        self._shards.append(Shard(name=path.name, size=self._file.tell(), sha256=sha256))
        self._file.close()
        self._file = None

    def _pieces(self, content: bytes | Path) -> Iterator[memoryview]:
        """Contents, a part at a time, each valid until the next."""
        if isinstance(content, bytes):
            whole = memoryview(content)
            yield from (whole[at : at + AT_ONCE] for at in range(0, len(whole), AT_ONCE))
            return
        try:
            with content.open("rb", buffering=0) as file:
                while count := file.readinto(self._buffer):
                    yield self._buffer[:count]
        except OSError as error:
            raise _unreadable(content, error) from None

    def _write(self, data: bytes | memoryview) -> None:
        assert self._file is not None
        self._file.write(data)
        if self._hashed:
            self._digest.update(data)

    def _path(self, number: int) -> Path:
        return self._folder / f"{self._name}-{number:03d}.tar"


def _size(content: bytes | Path) -> int:
    if isinstance(content, bytes):
        return len(content)
    try:
        return content.stat().st_size
    except OSError as error:
        raise _unreadable(content, error) from None


def _unreadable(path: Path, error: OSError) -> ConfigError:
    return ConfigError(f"{path}: cannot be read: {error.strerror or error}")
