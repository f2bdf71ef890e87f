"""Deciding whether Python code that a stored run names may be executed.

Anyone can edit a run's files before sending it, so being listed there does not make code safe. A
config or a plugin that the user names to a command needs no check.
"""

import hashlib
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from arch import registry
from pvvae.errors import ConfigError
from pvvae.run.declarations import read_provenance
from pvvae.run.fingerprints import PLUGIN_PLACES, plugin_in_run
from pvvae.run.readers import STARTED_AT

VARIABLE = "PVVAE_TRUSTED_CODE"
"""Lists the files and folders whose code the user allows, separated like those of PATH."""


def stored_plugins(run: Path, plain: dict[str, Any]) -> list[Path]:
    """The files of the plugins in a run's stored config, which may all be imported.

    Raises:
        ConfigError: if they are not named as files, or this user has not named one of them.
    """
    names = plain.get("plugins") or []
    if not isinstance(names, list) or not all(isinstance(one, str) for one in names):
        raise ConfigError(f"{run}/config.yaml: damaged: plugins must be a list of files")
    files = [plugin_in_run(run, name) for name in names]
    for name, file in zip(names, files, strict=True):
        # Whoever imports a missing file says so.
        if os.path.isfile(file) and not (_was_named(file) or _is_own(file, name, run=run)):
            raise _refusal(file, run)
    return files


def check_stored_vae(vae: object, *, folder: Path) -> None:
    """Refuse a VAE that the files in ``folder`` name, if opening it would run code from there.

    A third-party VAE is imported from its ``checkout``, and a YAML file may list plugins.

    Raises:
        ConfigError: unless the user allows that code.
    """
    is_config = isinstance(vae, str) and vae.lower().endswith((".yaml", ".yml"))
    code = vae if is_config else getattr(vae, "checkout", None)
    if isinstance(code, str) and _is_inside(Path(code), folder) and not _is_allowed(Path(code)):
        raise _refusal(Path(code), folder)


def remember(plugins: Iterable[str]) -> None:
    """Note in the user's cache that a run was started with these plugins."""
    for plugin in plugins:
        with suppress(OSError):  # the run itself says where most plugins are
            for note in _notes(Path(plugin)):
                note.parent.mkdir(parents=True, exist_ok=True)
                note.touch()


def _notes(file: Path) -> Iterator[Path]:
    """One note for a plugin's path, which outlasts edits, and one for its text, for moves."""
    cache = Path(os.environ.get("PVVAE_CACHE") or Path.home() / ".cache" / "pvvae")
    for known in (os.fsencode(file.resolve()), file.read_bytes()):
        yield cache / "named_plugins" / hashlib.sha256(known).hexdigest()


def _was_named(file: Path) -> bool:
    if _is_allowed(file):
        return True
    with suppress(OSError):
        if any(note.is_file() for note in _notes(file)):
            return True
    real = file.resolve()
    return any(
        registry.module_file(name) == real for name in list(sys.modules) if real.stem in name
    )


def _is_allowed(code: Path) -> bool:
    places = filter(None, os.environ.get(VARIABLE, "").split(os.pathsep))
    return any(code.resolve().is_relative_to(Path(one).expanduser().resolve()) for one in places)


def _is_own(file: Path, name: str, *, run: Path) -> bool:
    """Whether the run shows that this user trained it, which counts where the cache has no note.

    What came with a run lies inside it, or is found by a relative path from wherever it was put. So
    either the run or the plugin must be this user's, at the full path that it had in training.
    """
    if _is_inside(file, run):
        return False
    facts = read_provenance(run)
    places = facts.get(PLUGIN_PLACES)
    typed = places.get(name) if isinstance(places, dict) else None
    return _is_at(file, typed or name) or _is_at(run, facts.get(STARTED_AT))


def _is_at(path: Path, recorded: object) -> bool:
    """Whether ``path`` is this user's, and ``recorded`` leads to it from every working folder."""
    if not (isinstance(recorded, str) and os.path.isabs(recorded) and os.path.exists(recorded)):
        return False
    parts = Path(recorded).parts
    is_fixed = ".." not in parts and parts[1:2] != ("proc",)  # as /proc/self/cwd is not
    return is_fixed and path.samefile(recorded) and path.stat().st_uid == os.getuid()


def _is_inside(code: Path, folder: Path) -> bool:
    return code.resolve().is_relative_to(folder.resolve())


def _refusal(code: Path, folder: Path) -> ConfigError:
    return ConfigError(
        f"{folder}: would run the code of {code}, which you have not named; read it, and if you "
        f"trust it, set {VARIABLE}={code.resolve()}"
    )
