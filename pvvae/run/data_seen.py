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
from pvvae.files import is_file
from pvvae.outages import waiting
from pvvae.run.declarations import INDEXED, declared_inputs

LATENTS = "latents"
"""The key that names a run of cached latents. It is a section if clips are encoded during
training."""
DATA_SEEN = "data_seen.json"
"""In the run folder: the sha256 of the index of each folder of shards or latents that it reads."""
INDEXES = ("index.pvvae.json", "index.json", "train/stats.json")
"""The names that an index can have. The first is ours for shards that were made elsewhere, which
may have an ``index.json`` of their own. The last holds the statistics of cached latents."""
DETAILS = b'"details": '
"""The prefix of an index line that digests ignore, because it does not affect the clips."""
STAMPS = tuple(f'"{key}": '.encode() for key in formats.stamp())
"""Prefixes of the version stamp's lines. Digests ignore them, so they are equal across releases."""
DIGITS = 12
"""The digits of a digest in ``accept_data``. Ours: enough that a user's data sets never collide."""


def index_digest(shards: Path | str) -> str | None:
    """The sha256 of the index of a folder of shards or latents, the same wherever it is copied to.

    It is None if there is no index. An index has the size of every tar file, which is checked when
    the shards are opened. For shards that pvvae packed, it also has their checksums.

    Raises:
        ConfigError: if ``shards`` is an address that gives none.
    """
    if is_remote(shards):
        return _digest(BytesIO(_index_at(str(shards).rstrip("/"))))
    for name in INDEXES:
        path = Path(shards) / name
        if is_file(path):
            return digest_of_index(path)
    return None


@waiting
def digest_of_index(path: Path) -> str:
    """:func:`index_digest` of one file."""
    with path.open("rb") as file:
        return _digest(file)


def _index_at(url: str) -> bytes:
    """Download the index of the shards at a URL."""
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
    """The value at a dotted path of keys, such as ``a.b``; None if there is none."""
    value: Any = plain
    for key in path.split("."):
        value = value.get(key) if isinstance(value, Mapping) else None
    return value
