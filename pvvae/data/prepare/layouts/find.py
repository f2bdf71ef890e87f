"""Detecting the layout of what the user names, and listing its sources."""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from pvvae.data.file_names import is_hidden, parents_of, printable
from pvvae.data.prepare.layouts.caption_files import with_caption_files, with_caption_folders
from pvvae.data.prepare.layouts.file_lookup import stem_of
from pvvae.data.prepare.layouts.folder_names import (
    clips_in,
    frame_folder_note,
    split_folder,
    split_list,
    with_recordings,
)
from pvvae.data.prepare.layouts.lerobot import lerobot_roots, with_episodes
from pvvae.data.prepare.layouts.metadata import with_tables
from pvvae.data.prepare.layouts.table import read_rows, table_sources
from pvvae.data.prepare.layouts.table_search import (
    check_has_content,
    needs_conversion,
    prepare_command,
)
from pvvae.data.prepare.layouts.tar_files import tar_sources
from pvvae.data.prepare.sources import (
    KINDS,
    TABLE_SUFFIXES,
    Fault,
    FoundSources,
    Only,
    Source,
    find_sources,
    other_format_note,
    tree_of,
    walk,
)
from pvvae.data.tables.delimited import first_cells
from pvvae.data.tables.reader import TableReader
from pvvae.data.tables.row import fold_in, side, side_in
from pvvae.data.tables.text import matching
from pvvae.data.video.video import VIDEO_SUFFIXES
from pvvae.errors import ConfigError

KINETICS = {"label", "youtube_id", "time_start", "time_end"}
"""Columns of Kinetics' tables, which lie beside folders of its clips."""
IMAGENET_CLASSES = "LOC_val_solution.csv"
"""ImageNet's classes of validation images in Kaggle's layout, beside the images. Its columns are
``ImageId,PredictionString``: a name, and the class followed by boxes."""
CAMERA_NUMBERS = 19
"""Numbers in each line but the first of RealEstate10K's text files: a time in microseconds, and 18
of the camera. The first line is the address of the video on YouTube."""
STRAYS = 20
"""How many non-camera text files (such as lists of lost videos) RealEstate10K may have. Ours: with
more, and more than camera files, it is another data set, which may have a million of them."""
NOT_READ = "{} is not read; to hold out its videos, run {}"


def find_any(
    place: Path,
    *,
    files: Path | None = None,
    columns: Mapping[str, str] | None = None,
    split: int | None = None,
    frame_folders: bool = False,
    only: Only | None = None,
    skip_unreadable: bool = False,
) -> FoundSources:
    """All videos and images of a folder, a table or a list.

    Args:
        place: folders of files, a data set in a known layout, shards, a table, or one video.
        files: folder with the files of a table; its own by default.
        columns: names of the table's columns, by field of ``Columns``.
        split: which of a data set's numbered splits is used.
        frame_folders: every folder of images is one video.
        only: list only "videos" or only "images".
        skip_unreadable: a damaged table of Kinetics, UCF101 or ImageNet is no error, but one of
            the result's ``faults``, as other annotation files in a folder are.

    Raises:
        ConfigError: if there is nothing to pack, or the place has another form than it seems.
    """
    if place.is_file():
        if place.suffix.lower() in KINDS["videos"]:
            found = FoundSources((Source(path=place, name=printable(place.name)),))
        elif place.suffix.lower() in TABLE_SUFFIXES:
            found = table_sources(place, files=files, chosen=columns)
            found = _noted(found, _other_split(place, files, columns or {}))
        else:
            known = " ".join(sorted(TABLE_SUFFIXES))
            raise ConfigError(f"{place}: name a folder, a video, or a table: {known}")
        return with_caption_files(with_recordings(found))
    tars = (
        tar_sources(place, caption=(columns or {}).get("caption"))
        if place.is_dir()
        else FoundSources(())
    )
    if tars.sources:
        return with_recordings(tars)
    tables = _tables_alone(place) if files else ()
    apart = files if tables else None
    damaged: list[Fault] = []
    try:
        found = _find_files(
            apart or place,
            faults=damaged,
            files=files,
            split=None if apart else split,
            frame_folders=frame_folders,
            only=only,
        )
    except ConfigError as error:
        raise ConfigError("; ".join((str(error), *tars.notes[:1]))) from None
    notes = (*tars.notes, *found.notes, *(f"{one.text} (not used)" for one in damaged))
    found = replace(found, notes=notes, tables=tables or found.tables).with_faults(damaged)
    if not skip_unreadable:
        found.check_required_tables()
    found = found.with_faults(
        Fault(
            str(path),
            other_format_note(path),
            "unreadable" if needs_conversion(path, found.tables) else "warning",
        )
        for path in found.other_formats
    )
    chosen = dict(columns or {})
    found = with_caption_folders(found, place, chosen, files=apart)
    if found.caption_files and "caption" in chosen:  # it named a folder
        chosen["caption"] = ""
    found = with_tables(found, place, chosen, split=split, files=apart)
    found = _noted(found, _split_above(place, found))
    return with_caption_files(with_recordings(found))


def _noted(found: FoundSources, faults: list[Fault]) -> FoundSources:
    """Add ``faults``, and a note for each."""
    return replace(found, notes=(*found.notes, *(one.text for one in faults))).with_faults(faults)


@contextmanager
def _required(table: Path, faults: list[Fault]) -> Iterator[None]:
    """Record in ``faults`` if a table that belongs to the layout cannot be read, and go on."""
    try:
        yield
    except ConfigError as error:
        faults.append(Fault(str(table), str(error), "required"))


def _split_above(place: Path, found: FoundSources) -> list[Fault]:
    """A fault if a table beside the folder holds out some of the videos that would be trained on.

    If it lists them all, the folder is that held-out set.
    """
    above = Path(os.path.normpath(place / ".."))
    for path in () if found.held_out else sorted(above.glob("[!.]*.*")):
        if path.suffix.lower() in TABLE_SUFFIXES and side_in(path.stem) and path.is_file():
            stems = {stem_of(source.name) for source in found.sources}
            if 0 < len(stems.intersection(map(stem_of, first_cells(path)))) < len(stems):
                return [Fault(str(path), NOT_READ.format(path, prepare_command(above, None, {})))]
    return []


def _tables_alone(place: Path) -> tuple[Path, ...]:
    """The tables of a folder of annotations, which has no videos or images."""
    tree = tree_of(place, suffixes=KINDS["videos"] | KINDS["images"])
    return () if tree.paths or _kinetics(place) else tree.tables


def _other_split(table: Path, files: Path | None, columns: Mapping[str, str]) -> list[Fault]:
    """A warning if a training table has an unread table of held-out videos beside it."""
    if side_in(table.stem) is not False:
        return []
    others = sorted(p for p in table.parent.glob(f"[!.]*{table.suffix}") if side_in(p.stem))
    command = prepare_command(table.parent, files, columns)
    return [Fault(str(path), NOT_READ.format(path, command), "warning") for path in others[:1]]


def _find_files(
    place: Path,
    *,
    faults: list[Fault],
    files: Path | None,
    split: int | None,
    frame_folders: bool,
    only: Only | None,
) -> FoundSources:
    """List the videos and images in a folder, outside tars; damaged tables go to ``faults``."""
    tables, found = _kinetics(place), []
    for path in tables:
        with _required(path, faults):
            held = side_in(path.stem) and len(tables) > 1
            found.append(table_sources(path, files=files or place, held=held))
    if found:
        faults += _damaged_splits(tables)
        return FoundSources(
            tuple({s.name: s for one in found for s in one.sources}.values()),
            tuple(note for one in found for note in one.notes),
            frozenset().union(*(one.held_out for one in found)),
            faults=tuple(fault for one in found for fault in one.faults),
        )
    addresses = _clip_addresses(place) if place.is_dir() else {}
    try:
        found_there = find_sources(place, frame_folders=frame_folders or bool(addresses), only=only)
    except ConfigError:
        if not (place.is_dir() and lerobot_roots(place)):
            raise
        found_there = FoundSources(())  # the metadata says better what is missing
    videos = [source.path for source in found_there.sources if source.suffix in VIDEO_SUFFIXES]
    # Loose images inside such a data set can still be packed, by naming their own folder.
    if (videos or not found_there.sources) and (roots := lerobot_roots(place, videos)):
        return _by_folders(place, with_episodes(place, roots, found_there), faults)
    # img2dataset writes folders of numbers, each with a table of the same name: no classes.
    numbered = parents_of(source.path for source in found_there.sources)
    numbered = {f for f in numbered if f.name and f.with_suffix(".parquet").is_file()}
    sources = [
        replace(
            source,
            video=addresses.get(source.path.stem),
            label=None if addresses or source.path.parent in numbered else source.label,
        )
        if addresses or numbered
        else source
        for source in found_there.sources
    ]
    others = (p.relative_to(place) for p in found_there.tables)
    has_folds = split is not None and any(fold_in(str(path)) is not None for path in others)
    is_ucf101 = any(path.name.startswith("testlist0") for path in found_there.tables)
    held_out: frozenset[str] = frozenset()
    if listed := split_list(place, split=None if has_folds and not is_ucf101 else split):
        with _required(listed, faults):
            held_out = clips_in(listed, sources, folder=place)
    images = (s.name for s in sources if s.is_image and s.path.parent not in numbered)
    hint = "" if only == "images" else frame_folder_note(images)
    notes = (*found_there.notes, *filter(None, [hint]))
    found_there = replace(found_there, sources=tuple(sources), notes=notes, held_out=held_out)
    return _by_folders(place, found_there, faults)


def _kinetics(folder: Path) -> list[Path]:
    """Tables of Kinetics in a folder, or in one below it."""
    tables = [*sorted(folder.glob("[!.]*.csv")), *sorted(folder.glob("[!.]*/[!.]*.csv"))]
    return [path for path in tables if _is_kinetics(path)]


def _damaged_splits(tables: list[Path]) -> Iterator[Fault]:
    """Tables beside those of Kinetics that are named after a split, but have no readable row."""
    beside = {path for table in tables for path in table.parent.glob("[!.]*.csv")} - set(tables)
    for path in sorted(beside):
        if side(path.stem) is not None:
            try:
                check_has_content(path)
                next(read_rows(path), None)
            except ConfigError as error:
                yield Fault(str(path), str(error))


def _is_kinetics(table: Path) -> bool:
    try:
        return len(matching(next(read_rows(table), {}), KINETICS)) == len(KINETICS)
    except ConfigError:  # some other file, which is counted among those passed over
        return False


def _clip_addresses(folder: Path) -> dict[str, str]:
    """Address of the video that each clip of RealEstate10K was cut from, by the clip's name.

    Other data has none.
    """
    found: dict[str, str] = {}
    strays = 0
    for path in walk(folder, ending=".txt"):
        if path.suffix != ".txt" or is_hidden(path.name) or not path.is_file():
            continue
        address, numbers = "", []
        with suppress(OSError), path.open(encoding="utf-8", errors="replace") as file:
            address, numbers = file.readline().strip(), file.readline().split()
        if address.startswith("http") and len(numbers) == CAMERA_NUMBERS:
            found[path.stem] = address
        else:
            strays += 1
        if strays > max(STRAYS, len(found)):
            return {}
    return found


def _validation_classes(folder: Path) -> dict[str, str]:
    """ImageNet's class of each validation image by its name without ending, if a table has them."""
    path = folder / IMAGENET_CLASSES
    if not path.is_file():
        return {}
    check_has_content(path)
    classes = {}
    for row in TableReader(path):
        if not (words := row.text("PredictionString").split()):
            raise row.error("PredictionString", "has no class; download the table again")
        classes[row.text("ImageId")] = words[0]
    return classes


def _by_folders(place: Path, found: FoundSources, faults: list[Fault]) -> FoundSources:
    """Apply the split given by folders such as train and val, unless there already is one."""
    root = split_folder(source.name for source in found.sources)
    if root is None or found.held_out:
        return found
    depth = len(root.parts)
    classes = {}
    with _required(place / IMAGENET_CLASSES, faults):
        classes = _validation_classes(place)
    sources: list[Source] = []
    held_out = set()
    for source in found.sources:
        parts = Path(source.name).parts
        if parts[:depth] == root.parts and len(parts) > depth + 1 and side(parts[depth]):
            held_out.add(source.name)
        if len(parts) == depth + 2:  # in the folder of its side itself: that is no class
            source = replace(source, label=classes.get(source.path.stem))
        sources.append(source)
    tables = tuple(path for path in found.tables if not (classes and path.name == IMAGENET_CLASSES))
    return replace(found, sources=tuple(sources), held_out=frozenset(held_out), tables=tables)
