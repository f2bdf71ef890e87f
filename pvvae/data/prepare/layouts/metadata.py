"""Applying a folder's tables to its videos: their split, captions, classes and source videos.

The folder says which files there are. Class folders yield only to a table called ``metadata``, and
files are cut into a table's parts only on request, since the rest of them would be lost.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from pvvae.data.prepare.headers import read_headers
from pvvae.data.prepare.layouts.table import prompt_list
from pvvae.data.prepare.layouts.table_search import Table, TableSearch, is_metadata
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import LOOSE, Fault, FoundSources, Source
from pvvae.data.tables.text import matching

TIME_ROLES = ("times", "start", "start_frame", "end", "end_frame")
PROBED = 20
"""About how many files are probed to tell whether a table's clips are already trimmed."""
SHOWN = 12
"""The most notes shown about table columns, and about unused tables; HMDB51 has 153 tables."""
NO_CLASS = re.compile(r"train|val|test|video|clip|part|chunk|shard|batch|^[\d_-]+$", re.IGNORECASE)
"""Matches the names of folders that only divide a download and are not classes."""


def with_tables(
    found: FoundSources,
    place: Path,
    chosen: Mapping[str, str],
    *,
    split: int | None = None,
    files: Path | None = None,
) -> FoundSources:
    """Apply the splits, classes and captions in a folder's tables to its sources.

    Args:
        found: the sources and tables that were found in the folder.
        place: the folder.
        chosen: the columns that the user has named, by role.
        split: which of several numbered splits is used; the first by default.
        files: the folder of the videos, if ``place`` has only the tables.
    """
    if not (found.tables or chosen):
        return found
    search = TableSearch(found, place, chosen, files)
    tables = list(search.tables(split))
    notes = list(dict.fromkeys(note for table in tables for note in table.notes))
    routine = _some(note for note in notes if ": columns used: " in note)
    notes = [*routine, *(n for n in notes if ": columns used: " not in n), *_some(search.problems)]
    used = [name for table in tables for name in vars(table.columns).values() if name]
    if unused := [name for name in chosen.values() if name and not matching(used, [name])]:
        notes.append(
            f"--columns is not used: no table in {place} has {unused[0]} and lists its files"
        )
        search.faults.append(Fault(str(place), notes[-1]))
    if tables:
        found = replace(found, held_out=_held_out(found, tables, notes))
        whole, parts = [], []
        for table in tables:
            times = [(role, name) for role in TIME_ROLES if (name := vars(table.columns)[role])]
            if any(matching([name], [chosen.get(role, "")]) for role, name in times):
                parts.append(table)
            elif not times or _lists_whole_files(table):
                whole.append(table)
            else:
                notes.append(
                    f"{table.path}: lists parts of these videos, which are used whole; for the "
                    f"parts with their classes and captions, run {search.command(dict(times[:1]))}"
                )
        found = _with_classes(found, whole, search, notes, is_asked=bool(chosen.get("label")))
        found = _in_parts(_described(found, whole, tables), parts, notes)
    paths = [table.path for table in tables]
    found = replace(found, notes=(*found.notes, *notes)).with_faults(search.faults)
    return found.using([*paths, *filter(None, map(prompt_list, paths))])


def _some(lines: Iterable[str]) -> list[str]:
    found = list(lines)
    return found[:SHOWN] + [f"and {len(found) - SHOWN} more such tables"] * (len(found) > SHOWN)


def _held_out(found: FoundSources, tables: Sequence[Table], notes: list[str]) -> frozenset[str]:
    """The files that the folders or any table keep from training."""
    holding = [table for table in tables if table.held_out - found.held_out]
    if not holding:
        return found.held_out
    held = found.held_out.union(*(table.held_out for table in holding))
    if len(held) == len(found.sources):
        notes.append(f"{holding[0].path}: its split is not used, since it leaves none to train on")
        return found.held_out
    names = ", ".join(table.path.name for table in holding[:3]) + ", ..." * (len(holding) > 3)
    notes.append(f"the split of {names} holds out {len(held - found.held_out)} files")
    trained = {n for table in tables if table.has_split for n in table.rows.keys() - table.held_out}
    if both := trained & held:
        notes.append(f"{len(both)} files, such as {min(both)}, are in both splits, so held out")
    if trained and (rest := {source.name for source in found.sources} - trained - held):
        notes.append(f"{len(rest)} files, such as {min(rest)}, are in no split, so trained on")
    return held


def _lists_whole_files(table: Table) -> bool:
    """Whether the files are already trimmed to the start and end times that a table lists."""
    if any(len(rows) > 1 for rows in table.rows.values()):
        return False
    parts = [row for (row,) in table.rows.values() if row.seconds or row.may_be_cut]
    parts = parts[:: max(len(parts) // PROBED, 1)]
    files = [Source(path=part.path, name=part.name) for part in parts]
    headers = (read_headers(some, PackSettings(), processes=0) for some in (parts, files))
    shares = [part.frames / file.frames for part, file in zip(*headers, strict=True) if file.frames]
    return not parts or (bool(shares) and sum(shares) >= 0.95 * len(shares))


def _described(
    found: FoundSources, whole: Sequence[Table], tables: Sequence[Table]
) -> FoundSources:
    """Add captions from the ``whole`` tables, and source videos and sides from all of them."""
    captions: dict[str, list[str]] = defaultdict(list)
    for table in whole:
        for name, rows in table.rows.items():
            captions[name] += (text for row in rows for text in row.captions)
    videos = {
        name: row.video
        for table in reversed(tables)
        for name, (row, *_) in table.rows.items()
        if row.names_its_video
    }
    sides = {name: row.side for t in tables for name, (row, *_) in t.rows.items() if row.side}

    def described(source: Source) -> Source:
        if (name := source.name) in videos or name in sides:
            video, side = videos.get(name, source.video), sides.get(name, source.side)
            source = replace(source, video=video, side=side)
        return source.captioned(captions.get(name) or source.captions)

    return replace(found, sources=tuple(map(described, found.sources)))


def _with_classes(
    found: FoundSources,
    tables: Sequence[Table],
    search: TableSearch,
    notes: list[str],
    *,
    is_asked: bool,
) -> FoundSources:
    """Label each file from the first table that has its class, unless folders give classes."""
    own = {source.name: source.label for source in found.sources}
    folders = set(filter(None, own.values()))
    given = [{n: r[0].label for n, r in table.rows.items() if r[0].label} for table in tables]
    pairs = {(own[name], label) for said in given for name, label in said.items()}
    agree = len(pairs) == len(dict(pairs)) == len({label for _, label in pairs})
    keeps_folders = len(folders) > 1 and (agree or not all(map(NO_CLASS.search, folders)))
    labels: dict[str, str] = {}
    for table, said in zip(tables, given, strict=True):
        if keeps_folders and not (is_asked or is_metadata(table.path)):
            if any(own[n] != one and not (agree and one.isdecimal()) for n, one in said.items()):
                notes.append(
                    f"{table.path}: its classes are not used, but the folders'; to use them, run "
                    + search.command({"label": table.columns.label or ""})
                )
        elif others := [n for n, label in said.items() if labels.setdefault(n, label) != label]:
            notes.append(
                f"{table.path}: its class of {others[0]} yields to another table's; to use it, "
                "give the table as SOURCE"
            )
    if not labels:
        return found
    classes = set(labels.values())
    # A file that no table lists keeps its folder's label only if that is one of these classes.
    sources = (
        replace(s, label=labels.get(s.name, s.label if s.label in classes else None))
        for s in found.sources
    )
    kept = (note for note in found.notes if not note.startswith(LOOSE))
    return replace(found, sources=tuple(sources), notes=tuple(kept))


def _in_parts(found: FoundSources, tables: Sequence[Table], notes: list[str]) -> FoundSources:
    """Replace the whole files by the segments that the tables list."""
    if not tables:
        return found
    files = {source.name: source for source in found.sources}
    parts: dict[str, Source] = {}
    held_out = set()
    for name, rows in (item for table in tables for item in table.rows.items()):
        for row in rows:
            span = row.name.rpartition(Path(name).name)[2]
            part = replace(row, name=name + span, label=row.label or files[name].label)
            part = part.captioned(row.captions or files[name].captions).among(parts)
            parts[part.name] = part
            held_out |= {part.name} if name in found.held_out else set()
    if rest := set(files).difference(*(table.rows for table in tables)):
        notes.append(
            f"{len(rest)} files, such as {min(rest)}, have no listed part, so are left out"
        )
    return replace(found, sources=tuple(parts.values()), held_out=frozenset(held_out))
