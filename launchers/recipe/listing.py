"""Listing the sources of a preparation. Long lists are cached until their folder changes.

Listing opens tables and caption files, which takes a minute for 100,000 videos. To find that
nothing has changed takes only the names, sizes and times of the files.
"""

import argparse
import hashlib
import json
import os
import stat
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae import __version__
from pvvae.data.shards.tars import Extent
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.metrics.weight_catalog import default_cache
from pvvae.workflows.prepare.layouts.find import find_any
from pvvae.workflows.prepare.sources import Fault, FoundSources, Member, Source

MANY = 2000
"""A list is cached if it has this many sources. Ours: a shorter one takes a second to make."""
LISTED: dict[Path, FoundSources] = {}
"""The long lists that this process has read, by the path of their cache file."""


def list_sources(arguments: argparse.Namespace) -> FoundSources:
    """The sources that the ``arguments`` of ``pvvae data prepare`` name.

    Raises:
        ConfigError: if there are none.
    """
    place = arguments.source
    options = {name: vars(arguments)[name] for name in ("files", "split", "frame_folders", "only")}
    options["columns"] = dict(word.partition("=")[::2] for word in arguments.columns)
    key = hashlib.sha256(repr((__version__, Path.cwd(), place, options)).encode()).hexdigest()
    path = default_cache() / "listings" / f"{key[:32]}.json"
    if listed := LISTED.get(path) or _stored(path, place):
        return LISTED.setdefault(path, listed)
    tree = _state(place, ())  # first, so that a file that arrives meanwhile counts as a change
    found = find_any(place, **options, skip_unreadable=True)  # callers look at its faults
    if len(found.sources) >= MANY:
        LISTED[path] = found
        is_table = place.is_file() or arguments.files
        folders = sorted({str(one.path.parent) for one in found.sources}) if is_table else []
        data = {
            "folders": folders,
            "state": _state(place, folders) if folders else tree,
            "sources": [{k: v for k, v in vars(one).items() if v} for one in found.sources],
            "notes": found.notes,
            "faults": found.faults,
            "held_out": list(found.held_out),
        }
        text = json.dumps(data, default=os.fspath)
        # A robot's episodes may be described above the folder that was named.
        if not found.are_episodes:
            with suppress(ConfigError, OSError):  # a cache that cannot be written only costs time
                write_text(path, text, shared=True)
    return found


def _stored(path: Path, place: Path) -> FoundSources | None:
    with suppress(OSError, ValueError, LookupError, TypeError):  # absent or damaged
        data = json.loads(path.read_bytes())
        if data["state"] == _state(place, data["folders"]):
            sources = tuple(map(_source, data["sources"]))
            found = FoundSources(sources, tuple(data["notes"]), frozenset(data["held_out"]))
            return found.with_faults(Fault(*one) for one in data["faults"])
    return None


def _source(row: Mapping[str, Any]) -> Source:
    values: dict[str, Any] = {k: tuple(v) if isinstance(v, list) else v for k, v in row.items()}
    if member := row.get("member"):
        values["member"] = Member(member[0], Extent(*member[1]))
    return Source(**values | {"path": Path(row["path"])})


def _state(place: Path, folders: Iterable[str]) -> str:
    """A digest of ``place`` with all below it, and of the files directly in ``folders``."""
    digest, seen = hashlib.sha256(), set()

    def note(path: str, depth: int) -> None:
        with suppress(OSError):
            facts = os.stat(path)
            if not stat.S_ISDIR(facts.st_mode):
                line = f"{path} {facts.st_size} {facts.st_mtime_ns} {facts.st_mode}\0"
                digest.update(os.fsencode(line))
            elif depth and (real := os.path.realpath(path)) not in seen:
                seen.add(real)
                for name in sorted(name for name in os.listdir(path) if name[0] != "."):
                    note(f"{path}/{name}", depth - 1)

    note(str(place), depth=-1)
    for folder in folders:
        note(folder, depth=1)
    return digest.hexdigest()
