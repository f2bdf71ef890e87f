"""Version stamps of stored files, and the check that refuses a format from a newer release.

A writer merges :func:`stamp` into its mapping, and a reader passes the mapping through
:func:`check` first. Files without a stamp come from pvvae 0.1.0 and count as version 1. Raise a
format's version only when the previous release would misread the new files.

Keep stamps out of digests and comparisons: an upgrade must not make equal data look different.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pvvae import __version__
from pvvae.errors import ConfigError, quoted, shown

FORMAT_KEY = "format_version"
RELEASE_KEY = "pvvae_version"


class NewerFormatError(ConfigError):
    """A file from a newer release. It is not damaged, so it must not be skipped or replaced."""


def stamp(version: int = 1, *, prefix: str = "") -> dict[str, Any]:
    """The keys that record a file's format version and the release that wrote it.

    In a config of diffusers they need the ``prefix`` "_", or they would be taken for arguments.
    """
    return {prefix + FORMAT_KEY: version, prefix + RELEASE_KEY: __version__}


def check(data: Mapping[str, Any], where: Path | str, newest: int = 1) -> dict[str, Any]:
    """Return ``data`` without its stamp, if this release can read its format.

    Args:
        data: the mapping as it was stored.
        where: the file, for the message.
        newest: the highest version of this format that the caller reads.

    Raises:
        NewerFormatError: if the format is newer than that.
        ConfigError: if the version is not a positive integer.
    """
    found = data.get(FORMAT_KEY, 1)
    if type(found) is not int or found < 1:
        raise ConfigError(
            f"{where}: {FORMAT_KEY} must be a positive integer, got {quoted(found)}; "
            "restore the file from a copy"
        )
    if found > newest:
        release = f" (pvvae {shown(data[RELEASE_KEY])})" if RELEASE_KEY in data else ""
        raise NewerFormatError(
            f"{where}: written by a newer release{release} in format {found}, and pvvae "
            f"{__version__} reads formats up to {newest}; upgrade pvvae"
        )
    return unstamped(data)


def unstamped(data: Mapping[str, Any]) -> dict[str, Any]:
    """``data`` without its format and release versions, for hashing and comparisons."""
    return {key: value for key, value in data.items() if key not in (FORMAT_KEY, RELEASE_KEY)}
