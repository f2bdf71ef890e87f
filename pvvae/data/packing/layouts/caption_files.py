"""Captions in a file of their own beside a video: ``NAME.txt``, or a key in ``NAME.json``."""

import re
from collections import defaultdict
from dataclasses import replace
from functools import cache
from pathlib import Path

from pvvae.data.file_names import printable
from pvvae.data.packing.sources import Fault, FoundSources, Source
from pvvae.data.tables.reader import json_object
from pvvae.data.tables.text import (
    CAPTION_SUFFIXES,
    LONGEST,
    NOT_TEXT,
    captions_in,
    decoded_caption,
    lenient_text,
)
from pvvae.errors import ConfigError
from pvvae.files import names_in
from pvvae.run.progress import tracked

SUFFIXES = (*CAPTION_SUFFIXES, "json")
NUMBERS = re.compile(r"[-+.\de]+(?:[\s,]+[-+.\de]+){3,}")
"""A line of RealEstate10K's cameras or of YOLO's boxes, which lie beside their clips too."""


def with_caption_files(found: FoundSources) -> FoundSources:
    """Give each source that has no caption yet the one that lies beside it."""
    listed = cache(_caption_files)
    used: set[Path] = set()
    doubts: dict[str, list[Path]] = defaultdict(list)
    sources, unreadable = [], []
    for source in tracked(found.sources, "reading captions"):
        captions, folder = source.captions, source.path.parent
        if not captions and source.member is None:
            for path in (
                *_beside(source, listed(folder)),
                *found.caption_files.get(source.path, ()),
            ):
                try:
                    captions, doubt = _read_captions(path)
                except ConfigError as error:
                    unreadable.append(Fault(str(path), str(error)))
                    continue
                if doubt:
                    doubts[doubt].append(path)
                if captions:
                    used.add(path)
                    break
        sources.append(source.captioned(captions))
    notes = [
        f"{printable(str(paths[0]))}: this caption is {doubt} (files: {len(paths)})"
        for doubt, paths in doubts.items()
    ]
    firsts = (str(paths[0]) for paths in doubts.values())
    faults = [Fault(path, note, "warning") for path, note in zip(firsts, notes, strict=True)]
    known = {fault.file for fault in found.faults}
    if new := [fault for fault in unreadable if fault.file not in known]:
        notes.append(f"{new[0].text} (caption files that are not used: {len(new)})")
    found = replace(found, sources=tuple(sources), notes=(*found.notes, *notes))
    return found.with_faults([*unreadable, *faults]).using(used)


def _beside(source: Source, there: dict[tuple[str, str], str]) -> list[Path]:
    if not there:
        return []
    stems = [source.path.name] if source.is_folder else [source.path.name, source.path.stem]
    names = (there.get((stem, suffix)) for suffix in SUFFIXES for stem in stems)
    return [source.path.parent / name for name in names if name]


def _caption_files(folder: Path) -> dict[tuple[str, str], str]:
    """Names in a folder that may hold captions, by their stem and their suffix in lower case."""
    parts = ((name, *name.rpartition(".")) for name in sorted(names_in(folder)))
    return {(stem, end.lower()): name for name, stem, _, end in parts if end.lower() in SUFFIXES}


def read_captions(path: Path) -> tuple[tuple[str, ...], str]:
    """A file's captions, and what is doubtful about them; either may be empty."""
    try:
        return _read_captions(path)
    except ConfigError as error:
        return (), str(error)


def _read_captions(path: Path) -> tuple[tuple[str, ...], str]:
    """As :func:`read_captions`, but a file that cannot be read raises a ConfigError."""
    if path.exists() and not path.is_file():
        return (), ""
    try:
        with path.open("rb") as file:
            data = file.read(LONGEST + 1)
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None
    if path.suffix.lower() == ".json" and len(data) <= LONGEST:
        return captions_in(json_object(lenient_text(data), name=str(path))), ""
    caption, doubt = decoded_caption(data)
    if doubt == NOT_TEXT:
        raise ConfigError(f"{path}:1: this caption is {doubt}")
    if NUMBERS.fullmatch(caption.rpartition("\n")[2]):
        return (), ""
    return (caption,) if caption else (), doubt
