"""The registry of networks, objectives and optimizers: one table per family."""

import functools
import importlib
import importlib.util
import pkgutil
import re
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any, TypeVar

ConfigClassT = TypeVar("ConfigClassT", bound=type[Any])

_members: dict[type[Any], dict[str, type[Any]]] = {}


def register(family: type[Any], name: str) -> Callable[[ConfigClassT], ConfigClassT]:
    """Class decorator: make ``name`` select this config within ``family``.

    Raises:
        ValueError: if another class of the family already has the name.
    """

    def add(config: ConfigClassT) -> ConfigClassT:
        taken = _members.setdefault(family, {}).setdefault(name, config)
        if taken is not config:
            raise ValueError(f"{family.__name__} {name!r} is already in {taken.__module__}")
        config.name = name
        return config

    return add


def lookup(family: type[Any], name: str) -> type[Any]:
    """The config class called ``name`` within ``family``.

    Raises:
        ValueError: for an unknown name; the message lists the known ones.
    """
    discover()
    known = _members.get(family, {})
    if name not in known:
        kind = _kind(family)
        others = [_kind(other) for other, table in _members.items() if name in table]
        but = f" (it is a {others[0]}; only a {kind} can be here)" if others else ""
        shipped = f"write arch/{name}.py or " if family.__module__.startswith("arch.") else ""
        manual = getattr(family, "manual", "docs/api.md")
        raise ValueError(
            f"no {kind} is called {name!r}{but}; known names: {', '.join(sorted(known))}. "
            f"To add one, {shipped}name its file under plugins: (see {manual})"
        )
    return known[name]


def default_name(family: type[Any]) -> str | None:
    """The name that a config may leave out: the family's own, if it is one of its members."""
    return next((name for name, one in _members.get(family, {}).items() if one is family), None)


def file_name(config: type[Any]) -> str:
    """The name of the project's or the plugin's file that defines a class, without its ending."""
    return re.sub(r"^(?:plugin_(.*)_[0-9a-f]+$|.*\.)", r"\1", config.__module__)


def _kind(family: type[Any]) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", " ", family.__name__.removesuffix("Config")).lower()


def names(family: type[Any]) -> tuple[str, ...]:
    """All names registered within ``family``, sorted."""
    discover()
    return tuple(sorted(_members.get(family, {})))


def families() -> frozenset[type[Any]]:
    """The families that have at least one member."""
    discover()
    return frozenset(_members)


@functools.cache
def discover() -> None:
    """Import every module of this package, once, so that all shipped networks are registered."""
    package = importlib.import_module("arch")
    for module in pkgutil.iter_modules(package.__path__):
        importlib.import_module(f"arch.{module.name}")


def load_plugin(path: Path) -> ModuleType:
    """Import a user's file, once for each path, and return its module.

    Raises:
        FileNotFoundError: if there is no such file.
    """
    path = path.resolve()
    if not path.is_file():
        raise FileNotFoundError(f"no plugin file {path}")
    module_name = f"plugin_{path.stem}_{abs(hash(str(path))):x}"
    if module_name in sys.modules:
        return sys.modules[module_name]
    spec = importlib.util.spec_from_file_location(module_name, path)
    assert spec is not None
    assert spec.loader is not None  # a .py path always has one
    module = importlib.util.module_from_spec(spec)
    sys.modules[module_name] = module  # dataclasses look their module up while they are made
    try:
        spec.loader.exec_module(module)
    except BaseException:
        del sys.modules[module_name]
        raise
    return module
