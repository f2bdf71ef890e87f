"""Making copies of a user's code, for runs, for jobs that wait, and for exports.

A copy has the files that ``code.py`` finds, in the same places relative to one another.
``arch/plugins.py`` reads it, and imports from it.
"""

import functools
import importlib.metadata
import os
import shutil
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from arch.plugins import MANIFEST, Copy, copy_in, original_of, source_of
from pvvae import formats
from pvvae.arch_edits import ARCH, STORED, name_in_arch
from pvvae.config.reading import file_digest
from pvvae.errors import ConfigError
from pvvae.files import write_atomic, write_json
from pvvae.run.code import Imports, arch_edits, stored_file
from pvvae.run.declarations import registered_texts
from pvvae.run.fingerprints import digest_of

COPIES = ".code"
"""In the folder of a pipeline or a study: a copy for each version that jobs were started with."""
LINKED = 2**20
"""The bytes from which two copies share a file, as with weights that lie beside the code. Ours."""
IMPORTABLE = (".py", ".pyc", ".so")


class Snapshot:
    """The user's files that some configs need, as they are now or in the copy that is in use."""

    def __init__(self, configs: Iterable[Mapping[str, Any]], *, arch: bool = True) -> None:
        """With ``arch``, the user's edits of that package are part of it."""
        named = dict.fromkeys(
            (name, registered_texts(plain))
            for plain in configs
            for name in plain.get("plugins") or ()
        )
        found = [(name, Imports(name, texts)) for name, texts in named]
        found = [(name, one) for name, one in found if source_of(one.plugin).is_file()]
        files = {file for _, one in found for file in one.files if not name_in_arch(file)}
        places = {
            name: place
            for _, one in found
            for name, place in one.packages.items()
            if any(file.is_relative_to(place) or file.with_suffix("") == place for file in files)
        }
        inside = (*files, *places, *places.values(), *(one.root / "_" for _, one in found))
        self._origin = Path(os.path.commonpath([path.parent for path in inside] or [Path(os.sep)]))
        self.originals = {file: source_of(file) for file in sorted(files)}
        """Where each of the user's files is read from."""
        self._sources = {self._name(file): source for file, source in self.originals.items()}
        for file in arch_edits() if arch else ():
            self._sources[str(STORED / file.relative_to(ARCH))] = stored_file(file)
        self._packages = {self._name(at): self._name(place) for at, place in places.items()}
        self._libraries = {name for _, one in found for name in one.libraries}
        self.files = {name: file_digest(file) for name, file in self._sources.items()}
        """The sha256 of each file, by its name in the copy."""
        self.plugins = {name: self._name(one.plugin) for name, one in found if one.plugin in files}
        self._versions: dict[str, dict[str, str]] = {}
        for _, one in found:
            own = {str(file): self.files[self._name(file)] for file in one.files & files}
            self._versions.setdefault(self._name(one.plugin), {}).update(own)

    def _name(self, original: Path) -> str:
        return str(original.relative_to(self._origin))

    @property
    def digest(self) -> str:
        """As :func:`digest_of_copy` will give it."""
        return digest_of([self.files, self._packages])

    def place_in(self, folder: Path) -> Path:
        """Where the folder of a pipeline or a study keeps this version."""
        name = digest_of([self.digest, self._origin, self.plugins])[:12]
        return folder.absolute() / COPIES / name

    def is_in(self, folder: Path) -> bool:
        """Whether a folder is a whole copy of these plugins."""
        with suppress(ConfigError, OSError):
            if (copy := read_copy(folder)) and self.plugins.keys() <= copy.plugins.keys():
                return digest_of_copy(copy) == self.digest
        return False

    def write(self, folder: Path, *, origin: bool = True) -> None:
        """Make ``folder`` the copy. Without ``origin``, it has no paths, and numbers its plugins.

        Raises:
            ConfigError: if it cannot be written, or a file has changed since it was read.
        """
        for name, source in self._sources.items():
            write_atomic(
                folder / name, functools.partial(_copy_file, source), shared=True, repeatable=True
            )
            if file_digest(folder / name) != self.files[name]:
                raise ConfigError(f"{source}: was edited while it was read; repeat the command")
        for file in _importable(folder):
            if str(file.relative_to(folder)) not in self.files:
                file.unlink()
        origins = [os.path.relpath(self._origin, folder.resolve()), str(self._origin)]
        numbered = {f"{n:03}": name for n, name in enumerate(self.plugins.values())}
        manifest = {
            "origins": origins if origin else ["."],
            "files": self.files,
            "plugins": self.plugins if origin else numbered,
            "versions": {name: digest_of(files) for name, files in self._versions.items()},
            "packages": self._packages,
            "libraries": {name: _version_of_library(name) for name in sorted(self._libraries)},
        }
        write_json(folder / MANIFEST, manifest | formats.stamp(), shared=True)


def read_copy(folder: Path) -> Copy | None:
    """The copy that a folder is, if any.

    Raises:
        ConfigError: if it is damaged, or has lost a file.
    """
    try:
        copy = copy_in(folder)
    except ValueError as error:
        raise ConfigError(str(error)) from None
    for name in copy.files if copy else ():
        if not (folder / name).is_file():
            raise ConfigError(
                f"{folder / name}: is missing; restore it, or delete {folder} to use your "
                "present files in its place"
            )
    return copy


def digest_of_copy(copy: Copy) -> str:
    """A digest of all that a copy holds and could execute, whatever its manifest says of it."""
    names = {*copy.files, *(str(one.relative_to(copy.folder)) for one in _importable(copy.folder))}
    return digest_of([{name: file_digest(copy.folder / name) for name in names}, copy.packages])


def _importable(folder: Path) -> list[Path]:
    files = folder.rglob("*", recurse_symlinks=True)
    return [one for one in files if one.suffix in IMPORTABLE and one.parent.name != "__pycache__"]


def _copy_file(source: Path, target: Path) -> None:
    with suppress(OSError):  # another file system
        if original_of(source) != source and source.stat().st_size >= LINKED:
            return target.hardlink_to(source)
    shutil.copyfile(source, target)


@functools.cache
def _version_of_library(name: str) -> str:
    """As ``NAME==VERSION``; empty if no installed package has this module."""
    with suppress(importlib.metadata.PackageNotFoundError):
        return f"{name}=={importlib.metadata.version(name)}"
    packages = importlib.metadata.packages_distributions().get(name, ())  # this takes a second
    return next((f"{one}=={importlib.metadata.version(one)}" for one in packages), "")
