"""Shards on a web server or in an object store: read by ranges, through a bounded cache on disk.

A user's processes on one machine share the cache.
"""

import hashlib
import os
import shutil
import sqlite3
import zlib
from functools import cache
from pathlib import Path
from typing import Any

import diskcache  # type: ignore[import-untyped]

from pvvae.addresses import read_address
from pvvae.data.shards.tars import Extent
from pvvae.errors import ConfigError
from pvvae.files import is_on, write_bytes
from pvvae.run.locks import lock
from pvvae.run.progress import say

GIGABYTES = 50.0
"""The cache's largest size, unless ``$PVVAE_REMOTE_GB`` sets one. Ours: it fits a system disk."""
DIGITS = 32
"""The hex digits of a sha256 in a cached file's name. Ours: enough to avoid collisions."""


class RemoteFolder:
    """A folder at a URL, whose files are read through a cache on the local disk."""

    def __init__(self, url: str, *, cache: Path | None = None, most: int | None = None) -> None:
        """Cache about ``most`` bytes of clips in the folder ``cache``, and also the indexes."""
        self.url = url.rstrip("/")
        self._cache = cache or (Path(named) if (named := os.environ.get("PVVAE_CACHE")) else None)
        gigabytes = os.environ.get("PVVAE_REMOTE_GB")
        self._most = most or (int(float(gigabytes) * 1e9) if gigabytes else None)
        root = self._cache or Path.home() / ".cache" / "pvvae"
        self.folder = root / "remote_indexes" / _digest(self.url)
        """Where whole files of this address are kept."""

    def fetch(self, name: str) -> Path:
        """Download a whole file into a folder named after its hash, and return its path.

        Raises:
            ConfigError: if the download fails.
        """
        data = read_address(f"{self.url}/{name}")
        path = self.folder / hashlib.sha256(data).hexdigest()[:DIGITS] / name
        if not path.exists():
            write_bytes(path, data)
        return path

    def fetch_once(self, name: str, *, sha256: str, beside: Path) -> None:
        """Download a file with this digest into the folder of ``beside``, unless it is there.

        One process of a machine asks for it, while the others wait.

        Raises:
            ConfigError: if the download fails, or has another digest.
        """
        path = beside.with_name(name)
        if path.exists():
            return
        with beside.with_name(".lock").open("a") as file:
            lock(file, wait=True)
            if path.exists():
                return
            data = read_address(f"{self.url}/{name}")
            if hashlib.sha256(data).hexdigest() != sha256:
                raise ConfigError(
                    f"{self.url}/{name}: does not match {beside.name}; copy both again"
                )
            write_bytes(path, data)

    def read(self, name: str, extent: Extent, *, sha256: str = "") -> bytes:
        """A part of a file, out of the cache if it is there.

        Args:
            name: the file's name.
            extent: the byte range.
            sha256: the digest of the file or of the range, if known. It is part of the cache key,
                so a replaced file is downloaded again.

        Raises:
            ConfigError: if the download fails.
        """
        key = _digest(f"{self.url}/{name} {extent.offset} {extent.size} {sha256}")
        clips = _clip_cache(self._cache, self._most, os.getpid())
        if (data := clips.get(key)) is None:
            clips.keep(key, data := read_address(f"{self.url}/{name}", extent))
        return data


# --- The cache of clips

FAULTS = (OSError, sqlite3.Error, diskcache.Timeout)
SQLITE = {"sqlite_journal_mode": "truncate", "sqlite_mmap_size": 0, "sqlite_synchronous": 0}
"""No shared memory, since several nodes may use one folder, and no flush while it is locked."""


class _BytesOnly(diskcache.Disk):  # type: ignore[misc]
    """Takes a pickle in the cache for a miss, because loading it could run code."""

    def fetch(self, mode: int, filename: str | None, value: Any, read: bool) -> Any:
        is_plain = mode in (diskcache.core.MODE_RAW, diskcache.core.MODE_BINARY)
        return super().fetch(mode, filename, value, read) if is_plain else None


class _ClipCache:
    """The clips that were downloaded last. A fault of the cache costs a download, never a clip."""

    def __init__(self, root: Path | None, most: int | None) -> None:
        """Without ``root``, use the disk for temporary files, since nodes share a home folder."""
        parent = root or Path(os.environ.get("TMPDIR") or "/var/tmp")
        self._folder = parent / f"pvvae-clips-{os.getuid()}"
        self._clips: diskcache.Cache | None = None
        self._most = 0
        try:
            if root is None and is_on("tmpfs", parent):
                raise OSError("it would fill the memory")
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            if self._folder.lstat().st_uid != os.getuid():
                raise OSError("it belongs to another user")
            clips = diskcache.Cache(self._folder, timeout=10, disk=_BytesOnly, **SQLITE)
            if most is None:  # half of the disk's room is left to others
                room = shutil.disk_usage(self._folder).free + clips.volume()
                most = min(int(GIGABYTES * 1e9), room // 2)
            self._clips, self._most = clips, clips.reset("size_limit", most)
        except FAULTS as error:
            self._stop_keeping(error)

    def get(self, key: str) -> bytes | None:
        """The clip, if it is there and whole."""
        if self._clips is None:
            return None
        try:
            data, checksum = self._clips.get(key, tag=True)
        except FAULTS:
            return None
        return data if isinstance(data, bytes) and checksum == _checksum(key, data) else None

    def keep(self, key: str, data: bytes) -> None:
        """Add a clip, in place of the oldest ones if the cache is full."""
        if self._clips is not None and len(data) < self._most:
            try:
                self._clips.set(key, data, tag=_checksum(key, data))
            except FAULTS as error:
                self._clips.close()  # which ends a transaction that would block other readers
                self._stop_keeping(error)

    def _stop_keeping(self, error: Exception) -> None:
        self._most = 0
        reason = getattr(error, "strerror", None) or str(error) or "it stays locked"
        say(
            f"{self._folder}: cannot cache clips ({reason}), so they are downloaded each time; "
            "delete this folder, or set PVVAE_CACHE to one on a local disk"
        )


@cache
def _clip_cache(root: Path | None, most: int | None, process: int) -> _ClipCache:
    """One cache for each process, because a forked reader must not use its parent's database."""
    return _ClipCache(root, most)


def _checksum(key: str, data: bytes) -> int:
    return zlib.crc32(data, zlib.crc32(key.encode()))


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:DIGITS]
