"""The registry of networks, objectives and optimizers: one table per family.

A family's modules are imported when they are needed, so that a process loads the networks that it
uses and no others.
"""

import functools
import importlib
import inspect
import pkgutil
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from types import ModuleType
from typing import Any

from arch.plugins import COPIED_AS, are_versions, copy_around, import_plugin, plugin_file, source_of

SHIPPED = ("arch.", "pvvae.")
"""The name prefixes of the project's own modules."""
CHECK_CODE = ContextVar[Callable[[Path], None]]("check_code", default=lambda code: None)
"""Is called with a user's file or folder before its code is imported, and may raise to refuse."""

_packages: dict[type[Any], str] = {}
_shipped: dict[type[Any], dict[str, type[Any]]] = {}
_members: dict[type[Any], dict[str, type[Any]]] = {}
"""The members that users have registered."""
_added: dict[str, dict[tuple[type[Any], str], type[Any]]] = {}
"""By the module of a plugin, the members that importing it has registered."""
_borrowed: set[type[Any]] = set()
_imports: dict[type[Any], object] = {}
"""The spec that each member's module had as it registered. Reloading makes a new one."""


def family_in[ConfigClassT: type[Any]](package: str) -> Callable[[ConfigClassT], ConfigClassT]:
    """Class decorator: declare a family, whose members are found in the modules of ``package``."""

    def declare(family: ConfigClassT) -> ConfigClassT:
        _packages[family] = package
        _members.setdefault(family, {})
        return family

    return declare


def register[ConfigClassT: type[Any]](
    family: type[Any], name: str
) -> Callable[[ConfigClassT], ConfigClassT]:
    """Class decorator: make ``name`` select this config within ``family``.

    Raises:
        ValueError: if another class of the family already has the name. The same class may come
            again, since a user can import a file that is also loaded as a plugin, and so may
            the version of it in a stored copy. A cell that runs again, or a module that is
            reloaded, replaces its earlier classes.
    """

    def add(config: ConfigClassT) -> ConfigClassT:
        is_shipped = config.__module__.startswith(SHIPPED)
        if not is_shipped:
            _import_members(family)
        taken = _registered(family).get(name, config)
        is_version = are_versions(taken, config) and not taken.__module__.startswith(SHIPPED)
        is_again = is_version or _is_same_source(taken, config) or _is_rerun(taken, config)
        if taken is not config and not is_again:
            raise ValueError(f"{family.__name__} {name!r} is already in {_place_of(taken)}")
        (_shipped if is_shipped else _members).setdefault(family, {})[name] = config
        config.name = name
        _imports[config] = getattr(sys.modules.get(config.__module__), "__spec__", None)
        if not is_shipped and inspect.isfunction(inspect.getattr_static(config, "build", None)):
            config.build = _also_on_meta(config.build)
        return config

    return add


def _place_of(config: type[Any]) -> str | Path:
    is_shipped = config.__module__.startswith(SHIPPED)
    return config.__module__ if is_shipped else module_file(config.__module__) or config.__module__


def _also_on_meta(build: Callable[..., Any]) -> Callable[..., Any]:
    """Let a user's network be built on the meta device, even if its constructor reads tensors.

    Checks and plans build networks there, where tensors have no values. One that needs values, such
    as rates from ``torch.linspace``, is built on the CPU and then gives its memory back.
    """

    @functools.wraps(build)
    def built(*arguments: Any, **named: Any) -> Any:
        import torch

        try:
            return build(*arguments, **named)
        except (RuntimeError, TypeError) as error:
            if torch.get_default_device().type != "meta" or "meta" not in str(error).lower():
                raise
        with torch.device("cpu"), torch.random.fork_rng(devices=[]):
            network = build(*arguments, **named)
        return network.to("meta") if isinstance(network, torch.nn.Module) else network

    return built


def _is_same_source(one: type[Any], other: type[Any]) -> bool:
    """Whether two classes are the same definition in the modules of two imports of one file."""
    file = module_file(one.__module__)
    is_twice = one.__module__ != other.__module__ and file == module_file(other.__module__)
    return is_twice and file is not None and one.__qualname__ == other.__qualname__


def _is_rerun(taken: type[Any], config: type[Any]) -> bool:
    """Whether a class comes from a later execution of the notebook or module of ``taken``."""
    spec = getattr(sys.modules.get(config.__module__), "__spec__", None)
    is_later = config.__module__ == "__main__" or _imports.get(taken, spec) is not spec
    return taken.__module__ == config.__module__ and is_later


def module_file(name: str) -> Path | None:
    """The resolved path of an imported module; None if it has no file."""
    file = getattr(sys.modules.get(name), "__file__", None)
    return Path(file).resolve() if isinstance(file, str) else None


def lookup(family: type[Any], name: str) -> type[Any]:
    """The config class called ``name`` within ``family``.

    Raises:
        ValueError: for an unknown name; the message lists the known ones.
    """
    _import_members(family, until=name)
    known = _registered(family)
    if name not in known:
        kind = _kind(family)
        discover()
        others = sorted(_kind(other) for other in families() if name in _registered(other))
        but = f" (it is a {others[0]}; only a {kind} can be here)" if others else ""
        shipped = f"write arch/{name}.py or " if family.__module__.startswith("arch.") else ""
        manual = getattr(family, "manual", "docs/api.md")
        raise ValueError(
            f"no {kind} is called {name!r}{but}; known names: {', '.join(sorted(known))}. "
            f"To add one, {shipped}name its file under plugins: (see {manual})"
        )
    return known[name]


def default_name(family: type[Any]) -> str | None:
    """The default ``name`` in a config: that of the family's base class, if it is registered."""
    return next((name for name, one in _registered(family).items() if one is family), None)


def file_name(config: type[Any]) -> str:
    """The name of the project's or the plugin's file that defines a class, without its ending."""
    return config.__module__.rpartition(".")[2]


def _kind(family: type[Any]) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", family.__name__.removesuffix("Config")).lower()


def names(family: type[Any]) -> tuple[str, ...]:
    """All names registered within ``family``, sorted."""
    _import_members(family)
    return tuple(sorted(_registered(family)))


def families() -> frozenset[type[Any]]:
    """The families that are declared so far, or have a member; :func:`discover` adds ours."""
    return frozenset((*_packages, *_shipped, *_members))


def discover() -> None:
    """Import the shipped members of all families."""
    for name in _modules_in(__package__):
        importlib.import_module(f"{__package__}.{name}")
    for family in families():
        _import_members(family)


def _registered(family: type[Any]) -> dict[str, type[Any]]:
    return _shipped.get(family, {}) | _members.get(family, {})


def _import_members(family: type[Any], *, until: str | None = None) -> None:
    """Import the modules of a family's package, or only as many as it takes to find one name."""
    if family not in _packages or until in _registered(family):
        return
    package = _packages[family]
    # A module is usually named after a member, like `lapped`, or after its family, like `peers`.
    beginnings = (until or "", f"{_kind(family)}s")
    for name in sorted(_modules_in(package), key=lambda name: not _begins_any(name, beginnings)):
        importlib.import_module(f"{package}.{name}")
        if until in _registered(family):
            return


def _begins_any(start: str, texts: tuple[str, ...]) -> bool:
    return any(text.startswith(start) for text in texts)


@functools.cache
def _modules_in(package: str) -> list[str]:
    return [one.name for one in pkgutil.iter_modules(importlib.import_module(package).__path__)]


def added() -> dict[tuple[type[Any], str], type[Any]]:
    """The members that users have registered, by family and name."""
    return {(f, name): one for f, table in _members.items() for name, one in table.items()}


def files_of(classes: Iterable[type[Any]], *, any_file: bool = False) -> list[Path]:
    """The plugins that have registered these classes, in the order in which they were loaded.

    With ``any_file``, the files of those that the user has imported follow.
    """
    left = {
        one for one in classes if "name" in vars(one) and not one.__module__.startswith(SHIPPED)
    }
    names: list[str] = []
    for name, members in _added.items():
        own = {one for one in left if one in members.values() or one.__module__ == name}
        names, left = names + [name] * bool(own), left - own
    names += sorted({one.__module__ for one in left if any_file})
    files = ((getattr(sys.modules.get(n), COPIED_AS, None), module_file(n)) for n in names)
    return list(filter(None, (copy if copy and copy.is_file() else own for copy, own in files)))


def load_plugin(path: Path) -> ModuleType:
    """Import a user's file or package, or its copy in use, and return its module.

    If the user has imported the file, that module is returned, so that its classes are the user's.
    Among the versions of a plugin, the one that was loaded last has its names.

    Raises:
        FileNotFoundError: if there is no such file.
    """
    file, before = source_of(plugin_file(path)), added()
    if not file.is_file():
        raise FileNotFoundError(f"no plugin file {file}")
    stem = file.parent.name if file.stem == "__init__" else file.stem
    named = (name for name in list(sys.modules) if name.rpartition(".")[2] == stem)
    module = next((sys.modules[name] for name in named if module_file(name) == file), None)
    if module is None or copy_around(file):  # a copy may have been replaced by another
        if file == plugin_file(path):  # whoever uses a copy has checked it
            CHECK_CODE.get()(file)
        module = import_plugin(file)
    own = _added.setdefault(module.__name__, {})
    own |= {key: one for key, one in added().items() if before.get(key) is not one}
    for (family, name), one in own.items():
        if are_versions(_members.setdefault(family, {}).setdefault(name, one), one):
            _members[family][name] = one
    _borrowed.difference_update(own.values())
    return module


@contextmanager
def borrowing() -> Iterator[None]:
    """Let the plugins that the block loads have their names, and then give those names back."""
    before = {key: one for key, one in added().items() if one not in _borrowed}
    try:
        yield
    finally:
        for (family, name), one in before.items():
            _members[family][name] = one
        _borrowed.update(set(added().values()) - set(before.values()))
