"""Lists of clips in files: CSV, JSON lines or plain paths, as data sets of video come with.

Paths are relative to the list's folder, or to ``UCF-101`` beside that. Labels are names or numbers;
without any, clips have none.
"""

import os
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from pvvae.config.reading import expected_form
from pvvae.data.packing.sources import Source
from pvvae.data.tables.reader import TableReader
from pvvae.data.tables.row import side
from pvvae.data.tables.text import KNOWN, describe, matching
from pvvae.data.video.video import VIDEO_SUFFIXES
from pvvae.errors import ConfigError
from pvvae.run.progress import say

KINETICS = "youtube_id"
"""The column by which Kinetics' annotations (CVDF: ``label,youtube_id,time_start,time_end,split``)
are told from a CSV of paths."""
UCF101 = "UCF-101"
"""The folder of UCF101's videos, beside which its lists lie in one of their own."""


def read_clip_list(path: Path) -> list[Source]:
    """All clips of a list, sorted by name; whether their files are there shows when they are read.

    Understood are, in every form that ``pvvae.data.tables`` reads:

    - ``.csv`` with a header that has ``path`` and may have ``label``; without one these are the
      columns, or ``path number`` with a blank between, as in SlowFast's lists;
    - ``.csv`` of Kinetics, whose files are called ``ID_000010_000020.mp4`` or ``ID.mkv`` and lie
      beside the list or its folder, as they are or by split, class, or both;
    - ``.jsonl``: an object a line, with ``path`` and perhaps ``label``;
    - any other text: a path a line, and perhaps a number behind it (UCF101's lists).

    Raises:
        ConfigError: naming the line, if it cannot be understood; if there is none, or one twice.
    """
    if not path.is_file():
        raise ConfigError(f"{path}: no such list of clips, and no such folder")
    sources: dict[str, Source] = {}
    with expected_form(path, OSError):  # of names that no file system takes, too
        rows = _rows(path)
        files = _kinetics_files(path, rows) if rows and KINETICS in rows[0] else {}
        for source in (_source(path, row, files) for row in rows):
            if source.name in sources:
                raise ConfigError(f"{path}: lists {source.name} twice")
            sources[source.name] = source
    if not sources:
        raise ConfigError(f"{path}: lists no clips")
    if any("\0" in name for name in sources):
        raise ConfigError(f"{path}: not a list of clips: it has null characters")
    return [sources[name] for name in sorted(sources)]


ListRow = Mapping[str, str | None]
"""``path`` and ``label``, or what Kinetics has."""


def _source(listing: Path, row: ListRow, files: Mapping[str, Path]) -> Source:
    """A row as a clip; Kinetics' is among ``files``, if it is there."""
    label = row.get("label") or None
    if KINETICS not in row:
        name = str(row["path"])
        if not (listing.parent / name).exists():
            name = name.replace("\\", "/")
        places = [folder / name for folder in (listing.parent, listing.parent.parent / UCF101)]
        path = next((place for place in places if place.exists()), places[0])
        return Source(path=path, name=name, label=label)
    try:
        begin, end = (int(float(row[key] or "")) for key in ("time_start", "time_end"))
    except (KeyError, ValueError, OverflowError):
        raise ConfigError(
            f"{listing}: {row[KINETICS]} has no time_start and time_end in whole seconds"
        ) from None
    clip = f"{row[KINETICS]}_{begin:06d}_{end:06d}"
    name = f"{clip}.mp4"  # the same in every copy, whose clips are drawn by it
    path = files.get(clip) or files.get(str(row[KINETICS])) or listing.parent / name
    return Source(path=path, name=name, label=label)


def _kinetics_files(listing: Path, rows: Sequence[ListRow]) -> dict[str, Path]:
    """Videos by name without ending, where people keep Kinetics.

    CVDF's scripts leave lists in ``annotations/`` or beside ``val/``, whose list may call it
    "validate"; the copy on Academic Torrents has ``val_256/hurling_-sport-/ID.webm``.
    """
    words = {_letters(row.get(key) or "") for row in rows for key in ("label", "split")}
    sides = {side(row.get("split") or "") for row in rows}
    found: dict[str, Path] = {}

    def look(folder: Path) -> None:
        inner = []
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                stem, suffix = os.path.splitext(entry.name)
                if suffix.lower() in VIDEO_SUFFIXES:
                    found.setdefault(stem, folder / entry.name)
                elif _letters(entry.name) in words or _is_one_of(sides, entry.name):
                    inner.append(folder / entry.name)
        for path in sorted(inner):
            look(path)

    for folder in (listing.parent, listing.absolute().parent.parent):
        look(folder)
    return found


def _is_one_of(sides: set[bool | None], folder: str) -> bool:
    """Whether a folder is named for one of these sides of a split; for any, if None is there."""
    found = side(folder)
    return found is not None and (found in sides or None in sides)


def _letters(name: str) -> str:
    """A class as all copies of Kinetics write it: without what may not be in folders' names."""
    return re.sub(r"[\W_]", "", name).lower()


def _rows(path: Path) -> list[ListRow]:
    """The cells that an evaluation uses; other columns are named on the terminal."""
    table = TableReader(path)
    names, rows = table.load()
    roles = {"path": KNOWN["file"], "label": KNOWN["label"]}
    times = {"time_start": KNOWN["start"], "time_end": KNOWN["end"]}
    if matching(names, [KINETICS]) and (matching(names, times) or not matching(names, ["path"])):
        roles = {KINETICS: (KINETICS,), "label": KNOWN["label"], "split": KNOWN["split"], **times}
    used = {role: next(iter(matching(names, usual)), None) for role, usual in roles.items()}
    file = used.get("path") or used.get(KINETICS)
    found: list[ListRow] = []
    for row in rows:
        if file is None or not row.text(file):
            raise ConfigError(f"{path}:{row.number}: has no path; put one in a column called path")
        if not isinstance(row.cells[file], str):
            raise ConfigError(f"{path}:{row.number}: must be an object with a path")
        cells = {role: row.text(name) for role, name in used.items()}
        found.append(cells | {role: str(row.seconds(used[role])) for role in times if role in used})
    if set(names) - set(used.values()):
        table.note(describe(names, used))
    for note in table.notes:
        say(note)
    return found
