"""Walking a folder: the files to pack, and a count of those that are skipped."""

import os
import re
from collections import Counter, deque
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from pvvae.data.file_names import is_hidden
from pvvae.data.video.images import is_animation
from pvvae.errors import ConfigError
from pvvae.run.progress import tracked

HIDDEN, CLOSED, BROKEN = "hidden", "folders that cannot be read", "broken links"
LINKED = "links that loop or repeat a folder"
SPECIAL, BARE, OUTSIDE = "special files", "without a suffix", "images in no folder"
"""How files are counted that are passed over, where it is not by their suffix."""
TABLE_SUFFIXES = frozenset(
    (".csv", ".tsv", ".jsonl", ".ndjson", ".json", ".parquet", ".txt", ".lst", ".list")
)
UNREAD = re.compile(
    r"(caption|label|annot|split|metadata|train|val|test).*"
    r"\.(xlsx?|ods|pkl|pickle|mat|xml|arrow|feather|(csv|tsv|jsonl?)\.gz)$|splits?\.ya?ml$",
    re.IGNORECASE,
)


@dataclass(frozen=True)
class Tree:
    """Files below a folder."""

    paths: tuple[Path, ...]
    """Files, and links to files that may be gone: reading those is to show it."""
    passed_over: Counter[str]
    """What is not among them, by kind."""
    tables: tuple[Path, ...] = ()
    """Those of them that may be tables, which a file that is named after another is not."""
    unread: tuple[Path, ...] = ()
    """Those that seem to be annotations, in a format that is not read."""


def tree_of(folder: Path, *, suffixes: frozenset[str]) -> Tree:
    """All files below ``folder`` whose names end in one of ``suffixes``, in any case.

    Hidden ones and special files (pipes, which would be waited for) are passed over, and so is any
    file of another kind.

    Raises:
        ConfigError: for a missing folder, or one that cannot be read.
    """
    if not folder.is_dir():
        raise ConfigError(f"{folder}: no such folder; name one with videos or images in it")
    if not os.access(folder, os.R_OK | os.X_OK):
        raise ConfigError(f"{folder}: cannot be read; check its permissions")
    paths: list[Path] = []
    tables: list[Path] = []
    unread: list[Path] = []
    passed_over: Counter[str] = Counter()
    for path in tracked(walk(folder, passed_over), "listing files"):
        reason = _passed_over(path, suffixes)
        if reason is None:
            paths.append(path)
        else:
            passed_over[reason] += 1
            suffix = path.suffix.lower() if reason == BROKEN else reason
            tables += [path] if suffix in TABLE_SUFFIXES else []
            unread += [path] if reason != HIDDEN and UNREAD.search(path.name) else []
    names = {str(p)[: -len(p.suffix)] for p in paths} | set(map(str, paths)) if tables else set()
    tables = [path for path in tables if str(path)[: -len(path.suffix)] not in names]
    return Tree(tuple(sorted(paths)), +passed_over, tuple(sorted(tables)), tuple(sorted(unread)))


def walk(folder: Path, passed_over: Counter[str] | None = None) -> Iterator[Path]:
    """The files below a folder, also through links, but not those in hidden folders.

    Each folder is read once, under its own name if that is below ``folder``. A link to a folder
    above itself is a loop, and is not followed. ``passed_over`` counts the folders left out.
    """
    counts = Counter[str]() if passed_over is None else passed_over
    seen: set[Path] = set()
    tops = deque([folder])
    while tops:
        top = tops.popleft()
        target = top.resolve()
        if top != folder and any(
            up.resolve().is_relative_to(target) for up in (folder, top.parent)
        ):
            counts[LINKED] += 1
            continue
        for where, folders, files in os.walk(top, onerror=lambda _: counts.update([CLOSED])):
            here = Path(where)
            if (real := target / here.relative_to(top)) in seen:  # os.walk itself enters no link
                counts[LINKED] += 1
                folders.clear()
                continue
            seen.add(real)
            shown = sorted(name for name in folders if not is_hidden(name))
            counts[HIDDEN] += len(folders) - len(shown)
            tops.extend(here / name for name in shown if (here / name).is_symlink())
            folders[:] = shown
            yield from map(here.joinpath, files)


def _passed_over(path: Path, suffixes: frozenset[str]) -> str | None:
    """Why a file is not looked at, if it is not."""
    if is_hidden(path.name):
        return HIDDEN
    if path.exists() and not path.is_file():
        return SPECIAL
    suffix = path.suffix.lower()
    if suffix == ".gif" and suffix in suffixes and is_animation(path):
        return "animated .gif"
    if suffix in suffixes:
        return None
    return (suffix or BARE) if path.exists() else BROKEN


def told(passed_over: Counter[str]) -> str:
    """In words: how many files, and of which kinds; empty for none."""
    if not passed_over:
        return ""
    kinds = sorted(passed_over.items(), key=lambda item: (-item[1], item[0]))
    total = sum(passed_over.values())
    return f"passed over {total}: " + ", ".join(f"{count} {kind}" for kind, count in kinds)
