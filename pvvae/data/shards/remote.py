"""Shards on a web server or in an object store: read by ranges, through a bounded cache on disk.

All processes of a machine share the cache.
"""

import fcntl
import hashlib
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from pvvae.addresses import read_address
from pvvae.data.shards.tars import Extent
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable, write_bytes

GIGABYTES = 50.0
"""The cache's size, unless ``$PVVAE_REMOTE_GB`` sets it. Ours: it fits on a system disk."""
ROOM = 0.8  # eviction shrinks the cache to this share, so that it is not needed for every clip
DIGITS = 32
"""The hex digits of a sha256 in a cached file's name. Ours: enough to avoid collisions."""


class RemoteFolder:
    """A folder at a URL, whose files are read through a cache on the local disk."""

    def __init__(self, url: str, *, cache: Path | None = None, most: int | None = None) -> None:
        """Cache at most ``most`` bytes of clips in the folder ``cache``, and also the indexes."""
        self.url = url.rstrip("/")
        root = Path(os.environ.get("PVVAE_CACHE") or Path.home() / ".cache" / "pvvae")
        self._clips = (cache or root) / "remote"
        self._most = most or int(float(os.environ.get("PVVAE_REMOTE_GB") or GIGABYTES) * 1e9)
        self.folder = self._clips.parent / "remote_indexes" / _digest(self.url)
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
        with beside.with_name(".lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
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
        part = f"{self.url}/{name} {extent.offset} {extent.size} {sha256}"
        path = self._clips / _digest(part.rstrip())
        with suppress(FileNotFoundError):
            data = path.read_bytes()
            os.utime(path)  # the last to be removed
            return data
        data = read_address(f"{self.url}/{name}", extent)
        if len(data) <= self._most:
            self._keep(path, data)
        return data

    def _keep(self, path: Path, data: bytes) -> None:
        """Add data to the cache, evicting first so that its size limit is never exceeded."""
        try:
            self._clips.mkdir(parents=True, exist_ok=True)
            with self._locked() as total:
                held = int(total.read_text() or 0) if total.exists() else 0
                if held + len(data) > self._most:
                    held = self._shrink(int(ROOM * self._most) - len(data))
                # First: a process that is killed here has counted too much, not too little.
                total.write_text(str(held + len(data)))
                write_bytes(path, data)
        except OSError as error:
            raise_if_unwritable(error, path)
            raise

    def _shrink(self, most: int) -> int:
        """Evict the least recently read clips down to ``most`` bytes; return the bytes left."""
        found = []
        for entry in os.scandir(self._clips):
            if not entry.name.startswith("."):
                facts = entry.stat()
                found.append((facts.st_mtime, facts.st_size, entry.path))
        held = sum(size for _, size, _ in found)
        for _, size, path in sorted(found):
            if held <= most:
                break
            os.unlink(path)
            held -= size
        return held

    @contextmanager
    def _locked(self) -> Iterator[Path]:
        """Lock the cache against other processes, and yield the file that holds its total size."""
        with (self._clips / ".lock").open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield self._clips / ".total"


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:DIGITS]
