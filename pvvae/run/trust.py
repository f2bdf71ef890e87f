"""Deciding whether Python code that a stored run names may be executed.

Anyone can edit a run's files before sending it, so nothing in them counts as consent, not even a
path. Only this user's environment, this user's cache and this process do. A config or a plugin that
the user names to a command needs no check.
"""

import os
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from arch import registry
from arch.plugins import COPY, Copy, copies_in_use, copy_around, plugin_file, source_of
from pvvae import config as codec
from pvvae.config.reading import file_digest
from pvvae.config.sources import SHIPPED_CONFIGS, find_config, shipped_name
from pvvae.errors import ConfigError
from pvvae.files import default_cache
from pvvae.run.code import edits_among, imported_files
from pvvae.run.copies import Snapshot, digest_of_copy, read_copy
from pvvae.run.fingerprints import digest_of, path_in_run, plugin_in_run

VARIABLE = "PVVAE_TRUSTED_CODE"
"""Lists the files and folders whose code the user allows, separated like those of PATH."""
CALL = ("target", "arguments", "trusted_pickle")
"""The keys of a third-party VAE that decide what is done with the code in its ``checkout``."""
PEER_KEYS = ("vae", "teacher")
"""The keys under which a text may name a third-party VAE or its YAML file."""


def stored_plugins(run: Path, plain: Mapping[str, Any]) -> list[Path]:
    """The files of the plugins in a run's stored config, which may all be imported.

    They lie in the run's copy of its code, unless an earlier release made the run.

    Raises:
        ConfigError: if they are not named as files, or this user has not named one of them.
    """
    names = plain.get("plugins") or []
    if not isinstance(names, list) or not all(isinstance(one, str) for one in names):
        raise ConfigError(f"{run}/config.yaml: damaged: plugins must be a list of files")
    files = [plugin_in_run(run, name) for name in names]
    if names and (copy := read_copy(run / COPY)) and copy.plugins.keys() >= set(names):
        check_copy(copy, {**plain, "plugins": list(map(str, files))}, folder=run)
        return [copy.folder / copy.plugins[name] for name in names]
    for file in map(plugin_file, files):
        if file.is_file():  # whoever imports a missing file says so
            _check(file, folder=run)
    return files


def check_copy(
    copy: Copy, plain: Mapping[str, Any], *, folder: Path, is_named: bool = False
) -> None:
    """Refuse a copy of code, unless it is trusted or equals plugins that the user has named.

    Those are the plugins of the config ``plain``. ``is_named`` says that the user gave that config.

    Raises:
        ConfigError: naming the variable that allows the copy.
    """
    if is_trusted(copy):
        return
    if Snapshot([plain]).digest != digest_of_copy(copy):
        raise refusal(copy.folder, folder)
    for file in () if is_named else map(plugin_file, plain["plugins"]):
        if not _is_named(file):
            raise refusal(copy.folder, folder)


def is_trusted(copy: Copy) -> bool:
    """Whether the user allows a copy's place, or has made a run or an export with its content."""
    is_given = copy in copies_in_use() or _is_allowed(copy.folder)
    return is_given or _is_noted(["copy", digest_of_copy(copy)])


def checked_config(run: Path, plain: Mapping[str, Any]) -> dict[str, Any]:
    """A run's stored config, whose code may all be executed, with the full paths of its plugins.

    Raises:
        ConfigError: if it names code that this user has not.
    """
    plugins = [str(file.resolve()) for file in stored_plugins(run, plain)]
    for vae in _vaes_in(plain):
        check_stored_vae(vae, folder=run)
    return {**plain, "plugins": plugins}


def check_stored_vae(vae: object, *, folder: Path) -> None:
    """Refuse a VAE that the files in ``folder`` name, if opening it would run code of any place.

    A third-party VAE is imported from its ``checkout``, and a YAML file may list plugins.

    Raises:
        ConfigError: unless the user allows that code, or has made a run with the same VAE.
    """
    if isinstance(vae, str | Path):
        for file in _peer_files(str(vae), folder):
            if shipped_name(file):
                check_stored_vae(codec.read_yaml(file).get("vae"), folder=folder)
            elif not _is_allowed(file):
                raise refusal(file, folder)
    elif isinstance(peer := codec.encode(vae), Mapping) and "checkout" in peer:
        checkout = Path(str(peer["checkout"]))
        if checkout.is_dir() and not (_is_allowed(checkout) or _is_noted(_call_of(peer))):
            raise refusal(checkout, folder)


@contextmanager
def only_named_code(folder: Path) -> Iterator[None]:
    """Refuse all code that the user has not named, while the configs in ``folder`` are read."""
    with registry.CHECK_CODE.set(lambda code: _check(code, folder=folder)):
        yield


def remember(plain: Mapping[str, Any]) -> None:
    """Note in the user's cache that a run was started with the code that this config names."""
    peers = (vae for vae in _vaes_in(plain) if isinstance(vae, Mapping))
    with suppress(OSError):  # without a note, the user allows the code by the variable
        plugins = (
            mark for name in plain.get("plugins") or () for mark in _marks(plugin_file(name))
        )
        for mark in (*plugins, *map(_call_of, peers)):
            _write_note(mark)


def remember_copy(digest: str) -> None:
    """Note in the user's cache that a copy with this digest was made of code that they named."""
    with suppress(OSError):
        _write_note(["copy", digest])


def _write_note(mark: object) -> None:
    _note(mark).parent.mkdir(parents=True, exist_ok=True)
    _note(mark).touch()


def _vaes_in(value: Any, key: str = "") -> Iterator[Any]:
    """The sections of a config that have a checkout, and the texts that may lead to one."""
    if isinstance(value, Mapping):
        yield from [value] * ("checkout" in value)
        for name, part in value.items():
            yield from _vaes_in(part, name)
    elif isinstance(value, list):
        for part in value:
            yield from _vaes_in(part, key)
    elif isinstance(value, str) and key in PEER_KEYS:
        yield value


def _peer_files(name: str, folder: Path) -> list[Path]:
    """The YAML files that a VAE's name may be taken for."""
    if not name.lower().endswith((".yaml", ".yml")):
        is_word = Path(name).name == name and not os.path.exists(name)
        files = [SHIPPED_CONFIGS / "peers" / f"{name}.yaml"] * is_word
    else:
        files = [find_config(name)]
        files += [path_in_run(folder, name)] if (folder / "config.yaml").is_file() else []
    return list(filter(os.path.isfile, files))


def _call_of(peer: Mapping[str, Any]) -> list[Any]:
    return [Path(str(peer["checkout"])).resolve(), *(peer.get(key) or None for key in CALL)]


def _marks(plugin: Path) -> list[Any]:
    """A plugin's path, which outlasts edits, and all its source, which outlasts moves."""
    modules = edits_among(imported_files([plugin])).items()
    texts = sorted([file.name, digest] for file, digest in modules)
    return [["path", plugin.resolve()], ["text", file_digest(source_of(plugin.resolve())), texts]]


def _note(mark: object) -> Path:
    return default_cache() / "named_code" / digest_of([os.getuid(), mark])


def _is_noted(mark: object) -> bool:
    with suppress(OSError):
        return _note(mark).lstat().st_uid == os.getuid()  # a group may share its cache
    return False


def _check(code: Path, *, folder: Path) -> None:
    if not _is_named(code):
        raise refusal(code, folder)


def _is_named(code: Path) -> bool:
    real = code.resolve()
    with suppress(OSError, ValueError):
        if _is_allowed(code) or source_of(real) != real or any(map(_is_noted, _marks(code))):
            return True
        if (copy := copy_around(real)) and is_trusted(copy):
            return True
    stem = real.parent.name if real.stem == "__init__" else real.stem
    return real in (registry.module_file(name) for name in list(sys.modules) if stem in name)


def _is_allowed(code: Path) -> bool:
    places = filter(None, os.environ.get(VARIABLE, "").split(os.pathsep))
    return any(code.resolve().is_relative_to(Path(one).expanduser().resolve()) for one in places)


def refusal(code: Path, folder: Path) -> ConfigError:
    """The error for code that came with ``folder``."""
    return ConfigError(
        f"{folder}: would run the code of {code}, which you have not named; read it, and if you "
        f"trust it, set {VARIABLE}={code.resolve()}"
    )
