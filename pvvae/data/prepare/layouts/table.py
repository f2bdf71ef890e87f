"""Tables of files with optional start and end times: Kinetics, WebVid, OpenVid, Panda-70M."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from pvvae.data.file_names import name_below, printable
from pvvae.data.prepare.layouts.file_lookup import AmbiguousNameError, FileLookup
from pvvae.data.prepare.sources import Fault, FoundSources, Source
from pvvae.data.shards.sides import TEST, names_test
from pvvae.data.tables.delimited import NAMES_FILE
from pvvae.data.tables.reader import TableReader
from pvvae.data.tables.row import NO_VALUE, Row, side_in
from pvvae.data.tables.text import (
    COLUMN_NAMES,
    LONGEST,
    captions_of,
    describe,
    distinct,
    matching,
    numbered,
    text_lines,
    tidied,
)
from pvvae.errors import ConfigError
from pvvae.run.progress import tracked

SourceRow = Mapping[str, Any]


def read_rows(path: Path) -> Iterator[SourceRow]:
    """The rows of a table, one at a time; of a list, ``path`` and perhaps ``label``.

    Raises:
        ConfigError: if it cannot be read, or polars is missing for a parquet file.
    """
    return (row.cells for row in TableReader(path))


WEBVID = {"videoid", "name"}
"""Columns of WebVid, where the name is the caption."""
SOMETHING = ("template", "label")
"""Columns of Something-Something: the class, with brackets around its objects, and the caption."""
SETS = ("set", "mode", "phase", "stage", "fold", "usage", "data_split", "split_name")
"""Columns that are the split only if each of their cells names one."""
LISTS, PROMPTS = ("videos.txt", "images.txt"), ("prompts.txt", "prompt.txt", "captions.txt")
"""Lists of files, and lists beside them that have the caption of each on the same line."""
SUMMARY = re.compile(
    r"(grand |sub-?)?(totals?|sum|average|mean|count)\b(?![./\\_-]\w).{0,40}", re.IGNORECASE
)
"""The first cell of a row with which a spreadsheet closes a table."""


@dataclass(frozen=True, kw_only=True)
class Columns:
    """The name of the table column for each role; None if the table has no such column."""

    file: str
    """A path, or the name of a file with or without its ending."""
    start: str | None = None
    """Where the clip begins in the file: seconds, or H:MM:SS."""
    end: str | None = None
    times: str | None = None
    """Several clips of one file: a list of pairs of times, as Panda-70M has it."""
    start_frame: str | None = None
    """The first frame, counted from 0, in rows without times."""
    end_frame: str | None = None
    """The frame after the last."""
    label: str | None = None
    split: str | None = None
    """The split: "train", or a held-out name such as "val" or "test"."""
    video: str | None = None
    """The video that clips were cut from: those of one video are on one side of the split."""
    caption: str | None = None
    """A text or a list: several captions of the clip, or one for each pair of ``times``."""


def choose_columns(path: Path, names: Sequence[str], chosen: Mapping[str, str]) -> Columns:
    """Assign a table's columns to their roles, by their names.

    Args:
        path: the table's file.
        names: the names of all its columns.
        chosen: the column names that the user gave, by field of :class:`Columns`.

    Raises:
        ConfigError: if no column has files, or a chosen one is missing.
    """
    found: dict[str, str] = {}
    for role, usual in COLUMN_NAMES.items():
        wanted = chosen.get(role)
        if wanted == "":
            continue
        fitting = matching(names, usual if wanted is None else [wanted])
        if wanted and not fitting:
            raise ConfigError(f"{path}: has no column {wanted!r}; there are {', '.join(names)}")
        if fitting:
            # An ID that names the file may be the clip's own; another column then has its video.
            found[role] = min(fitting, key=lambda name: name == found.get("file"))
    if "file" not in found:
        raise _no_file_column(path, names)
    if len(pair := matching(names, SOMETHING)) == 2 and matching(names, ["id", "placeholders"]):
        found |= {} if "label" in chosen else {"label": pair[0]}
        found = found if "caption" in chosen else {"caption": pair[1]} | found
    if "caption" not in chosen:
        if "caption" not in found and (several := numbered(names, COLUMN_NAMES["caption"])):
            found["caption"] = several[0]
        if "caption" not in found and len(matching(names, WEBVID)) == len(WEBVID):
            (found["caption"],) = matching(names, ["name"])
        if found.get("caption") == found["file"]:
            del found["caption"]
    return Columns(**found)


def _no_file_column(path: Path, names: Sequence[str]) -> ConfigError:
    return ConfigError(
        f"{path}: which column has the files? There are {', '.join(names)}; "
        "say it with --columns file=NAME"
    )


def prompt_list(path: Path) -> Path | None:
    """The file with the captions of a list of files, if it has one."""
    beside = (path.with_name(name) for name in PROMPTS if path.name in LISTS)
    return next(filter(Path.is_file, beside), None)


def table_sources(
    path: Path,
    *,
    files: Path | None = None,
    chosen: Mapping[str, str] | None = None,
    lookup: FileLookup | None = None,
    held: bool | None = None,
) -> FoundSources:
    """All clips that a table lists, in its order.

    Args:
        path: the table's file.
        files: folder that its files lie in, at any depth; the table's own by default.
        chosen: the columns that the user has named, by field of :class:`Columns`.
        lookup: in place of ``files``, where several tables list the files of one folder.
        held: whether rows that name no split are held out.

    Raises:
        ConfigError: if the table cannot be read, or lists nothing.
    """
    table = TableReader(path, [name for name in (chosen or {}).values() if name])
    names, rows = table.load(also=(*WEBVID, *SOMETHING, *SETS))
    if not rows:
        raise ConfigError(f"{path}: lists nothing")
    if (prompts := prompt_list(path)) is not None:
        names, rows = [*names, prompts.name], _with_prompts(rows, prompts, table)
        chosen = {"caption": prompts.name, **(chosen or {})}
    columns = choose_columns(path, names, chosen or {})
    places = lookup or FileLookup(files or path.parent, ())
    places.expect(row.text(columns.file) for row in tracked(rows, "collecting file names"))
    while len(rows) > 1 and _is_summary(rows[-1], columns, places):
        table.note(f"row {rows.pop().number} sums the table up, and is left out")
    if "video" not in (chosen or {}):
        columns = replace(columns, video=_film_column(names, rows, columns))
    if columns.split is None and "split" not in (chosen or {}):
        sets = (n for n in matching(names, SETS) if None not in {side_in(r.text(n)) for r in rows})
        columns = replace(columns, split=next(sets, None))
    texts = [columns.caption] if columns.caption else []
    if "caption" not in (chosen or {}):
        texts = list(dict.fromkeys((*texts, *numbered(names, texts))))
    rows = _merged(rows, columns, texts)
    others = (name for name in names if name not in texts)
    table.note(describe(others, asdict(columns) | {"caption": ",".join(texts)}))
    sources: dict[str, Source] = {}
    held_out, twice, relabelled = set(), 0, []
    title = path.stem if side_in(path.stem) else path.parent.name
    for row in tracked(rows, "finding files"):
        try:
            clips = list(_sources(row, columns, texts, places)) if row.text(columns.file) else []
        except AmbiguousNameError as error:
            remedy = "write the path in full, or name its folder with --files"
            raise row.error(columns.file, f"{error}; {remedy}") from None
        for source in (clip.among(sources) for clip in clips):
            if earlier := sources.get(source.name):
                twice += not source.other_captions
                relabelled += [row] if earlier.label not in (None, source.label) else []
            said = side_in(split := row.text(columns.split))
            if held if said is None else said:
                held_out.add(source.name)
            is_test = source.name in held_out and names_test(split if said else title)
            sources[source.name] = replace(source, side=TEST) if is_test else source
    if not sources:
        raise ConfigError(f"{path}: column {columns.file} is empty; use --columns file=NAME")
    is_guess = lookup is None and "file" not in (chosen or {}) and matching([columns.file], ["id"])
    if is_guess and not any(os.path.exists(source.path) for source in sources.values()):
        raise ConfigError(f"{_no_file_column(path, names)}, and their folder with --files")
    unknown = _unknown_split(rows, columns.split) if held is None else []
    notes = [*table.notes, *_doubts(rows, columns), *unknown]
    notes += [f"listed more than once: {twice}"] if twice else []
    if relabelled:
        outcome = f"replaces the class that an earlier row gave this clip ({len(relabelled)} rows)"
        notes.append(str(relabelled[0].error(columns.label, outcome)))
    faults = (
        *(Fault(str(path), line, "warning") for line in table.oversized),
        *(Fault(str(path), line) for line in unknown),
    )
    return FoundSources(tuple(sources.values()), tuple(notes), frozenset(held_out), faults=faults)


def _is_summary(row: Row, columns: Columns, files: FileLookup) -> bool:
    """Whether a row begins with a word such as ``Total``, and names no file."""
    first, name = next(filter(None, map(row.text, row.cells)), ""), row.text(columns.file)
    if not SUMMARY.fullmatch(first) or NAMES_FILE.search(name):
        return False
    # Beside a class or a caption such as "mean dog", an ID is that of a file, even a missing one.
    is_no_id = name in ("", first) or re.fullmatch(r"(grand )?total:?", first, re.IGNORECASE)
    try:
        return bool(is_no_id) and not (name and files.find(name))
    except AmbiguousNameError:
        return False


def _film_column(names: Sequence[str], rows: Sequence[Row], columns: Columns) -> str | None:
    """The source-video column that groups most clips: in MSR-VTT ``url``, not ``video_id``."""
    usual = matching(names, COLUMN_NAMES["video"])
    if columns.video is None or len(usual) == 1:
        return columns.video
    films = {n: len({row.text(n) or row.text(columns.file) for row in rows}) for n in usual}
    # One address in all rows is more likely that of the data set.
    return min([columns.video, *(n for n in usual if films[n] > 1)], key=films.__getitem__)


def _merged(rows: list[Row], columns: Columns, texts: Sequence[str]) -> list[Row]:
    """Merge rows that differ only in their captions, so that each file is looked up once."""
    if not texts or columns.times:
        return rows
    roles = [name for role, name in vars(columns).items() if name and role != "caption"]
    groups: dict[tuple[str, ...], list[Row]] = {}
    for row in tracked(rows, "collecting captions"):
        groups.setdefault(tuple(map(row.text, roles)), []).append(row)
    merged = []
    for group in groups.values():
        captions = [t for row in group for t in _captions(row, texts, 1)[0]] if group[1:] else []
        if len(set(captions)) > 1 and group[0].text(columns.file):
            merged.append(replace(group[0], cells={**group[0].cells, texts[0]: captions}))
        else:
            merged += group
    return merged


def _with_prompts(rows: Sequence[Row], path: Path, table: TableReader) -> list[Row]:
    """The rows of a list, each with its line of ``path``.

    Raises:
        ConfigError: if the lines are not as many, so that captions would go to the wrong files.
    """
    read = text_lines(path, lambda note: table.note(f"{path.name} is {note}"), shorten=True)
    lines = list(map(tidied, read))
    table.note_oversized([f"{path}:{n}" for n, line in enumerate(lines, 1) if len(line) > LONGEST])
    if len(texts := list(filter(None, lines))) != len(rows):
        if len(lines) < rows[-1].number or any(lines[rows[-1].number :]):
            raise ConfigError(
                f"{path}: has {len(texts)} captions for the {len(rows)} files of "
                f"{table.path.name}; write one line for each file"
            )
        texts = [lines[row.number - 1] for row in rows]
    pairs = zip(rows, (text if len(text) <= LONGEST else "" for text in texts), strict=True)
    return [replace(row, cells={**row.cells, path.name: text}) for row, text in pairs]


def _unknown_split(rows: Sequence[Row], column: str | None) -> list[str]:
    """A line about the first row whose split is not understood, and so may be a held-out one."""
    for row in tracked(rows, f"checking column {column}") if column else ():
        if (text := row.text(column)) and side_in(text) is None and "train" not in text.lower():
            problem = "is no known split, and would be trained on; write train or val"
            return [str(row.error(column, problem))]
    return []


def _doubts(rows: Sequence[Row], columns: Columns) -> Iterator[str]:
    """Yield warnings about empty file names, and about classes that differ only in case."""
    spellings: dict[str, str] = {}

    def is_respelled(label: str) -> bool:
        return spellings.setdefault(label.casefold(), label) != label

    def is_no_value(text: str) -> bool:
        return bool(NO_VALUE.fullmatch(text))

    limits = {
        "begins where its file does": (columns.start, columns.start_frame),
        "ends where its file does": (columns.end, columns.end_frame),
        "is not cut by it": (columns.times,),
    }
    for column, applies, outcome in (
        *(
            (column, is_no_value, f"counts as empty, so the clip {meaning}")
            for meaning, names in limits.items()
            for column in names
        ),
        (columns.file, lambda text: not text, "names no file, so the row is left out"),
        (columns.label, is_respelled, "differs from another class only in case, and stays apart"),
    ):
        checked = tracked(rows, f"checking column {column}")
        if column and (found := [row for row in checked if applies(row.text(column))]):
            yield str(found[0].error(column, f"{outcome} ({len(found)} of {len(rows)} rows)"))


def _captions(row: Row, texts: Sequence[str], clips: int) -> list[list[str]]:
    """The captions of each of a row's clips, from the columns ``texts``."""
    found: list[list[str]] = [[] for _ in range(clips)]
    for column in texts:
        captions = captions_of(row.cells.get(column))
        is_shared = clips == 1 or len(captions) <= 1
        if not is_shared and len(captions) != clips:
            problem = f"has {len(captions)} captions for {clips} pairs of times"
            raise row.error(column, f"{problem}; write one for each, or use --columns caption=")
        for i, own in enumerate(found):
            own.extend(captions if is_shared else [captions[i]])
    return found


def _sources(
    row: Row, columns: Columns, texts: Sequence[str], files: FileLookup
) -> Iterator[Source]:
    """The clips of one row."""
    name, label = row.text(columns.file), row.text(columns.label)
    if {"[", "]"} & set(label) and matching([columns.label or ""], SOMETHING[:1]):
        label = label.replace("[", "").replace("]", "")
    hints = [hint for hint in (label, row.text(columns.split)) if hint]
    hints += _named_sides(row.path)
    if label and len(row.cells.keys() - PROMPTS) == 2 and files.find(f"{name} {label}"):
        name, label = f"{name} {label}", ""  # a list's "take 2" is the file "take 2.mp4"
    times = _times(row, columns)
    captions = _captions(row, texts, max(len(times), 1))
    for (start, end), own in zip(times or [(0.0, None)], map(distinct, captions), strict=True):
        # Kinetics' clips are cut already, and say in their names from where.
        cut = None if end is None else files.find(f"{name}_{int(start):06d}_{int(end):06d}", hints)
        path = cut or files.find(name, hints)
        if path is None and len(name) == 11:  # ActivityNet's files have "v_" before YouTube's ID
            path = files.find(f"v_{name}", hints)
        path = path or files.folder / name
        part = (start, end) if times and cut is None else None
        source = Source(
            path=path,
            name=printable(name_below(files.folder, path)) + (f" from {start:g} s" if part else ""),
            label=printable(label) or None,
            video=row.text(columns.video) or (str(path) if part else None),
            seconds=part,
            caption=next(iter(own), ""),
            other_captions=own[1:],
        )
        yield source if times else _with_frames(source, row, columns)


@lru_cache(maxsize=1)
def _named_sides(table: Path) -> tuple[str, ...]:
    """The name of a table and that of its folder, if they name a split."""
    return tuple(word for word in (table.stem, table.parent.name) if side_in(word) is not None)


def _times(row: Row, columns: Columns) -> Sequence[tuple[float, float | None]]:
    """A row's (start, end) times in seconds; empty if it means the whole file."""
    if pairs := row.pairs(columns.times):
        return pairs
    start, end = row.seconds(columns.start), row.seconds(columns.end)
    return [] if start is None and end is None else [(start or 0.0, end)]


def _with_frames(source: Source, row: Row, columns: Columns) -> Source:
    """The part of a file that a row gives in frame numbers, if it does."""
    start, stop = row.frame(columns.start_frame) or 0, row.frame(columns.end_frame)
    if not start and stop is None:
        return source
    name, video = f"{source.name} from frame {start}", source.video or str(source.path)
    return replace(source, name=name, start=start, stop=stop, video=video, may_be_cut=True)
