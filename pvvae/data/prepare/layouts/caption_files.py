"""Captions in files of their own, beside the videos or in a separate folder.

A caption is in ``NAME.txt`` or under a key of ``NAME.json``; Cosmos has ``metas/NAME.txt``.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path

from pvvae.data.file_names import parents_of, printable
from pvvae.data.prepare.layouts.file_lookup import stem_of
from pvvae.data.prepare.layouts.table_search import prepare_command
from pvvae.data.prepare.sources import Fault, FoundSources, Source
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

# --- Captions beside a video

SUFFIXES = (*CAPTION_SUFFIXES, "json")
NUMBERS = re.compile(r"[-+.\de]+(?:[\s,]+[-+.\de]+){3,}")
"""Matches lines of RealEstate10K cameras or YOLO boxes, which must not be read as captions."""


def with_caption_files(found: FoundSources) -> FoundSources:
    """Give each source that has no caption yet the one that lies beside it."""
    listed = cache(_caption_files)
    used: set[Path] = set()
    doubts: dict[str, list[Path]] = defaultdict(list)
    sources, unreadable = [], []
    for source in tracked(found.sources, "reading captions"):
        if not (captions := source.captions) and source.member is None:
            for path in (
                *_beside(source, listed(source.path.parent)),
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


# --- Folders of captions

CAPTION_FOLDER = re.compile(
    r"meta|caption|prompt|text|txt|json|description|instruction", re.IGNORECASE
)
"""Matches the names of caption folders; other folders may hold subtitles or labels."""

Key = tuple[tuple[str, ...], tuple[str, ...], str]
"""The folders above a folder of captions, those below it, and a file's stem."""


def with_caption_folders(
    found: FoundSources, place: Path, chosen: Mapping[str, str], *, files: Path | None
) -> FoundSources:
    """Attach each source's files from caption folders; ``chosen`` may name such a folder."""
    wanted = chosen.get("caption")
    own: dict[str, list[Path]] = defaultdict(list)
    notes = []
    for folder, by_video in _folders(found, place).items():
        if folder == wanted or (wanted is None and CAPTION_FOLDER.search(folder)):
            for name, paths in by_video.items():
                own[name] += paths
        elif wanted is None and read_captions(first := min(by_video.values())[0])[0]:
            command = prepare_command(place, files, {**chosen, "caption": folder})
            notes.append(f"{first}: if the files in {folder} are captions, run {command}")
    if not own:
        return replace(found, notes=(*found.notes, *notes[:3]))
    return replace(found, caption_files={s.path: own[s.name] for s in found.sources})


def _folders(found: FoundSources, place: Path) -> dict[str, dict[str, list[Path]]]:
    """For each name of a folder, its files that are named after one video, by that video's name."""
    texts = [path for path in found.tables if path.suffix.lower() in (".txt", ".json")]
    stems = {stem_of(source.path.name) for source in found.sources} if texts else set()
    with_videos = parents_of(source.path for source in found.sources) if stems else set()
    files: dict[Key, list[tuple[str, Path]]] = defaultdict(list)
    for path in sorted(texts, key=lambda path: path.suffix.lower() != ".txt"):
        is_apart = path.parent not in with_videos
        if is_apart and stem_of(path.stem) in stems:
            parts = path.parent.relative_to(place).parts
            for i, folder in enumerate(parts):
                files[parts[:i], parts[i + 1 :], stem_of(path.stem)].append((folder, path))
    pairs = [
        (source.name, *file)
        for source in (found.sources if files else ())
        for key in dict.fromkeys(_keys(Path(source.name)))
        for file in files.get(key, ())
    ]
    claims = Counter((folder, path) for _, folder, path in pairs)
    folders: dict[str, dict[str, list[Path]]] = defaultdict(dict)
    for name, folder, path in pairs:
        if claims[folder, path] == 1:  # cat/0.mp4 and dog/0.mp4 do not share metas/0.txt
            folders[folder].setdefault(name, []).append(path)
    return dict(folders)


def _keys(video: Path) -> Iterator[Key]:
    parts = video.parent.parts
    for i in range(len(parts), -1, -1):
        for below in (parts[i:], parts[i + 1 :], ()):
            yield parts[:i], below, stem_of(video.name)
