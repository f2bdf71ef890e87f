"""Tables of files with optional start and end times: Kinetics, WebVid, OpenVid, Panda-70M."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from pvvae.data.file_names import printable
from pvvae.data.packing.layouts.file_lookup import AmbiguousNameError, FileLookup
from pvvae.data.packing.layouts.split_folders import side
from pvvae.data.packing.sources import FoundSources, Source
from pvvae.data.slow_loops import tracked
from pvvae.data.tables.captions import captions_of, tidied
from pvvae.data.tables.names import KNOWN, describe, matching
from pvvae.data.tables.reader import TableReader
from pvvae.data.tables.row import Row
from pvvae.data.tables.text import text_lines
from pvvae.errors import ConfigError

WEBVID = {"videoid", "name"}
"""Columns of WebVid, where the name is the caption."""
LISTS, PROMPTS = ("videos.txt", "images.txt"), ("prompts.txt", "prompt.txt", "captions.txt")
"""Lists of files, and lists beside them that have the caption of each on the same line."""


@dataclass(frozen=True, kw_only=True)
class Columns:
    """Which column of a table says what; None where none does."""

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
    """"train", or what data sets call the other side."""
    video: str | None = None
    """The video that clips were cut from: those of one video are on one side of the split."""
    caption: str | None = None
    """A text, or a list with one for each pair of ``times``."""


def choose_columns(path: Path, names: Sequence[str], chosen: Mapping[str, str]) -> Columns:
    """The columns of a table by their names.

    Args:
        path: of the table.
        names: of all its columns.
        chosen: what the user says, by field of :class:`Columns`.

    Raises:
        ConfigError: if no column has files, or a chosen one is missing.
    """
    found: dict[str, str] = {}
    for role, usual in KNOWN.items():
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
        raise ConfigError(
            f"{path}: which column has the files? There are {', '.join(names)}; "
            "say it with --columns file=NAME"
        )
    if "caption" not in chosen:
        if "caption" not in found and len(matching(names, WEBVID)) == len(WEBVID):
            (found["caption"],) = matching(names, ["name"])
        if found.get("caption") == found["file"]:
            del found["caption"]
    return Columns(**found)


def prompt_list(path: Path) -> Path | None:
    """The file with the captions of a list of files, if it has one."""
    beside = (path.with_name(name) for name in PROMPTS if path.name in LISTS)
    return next(filter(Path.is_file, beside), None)


def table_sources(
    path: Path, *, files: Path | None = None, chosen: Mapping[str, str] | None = None
) -> FoundSources:
    """All clips that a table lists, in its order.

    Args:
        path: of the table.
        files: folder that its files lie in, at any depth; the table's own by default.
        chosen: names of columns that are not found by themselves.

    Raises:
        ConfigError: if the table cannot be read, or lists nothing.
    """
    table = TableReader(path, [name for name in (chosen or {}).values() if name])
    names, rows = table.load(also=WEBVID)
    if not rows:
        raise ConfigError(f"{path}: lists nothing")
    if (prompts := prompt_list(path)) is not None:
        names, rows = [*names, prompts.name], _with_prompts(rows, prompts, table)
        chosen = {"caption": prompts.name, **(chosen or {})}
    columns = choose_columns(path, names, chosen or {})
    table.note(describe(names, asdict(columns)))
    listed = (row.text(columns.file) for row in tracked(rows, "collecting file names"))
    places = FileLookup(files or path.parent, listed)
    sources: dict[str, Source] = {}
    held_out, twice = set(), 0
    for row in tracked(rows, "finding files"):
        try:
            clips = list(_sources(row, columns, places)) if row.text(columns.file) else []
        except AmbiguousNameError as error:
            remedy = "write the path in full, or name its folder with --files"
            raise row.error(columns.file, f"{error}; {remedy}") from None
        for source in clips:
            twice += source.name in sources
            sources[source.name] = source
            if side(row.text(columns.split)):
                held_out.add(source.name)
    if not sources:
        raise ConfigError(f"{path}: column {columns.file} is empty; use --columns file=NAME")
    notes = [*table.notes, *_doubts(rows, columns)]
    notes += [f"listed more than once: {twice}"] if twice else []
    return FoundSources(tuple(sources.values()), tuple(notes), frozenset(held_out))


def _with_prompts(rows: Sequence[Row], path: Path, table: TableReader) -> list[Row]:
    """The rows of a list, each with its line of ``path``.

    Raises:
        ConfigError: if the lines are not as many, so that captions would go to the wrong files.
    """
    lines = list(map(tidied, text_lines(path, lambda note: table.note(f"{path.name} is {note}"))))
    if len(texts := list(filter(None, lines))) != len(rows):
        if len(lines) < rows[-1].number or any(lines[rows[-1].number :]):
            raise ConfigError(
                f"{path}: has {len(texts)} captions for the {len(rows)} files of "
                f"{table.path.name}; write one line for each file"
            )
        texts = [lines[row.number - 1] for row in rows]
    pairs = zip(rows, texts, strict=True)
    return [replace(row, cells={**row.cells, path.name: text}) for row, text in pairs]


def _doubts(rows: Sequence[Row], columns: Columns) -> Iterator[str]:
    """A line for each kind of cell that may not mean what it is taken for."""
    spellings: dict[str, str] = {}

    def is_respelled(label: str) -> bool:
        return spellings.setdefault(label.casefold(), label) != label

    for column, applies, outcome in (
        (columns.file, lambda text: not text, "names no file, so the row is left out"),
        (columns.split, lambda text: side(text) is None, "is no known split, so counts as train"),
        (columns.label, is_respelled, "differs from another class only in case, and stays apart"),
    ):
        checked = tracked(rows, f"checking column {column}")
        if column and (found := [row for row in checked if applies(row.text(column))]):
            yield str(found[0].error(column, f"{outcome} ({len(found)} of {len(rows)} rows)"))
    several = [
        row for row in rows if len(_captions(row, columns)) > max(len(row.pairs(columns.times)), 1)
    ]
    if several:
        outcome = f"has several captions, of which the first is used ({len(several)} rows)"
        yield str(several[0].error(columns.caption, outcome))


def _captions(row: Row, columns: Columns) -> list[str]:
    return captions_of(row.cells.get(columns.caption or "")) if columns.caption else []


def _sources(row: Row, columns: Columns, files: FileLookup) -> Iterator[Source]:
    """The clips of one row."""
    name, label = row.text(columns.file), row.text(columns.label)
    hints = [hint for hint in (label, row.text(columns.split)) if hint]
    if label and len(row.cells.keys() - PROMPTS) == 2 and files.find(f"{name} {label}"):
        name, label = f"{name} {label}", ""  # a list's "take 2" is the file "take 2.mp4"
    times = _times(row, columns)
    captions = _captions(row, columns) or [""]
    if len(times) <= 1 or len(captions) == 1:
        captions = captions[:1] * max(len(times), 1)
    elif len(captions) != len(times):
        problem = f"has {len(captions)} captions for {len(times)} pairs of times"
        raise row.error(
            columns.caption, f"{problem}; write one for each, or use --columns caption="
        )
    for (start, end), caption in zip(times or [(0.0, None)], captions, strict=True):
        # Kinetics' clips are cut already, and say in their names from where.
        cut = None if end is None else files.find(f"{name}_{int(start):06d}_{int(end):06d}", hints)
        path = cut or files.find(name, hints) or files.folder / name
        inside = path.relative_to(files.folder) if path.is_relative_to(files.folder) else path
        part = (start, end) if times and cut is None else None
        source = Source(
            path=path,
            name=printable(inside.as_posix()) + (f" from {start:g} s" if part else ""),
            label=printable(label) or None,
            video=row.text(columns.video) or (str(path) if part else None),
            seconds=part,
            caption=caption,
        )
        yield source if times else _with_frames(source, row, columns)


def _times(row: Row, columns: Columns) -> Sequence[tuple[float, float | None]]:
    """Pairs of seconds; none where the whole file is meant."""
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
