"""The files that a config consists of, and which of their values are the user's.

A file may say ``extends:`` (one or several files, merged left to right, relative to itself) and
``plugins:`` (Python files that register networks). Where ``extends: configs/...`` names no file
relative to the YAML, it is the shipped config.

``configs/shipped.txt`` has a digest of every value that we ship. A value without one is the user's,
even in a shipped file. A value that a copy of a shipped file merely repeats is ours.
"""

import functools
import zlib
from collections.abc import Mapping
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Literal, NamedTuple

from pvvae.config.deepspeed_file import DEEPSPEED_KEY
from pvvae.config.overrides import Keys, apply_values, leaves, merge, nested
from pvvae.config.reading import list_of_texts, read_config_file, read_text
from pvvae.errors import ConfigError
from pvvae.packages import HOME

# --- Shipped configs

PACKAGED = HOME.resolve() / "launchers" / "configs"
"""Where setup.py installs the configs, since ``site-packages/configs`` is another project's."""
SHIPPED_CONFIGS = PACKAGED if PACKAGED.is_dir() else HOME.resolve() / "configs"
SHIPPED_LIST = "shipped.txt"
"""The file in that folder that lists our configs, since users save their own there too."""


def find_config(name: str | Path, folder: Path = Path()) -> Path:
    """The file ``name`` relative to ``folder`` or, failing that, the shipped ``configs/...``."""
    path, other = folder / name, SHIPPED_CONFIGS.parent / name
    return other if not path.exists() and name_in_configs(other) and other.is_file() else path


def name_in_configs(path: Path) -> str | None:
    """``configs/...`` for any file in the folder of the shipped configs, and otherwise None."""
    whole = path.resolve()
    return (
        whole.relative_to(SHIPPED_CONFIGS.parent).as_posix()
        if whole.is_relative_to(SHIPPED_CONFIGS)
        else None
    )


def shipped_name(path: Path) -> str | None:
    """``configs/...`` for a shipped config, wherever it is installed; None for any other file."""
    name = name_in_configs(path)
    return name if name in shipped_digests() else None


def shipped_digests() -> Mapping[str, frozenset[str]]:
    """The names of the shipped configs, each with the digests of its values."""
    return _listed(SHIPPED_CONFIGS)


@functools.cache
def _listed(folder: Path) -> dict[str, frozenset[str]]:
    """Without the list, every config in the folder is ours, and has no digests."""
    if (folder / SHIPPED_LIST).is_file():
        lines = [line.split() for line in read_text(folder / SHIPPED_LIST).splitlines() if line]
    else:
        lines = [[path.relative_to(folder).as_posix()] for path in folder.rglob("*.yaml")]
    return {f"configs/{name}": frozenset(digests) for name, *digests in lines if name != "#"}


# --- Reading a config

MOST_FILES = 100
"""The most files that one config may extend, directly or not. Ours: shipped ones extend three."""


def read_yaml(path: Path) -> dict[str, Any]:
    """A YAML file with its ``extends`` resolved; ``plugins`` come back as absolute paths.

    Raises:
        ConfigError: for a missing file, broken YAML, a file that is not a mapping, or files that
            extend one another in a circle.
    """
    data = _read(path, [])
    if DEEPSPEED_KEY in data and "stage" in data:
        return apply_values(data, {DEEPSPEED_KEY: data.pop(DEEPSPEED_KEY)})
    return data


def _read(
    path: Path, files: list[tuple[Path, dict[str, Any]]], below: tuple[Path, ...] = ()
) -> dict[str, Any]:
    """Read a file that those ``below`` extend, and add it to ``files`` after its own bases."""
    data, whole = read_config_file(path), path.resolve()
    if whole in below:
        raise ConfigError(f"{path}: extends itself, through {below[-1].name}")
    if len(files) + len(below) >= MOST_FILES:
        raise ConfigError(f"{path}: more than {MOST_FILES} files extend one another")
    merged: dict[str, Any] = {}
    for base in bases_of(path, data):
        merged = merge(merged, _read(base, files, (*below, whole)))
    files.append((path, data))
    names = list_of_texts(data.get("plugins") or [], f"{path}: plugins")
    plugins = [*merged.get("plugins", []), *(str((path.parent / one).resolve()) for one in names)]
    return merge(merged, own_keys(path, data)) | {"plugins": list(dict.fromkeys(plugins))}


def bases_of(path: Path, data: Mapping[str, Any]) -> list[Path]:
    """The files that the config ``data`` in ``path`` extends itself."""
    bases = data.get("extends") or []
    bases = list_of_texts([bases] if isinstance(bases, str) else bases, f"{path}: extends")
    return [find_config(base, path.parent) for base in bases]


def own_keys(path: Path, data: Mapping[str, Any]) -> dict[str, Any]:
    """A file's keys without ``extends``, and with the full path of a DeepSpeed config beside it."""
    own = {key: value for key, value in data.items() if key != "extends"}
    if isinstance(name := own.get(DEEPSPEED_KEY), str) and (path.parent / name).is_file():
        own[DEEPSPEED_KEY] = str((path.parent / name).resolve())
    return own


# --- Whose values they are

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
    """The files that a config extends, and then the config itself. Raises as :func:`read_yaml`.

    A shipped file, or a copy of one, counts as ours. It is followed by the user's edits, if any.
    """
    files: list[tuple[Path, dict[str, Any]]] = []
    _read(path, files)
    found = []
    for file, data in files:
        edits = _edits(file, data)
        found.append(ConfigFile(file, own_keys(file, data), "user" if edits is None else "us"))
        found += [ConfigFile(file, own_keys(file, edits), "user")] if edits else []
    return found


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
