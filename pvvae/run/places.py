"""Finding what a run refers to, from any working folder."""

import functools
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pvvae.config.reading import parse_yaml, read_text

NAMED = ("box:", "hub:")
"""Prefixes of names that are not paths."""
REPLACED = ".replaced"
"""The folder beside runs that keeps their replaced versions. Reports skip it, as it is hidden."""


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
    """The places from :func:`places_of` that exist, or the last one if none does.

    If ``run`` has been replaced, the replaced versions of these places are candidates too.
    """
    run = run.resolve()
    is_replaced = run.parent.name == REPLACED
    home = run.parent.with_name(run.name) if is_replaced else run
    paths = [os.path.normpath(home / place) for place in places]
    if is_replaced:
        paths = [str(one) for path in paths for one in (path, *replaced_versions(Path(path)))]
    return list(dict.fromkeys(path for path in paths if os.path.exists(path))) or [places[-1]]


def replaced_versions(run: Path) -> list[Path]:
    """The folders into which earlier runs at this path were moved, the newest first."""
    own = re.compile(rf"{re.escape(run.name)}-\d+")
    found = (path for path in (run.parent / REPLACED).glob("*") if own.fullmatch(path.name))
    return sorted(found, key=version_number, reverse=True)


def version_number(replaced: Path) -> int:
    """The number at the end of a replaced run's name; 0 if the user has renamed it."""
    number = replaced.name.rpartition("-")[2]
    return int(number) if number.isdecimal() else 0
