"""Serves the former import paths in ``aliases.toml``, with a deprecation warning.

This lives in the lowest package because a plugin may import nothing else. The table only holds
names: a target is imported when a program asks for its former name.
"""

import functools
import importlib
import importlib.util
import sys
import tomllib
import warnings
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from operator import attrgetter
from pathlib import Path
from types import ModuleType
from typing import Any


@functools.cache
def _table() -> dict[str, Any]:
    return tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))


@functools.cache
def _successors() -> dict[str, str]:
    moved = _table()["moved"]
    return {former: current for current in moved for former in moved[current].split()}


@functools.cache
def _former_packages() -> set[str]:
    """The packages above all former modules. Python imports those first, so they must exist."""
    table = _table()
    paths = [name.split(".") for name in (*_successors(), *table["modules"], *table["renamed"])]
    return {".".join(path[:end]) for path in paths for end in range(2, len(path))}


def _last_name(module: str) -> str:
    """The name under which the table lists a module that has moved more than once."""
    for former, later in _table()["renamed"].items():
        if module == former or module.startswith(f"{former}."):
            return f"{later}{module.removeprefix(former)}"
    return module


def moved_module(name: str) -> str | None:
    """The module that now holds the code of a former one."""
    return _successors().get(name) or _successors().get(_last_name(name))


def moved_names(module: str) -> dict[str, tuple[str, str]]:
    """Map each name that was renamed or moved out of ``module`` to its current module and name."""
    return {
        entry.split("=")[0]: (target, entry.split("=")[-1])
        for listed in (_last_name(module), module)
        for target, entries in _table()["modules"].get(listed, {}).items()
        for entry in entries.split()
    }


def _resolve(module: str, name: str) -> Any:
    target, current = moved_names(module).get(name, (moved_module(module), name))
    found = importlib.import_module(target) if target else None
    if name == "__all__" and found:  # for `from former import *`
        return [*moved_names(module), *(one for one in vars(found) if not one.startswith("_"))]
    is_submodule = moved_module(f"{module}.{name}") and name not in moved_names(module)
    if found is None or name.startswith("__") or is_submodule or not hasattr(found, current):
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    warnings.warn(
        f"{module}.{name} is deprecated; use {target}.{current}", DeprecationWarning, stacklevel=2
    )
    for owner, members in _table()["members"].get(target, {}).items():
        for former, member in members.items():
            setattr(getattr(found, owner), former, property(attrgetter(member)))
    return getattr(found, current)


class _KeptLoader(SourceFileLoader):
    """Loads a module that still exists, and adds the names that have left it."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        vars(module).setdefault("__getattr__", functools.partial(_resolve, module.__name__))
        if self.name in _former_packages():  # a package whose files have become one module
            vars(module).setdefault("__path__", [])


class _FormerLoader(SourceFileLoader):
    """Serves a module that no longer exists. ``python -m`` runs the file of its successor."""

    def exec_module(self, module: ModuleType) -> None:
        name, current = self.name, moved_module(self.name)
        successor = importlib.import_module(current) if current else None
        if successor and not moved_names(name) and not hasattr(module, "__path__"):
            warnings.warn(f"{name} is deprecated; use {current}", DeprecationWarning, stacklevel=2)
            sys.modules[name] = successor
            return
        vars(module)["__getattr__"] = functools.partial(_resolve, name)
        if successor is None:
            vars(module)["__all__"] = list(moved_names(name))


class AliasFinder:
    """Import hook for the modules in the table."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: object = None
    ) -> ModuleSpec | None:
        """The spec of a module in the table; None for any other."""
        if not name.startswith(("arch.", "pvvae.", "stages.", "launchers.")):
            return None
        current = moved_module(name)
        is_package = not _former_packages().isdisjoint((name, _last_name(name)))
        if not (current or is_package or moved_names(name)):
            return None
        spec = PathFinder.find_spec(name, path)
        if spec and spec.origin:  # without an origin, it is a leftover folder of bytecode
            spec.loader = _KeptLoader(name, spec.origin)
            return spec
        successor = importlib.util.find_spec(current) if current else None
        origin = successor.origin if successor else None
        loader = _FormerLoader(name, origin or __file__)
        return ModuleSpec(name, loader, origin=origin, is_package=is_package)
