"""Tables that lie among the videos of a folder, such as Hugging Face's ``metadata.csv``.

The folder says which files there are, and its tables say more about them. A table called
``metadata`` is believed in everything. Any other gives captions, and classes where folders give
none; what else it has is named, since only the user knows whether it is meant.
"""

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pvvae.data.packing.layouts.table import choose_columns, prompt_list, table_sources
from pvvae.data.packing.sources import LOOSE, FoundSources, Source
from pvvae.data.tables.names import matching
from pvvae.data.tables.reader import TableReader
from pvvae.errors import ConfigError

LARGEST_JSON = 2**26
"""Bytes of a ``.json`` of another name that is still looked into; it must be read whole."""
AS_SOURCE = "to use it, give the table as SOURCE"


def with_tables(found: FoundSources, place: Path, chosen: Mapping[str, str]) -> FoundSources:
    """The sources of the folder ``place``, with what the tables among them say.

    Args:
        found: in the folder.
        place: the folder.
        chosen: names of columns that are not found by themselves.
    """
    if not (found.tables or chosen):
        return found
    folders = {source.path.parent for source in found.sources}
    folders = folders.union(*(folder.parents for folder in folders))
    paths = {os.path.abspath(source.path) for source in found.sources}
    tables: dict[Path, FoundSources] = {}
    problems = []
    for path in sorted(found.tables, key=lambda path: (not _is_metadata(path), path)):
        if path.parent not in folders or not _may_be_table(path, chosen):
            continue
        try:
            table = table_sources(path, chosen=chosen)
        except ConfigError as error:
            problems.append(f"{error} (the table is not used)")
            continue
        rows = [row for row in table.sources if os.path.abspath(row.path) in paths]
        if any(row.seconds or row.may_be_cut for row in rows):
            problems.append(f"{path}: lists parts of these videos, and is not used; {AS_SOURCE}")
        elif rows:
            tables[path] = table
        elif _is_metadata(path):
            problems.append(f"{path}: lists none of the files beside it, and is not used")
    if any(chosen.values()) and not tables:
        problems.append(f"--columns is not used: no table in {place} has them and lists its files")
    found = replace(found, notes=(*found.notes, *problems))
    return _described(found, tables) if tables else found


def _is_metadata(path: Path) -> bool:
    return path.stem.lower() == "metadata"


def _may_be_table(path: Path, chosen: Mapping[str, str]) -> bool:
    """Whether a file is worth reading to its end, by its name or its first row."""
    if path.suffix.lower() == ".txt":
        return prompt_list(path) is not None
    is_json = path.suffix.lower() == ".json"
    if _is_metadata(path) and not is_json:  # many a metadata.json describes the data set as a whole
        return True
    if is_json and not _is_metadata(path) and path.stat().st_size > LARGEST_JSON:
        return False
    wanted = [name for name in chosen.values() if name]
    try:
        first = next(iter(TableReader(path, wanted)), None)
        names = list(first.cells) if first else []
        choose_columns(path, names, chosen)
    except ConfigError:
        return False
    return len(matching(names, wanted)) == len(wanted) and len(names) > 1


def _described(found: FoundSources, tables: Mapping[Path, FoundSources]) -> FoundSources:
    """Apply tables whose rows are whole files; the first that says something of a file counts."""
    places = {os.path.abspath(source.path): source.name for source in found.sources}
    has_classes = len({source.label for source in found.sources} - {None}) > 1
    own = {source.name: source.label for source in found.sources}
    labels: dict[str, str] = {}
    captions: dict[str, str] = {}
    videos: dict[str, str] = {}
    held_out: set[str] = set()
    notes: list[str] = []
    for path, table in tables.items():
        rows = {n: row for row in table.sources if (n := places.get(os.path.abspath(row.path)))}
        said = {name: row.label for name, row in rows.items() if row.label is not None}
        texts = {name: row.caption for name, row in rows.items() if row.caption}
        held = {name for name, row in rows.items() if row.name in table.held_out}
        missing = len(table.sources) - len(rows)
        notes += table.notes
        notes += [f"{path}: {missing} of the files that it lists are missing"] if missing else []
        if has_classes and not _is_metadata(path):
            if any(own[name] != label for name, label in said.items()):
                notes.append(f"{path}: its classes are not used, but the folders'; {AS_SOURCE}")
            said = {}
        if _is_metadata(path):
            held_out |= held
        elif held - found.held_out:
            notes.append(f"{path}: its split is not used; {AS_SOURCE}")
        for what, known, new in (("class", labels, said), ("caption", captions, texts)):
            if other := next((n for n, value in new.items() if known.get(n, value) != value), None):
                notes.append(
                    f"{path}: its {what} of {other} yields to another table's; {AS_SOURCE}"
                )
        labels, captions = said | labels, texts | captions
        videos = {name: row.video for name, row in rows.items() if row.video} | videos
    sources = [
        replace(
            source,
            caption=captions.get(source.name, ""),
            video=videos.get(source.name, source.video),
        )
        for source in found.sources
    ]
    kept = [note for note in found.notes if not (labels and note.startswith(LOOSE))]
    return replace(
        found,
        sources=tuple(_labelled(sources, labels) if labels else sources),
        notes=(*kept, *dict.fromkeys(notes)),
        held_out=found.held_out | held_out,
    ).using([*tables, *filter(None, map(prompt_list, tables))])


def _labelled(sources: Sequence[Source], labels: Mapping[str, str]) -> list[Source]:
    """A file that no table lists keeps its folder's name only if that is one of the classes."""
    classes = set(labels.values())
    return [
        replace(s, label=labels.get(s.name, s.label if s.label in classes else None))
        for s in sources
    ]
