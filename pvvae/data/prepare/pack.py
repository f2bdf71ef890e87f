"""Any videos and images to WebDataset shards that training reads at full speed.

Each source is decoded once, by one of several processes, and its clips go into a tar of its unit:
some neighbours that are read together. So the bytes are a function of the sources and the settings
alone, a kill costs each process one unit, and a broken video leaves no clips behind.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from pvvae.data.prepare.cooperation import folder_lock, forget_headers, read_headers_of_all
from pvvae.data.prepare.duplicates import alike
from pvvae.data.prepare.earlier_packs import growth_of
from pvvae.data.prepare.folder import FolderPacker, was_begun_with
from pvvae.data.prepare.forecast import Forecast
from pvvae.data.prepare.headers import Header, read_headers
from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.records import SourceRecord, read_units
from pvvae.data.prepare.report import (
    FolderReport,
    LimitEffects,
    PackReport,
    fewer_frames,
    folder_report,
    unseen_classes,
)
from pvvae.data.prepare.settings import ENCODING, PackSettings
from pvvae.data.prepare.sources import Check, FoundSources, Only, Source
from pvvae.data.prepare.splitting import (
    Sides,
    SplitRequest,
    check_classes,
    choose_sides,
    leave_out_copies,
    with_test_videos,
)
from pvvae.data.prepare.writing import UnitWork, do_all
from pvvae.data.shards.index import PACKED_INDEX, RECORDS
from pvvae.data.shards.samples import read_index
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable
from pvvae.stored.steps import check_extensible

BELIEVED = (
    "videos were not decoded: damaged ones may be among them, clips may lie across cuts, and those "
    "that look the same are not found"
)
"""The note that is printed after packing with ``--check headers``."""
PART_DONE = (
    "this part is done, others are not yet; the last one puts all in place, and so does the same "
    "command without a part"
)


def pack(
    source: Path | str | Sequence[Source],
    out: Path | str,
    *,
    held_out: Sequence[str] = (),
    held_out_fraction: float | None = 0.0,
    drop_copies: bool = False,
    files: Path | None = None,
    columns: Mapping[str, str] | None = None,
    split: int | None = None,
    frame_folders: bool = False,
    only: Only | None = None,
    skip_unreadable: bool = False,
    check: Check = "frames",
    processes: int = 0,
    part: tuple[int, int] | None = None,
    listed: FoundSources | None = None,
    on_headers: Callable[[Sequence[Header]], None] = lambda headers: None,
    on_forecast: Callable[[Forecast], None] = lambda forecast: None,
    on_progress: Callable[[int, int], None] = lambda done, total: None,
    **chosen: Any,
) -> PackReport:
    """Pack ``source`` into ``out``, or into ``out/train`` and ``out/held_out``.

    Killed at any point, the same call goes on and ends with the same bytes; once complete it
    returns at once. Sources that came since are added to what is there, and lost tars are written
    again. Several calls may run at once. The settings are those of :class:`PackSettings`; the split
    that of :func:`pvvae.data.prepare.splitting.choose_sides`.

    Args:
        source: a folder or a table in any layout that is known, or sources found otherwise.
        held_out_fraction: the share of videos to hold out. None is the data set's own split, or a
            tenth; of a single video, its last tenth.
        drop_copies: leave out of training what looks like a held-out video or image, or is
            cut from the same video.
        files: folder with the files that a table lists; the table's own by default.
        columns: names of a table's columns, by field of ``layouts.table.Columns``.
        split: which of a data set's numbered splits is used.
        frame_folders: every folder of images is one video.
        only: videos or images, where a folder has both.
        skip_unreadable: go on without the annotation files that cannot be read.
        check: "headers" believes what containers say and decodes only videos whose container does
            not say enough; files are then stored as they are.
        processes: number of worker processes; 0 reads the sources in this process.
        part: (k, n) for the k-th of n calls, counted from 1, that share the work, maybe on machines
            of their own; whichever ends last puts all in place. How the work is divided follows
            from the headers of all sources, which they read together.
        listed: the sources already found in ``source``, which saves listing it again.
        on_headers: called with what is known of all sources before any is decoded or a clip
            written; what it raises ends the call.
        on_forecast: called with the estimate of the size, once it is known to fit on the disk.
        on_progress: called with the number of sources that were read, and of all.
        chosen: fields of :class:`PackSettings`.

    Raises:
        ConfigError: if there is nothing to pack, ``out`` holds something else, it cannot be
            written (a full disk leaves whole shards only), or headers do not tell what is asked.
    """
    out = Path(out)
    for key in ENCODING:
        if chosen.get("store") != "video":
            chosen[key] = None
        elif chosen.get(key) is None:
            chosen[key] = was_begun_with(out, key)
    settings = PackSettings(**chosen)
    if check == "headers" and (settings.store != "file" or settings.drop_cuts):
        asked = "--drop-cuts" if settings.store == "file" else f"--store {settings.store}"
        raise ConfigError(f"--check headers: only with --store file; {asked} decodes every video")
    wish = SplitRequest(names=held_out, fraction=held_out_fraction)
    for folder in (out, out / "train", out / "held_out"):
        check_extensible(folder, read_index(folder / PACKED_INDEX))
    found = listed or (
        find_any(
            Path(source),
            files=files,
            columns=columns,
            split=split,
            frame_folders=frame_folders,
            only=only,
            skip_unreadable=True,
        )
        if isinstance(source, str | Path)
        else FoundSources(tuple(source))
    )
    if not skip_unreadable:
        found.check_required_tables()
    # A folder that was packed in spite of these keeps its split and its classes.
    is_new = not any((out / side / PACKED_INDEX).exists() for side in ("", "train"))
    if is_new and not skip_unreadable:
        found.check_annotations()
    if is_new and (columns or {}).get("label") != "":
        check_classes(found)
    if part is None:
        read = read_headers(found.sources, settings, processes=processes, check=check)
    else:
        read = read_headers_of_all(
            found.sources, settings, processes=processes, check=check, out=out, part=part
        )
    headers = {header.source.name: header for header in read}
    on_headers(tuple(headers.values()))

    def planned() -> tuple[Sides, list[FolderPacker]]:
        sides, packers = _planned(found, headers, out, wish, settings)
        works = (work for packer in packers for work in packer.works)
        # A unit that is written again has the names that its sources had then.
        known = {(h.source.whole, h.source.start): h for p in packers for h in p.headers.values()}
        forecast = Forecast([[known[s.whole, s.start] for s in w.sources] for w in works], settings)
        forecast.check_space(out)
        on_forecast(forecast)
        return sides, packers

    try:
        if part is not None:
            with folder_lock(out, shared=True):
                sides, packers = planned()
                _read(packers, processes=processes, part=part, on_progress=on_progress)
                if not _is_last(packers):
                    believed = [BELIEVED] if check == "headers" else []
                    return PackReport(folders=(), notes=(*sides.notes, PART_DONE, *believed))
        with folder_lock(out):
            sides, packers = planned()
            _read(packers, processes=processes, part=None, on_progress=on_progress)
            _check_clips(packers)
            if drop_copies and sides.held_out and not found.are_episodes:
                sides.notes.extend(leave_out_copies(*packers, leaks=sides.leaks))
            else:
                packers[0].leave_out({})
            folders = tuple(_finish(packers))
            same = () if found.are_episodes else _same(folders)
    except OSError as error:
        raise_if_unwritable(error, out)
        raise ConfigError(f"{error.filename or out}: cannot be written: {error.strerror}") from None
    forget_headers(out)
    if check == "headers" and not all(folder.already_done for folder in folders):
        sides.notes.append(BELIEVED)
    sides.notes.extend(folder.enlarged for folder in folders if folder.enlarged)
    return PackReport(folders=folders, notes=(*sides.notes, *unseen_classes(folders)), same=same)


def _planned(
    found: FoundSources,
    headers: Mapping[str, Header],
    out: Path,
    wish: SplitRequest,
    settings: PackSettings,
) -> tuple[Sides, list[FolderPacker]]:
    """Choose the split, and plan each folder's remaining work given the contents of ``out``."""
    growth = growth_of(out, headers, settings)
    sides = choose_sides(
        replace(found, sources=tuple(header.source for header in headers.values())),
        growth.headers,
        wish,
        min_side=settings.smallest_side,
        full_side=0 if settings.enlarge and settings.store != "file" else settings.short_side,
        trained=growth.trained,
        measured=growth.measured,
    )
    sides = with_test_videos(sides, growth.headers)
    parts = [(out / "train", sides.train), (out / "held_out", sides.held_out)]
    if not sides.held_out:
        parts = [(out if wish.fraction == 0 else out / "train", sides.train)]
    # A side may have nothing in common with what it held, but not just for another --held-out.
    has_changed = bool(growth.changed or growth.gone or growth.is_divided)
    is_same_set = growth.is_same_set and (has_changed or sides.is_given)
    packers = [
        _packer(folder, chosen, growth.headers, settings, is_same_set=is_same_set)
        for folder, chosen in parts
    ]
    if any(packer.is_changed for packer in packers):
        sides.notes.extend(growth.notes())
        contents = {s.name: headers[s.name].content for s in sides.held_out if s.name in headers}
        if seen := [n for n, key in contents.items() if key in growth.trained and headers[n].clips]:
            sides.notes.append(
                f"held out now, but in training before: {len(seen)}, such as {seen[0]}; runs that "
                "began earlier have seen them"
            )
    for packer in packers:
        if packer.lost:
            more = f" and {len(packer.lost) - 1} more" if len(packer.lost) > 1 else ""
            sides.notes.append(
                f"{packer.out / packer.lost[0]}{more}: missing or truncated, so written again"
            )
    return sides, packers


def _read(
    packers: Sequence[FolderPacker],
    *,
    processes: int,
    part: tuple[int, int] | None,
    on_progress: Callable[[int, int], None],
) -> None:
    """Decode and write all remaining units, or only those of ``part``."""
    for packer in packers:
        packer.begin()
    works = [work for packer in packers for work in packer.works]
    own = works if part is None else _of_part(packers, *part)
    total = sum(len(packer.sources) for packer in packers)
    others = sum(len(work.sources) for work in works) - sum(len(work.sources) for work in own)
    do_all(own, processes=processes, total=total - others, on_progress=on_progress)
    if part is None:
        for packer in packers:
            packer.gather()


def _is_last(packers: Sequence[FolderPacker]) -> bool:
    """Whether all units are written and this call has claimed the finishing of the pack.

    The claim keeps two parts from doing so where locks do not reach from one machine to another.
    """
    left = [packer for packer in packers if not packer.is_done]
    return not left or (all(packer.is_written() for packer in left) and left[-1].claim())


def _of_part(packers: Sequence[FolderPacker], k: int, n: int) -> list[UnitWork]:
    """The remaining units of the k-th of n parts, assigned by their stable unit numbers."""
    return [
        work
        for offset, packer in enumerate(packers)
        for work in packer.works
        if (work.number + offset) % n == k - 1
    ]


def _packer(
    folder: Path,
    sources: Sequence[Source],
    headers: Mapping[str, Header],
    settings: PackSettings,
    *,
    is_same_set: bool,
) -> FolderPacker:
    """Create the packer for the folder of one split.

    Raises:
        ConfigError: if its folder holds something else, or no header promises a clip.
    """
    own = [
        header
        if (header := headers.get(s.name)) and header.source.stop == s.stop
        else read_headers([s], settings, processes=0)[0]  # a part, whose header is not read yet
        for s in sources
    ]
    if not any(header.clips for header in own):
        lengths = [(header.frames, 0.0) for header in own if header.frames]
        advice = "" if settings.fps else fewer_frames(lengths, settings)
        raise _none(folder, len(sources), f"{sources[0].name}: {own[0].reason}", advice)
    return FolderPacker(folder, sources, own, settings, is_same_set=is_same_set)


def _check_clips(packers: Sequence[FolderPacker]) -> None:
    """Refuse a pack in which a folder has no clips; the other folders' work is kept.

    Raises:
        ConfigError: naming the first source and why it gives none.
    """
    for packer in packers:
        reason = packer.first_reason()
        if reason is not None:
            losses = LimitEffects.of(packer.records(), packer.settings)
            advice = "; ".join(losses.advice(packer.settings))
            for one in reversed(packers):  # their common folder goes with the first
                if one is packer or one.first_reason() is not None:
                    one.abandon()
            raise _none(packer.out, len(packer.sources), reason, advice)


def _none(folder: Path, count: int, reason: str, advice: str) -> ConfigError:
    return ConfigError(
        f"{folder}: none of {count} videos and images can be used; the first, {reason}"
        + (f"; {advice}" if advice else "")
    )


def _same(folders: Sequence[FolderReport]) -> tuple[tuple[str, ...], ...]:
    """Sources that look the same on both sides of the split, if any was packed just now."""
    if len(folders) < 2 or all(folder.already_done for folder in folders):
        return ()

    def records() -> Iterator[SourceRecord]:
        units = (unit for folder in folders for unit in read_units(folder.folder / RECORDS))
        return (record for unit in units for record in unit.sources if record.used)

    # Read twice, so that only the thumbnails of those that look the same are held in memory.
    names = {name for group in alike((r.name, r.looks) for r in records()) for name in group}
    similar = {r.name: r for r in records() if r.name in names} if names else {}
    held = {one.name for unit in read_units(folders[-1].folder / RECORDS) for one in unit.sources}
    groups = alike(((name, record.looks) for name, record in similar.items()), similar)
    return tuple(group for group in groups if 0 < len(held.intersection(group)) < len(group))


def _finish(
    packers: Sequence[FolderPacker], classes: tuple[str, ...] = ()
) -> Iterator[FolderReport]:
    """Finish and report each folder. Splits share class numbers; held-out-only ones come last."""
    for packer in packers:
        labels = {s.label for s in packer.sources.values() if s.label is not None}
        classes = (*classes, *sorted(labels - set(classes)))
        packer.finish(classes)
        yield folder_report(
            packer.out,
            sources=packer.sources,
            classes=classes,
            settings=packer.settings,
            already_done=packer.is_done,
        )
