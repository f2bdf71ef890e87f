"""The source files that a run's result depends on, and the version of each.

They are the local modules that its plugins import, and the files of its networks in ``arch``.
Imports are read from the source, so those inside functions count too, and nothing is executed.
Installed libraries and the rest of pvvae do not count. A file of ``arch`` that is as it came with
pvvae has the version ``RELEASED`` in every release, so only a local edit changes it.
"""

import ast
import functools
import importlib.util
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from pvvae.config.reading import file_digest
from pvvae.packages import HOME, SIBLINGS

ARCH = (HOME / "arch").resolve()
CHECKSUMS = Path(__file__).with_name("arch.sha256")
"""The files of ``arch`` as they come with pvvae, as ``sha256sum`` lists them."""
RELEASED = "released"
LIBRARIES = frozenset(("site-packages", "dist-packages"))


def name_in_arch(file: Path) -> str | None:
    """``arch/...`` for a resolved path in that package, wherever it is installed; else None."""
    return f"arch/{file.relative_to(ARCH).as_posix()}" if file.is_relative_to(ARCH) else None


def version_of(file: Path) -> str | None:
    """``RELEASED``, or else the digest of a file; None if it cannot be read."""
    with suppress(OSError):
        digest = file_digest(file)
        return RELEASED if _checksums().get(name_in_arch(file) or "") == digest else digest
    return None


def edits_among(files: Iterable[Path]) -> dict[Path, str]:
    """The digests of those files that are not as they came with pvvae."""
    versions = ((file, version_of(file)) for file in sorted(files))
    return {file: version for file, version in versions if version and version != RELEASED}


def imported_files(roots: Iterable[Path]) -> set[Path]:
    """These files, and all that they import from ``arch`` and from outside the libraries."""
    found: set[Path] = set()
    for root in (root.resolve() for root in roots):
        left, seen = [root], {root}
        while left:
            new = set(_imports_of(left.pop(), beside=root.parent)) - seen
            left, seen = [*left, *new], seen | new
        found |= seen
    return found


@functools.cache
def _checksums() -> dict[str, str]:
    return {name: digest for digest, name in map(str.split, CHECKSUMS.read_text().splitlines())}


def _imports_of(file: Path, *, beside: Path) -> Iterator[Path]:
    """The files that one file imports. Those ``beside`` its plugin come before the search path."""
    with suppress(OSError, SyntaxError, ValueError):  # whoever imports it says what is wrong
        for name in _names_in(file.read_bytes()):
            level = len(name) - len(name.lstrip("."))
            first, *rest = name.lstrip(".").split(".")
            if name.endswith(".py"):
                yield from _files_along(file.parent / name.removesuffix(".py"), [])
            elif level:
                package = Path(file.parent, *[".."] * (level - 1)).resolve()
                yield from _files_along(package, [first, *rest])
            elif first == ARCH.name:
                yield from _files_along(ARCH, rest)
            elif first not in (*SIBLINGS, "pvvae", *sys.stdlib_module_names):
                is_arch = file.is_relative_to(ARCH) and beside.is_relative_to(ARCH)
                near = [] if is_arch else list(_files_along(beside / first, rest))
                yield from near or (one for at in _places(first) for one in _files_along(at, rest))


@functools.lru_cache(maxsize=1024)
def _names_in(source: bytes) -> frozenset[str]:
    """The modules that some source may import, and the Python files that it names."""
    names = set()
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import(names=aliases):
                names |= {alias.name for alias in aliases}
            case ast.ImportFrom(module=module, names=aliases, level=level):
                start = "." * level + (f"{module}." if module else "")
                names |= {start + alias.name for alias in aliases}
            case ast.Call(
                func=ast.Attribute(attr="import_module") | ast.Name(id="import_module"),
                args=[ast.Constant(value=str() as name), *_],
            ):
                names.add(name)
            case ast.Constant(value=str() as name) if name.endswith(".py") and "\n" not in name:
                names.add(name)
    return frozenset(names)


def _places(name: str) -> list[Path]:
    """Where a top-level module or package lies, without an ending, unless it is a library."""
    with suppress(ImportError, ValueError):
        if name.isidentifier() and (spec := importlib.util.find_spec(name)):
            places = spec.submodule_search_locations or [(spec.origin or "").removesuffix(".py")]
            return [Path(one) for one in places if one and LIBRARIES.isdisjoint(Path(one).parts)]
    return []


def _files_along(place: Path, names: list[str]) -> Iterator[Path]:
    """The files that importing these names below ``place`` executes."""
    for count in range(len(names) + 1):
        path = place.joinpath(*names[:count])
        files = (path / "__init__.py", Path(f"{path}.py"))
        yield from [file.resolve() for file in files if os.path.isfile(file)][:1]
