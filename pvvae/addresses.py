"""Reading files from URLs, with retries if a server stalls, fails or truncates its answer.

``http(s)://`` needs nothing else; for ``s3://`` and others fsspec wants a package of its own
(s3fs), and says which.
"""

import errno
from collections.abc import Callable
from pathlib import Path

from pvvae.errors import ConfigError

SECONDS = 30.0
"""The timeout after which a request is retried. Ours: object stores answer within a second."""
PAUSES = (1.0, 5.0, 15.0)
"""Seconds before each retry, also for disks. Ours: a late clip delays a worker, not the run."""
CLIENT = {"User-Agent": "pvvae"}
"""Request headers. Cloudflare refuses the default user agent, Python-urllib."""
GONE = (401, 403, 404, 410)
"""HTTP statuses that are permanent, and so are not retried."""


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

    Raises:
        ConfigError: if the file cannot be read.
    """
    from http.client import HTTPException
    from urllib.error import HTTPError

    def read() -> bytes:
        data = _get(url, part)
        if part is not None and len(data) != part[1]:
            raise OSError(f"gave {len(data)} bytes of {part[1]}")
        return data

    def may_pass(error: BaseException) -> bool:
        if isinstance(error, HTTPError):
            return error.code not in GONE
        is_final = isinstance(error, FileNotFoundError | PermissionError)
        return isinstance(error, OSError | HTTPException) and not is_final

    try:
        return retried(read, may_pass)
    except HTTPError as error:
        raise ConfigError(f"{url}: cannot be read: HTTP status {error.code}") from None
    except (OSError, HTTPException) as error:
        raise ConfigError(f"{url}: cannot be read: {str(error) or type(error).__name__}") from None


def _get(url: str, part: tuple[int, int] | None) -> bytes:
    """Read a URL, or a byte range of it, in a single attempt.

    Raises:
        OSError: if it fails.
    """
    if url.startswith(("http://", "https://")):
        from urllib.request import Request, urlopen

        wanted = {} if part is None else {"Range": f"bytes={part[0]}-{sum(part) - 1}"}
        with urlopen(Request(url, headers=CLIENT | wanted), timeout=SECONDS) as answer:
            if part is not None and answer.status != 206:
                raise OSError(errno.EPROTO, "the server does not give parts of files")
            return bytes(answer.read())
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
    except OSError:
        raise
    except Exception as error:
        # The S3 and Google clients raise their own types for a lost connection, which is retried,
        # and for missing credentials, which are not.
        kind = type(error).__name__
        raise (PermissionError if "Credentials" in kind else OSError)(f"{kind}: {error}") from error
