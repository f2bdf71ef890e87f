"""Which of the values in a config's files are ours, and which are the user's.

``configs/shipped.txt`` has a digest of every value that we ship. A value without one is the user's,
even in a shipped file. A value that a copy of a shipped file merely repeats is ours.
"""

import zlib
from collections.abc import Iterator, Mapping
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Literal, NamedTuple

from pvvae.config.codec import find_config, shipped_digests, shipped_name
from pvvae.config.deepspeed_file import deepspeed_beside
from pvvae.config.overrides import merge
from pvvae.config.reading import read_config_file

type Keys = tuple[Any, ...]
FEWEST_REPEATED = 8
"""The values that a copy under another name must repeat. Ours: fewer may agree by chance."""
COMPARES_FILES: ContextVar[bool] = ContextVar("compares_files", default=True)
"""If false, shipped files are ours as a whole, and all others are the user's."""


class ConfigFile(NamedTuple):
    """A file's own keys, or those among them that the user has edited."""

    path: Path
    data: dict[str, Any]
    author: Literal["us", "user"]


def config_files(path: Path) -> list[ConfigFile]:
    """The files that a valid config extends, and then the config itself.

    A shipped file, or a copy of one, counts as ours. It is followed by the user's edits, if any.
    """
    data = read_config_file(path)
    bases = data.get("extends") or []
    bases = [bases] if isinstance(bases, str) else bases
    files = [one for base in bases for one in config_files(find_config(base, path.parent))]

    def own(values: Mapping[str, Any]) -> dict[str, Any]:
        rest = {key: value for key, value in values.items() if key != "extends"}
        return rest | deepspeed_beside(rest, path)

    if (edits := _edits(path, data)) is None:
        return [*files, ConfigFile(path, own(data), "user")]
    files.append(ConfigFile(path, own(data), "us"))
    return [*files, ConfigFile(path, own(edits), "user")] if edits else files


def _edits(path: Path, data: Mapping[str, Any]) -> dict[str, Any] | None:
    """The values in which a file differs from the shipped one that it is or copies, if any."""
    name, shipped = shipped_name(path), shipped_digests()
    if not COMPARES_FILES.get() or (name and not shipped[name]):
        return {} if name else None
    values = by_digest(data)

    def repeated(name: str) -> int:
        count = len(shipped[name] & values.keys())
        is_enough = count >= FEWEST_REPEATED or name.endswith(f"/{path.name}")
        return count if is_enough and 2 * count > max(len(values), len(shipped[name])) else 0

    if not (name := name or max(filter(repeated, shipped), key=repeated, default=None)):
        return None
    edits: dict[str, Any] = {}
    for digest, (keys, value) in values.items():
        edits = edits if digest in shipped[name] else merge(edits, nested(keys, value))
    return edits


def by_digest(data: Mapping[str, Any]) -> dict[str, tuple[Keys, Any]]:
    """A file's values with their paths, by the digests that the list of shipped configs has."""
    return {f"{zlib.crc32(repr(leaf).encode()):08x}": leaf for leaf in leaves(data)}


def leaves(data: Mapping[Any, Any], above: Keys = ()) -> Iterator[tuple[Keys, Any]]:
    """Every value with its path of keys, which may themselves contain dots."""
    for key, value in data.items():
        if isinstance(value, Mapping) and value:
            yield from leaves(value, (*above, key))
        else:
            yield (*above, key), value


def nested(keys: Keys, value: Any) -> Any:
    """The mapping that has only this value, at this path."""
    return {keys[0]: nested(keys[1:], value)} if keys else value
