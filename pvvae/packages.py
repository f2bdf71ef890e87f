"""Keeps the top-level packages ``arch``, ``stages`` and ``launchers`` apart from their namesakes.

Our commands own their process, so they :func:`pin` the names to the packages next to ``pvvae``.
Inside a user's program we leave the names alone, and :class:`ClashGuard` reports a clash.
"""

import importlib.util
import sys
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path

HOME = Path(__file__).absolute().parents[1]
SIBLINGS = ("arch", "stages", "launchers")
PINNING = ("pvvae.launch", "launchers.__main__", "stages.__main__", "pvvae.utf8")
"""Modules that are imported before :func:`pin` is called, and do not need ``arch`` until then."""
ARCH_VARIABLE = "PYTHON_PVVAE_ARCH"
"""Chooses the version of ``arch`` that a process imports; see ``arch_edits.py``."""


class _Pinned:
    """Import hook that finds our packages before anything on ``sys.path``."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return PathFinder.find_spec(name, [str(HOME)]) if name in SIBLINGS else None


class ClashGuard:
    """Import hook that checks ``arch`` before the first module of pvvae that may need it."""

    def __init__(self) -> None:
        self._passed = False

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        """Raise an ImportError if ``arch`` is not ours."""
        if (
            self._passed
            or not name.startswith(("pvvae.", "stages.", "launchers."))
            or name in PINNING
        ):
            return None
        if problem := _overwritten("arch") or _shadowed("arch"):
            raise ImportError(problem)
        self._passed = True
        return None


def pin() -> None:
    """Make ``SIBLINGS`` always import pvvae's packages; exit with status 2 if one is damaged."""
    for name in SIBLINGS:
        if problem := _overwritten(name):
            print(f"pvvae: {problem}", file=sys.stderr)
            sys.exit(2)
    sys.meta_path.insert(0, _Pinned())


def _overwritten(name: str) -> str | None:
    if any(HOME.glob(f"{name}-[0-9]*-info")):
        return (
            f"{HOME / name}: the PyPI package '{name}' and pvvae both install this folder; "
            f"use separate environments, or uninstall {name} and reinstall pvvae"
        )
    if not (HOME / name / "__init__.py").is_file():
        return (
            f"{HOME / name}: files are missing, as after uninstalling the PyPI package '{name}'; "
            "reinstall pvvae"
        )
    return None


def _shadowed(name: str) -> str | None:
    spec = importlib.util.find_spec(name)
    if spec is None:
        return None
    found = Path(spec.origin or next(iter(spec.submodule_search_locations or ()), name))
    if found.resolve() == (HOME / name / "__init__.py").resolve():
        return None
    return f"{found}: hides the package '{name}' that pvvae needs; rename or move it"
