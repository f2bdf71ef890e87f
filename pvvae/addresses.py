"""Reading files from URLs, with retries if a server stalls, fails or truncates its answer.

``http(s)://`` needs nothing else; for ``s3://`` and others fsspec wants a package of its own
(s3fs), and says which.
"""

import errno
import hashlib
import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from pvvae.errors import ConfigError
from pvvae.files import default_cache
from pvvae.outages import UnavailableError, waited

if TYPE_CHECKING:
    import httpx2

SECONDS = 30.0
"""The timeout after which a request is retried. Ours: object stores answer within a second."""
PAUSES = (1.0, 5.0, 15.0)
"""Seconds before each retry where the address may be wrong. Ours: the user waits for the answer."""
HEADERS = {"User-Agent": "pvvae", "Accept-Encoding": "identity"}
"""Some servers refuse the user agents of libraries, and ranges count uncompressed bytes."""
GONE = (401, 403, 404, 410)
"""HTTP statuses that are permanent, and so are not retried."""
BUSY = (408, 429)
"""HTTP statuses below 500 that ask for another try."""
CHUNK_BYTES = 2**18


class _WrongAnswerError(OSError):
    """A server has answered, but not with what was asked for."""


def is_remote(folder: Path | str) -> bool:
    """Whether a folder is given as a URL."""
    return isinstance(folder, str) and "://" in folder


def retried[T](action: Callable[[], T], may_pass: Callable[[BaseException], bool]) -> T:
    """Call ``action``, and again after each of ``PAUSES`` while its error may pass."""
    import tenacity  # late, because every command imports this file

    return tenacity.Retrying(
        retry=tenacity.retry_if_exception(may_pass),
        wait=tenacity.wait_chain(*map(tenacity.wait_fixed, PAUSES)),
        stop=tenacity.stop_after_attempt(1 + len(PAUSES)),
        reraise=True,
    )(action)


def read_address(url: str, part: tuple[int, int] | None = None) -> bytes:
    """Read the file at ``url``, or its byte range ``part`` (offset, size), with retries.

    A busy server is waited for. So is one that cannot be reached, if it has ever answered this
    user; otherwise its address is probably wrong.

    Raises:
        ConfigError: if the file cannot be read.
        OutageError: if the server stays away.
    """
    note = _note_on(url)

    def read() -> bytes:
        try:
            with opened(url, part) as (_, chunks):
                data = b"".join(chunks)
        except OSError as error:
            if may_pass(error) and not isinstance(error, _WrongAnswerError) and note.exists():
                raise UnavailableError(str(error) or type(error).__name__) from error
            raise
        if part is not None and len(data) != part[1]:
            raise _WrongAnswerError(f"gave {len(data)} bytes of {part[1]}")
        _leave(note)
        return data

    def may_pass(error: BaseException) -> bool:
        is_settled = isinstance(error, FileNotFoundError | PermissionError | UnavailableError)
        return isinstance(error, OSError) and not is_settled

    try:
        return waited(lambda: retried(read, may_pass), url)
    except OSError as error:
        raise ConfigError(f"{url}: cannot be read: {str(error) or type(error).__name__}") from None


def _note_on(url: str) -> Path:
    """The file whose existence says that the server of this address has answered before."""
    server = "/".join(url.split("/")[:3])
    return default_cache() / "servers" / hashlib.sha256(os.fsencode(server)).hexdigest()[:32]


@cache
def _leave(note: Path) -> None:
    with suppress(OSError):
        note.parent.mkdir(parents=True, exist_ok=True)
        note.touch()


@contextmanager
def opened(url: str, part: tuple[int, int] | None = None) -> Iterator[tuple[int, Iterable[bytes]]]:
    """Ask once for a file or its byte range. Yield its size, or 0 if unknown, and its chunks.

    Raises:
        ConnectionError: if the server is busy, or the connection broke.
        FileNotFoundError: if the server does not have the file, or does not give it to us.
        OSError: for other failures, such as a host name that is not found.
        ConfigError: if the address is malformed, or of an unknown kind.
    """
    if not url.startswith(("http://", "https://")):
        data = _from_store(url, part)
        yield len(data), [data]
        return
    import httpx2

    wanted = {} if part is None else {"Range": f"bytes={part[0]}-{sum(part) - 1}"}
    try:
        with _client(os.getpid()).stream("GET", url, headers=wanted, timeout=SECONDS) as answer:
            status = answer.status_code
            if not answer.is_success:
                kind = UnavailableError if status >= 500 or status in BUSY else _WrongAnswerError
                problem = f"HTTP status {status} ({answer.reason_phrase})"
                raise (FileNotFoundError if status in GONE else kind)(problem)
            if part is not None and status != 206:
                raise _WrongAnswerError("the server does not give parts of files")
            yield int(answer.headers.get("Content-Length", 0)), answer.iter_raw(CHUNK_BYTES)
    except (httpx2.InvalidURL, httpx2.UnsupportedProtocol, UnicodeError) as error:
        raise ConfigError(f"{url}: {error}") from None
    except (httpx2.RemoteProtocolError, httpx2.ReadError) as error:
        raise UnavailableError(f"cut off ({error})") from error
    except httpx2.HTTPError as error:
        is_broken = isinstance(error, httpx2.TimeoutException) or _was_dropped(error)
        raise (ConnectionError if is_broken else OSError)(str(error)) from error


@cache
def _client(process: int) -> httpx2.Client:
    """The client that keeps a process's connections open. A forked reader needs its own."""
    import httpx2

    try:
        limits = httpx2.Limits(keepalive_expiry=SECONDS)  # longer than a training step
        return httpx2.Client(headers=HEADERS, follow_redirects=True, limits=limits)
    except (ValueError, httpx2.InvalidURL) as error:
        remedy = "correct https_proxy, http_proxy, all_proxy or no_proxy"
        raise ConfigError(f"the proxy cannot be used ({error}); {remedy}") from None


def _was_dropped(error: BaseException | None) -> bool:
    """Whether the other side refused or ended the connection, by the causes of an error."""
    from ssl import SSLEOFError

    while error is not None and not isinstance(error, ConnectionError | SSLEOFError):
        error = error.__cause__ or error.__context__
    return error is not None


def _from_store(url: str, part: tuple[int, int] | None) -> bytes:
    import fsspec

    try:
        system, path = fsspec.core.url_to_fs(url)
    except (ImportError, ValueError) as error:
        raise ConfigError(f"{url}: {error}") from None
    try:
        if part is None:
            return bytes(system.cat_file(path))
        # By name: the second parameter of s3fs is another one.
        return bytes(system.cat_file(path, start=part[0], end=sum(part)))
    except OSError as error:
        if error.errno == errno.EBUSY:  # s3fs gives this for a status of 503
            raise UnavailableError(str(error)) from error
        if error.errno == errno.EINVAL:  # and this for a range beyond the file's end
            raise _WrongAnswerError(str(error)) from error
        raise
    except Exception as error:
        # The S3 and Google clients raise their own types for a lost connection, which is retried,
        # and for missing credentials, which are not.
        kind = type(error).__name__
        raise (PermissionError if "Credentials" in kind else OSError)(f"{kind}: {error}") from error
