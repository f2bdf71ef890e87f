"""Names of files: hidden ones, those that cannot be printed, and parts of very many paths."""

import os
from collections.abc import Iterable
from pathlib import Path

MAC_FOLDER = "__MACOSX"
"""The folder in which archives that were made on a Mac keep the metadata of their files."""


def is_hidden(name: str) -> bool:
    """Whether a path, relative to its folder or archive, is hidden and so not part of the data.

    A path is hidden if any of its parts begins with a dot: macOS leaves ``._x.mp4``, of a few
    bytes, beside ``x.mp4`` on foreign disks and in archives, and ``.DS_Store`` in folders.
    """
    parts = (part for part in name.split("/") if part not in (".", ".."))
    return any(part.startswith(".") or part == MAC_FOLDER for part in parts)


def parents_of(paths: Iterable[Path]) -> set[Path]:
    """The folders of many paths, without making a ``Path`` for each."""
    return set(map(Path, set(map(os.path.dirname, paths))))


def name_below(folder: Path, path: Path) -> str:
    """A path relative to a folder, or all of it if it lies elsewhere.

    pathlib is too slow at this for a million files.
    """
    return "." if path == folder else str(path).removeprefix(f"{str(folder).rstrip('/')}/")


def printable(name: str) -> str:
    r"""Make a file name safe to print, by escaping bytes that are not UTF-8, as in ``\xe9``.

    Python keeps such bytes as lone surrogates, which cannot be encoded again.
    """
    return name.encode("utf-8", "surrogateescape").decode("utf-8", "backslashreplace")
