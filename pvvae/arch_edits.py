"""Local edits of the package ``arch``: finding them, and importing another version in their place.

pvvae depends on the classes in ``arch``, so a process can have only one version of it, which
``ARCH_VARIABLE`` chooses. A copy of a run's code holds the files that were edited. The others are
as they came with pvvae, and the user's cache keeps them in case they are edited later.
"""

import functools
import hashlib
import importlib.util
import json
import os
import sys
from contextlib import suppress
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path
from types import CodeType

from pvvae.files import default_cache, write_json
from pvvae.packages import ARCH_VARIABLE, HOME

ARCH = (HOME / "arch").resolve()
CHECKSUMS = HOME / "pvvae" / "run" / "arch.sha256"
"""The files of ``arch`` as they come with pvvae, as ``sha256sum`` lists them."""
RELEASED, PRESENT = "released", "present"
"""Values of the variable, beside the folder of a copy: no edits, or the files as they are."""
STORED = "pvvae_arch"
"""In a copy: the edited files."""


def name_in_arch(file: Path) -> str | None:
    """``arch/...`` for a resolved path in that package, wherever it is installed; else None."""
    return f"arch/{file.relative_to(ARCH).as_posix()}" if file.is_relative_to(ARCH) else None


@functools.cache
def checksums() -> dict[str, str]:
    """The sha256 of each released file, by its name."""
    return {name: digest for digest, name in map(str.split, CHECKSUMS.read_text().splitlines())}


def chosen_edits(version: str | None = None) -> dict[Path, Path] | None:
    """The edited files of a version, by default this process's, each with the file that holds it.

    The result is None for the files as they are.
    """
    if (version := version or os.environ.get(ARCH_VARIABLE) or PRESENT) == PRESENT:
        return None
    folder = Path(version, STORED)
    return {ARCH / file.relative_to(folder): file for file in folder.rglob("*.py")}


def source_in_arch(file: Path) -> bytes | None:
    """What this process executes for a file; None if it needs the released one, which is gone."""
    if (edits := chosen_edits()) is None or file in edits:
        return (edits or {}).get(file, file).read_bytes()
    if (name := str(name_in_arch(file))) not in checksums():
        return b""  # it was added later
    kept = _kept().get(name, "").encode() if (source := _if_released(file)) is None else source
    return kept if hashlib.sha256(kept).hexdigest() == checksums()[name] else None


def keep_released() -> None:
    """Let the user's cache have the files that are still as they came."""
    kept = _kept()
    missing = {name: _if_released(ARCH.parent / name) for name in checksums().keys() - kept.keys()}
    if new := {name: source.decode() for name, source in missing.items() if source is not None}:
        with suppress(OSError, ValueError):  # whoever needs one says that it is gone
            write_json(_cache_file(), kept | new, shared=True)


def _if_released(file: Path) -> bytes | None:
    source = file.read_bytes() if file.is_file() else b""
    is_same = hashlib.sha256(source).hexdigest() == checksums()[str(name_in_arch(file))]
    return source if is_same else None


def _cache_file() -> Path:
    return default_cache() / "arch" / f"{hashlib.sha256(CHECKSUMS.read_bytes()).hexdigest()}.json"


def _kept() -> dict[str, str]:
    with suppress(OSError, ValueError, TypeError):
        return dict(json.loads(_cache_file().read_bytes()))
    return {}


def spec_in_arch(name: str) -> ModuleSpec | None:
    """How to import a module of ``arch`` in the chosen version; None if it is as on disk."""
    place, edits = ARCH.parent.joinpath(*name.split(".")), chosen_edits() or {}
    for file in (place / "__init__.py", place.with_suffix(".py")):
        if not (file in edits or name_in_arch(file) in checksums() or file.is_file()):
            continue
        if (source := source_in_arch(file)) is None:
            print(
                f"pvvae: {file}: was edited after this run was planned, and {_cache_file()} does "
                "not have its earlier version; undo the edit, or plan the run again",
                file=sys.stderr,
            )
            sys.exit(2)
        if not file.is_file() or source != file.read_bytes():
            return importlib.util.spec_from_file_location(
                name, file, loader=_Loader(name, str(file))
            )
    return None


class _Loader(SourceFileLoader):
    def get_code(self, name: str | None) -> CodeType:
        return compile(source_in_arch(Path(self.path)) or b"", self.path, "exec", dont_inherit=True)
