"""Importing optional packages, only when they are needed."""

import importlib
import importlib.metadata
import sys
from collections.abc import Callable
from functools import cache
from types import ModuleType
from typing import Any, TypeVar

Function = TypeVar("Function", bound=Callable[..., Any])


def constant(function: Function) -> Function:
    """Let torch.compile call ``function`` once and keep its result, instead of tracing it.

    This is all that ``torch.compiler.assume_constant_result`` does, but that imports the compiler:
    seconds for every command.
    """
    function._dynamo_marked_constant = True  # type: ignore[attr-defined]
    return function


@constant
def importable(module: str) -> bool:
    """Whether a package is installed and fits this torch."""
    return module_or_none(module) is not None


def loaded(module: str) -> Any:
    """An importable module, found in a way that does not break a compiled graph."""
    assert importable(module)  # else the kernel has an obstacle
    return sys.modules[module]


@cache
def module_or_none(name: str) -> ModuleType | None:
    """The module, or None where it is missing, broken or built for another torch."""
    try:
        module = importlib.import_module(name)
    except Exception:  # built for another torch, a package may raise anything
        return None
    # flash-attn 4 creates an empty namespace package under the name of version 2.
    return None if module.__spec__ is not None and module.__spec__.origin is None else module


@constant
def is_older(distribution: str, than: str) -> bool:
    """Whether the installed release precedes ``than``; a copy without a version counts as older."""
    return _is_older(distribution, than)


@cache
def _is_older(distribution: str, than: str) -> bool:
    from packaging.version import Version

    try:
        return Version(importlib.metadata.version(distribution)) < Version(than)
    except importlib.metadata.PackageNotFoundError:
        return True
