"""Importing a user's code, from its own folder or from a stored copy of it.

Each folder of plugins is imported as a package with a name of its own, and the imports in its
modules are rewritten to stay within it. No folder enters ``sys.path``, so two folders, or two
versions of one, may each have a module ``blocks``. While a copy is in use, its files stand in for
their originals. ``pvvae/run/copies.py`` writes the copies.
"""

import ast
import builtins
import functools
import hashlib
import importlib
import importlib.resources
import importlib.util
import json
import os
import re
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec, PathFinder, SourceFileLoader
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

# --- Stored copies

COPY = "code_copy"
"""In a run or an export: the copy of the code that made it."""
MANIFEST = "pvvae_code.json"
"""The file that makes a folder a copy. It has the fields of ``Copy``."""
VARIABLE = "PYTHON_PVVAE_CODE"
"""Names the copy that a process uses. Pipelines and studies set it for their jobs. DeepSpeed passes
variables with this prefix on to other machines."""

_in_use = ContextVar[tuple["Copy", ...]]("copies", default=())


@dataclass(frozen=True, kw_only=True)
class Copy:
    """A folder with a user's files as they once were. All names are relative to it."""

    folder: Path
    origins: tuple[Path, ...]
    """The folder that it mirrors: where that is if it has moved with the copy, and where it was."""
    files: Mapping[str, str]
    """The sha256 of each file."""
    plugins: Mapping[str, str]
    """The file of each plugin, by the name that a config gave it."""
    versions: Mapping[str, str]
    """By the file of a plugin, a digest of all that it imports."""
    packages: Mapping[str, str]
    """For each module from the search path, as that of an editable install: where it lies, by where
    it would lie as a neighbour."""
    libraries: Mapping[str, str]
    """The version of each imported library."""

    def source_of(self, original: Path) -> Path | None:
        """The copy of a file, if there is one."""
        names = (original.relative_to(one) for one in self.origins if original.is_relative_to(one))
        return next((self.folder / name for name in names if str(name) in self.files), None)

    def original_of(self, file: Path) -> Path:
        """The file of which this one is the copy."""
        there = (o for o in self.origins for name in self.versions if os.path.isfile(o / name))
        return next(there, self.origins[-1]) / file.relative_to(self.folder)


def copy_in(folder: Path) -> Copy | None:
    """The copy that a folder is; None if it is none.

    Raises:
        ValueError: if it is damaged.
    """
    path = folder.resolve() / MANIFEST
    return _read_copy(path, path.read_bytes()) if os.path.isfile(path) else None


@functools.lru_cache(maxsize=256)
def _read_copy(path: Path, content: bytes) -> Copy:
    try:
        plain = json.loads(content)
        tables = ("files", "plugins", "versions", "packages", "libraries")
        found = {key: {name: str(value) for name, value in plain[key].items()} for key in tables}
        origins = tuple(Path(os.path.normpath(path.parent / one)) for one in plain["origins"])
        for name in (*found["files"], *found["plugins"].values(), *found["packages"].values()):
            if os.path.isabs(name) or os.pardir in Path(name).parts or not origins:
                raise ValueError(f"{name} lies outside its folder")
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise ValueError(f"{path}: damaged ({error}); restore it") from None
    return Copy(folder=path.parent, origins=origins, **found)


def copy_around(file: Path) -> Copy | None:
    """The copy that a resolved path lies in, if any."""
    return next(filter(None, map(copy_in, file.parents)), None)


def copies_in_use() -> tuple[Copy, ...]:
    """The copies whose files stand in for their originals. The first one that has a file wins.

    Raises:
        ValueError: if ``VARIABLE`` names no copy.
    """
    if not (folder := os.environ.get(VARIABLE)):
        return _in_use.get()
    if (copy := copy_in(Path(folder))) is None:
        raise ValueError(
            f"{VARIABLE}: {folder} is no copy of code, since it has no {MANIFEST}; unset the "
            "variable, or repeat the command that submitted this job"
        )
    return *_in_use.get(), copy


@contextmanager
def using(copy: Copy | None) -> Iterator[None]:
    """Let the files of a copy stand in for their originals during the block."""
    with _in_use.set((*filter(None, [copy]), *_in_use.get())):
        yield


def source_of(file: Path) -> Path:
    """The file to read in place of a resolved path: its copy in use, or else itself."""
    return next(filter(None, (copy.source_of(file) for copy in copies_in_use())), file)


def original_of(file: Path) -> Path:
    """The reverse of :func:`source_of`."""
    copies = (copy for copy in copies_in_use() if file.is_relative_to(copy.folder))
    return next((copy.original_of(file) for copy in copies), file)


# --- Where modules lie

OURS = ("arch", "pvvae", "stages", "launchers")
SHARED = ("torch", "torchvision", "numpy", "deepspeed", "diffusers", "transformers")
"""Libraries whose objects pass between a plugin and pvvae, even if they are installed editable."""
LIBRARIES = frozenset(("site-packages", "dist-packages"))


def is_reserved(name: str) -> bool:
    """Whether a top-level name never means a module of the user's."""
    return name in (*OURS, *SHARED) or name in sys.stdlib_module_names or name.startswith(PREFIX)


def file_at(place: Path) -> Path | None:
    """The file that is executed for the module or package at a path without an ending."""
    files = (f"{place}{end}" for end in ("/__init__.py", *EXTENSION_SUFFIXES, ".py"))
    return next((Path(file) for file in files if os.path.isfile(file)), None)


def installed_place(name: str) -> Path | None:
    """Where Python itself finds a top-level module or package, without an ending."""
    with suppress(ImportError, ValueError):
        if name.isidentifier() and (spec := importlib.util.find_spec(name)):
            origin = Path(spec.origin or "")
            module = [origin.with_name(origin.name.partition(".")[0])] if spec.has_location else []
            return next(map(Path, spec.submodule_search_locations or module), None)
    return None


def is_library(place: Path) -> bool:
    """Whether an installer has put a top-level module there."""
    return not LIBRARIES.isdisjoint(place.parts) or any(place.parent.glob("*.dist-info"))


def local_place(name: str, *, importer: Path, root: Path, copy: Copy | None) -> Path | None:
    """Where a top-level module lies in the importer's ``root`` or ``copy``, without an ending."""
    if is_reserved(name) or not name.isidentifier():
        return None
    if file_at(near := root / name) not in (None, importer):  # lpips.py may import the library
        return near
    if copy and (place := copy.packages.get(os.path.relpath(near, copy.folder))):
        return copy.folder / place
    if not near.is_dir():
        return None
    other = installed_place(name)  # as in Python, a folder without __init__.py comes last
    return None if other and (file_at(other) or is_library(other)) else near


def plugin_file(name: str | Path) -> Path:
    """The resolved file of a plugin that is named as a file, a folder or an installed module."""
    path = Path(name).resolve()
    if path.is_dir() or source_of(path / "__init__.py") != path / "__init__.py":
        return path / "__init__.py"
    if path.suffix == ".py" or path.exists():
        return path
    for copy in copies_in_use():
        if str(name) in copy.plugins:
            return copy.original_of(copy.folder / copy.plugins[str(name)])
    first, *rest = path.name.split(".")
    file = (place := installed_place(first)) and file_at(place.joinpath(*rest))
    return file.resolve() if file else path


def root_of(plugin: Path) -> Path:
    """The folder that a plugin imports from: its own, or that above a package which it needs."""
    top = plugin
    while (top.parent / "__init__.py").is_file() and top.parent.name.isidentifier():
        top = top.parent
    if top == plugin or plugin.stem == "__init__":
        return top.parent
    uses = rf"(?m)^\s*from\s+\.|\b(from|import)\s+{top.name}\b|[\"']{top.name}\.|__package__"
    return top.parent if re.search(uses.encode(), plugin.read_bytes()) else plugin.parent


# --- Importing

PREFIX = "plugin_folder_"
"""How the names of the packages that stand for folders begin."""
HOME = __name__.rpartition(".")[0].removesuffix("arch")
"""What precedes the names of our own packages. In a standalone export, they lie in another one."""

COPIED_AS = "__copied_as__"
"""In a module that stands in for its copy: that file, which outlasts edits of its own."""

_by_version: dict[tuple[Path, str], ModuleType] = {}
_executed: dict[Path, tuple[str, str]] = {}
"""For each original file that our loader has executed, its sha256 then and its module's name."""


def import_plugin(file: Path) -> ModuleType:
    """Import a resolved file. A plugin that is the same in several places is executed once."""
    copy, root = copy_around(file), root_of(file)
    if copy is None:
        return _import(file, root, None)
    name = str(file.relative_to(copy.folder))
    for original, (_, module) in _executed.items():
        if original.parts[-len(parts := Path(name).parts) :] == parts and module in sys.modules:
            seen = {n: _executed.get(original.parents[len(parts) - 1] / n) for n in copy.files}
            # The manifest would not show an edit that was made in the copy itself.
            if all(one and one[0] == _digest(copy.folder / n) for n, one in seen.items()):
                vars(sys.modules[module])[COPIED_AS] = file
                return sys.modules[module]  # nothing of it is left to be read after an edit
    version = copy.origins[-1] / name, copy.versions.get(name, str(file))
    known = _by_version.get(version)
    if not (known and known.__name__ in sys.modules and os.path.exists(known.__file__ or "")):
        _by_version[version] = _import(file, root, copy)
    return _by_version[version]


def _digest(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()


def copy_of(kind: type[Any]) -> Copy | None:
    """The copy from which a class was imported, if any."""
    package = sys.modules.get(kind.__module__.partition(".")[0])
    return package.__copy_of__ if isinstance(package, _Folder) else None


def are_versions(one: type[Any], other: type[Any]) -> bool:
    """Whether two classes come from different copies. A study's copy may hold copies of others."""

    def copies(kind: type[Any]) -> tuple[Copy | None, Copy | None]:
        copy, file = copy_of(kind), getattr(sys.modules.get(kind.__module__), "__file__", None)
        return copy, copy_around(copy.original_of(Path(file))) if copy and file else None

    return copies(one) != copies(other)


def _import(file: Path, root: Path, copy: Copy | None) -> ModuleType:
    sys.path_importer_cache.pop(str(file.parent), None)  # its listing may be older than the file
    path = file.parent if file.stem == "__init__" else file.with_suffix("")
    first, *rest = path.relative_to(root).parts
    if file_at(path) == file and "." not in path.name:
        is_package = path != file.with_suffix("") or bool(rest)
        top = _name_of(root / first, copy) if is_package else f"{_folder(root, copy)}.{first}"
        return importlib.import_module(".".join([top, *rest]))
    name = f"{_folder(root, copy)}.{path.name.replace('.', '_')}"  # no import could name this file
    if name not in sys.modules:
        spec: Any = importlib.util.spec_from_file_location(
            name, file, loader=_Loader(name, str(file))
        )
        sys.modules[name] = importlib.util.module_from_spec(spec)
        try:
            spec.loader.exec_module(sys.modules[name])
        except BaseException:
            del sys.modules[name]
            raise
    return sys.modules[name]


def _name_of(place: Path, copy: Copy | None) -> str:
    """The name to import a top-level module by. One that the user can import too keeps its own."""
    found = None if copy else installed_place(place.name)
    if found and found.resolve() == place.resolve():
        return place.name
    return f"{_folder(place.parent, copy)}.{place.name}"


def _folder(root: Path, copy: Copy | None) -> str:
    """The name of the package that stands for a folder."""
    # An export's classes keep their names wherever it is unpacked, so that they can be pickled.
    place = root.relative_to(copy.folder) if HOME and copy else root
    facts = repr([HOME, place, copy and copy.files]).encode()
    name = PREFIX + hashlib.sha256(facts).hexdigest()[:12]
    if name not in sys.modules:
        sys.modules[name] = _Folder(name, root, copy)
        if _Finder not in sys.meta_path:
            sys.meta_path.insert(0, _Finder)
    return name


class _Folder(ModuleType):
    """The package that stands for a folder. Its attributes must not hide modules of the user's."""

    def __init__(self, name: str, root: Path, copy: Copy | None) -> None:
        super().__init__(name)
        self.__spec__ = ModuleSpec(name, None, is_package=True)
        self.__path__ = self.__spec__.submodule_search_locations = [str(root)]
        self.__copy_of__ = copy


class _Finder:
    """Import hook that gives the modules below such a package our loader."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None, target: Any = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path) if path and name.startswith(PREFIX) else None
        if spec and isinstance(spec.loader, SourceFileLoader):
            spec.loader = _Loader(name, spec.loader.path)
        return spec


class _Loader(SourceFileLoader):
    """Executes a module with its imports renamed. It neither reads nor writes bytecode."""

    def get_code(self, name: str | None) -> CodeType:
        file, copy = Path(self.path), self._package.__copy_of__
        source, shown = file.read_bytes(), file
        if copy is None:
            _executed[file] = hashlib.sha256(source).hexdigest(), self.name
        with suppress(OSError):  # tracebacks and debuggers show the file that the user edits
            if copy and copy.original_of(file).read_bytes() == source:
                shown = copy.original_of(file)
        tree = ast.fix_missing_locations(_Renaming(self).visit(ast.parse(source, shown)))
        code: CodeType = compile(tree, shown, "exec", dont_inherit=True)
        return code

    def exec_module(self, module: ModuleType) -> None:
        def import_module(name: str, package: str | None = None) -> ModuleType:
            return importlib.import_module(self._stored(name), package and self._stored(package))

        def files(anchor: Any = module) -> Any:
            is_name = isinstance(anchor, str)
            return importlib.resources.files(self._stored(anchor) if is_name else anchor)

        def import_top(name: str, *rest: Any, **named: Any) -> ModuleType:
            found = builtins.__import__(self._stored(name), *rest, **named)
            return import_module(name.partition(".")[0]) if isinstance(found, _Folder) else found

        resources = self._stand_in(importlib.resources, files=files)
        self._stand_in(importlib, import_module=import_module, resources=resources)
        vars(module)["__import__"] = import_top
        super().exec_module(module)

    def renamed(self, name: str) -> str:
        """The name under which this module imports another one."""
        first, dot, rest = name.partition(".")
        if name in ("importlib", "importlib.resources"):
            return f"{self.name}__{name}".replace(".", "_")  # see _stand_in
        if first in OURS:
            return HOME + name
        root, copy = Path(self._package.__path__[0]), self._package.__copy_of__
        place = local_place(first, importer=Path(self.path), root=root, copy=copy)
        return _name_of(place, copy) + dot + rest if place else name

    def _stored(self, name: str) -> str:
        """As ``renamed``, for a computed name, which must not lead from a copy to edited files."""
        renamed, copy = self.renamed(name), self._package.__copy_of__
        first = renamed.partition(".")[0]
        is_unknown = copy and not (is_reserved(first) or first in copy.libraries or HOME)
        if is_unknown and (place := installed_place(first)) and not is_library(place):
            raise ImportError(
                f"{name} is not in the copy of the code, since no plugin names it; add `import "
                f"{name}` to {Path(self.path).name}"
            )
        return renamed

    def _stand_in(self, library: ModuleType, **changed: Any) -> ModuleType:
        """What this module gets for a library that imports by name."""
        module = sys.modules[self.renamed(library.__name__)] = ModuleType(library.__name__)
        vars(module).update(changed, __getattr__=functools.partial(getattr, library))
        return module

    @property
    def _package(self) -> _Folder:
        package = sys.modules[self.name.partition(".")[0]]
        assert isinstance(package, _Folder)
        return package


class _Renaming(ast.NodeTransformer):
    def __init__(self, loader: _Loader) -> None:
        self._renamed = loader.renamed

    def visit_ImportFrom(self, node: ast.ImportFrom) -> ast.ImportFrom:
        if node.module and not node.level:
            node.module = self._renamed(node.module)
        return node

    def visit_Import(self, node: ast.Import) -> ast.Import:
        names = []
        for one in node.names:
            first = one.name.partition(".")[0]
            if one.asname or self._renamed(first) == first:
                names.append(ast.alias(self._renamed(one.name), one.asname))
            else:  # `import a.b` executes b, and binds a
                names += [ast.alias(self._renamed(name), first) for name in (one.name, first)]
        node.names = names
        return node
