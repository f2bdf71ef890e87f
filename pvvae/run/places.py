"""Finding what a run refers to, from any working folder."""

import functools
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pvvae.config.reading import parse_yaml, read_text

NAMED = ("box:", "hub:")
"""Prefixes of names that are not paths."""


_parsed = functools.lru_cache(maxsize=1024)(parse_yaml)


def peek_config(run: Path) -> Any:
    """A run's stored config, parsed once for all the runs that refer to it; do not change it."""
    path = run.absolute() / "config.yaml"
    return _parsed(read_text(path), str(path))


def path_in_run(run: Path, name: str) -> Path:
    """A path from a run's config, which is relative to the folder that the run was started in."""
    plain = peek_config(run)
    own = Path(str(plain.get("run", "") if isinstance(plain, dict) else ""))
    for whole in (run.absolute(), run.resolve()):
        if not own.is_absolute() and own.parts and whole.parts[-len(own.parts) :] == own.parts:
            path = whole.parents[len(own.parts) - 1] / name
            if path.exists():
                return path
    return Path(name)


def places_of(name: str, *, run: Path) -> tuple[str, ...]:
    """Where to look for ``name`` later: relative to ``run``, then where it is now.

    The first place holds if the whole project moves, the second if ``run`` moves alone.
    """
    if name.startswith(NAMED) or not Path(name).exists():
        return (name,)
    path = Path(name).resolve()
    return os.path.relpath(path, run.resolve()), str(path)


def found_at(places: Sequence[str], *, run: Path) -> list[str]:
    """Those of :func:`places_of` that exist; the last one if none does."""
    paths = (os.path.normpath(run.resolve() / place) for place in places)
    return list(dict.fromkeys(path for path in paths if os.path.exists(path))) or [places[-1]]
