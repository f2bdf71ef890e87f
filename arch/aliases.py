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


def moved_names(module: str) -> dict[str, tuple[str, str]]:
    """The current module and name of everything that has left ``module``."""
    return {
        entry.split("=")[0]: (target, entry.split("=")[-1])
        for target, entries in _table()["modules"].get(module, {}).items()
        for entry in entries.split()
    }


def _resolve(module: str, name: str) -> Any:
    names = moved_names(module)
    if name not in names:
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    target, current = names[name]
    warnings.warn(
        f"{module}.{name} is deprecated; use {target}.{current}", DeprecationWarning, stacklevel=2
    )
    found = importlib.import_module(target)
    for owner, members in _table()["members"].get(target, {}).items():
        for former, member in members.items():
            setattr(getattr(found, owner), former, property(attrgetter(member)))
    return getattr(found, current)


class _KeptLoader(SourceFileLoader):
    """Loads a module that still exists, and adds the names that have left it."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        vars(module).setdefault("__getattr__", functools.partial(_resolve, module.__name__))


class _RemovedLoader(SourceFileLoader):
    """Creates a module that has nothing but former names."""

    def exec_module(self, module: ModuleType) -> None:
        name = module.__name__
        vars(module).update(
            __getattr__=functools.partial(_resolve, name), __all__=list(moved_names(name))
        )


def moved_module(name: str) -> str | None:
    """The current name of a module that moved as a whole, alone or with its package."""
    for former, current in _table()["moved"].items():
        if name == former or name.startswith(f"{former}."):
            return f"{current}{name.removeprefix(former)}"
    return None


class _MovedLoader(SourceFileLoader):
    """Gives the current module under its former name. ``python -m`` runs the current file."""

    def exec_module(self, module: ModuleType) -> None:
        current = moved_module(self.name)
        assert current is not None
        warnings.warn(f"{self.name} is deprecated; use {current}", DeprecationWarning, stacklevel=2)
        sys.modules[self.name] = importlib.import_module(current)


class AliasFinder:
    """Import hook for the modules in the table."""

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: object = None
    ) -> ModuleSpec | None:
        """The spec of a module in the table; None for any other."""
        if name not in _table()["modules"]:
            current = moved_module(name)
            spec = importlib.util.find_spec(current) if current else None
            if spec is None or spec.origin is None:
                return None
            return ModuleSpec(name, _MovedLoader(name, spec.origin), origin=spec.origin)
        spec = PathFinder.find_spec(name, path)
        if spec is None or spec.origin is None:  # no origin: a leftover folder of bytecode
            return ModuleSpec(name, _RemovedLoader(name, __file__), is_package=True)
        spec.loader = _KeptLoader(name, spec.origin)
        return spec
