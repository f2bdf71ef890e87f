"""The source files that a run's result depends on, and the version of each.

They are the local modules that its plugins import, the data files that those name, and the files of
its networks in ``arch``. Imports are read from the source, so those inside functions count too, and
nothing is executed. Installed libraries and the rest of pvvae do not count. A file of ``arch`` that
is as it came with pvvae has the version ``RELEASED`` in every release, so only a local edit changes
it. Files are named by their originals, and read from the copy that is in use.
"""

import ast
import dataclasses
import functools
import glob
import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from arch import plugins
from arch.plugins import copy_around, file_at, original_of, plugin_file, root_of, source_of
from pvvae.arch_edits import ARCH, RELEASED, checksums, chosen_edits, name_in_arch, source_in_arch
from pvvae.config.reading import file_digest


def version_of(file: Path) -> str | None:
    """``RELEASED``, or else the digest of a file; None if it cannot be read."""
    if name_in_arch(file) and (edits := chosen_edits()) is not None and file not in edits:
        return RELEASED
    with suppress(OSError):
        digest = file_digest(stored_file(file))
        return RELEASED if checksums().get(name_in_arch(file) or "") == digest else digest
    return None


def stored_file(file: Path) -> Path:
    """The file that holds the version in use of an edited file."""
    return (chosen_edits() or {}).get(file, file) if name_in_arch(file) else source_of(file)


def arch_edits() -> dict[Path, str]:
    """The digests of the edited files in ``arch``."""
    edits = chosen_edits()
    return edits_among(ARCH.rglob("*.py") if edits is None else edits)


def edits_among(files: Iterable[Path]) -> dict[Path, str]:
    """The digests of those files that are not as they came with pvvae."""
    versions = ((file, version_of(file)) for file in sorted(files))
    return {file: version for file, version in versions if version and version != RELEASED}


def imported_files(roots: Iterable[Path], texts: Iterable[str] = ()) -> set[Path]:
    """These plugins or files, and all that they use from ``arch`` and from outside the libraries.

    ``texts`` are the values of a config that may name a module or a data file.
    """
    texts = tuple(texts)
    return {file for root in roots for file in Imports(root, texts).files}


def classes_of(value: object) -> Iterator[type]:
    """The classes of a config and of all its sections, with their bases."""
    if dataclasses.is_dataclass(value):
        yield from type(value).__mro__
        value = [getattr(value, field.name) for field in dataclasses.fields(value)]
    if isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from classes_of(part)


# --- Following imports

DATA_DEPTH = 4
"""How many names a data file's path may be joined from. Ours: more than we have seen."""


class Imports:
    """All that one plugin uses."""

    def __init__(self, plugin: str | Path, texts: Iterable[str] = ()) -> None:
        self.packages: dict[Path, Path] = {}
        """As ``Copy.packages``."""
        self.libraries: set[str] = set()
        self._plugin = source_of(plugin_file(plugin))
        self._copy, self._texts = copy_around(self._plugin), set(map(glob.escape, texts))
        self._sources: dict[Path, _Source] = {}
        self._roots: dict[Path, Path] = {}
        is_own = self._plugin.is_file() and not name_in_arch(self._plugin)
        root = root_of(self._plugin) if is_own else self._plugin.parent
        self.plugin, self.root = original_of(self._plugin), original_of(root)
        self._add(self._plugin, root)
        for package in self._plugin.relative_to(root).parents[:-1]:
            self._add(root / package / "__init__.py", root)
        while computed := [one for one in self._computed() if one[0] not in self._roots]:
            for file, root in computed:
                self._add(file, root)
        self.files = set(map(original_of, (*self._roots, *self._data_files())))

    def _add(self, file: Path, root: Path) -> None:
        left = [(file, root)]
        for file, root in left:
            if file in self._roots:
                continue
            self._roots[file] = root
            with suppress(OSError, SyntaxError, ValueError):  # whoever imports it says why
                if name_in_arch(file):  # its registry imports all networks by computed names
                    names = {n for n in _parsed(source_in_arch(file) or b"").names if "*" not in n}
                else:
                    self._sources[file] = _parsed(file.read_bytes())
                    names = set(self._sources[file].names)
                left += [one for name in sorted(names) for one in self._named(name, file)]

    def _named(self, name: str, importer: Path) -> Iterator[tuple[Path, Path]]:
        """The files that importing a name executes, each with the folder that it imports from."""
        root, level = self._roots[importer], len(name) - len(name.lstrip("."))
        first, *rest = name.lstrip(".").split(".")
        places: list[Path] = []
        if name.endswith(".py"):
            places, rest = [importer.parent / name.removesuffix(".py")], []
        elif level:
            places, rest = [Path(importer.parent, *[".."] * (level - 1)).resolve()], [first, *rest]
        elif first == ARCH.name:
            places = [ARCH]
        elif "*" in first:
            names = (path.name.removesuffix(".py") for path in _matches(root, first))
            places = [root / one for one in names if not plugins.is_reserved(one)]
        elif place := self._place(first, importer):
            places, root = [place], place.parent
        for place in places:
            yield from ((file, root) for file in _files_along(place, rest, "*" in first))

    def _place(self, name: str, importer: Path) -> Path | None:
        """Where a top-level module lies, without an ending, unless it is a library or ours."""
        if name in (*plugins.OURS, *sys.stdlib_module_names) or name_in_arch(importer):
            return None
        root, copy = self._roots[importer], self._copy
        place = plugins.local_place(name, importer=importer, root=root, copy=copy)
        if place is None and (place := plugins.installed_place(name)):
            if copy or name in plugins.SHARED or plugins.is_library(place):
                self.libraries.add(name)
                return None
            place = place.resolve()
        if place and place != root / name:
            self.packages[original_of(root / name)] = original_of(place)
        return place

    def _computed(self) -> Iterator[tuple[Path, Path]]:
        """What an import of an unknown name may mean: the modules that a text names, or all."""
        for file, source in list(self._sources.items()):
            if source.imports_any:
                libraries = self.libraries.copy()  # a word need not mean the library of its name
                texts = (text.partition(":")[0] for text in self._texts | self._own_texts)
                names = (one for one in texts if re.fullmatch(r"[\w.*]*[^\W\d][\w.*]*", one))
                found = [one for name in sorted(names) for one in self._named(name, file)]
                found = [one for one in found if one[0] != self._plugin]
                self.libraries = libraries
                yield from found or self._named("*", file)

    @property
    def _own_texts(self) -> set[str]:
        return {text for source in self._sources.values() for text in source.texts}

    def _data_files(self) -> set[Path]:
        """The files that texts name, below the folders of the modules that look at their own."""
        folders = {
            folder
            for file, source in self._sources.items()
            for folder in file.parents[: source.looks_up]
        }
        texts = {one for one in self._own_texts if re.fullmatch(r"[^*]+|.*\.\w+", one)}
        found: set[Path] = set()
        for _ in range(DATA_DEPTH):
            paths = {one for at in folders for text in texts for one in _glob(at, text)}
            paths |= {f for at in folders for t in self._texts for f in _glob(at, t) if f.is_file()}
            found |= {one for one in paths if one.is_file() and one.name != plugins.MANIFEST}
            folders = {one for one in paths if one.is_dir()}
        return found


def _glob(folder: Path, pattern: str) -> list[Path]:
    with suppress(OSError, ValueError):
        if not os.path.isabs(pattern):
            names = glob.glob(pattern, root_dir=folder)  # unlike pathlib, it skips hidden files
            return [Path(os.path.normpath(folder / name)) for name in names]
    return []


def _matches(folder: Path, pattern: str) -> list[Path]:
    """The modules and the packages in a folder whose names fit a pattern."""
    packages = (file.parent for file in _glob(folder, f"{pattern}/__init__.py"))
    return sorted([*_glob(folder, f"{pattern}.py"), *packages])


def _files_along(place: Path, names: list[str], is_any: bool = False) -> Iterator[Path]:
    """The files that importing these names below ``place`` executes. A star may stand for dots."""
    if file := file_at(place):
        yield Path(os.path.normpath(file))
    first, *rest = names or ["*" * is_any]
    if "*" in first:
        for path in _matches(place, first):
            yield from _files_along(place / path.name.removesuffix(".py"), rest, True)
    elif first:
        yield from _files_along(place / first, rest)


# --- Reading one file

IMPORTERS = ("import_module", "__import__")


@dataclasses.dataclass(frozen=True, kw_only=True)
class _Source:
    names: frozenset[str]
    """The modules that it may import, with stars for computed parts, and the Python files named."""
    imports_any: bool
    """Whether it imports a name of which nothing is known."""
    texts: frozenset[str]
    """Its strings, with stars for computed parts."""
    looks_up: int
    """How many of the folders above it may hold its data files."""


@functools.lru_cache(maxsize=1024)
def _parsed(source: bytes) -> _Source:
    names, texts, open_uses = set(), set(), 0
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import(names=aliases):
                names |= {alias.name for alias in aliases}
            case ast.ImportFrom(module=module, names=aliases, level=level):
                start = "." * level + (f"{module}." if module else "")
                names |= {start + alias.name.replace("*", "") for alias in aliases}
                open_uses += sum(alias.name in IMPORTERS for alias in aliases if alias.asname)
            case ast.Call(
                func=ast.Attribute(attr=called) | ast.Name(id=called), args=[first, *rest]
            ):
                if called in IMPORTERS and (name := _pattern(first)).strip("*.") + name[:1] != "*":
                    package = _pattern([*rest, *(one.value for one in node.keywords), first][0])
                    is_within = name[:1] == "." and package.replace(".", "_").isidentifier()
                    names.add(package + name if is_within and package != name else name)
                    open_uses -= 1
            case ast.Attribute(attr=used) | ast.Name(id=used):
                open_uses += used in IMPORTERS
        if isinstance(node, ast.expr) and re.fullmatch(r".*[\w.].*", text := _pattern(node)):
            texts.add(text)
    names |= {text for text in texts if text.endswith(".py") and "*" not in text}
    looks = re.search(rb"__file__|__path__|\bresources\b|get_data", source)
    climbs = re.search(rb"parent\.parent|parents\[|dirname\(.*dirname", source)
    return _Source(
        names=frozenset(names),
        imports_any=open_uses > 0,
        texts=frozenset(texts),
        looks_up=bool(looks) * (3 if climbs else 1),
    )


def _pattern(node: ast.expr) -> str:
    """The text that an expression gives, with a star for each part that is not known."""
    match node:
        case ast.Constant(value=str() as text):
            return text
        case ast.Name(id="__package__" | "__name__"):
            return ""  # what follows is relative
        case ast.FormattedValue(value=value):
            return _pattern(value)
        case ast.JoinedStr(values=parts):
            return "".join(map(_pattern, parts))
        case ast.BinOp(left=left, op=ast.Add(), right=right):
            return _pattern(left) + _pattern(right)
        case ast.BinOp(left=form, op=ast.Mod()) | ast.Call(ast.Attribute(form, "format")):
            return re.sub(r"%\w|\{.*?\}", "*", _pattern(form))
    return "*"
