"""WebDataset tar files: equal contents give equal bytes, and nothing is unpacked to be listed."""

import hashlib
import io
import json
import os
import tarfile
import zlib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

from pvvae.data.file_names import is_hidden, printable
from pvvae.data.tables.text import (
    CAPTION_SUFFIXES,
    LONGEST,
    TOO_LARGE,
    captions_in,
    decoded_caption,
)
from pvvae.errors import ConfigError
from pvvae.files import is_file, names_in, write_atomic
from pvvae.outages import passing_fault, waiting

SAMPLED = 2**16
"""Bytes at each end of a file that are hashed for its key. Ours: files that differ only in between
share a key, which merely puts them on the same side of a split."""

Members = Mapping[str, bytes]
"""What a sample holds: extension (without the dot) to contents."""
BUFFERED = 2**15
"""The buffer size in bytes for reading a tar member. It matches FFmpeg's reads, and the first read
includes a short clip's frame index."""


class Extent(NamedTuple):
    """Where a member's contents lie in its tar."""

    offset: int
    size: int


def write_tar(path: Path, samples: Iterable[tuple[str, Members]]) -> None:
    """Write (key, members) samples in order; ``path`` appears whole or not at all.

    Raises:
        ConfigError: if the disk is full.
    """
    from webdataset import TarWriter  # brings torch, which takes seconds; reading does without

    def write(partial: Path) -> None:
        with partial.open("wb") as file, TarWriter(file, encoder=False, mtime=0.0) as tar:
            for key, members in samples:
                tar.write({"__key__": key, **members})

    write_atomic(path, write)


def shard_files(folder: Path) -> list[Path]:
    """The tars of a folder by name, hidden ones left out."""
    return sorted(folder / n for n in names_in(folder) if n.endswith(".tar") and not is_hidden(n))


def list_tar(path: Path) -> dict[str, dict[str, Extent]]:
    """List a tar's members in file order, as a mapping from key to extension to byte range.

    WebDataset's naming: the key ends at the first dot of the file name, folders belong to it.
    Hidden members (``._a.mp4`` of a Mac) are left out.

    Raises:
        ConfigError: for any problem that :func:`list_whole` finds.
    """
    found, problem = list_whole(path)
    if problem is not None:
        raise ConfigError(problem)
    return found


@waiting
def list_whole(path: Path) -> tuple[dict[str, dict[str, Extent]], str | None]:
    """Like :func:`list_tar`, but return the complete members and an error message or None.

    The file may be invalid, compressed (which prevents random access to its members), or
    truncated.
    """
    found: dict[str, dict[str, Extent]] = {}
    try:
        size = path.stat().st_size
        with tarfile.open(path, "r:") as tar:
            for member in tar:
                if member.isfile() and not is_hidden(member.name):
                    folder, slash, name = printable(member.name).rpartition("/")
                    stem, _, extension = name.partition(".")
                    extent = Extent(member.offset_data, member.size)
                    if sum(extent) > size:
                        return found, f"{path}: truncated inside {folder}{slash}{name}"
                    found.setdefault(folder + slash + stem, {})[extension.lower()] = extent
    except (tarfile.TarError, OSError) as error:
        if passing_fault(error):
            raise
        return found, f"{path}: not an uncompressed, whole tar ({error})"
    return found, None


@waiting
def read_extent(path: Path, extent: Extent) -> bytes:
    """Read a tar member's bytes.

    Raises:
        ConfigError: if the file is missing or shorter than it was.
    """
    try:
        return _read_once(path, extent)
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None


def read_captions(
    path: Path, members: Mapping[str, Extent], facts: Mapping[str, Any]
) -> tuple[tuple[str, ...], str]:
    """A sample's captions, from a member or else its JSON ``facts``, and any doubt about them."""
    names = (*CAPTION_SUFFIXES, "caption.txt", "prompt.txt", "prompt")
    caption = doubt = ""
    if extent := next((members[name] for name in names if name in members), None):
        data = read_extent(path, Extent(extent.offset, min(extent.size, LONGEST + 1)))
        caption, doubt = decoded_caption(data)
    if caption:
        return (caption,), doubt
    captions = captions_in(facts)
    if sum(map(len, captions)) > LONGEST:
        return (), TOO_LARGE
    if any("\ufffd" in text for text in captions):
        doubt = "not UTF-8 in its JSON, so some characters are lost"
    return captions, doubt


def _read_once(path: Path, extent: Extent) -> bytes:
    """Read a byte range without retrying, opening the file anew each time.

    No descriptor is shared with a forked reader or kept for thousands of shards, and beside
    decoding a clip an open costs nothing.
    """
    cut = ConfigError(f"{path}: shorter than its index says; copy or pack it again")
    with io.FileIO(path) as file:
        # Checked first, because read() allocates the full size even if the file is shorter.
        if extent.offset + extent.size > os.fstat(file.fileno()).st_size:
            raise cut
        file.seek(extent.offset)
        data = file.read(extent.size)
        while len(data) < extent.size:  # one read returns at most 2 GiB
            part = file.read(extent.size - len(data))
            if not part:
                raise cut
            data += part
        return data


class _MemberBytes(io.RawIOBase):
    """A member's contents as an unbuffered file."""

    def __init__(self, path: Path, extent: Extent) -> None:
        self._path, self._extent, self._at = path, extent, 0

    def readable(self) -> bool:
        return True

    seekable = readable

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        begin = {io.SEEK_SET: 0, io.SEEK_CUR: self._at, io.SEEK_END: self._extent.size}[whence]
        self._at = max(begin + offset, 0)
        return self._at

    def readinto(self, buffer: Any) -> int:
        size = max(min(len(buffer), self._extent.size - self._at), 0)
        buffer[:size] = read_extent(self._path, Extent(self._extent.offset + self._at, size))
        self._at += size
        return size


def open_extent(path: Path, extent: Extent) -> BinaryIO:
    """A member's contents as a file, of which only what is asked for is read.

    Reading raises as :func:`read_extent`.
    """
    return io.BufferedReader(_MemberBytes(path, extent), BUFFERED)


def digest_of_ends(
    parts: Iterable[tuple[Path, Extent | None]],
    *,
    name: str,
    frames: tuple[int, int | None] = (0, None),
) -> str:
    """The digest with which the keys of a video's packed clips begin.

    Args:
        parts: the video's files, each whole or with the part of it that holds the video.
        name: stands in for the content if a file cannot be read.
        frames: the first frame that is used, and the frame after the last.
    """
    digest = hashlib.sha256(json.dumps(frames).encode())
    try:
        for path, extent in parts:
            digest.update(_ends(path, extent))
    except OSError:
        digest.update(json.dumps(name).encode())
    return digest.hexdigest()


@waiting
def _ends(path: Path, extent: Extent | None = None) -> bytes:
    """Size, first and last bytes of a file, or of a part of it."""
    if not is_file(path):
        raise OSError
    with path.open("rb") as file:
        offset, size = extent or (0, file.seek(0, os.SEEK_END))
        file.seek(offset)
        head = file.read(min(SAMPLED, size))
        file.seek(offset + max(size - SAMPLED, 0))
        return size.to_bytes(8, "big") + head + file.read(min(SAMPLED, size))


# --- Checksums, which reveal flipped bits that still decode

DIGITS = 16
"""Digits of a sha256 that are kept. Ours: a damaged clip passes once in 10^19."""
SEAL = b"\0\0\0\x14freepvvaecrc"
"""The start of an MP4 box of 20 bytes, which players skip. It ends with a CRC-32 of the video."""
SEAL_SIZE = len(SEAL) + 4


def stored_digest(data: bytes) -> str:
    """The checksum that an index stores for a clip: the first digits of its sha256."""
    return hashlib.sha256(data).hexdigest()[:DIGITS]


def sealed(video: bytes) -> bytes:
    """An MP4 file with a checksum at its end.

    The whole file is checked for each clip that is read from it. Without SHA instructions, its
    digest takes up to a quarter of that clip's time, and this checksum a seventh as much.
    """
    return video + _seal(video)


def is_intact(data: bytes, digest: bytes) -> bool:
    """Whether a clip's bytes match their embedded checksum, or else the index's ``digest``."""
    end = data[-SEAL_SIZE:]
    if end.startswith(SEAL) and end == _seal(memoryview(data)[:-SEAL_SIZE]):
        return True
    return stored_digest(data).encode() == digest


def _seal(video: bytes | memoryview) -> bytes:
    return SEAL + zlib.crc32(video).to_bytes(4, "big")
