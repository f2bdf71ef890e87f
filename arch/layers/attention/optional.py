"""Importing optional packages, only when they are needed."""

import importlib
from functools import cache
from types import ModuleType


def importable(module: str) -> bool:
    """Whether a package is installed and fits this torch; what is compiled takes it as given."""
    return module_or_none(module) is not None


# All that torch.compiler.assume_constant_result does, which first imports the compiler: seconds of
# every command, though few compile.
importable._dynamo_marked_constant = True  # type: ignore[attr-defined]


@cache
def module_or_none(name: str) -> ModuleType | None:
    """The module, or None where it is missing, broken or built for another torch."""
    try:
        module = importlib.import_module(name)
    except Exception:  # built for another torch, a package may raise anything
        return None
    # flash-attn 4 creates an empty namespace package under the name of version 2.
    return None if module.__spec__ is not None and module.__spec__.origin is None else module
