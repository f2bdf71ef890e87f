"""Downloading weights into a cache that several processes share."""

import os
import socket
import ssl
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from http.client import HTTPException
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from filelock import FileLock, Timeout

from arch.offline import is_offline
from pvvae import addresses
from pvvae.config.reading import file_digest
from pvvae.distributed import life
from pvvae.errors import ConfigError
from pvvae.metrics.weight_catalog import Release
from pvvae.run.progress_bar import Bar

CHUNK_BYTES = 2**18
BUSY = (408, 429)
"""HTTP statuses below 500 that ask for another try."""
REMEDY = (
    "; try again, or run `pvvae weights --fetch FOLDER` on a machine with internet and set "
    "PVVAE_WEIGHTS=FOLDER"
)


@contextmanager
def download_lock(cache: Path) -> Iterator[None]:
    """Let one process download at a time. Look in the cache again after entering."""
    lock = FileLock(cache / ".download.lock", mode=0o666)  # empty, and for all users of a cache
    while not lock.is_locked:
        try:
            cache.mkdir(parents=True, exist_ok=True)
            lock.acquire(timeout=1)
        except Timeout:
            life.alive()  # waiting for another rank's download is not a hang
        except (OSError, NotImplementedError) as error:
            raise ConfigError(
                f"{cache}: cannot store weights here ({error}); set PVVAE_CACHE to another folder"
            ) from None
    try:
        yield
    finally:
        lock.release()


def download(
    name: str,
    releases: Sequence[Release],
    cache: Path,
    *,
    verify: Callable[[Path], object] = lambda path: None,
) -> Path:
    """Fetch the first release that arrives intact. The caller holds :func:`download_lock`.

    Args:
        name: the network, for messages.
        releases: alternatives, in order of preference.
        cache: the destination folder. A file gets its name there only after it is verified.
        verify: raises ConfigError for a file with the wrong content.

    Raises:
        ConfigError: with the reason for each address, if none works.
    """
    problems = ["PVVAE_OFFLINE is set"] if is_offline() else []
    for release in () if problems else releases:
        # Some cluster file systems lock within a node only, so each node has its own file.
        partial = cache / f".partial-{socket.gethostname()}-{release.file}"
        for url in release.addresses():
            try:
                _transfer_with_retries(url, partial, title=name)
                if release.sha256 not in (None, found := file_digest(partial)):
                    raise ConfigError(f"wrong checksum {found}, expected {release.sha256}")
                verify(partial)
                return partial.replace(cache / release.file)
            except (OSError, HTTPException, ValueError) as error:
                reason = str(getattr(error, "reason", error)).removeprefix(f"{partial}: ")
                problems.append(f"{url}: {reason}")
            finally:
                partial.unlink(missing_ok=True)
    raise ConfigError(
        f"{name}: cannot download the weights to {cache} ({'; '.join(problems)}){REMEDY}"
    )


def _transfer_with_retries(url: str, path: Path, *, title: str) -> None:
    """Try again after each of ``addresses.PAUSES``; raise the last error."""
    for pause in addresses.PAUSES:
        try:
            return _transfer(url, path, title=title)
        except (OSError, HTTPException) as error:
            if not _may_pass(error):
                raise
        life.alive()
        time.sleep(pause)
    return _transfer(url, path, title=title)


def _may_pass(error: BaseException) -> bool:
    """Whether the server is busy or the connection broke.

    A missing file, a full disk or a machine without internet stays as it is, and the user should
    not wait for that answer.
    """
    if isinstance(error, HTTPError):
        return error.code >= 500 or error.code in BUSY
    cause = getattr(error, "reason", None)
    broke = ConnectionError | TimeoutError | HTTPException | ssl.SSLEOFError
    return isinstance(error, broke) or isinstance(cause, broke)


def _transfer(url: str, path: Path, *, title: str) -> None:
    request = Request(url, headers=addresses.CLIENT)
    with urlopen(request, timeout=addresses.SECONDS) as response, path.open("wb") as file:
        size = int(response.headers.get("Content-Length", 0))
        with Bar(
            desc=f"downloading {title}",
            total=size or None,
            unit="B",
            unit_scale=True,
            delay=0.5,
            mininterval=0.5 if sys.stderr.isatty() else 10.0,
        ) as bar:
            while chunk := response.read(CHUNK_BYTES):
                bar.update(file.write(chunk))
        if file.tell() < size:
            raise ConnectionError(f"cut off after {file.tell()} of {size} bytes")
        file.flush()
        os.fsync(file.fileno())
