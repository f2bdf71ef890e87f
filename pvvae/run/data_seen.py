"""Detecting that a resumed run would see other data than it began with."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from io import BytesIO
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.addresses import is_remote, read_address
from pvvae.errors import ConfigError
from pvvae.run.declarations import INDEXED, declared_inputs

LATENTS = "latents"
"""Key of a run of extract_latents, where it is none of clips that are encoded on the way."""
DATA_SEEN = "data_seen.json"
"""In the run folder: the sha256 of the index of each folder of shards or latents that it reads."""
INDEXES = ("index.pvvae.json", "index.json", "train/stats.json")
"""Names of an index; the first is that of shards made elsewhere, whose own may be the second. The
last has the statistics of all latents of a run of extract_latents."""
DETAILS = b'"details": '
"""How the line of an index begins that came later, and without which the clips are the same."""
STAMPS = tuple(f'"{key}": '.encode() for key in formats.stamp())
"""How the lines of the version stamp begin: the same data has one digest in every release."""
DIGITS = 12
"""Digits of a digest by which data are accepted. Ours: no two sets of one user's share as many."""


def index_digest(shards: Path | str) -> str | None:
    """The sha256 of the index of a folder of shards or latents, the same wherever it is copied to.

    None if there is none. An index says of every tar its size, which is looked at when the shards
    are opened, and of those that were packed here the content.

    Raises:
        ConfigError: if ``shards`` is an address that gives none.
    """
    if is_remote(shards):
        return _digest(BytesIO(_index_at(str(shards).rstrip("/"))))
    for name in INDEXES:
        path = Path(shards) / name
        if path.is_file():
            return digest_of_index(path)
    return None


def digest_of_index(path: Path) -> str:
    """:func:`index_digest` of one file."""
    with path.open("rb") as file:
        return _digest(file)


def _index_at(url: str) -> bytes:
    """The index of shards at an address."""
    foreign, packed, _ = INDEXES
    try:
        return read_address(f"{url}/{foreign}")
    except ConfigError:
        return read_address(f"{url}/{packed}")


def _digest(lines: Iterable[bytes]) -> str:
    digest = hashlib.sha256()
    for line in lines:
        if not line.startswith(DETAILS) and not line.lstrip().startswith(STAMPS):
            digest.update(line)
    return digest.hexdigest()


def data_seen(folder: Path) -> dict[str, str]:
    """Digests of the shards' indexes that a run has noted, by the path of their key."""
    path = folder / DATA_SEEN
    found: dict[str, str] = json.loads(path.read_text()) if path.exists() else {}
    return found


def data_named(plain: Mapping[str, Any]) -> dict[str, str]:
    """Folders of shards and latents that a config names, by the path of their key."""
    return {key: one.name for key, one in declared_inputs(plain).items() if one.holds in INDEXED}


def value_at(plain: Mapping[str, Any], path: str) -> Any:
    """What stands at a path of keys, ``a.b``; None if there is nothing."""
    value: Any = plain
    for key in path.split("."):
        value = value.get(key) if isinstance(value, Mapping) else None
    return value
