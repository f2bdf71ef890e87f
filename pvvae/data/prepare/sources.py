"""The sources to pack (videos, parts of videos, and images), and finding them in a folder."""

import os
import re
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np

from pvvae.config.reading import file_digest
from pvvae.data.file_names import is_hidden, name_below, printable
from pvvae.data.shards.tars import Extent, read_extent
from pvvae.data.tables.text import distinct
from pvvae.data.video.clip_files import NPY, holds_clip, read_array
from pvvae.data.video.images import (
    COMMON_IMAGE_SUFFIXES,
    IMAGE_SUFFIXES,
    RARE_IMAGE_SUFFIXES,
    frames_in_folder,
    is_animation,
    read_image,
)
from pvvae.data.video.timeline import Listing
from pvvae.data.video.video import VIDEO_SUFFIXES, Frames, iterate_wanted
from pvvae.errors import ConfigError
from pvvae.outages import passing_fault
from pvvae.run.progress import tracked

# --- Walking a folder

HIDDEN, CLOSED, BROKEN = "hidden", "folders that cannot be read", "broken links"
LINKED = "links that loop or repeat a folder"
SPECIAL, BARE, OUTSIDE = "special files", "without a suffix", "images in no folder"
"""The categories of skipped files, other than those that are counted by suffix."""
TABLE_SUFFIXES = frozenset(
    (".csv", ".tsv", ".jsonl", ".ndjson", ".json", ".parquet", ".txt", ".lst", ".list")
)
UNREAD = re.compile(
    r"(caption|label|annot|split|metadata|train|val|test).*"
    r"\.(xlsx?|ods|pkl|pickle|mat|xml|arrow|feather|(csv|tsv|jsonl?)\.gz)$|splits?\.ya?ml$",
    re.IGNORECASE,
)


@dataclass(frozen=True)
class Tree:
    """Files below a folder."""

    paths: tuple[Path, ...]
    """The matching files, including broken links, which are reported when they are read."""
    passed_over: Counter[str]
    """Counts of the skipped files, by kind."""
    tables: tuple[Path, ...] = ()
    """Skipped files that may be tables. Sidecar files, named after one of ``paths``, are not."""
    unread: tuple[Path, ...] = ()
    """Those that seem to be annotations, in a format that is not read."""


def tree_of(folder: Path, *, suffixes: frozenset[str]) -> Tree:
    """All files below ``folder`` whose names end in one of ``suffixes``, in any case.

    Hidden ones and special files (pipes, which would be waited for) are passed over, and so is any
    file of another kind.

    Raises:
        ConfigError: for a missing folder, or one that cannot be read.
    """
    if not folder.is_dir():
        raise ConfigError(f"{folder}: no such folder; name one with videos or images in it")
    if not os.access(folder, os.R_OK | os.X_OK):
        raise ConfigError(f"{folder}: cannot be read; check its permissions")
    paths: list[Path] = []
    tables: list[Path] = []
    unread: list[Path] = []
    passed_over: Counter[str] = Counter()
    for path in tracked(walk(folder, passed_over), "listing files"):
        reason = _passed_over(path, suffixes)
        if reason is None:
            paths.append(path)
        else:
            passed_over[reason] += 1
            suffix = path.suffix.lower() if reason == BROKEN else reason
            tables += [path] if suffix in TABLE_SUFFIXES else []
            unread += [path] if reason != HIDDEN and UNREAD.search(path.name) else []
    names = {str(p)[: -len(p.suffix)] for p in paths} | set(map(str, paths)) if tables else set()
    tables = [path for path in tables if str(path)[: -len(path.suffix)] not in names]
    return Tree(
        tuple(sorted(paths, key=lambda path: str(path).split("/"))),
        +passed_over,
        tuple(sorted(tables)),
        tuple(sorted(unread)),
    )


def walk(
    folder: Path, passed_over: Counter[str] | None = None, *, ending: str = ""
) -> Iterator[Path]:
    """The files below a folder, also through links, but not those in hidden folders.

    Each folder is read once, under its own name if that is below ``folder``. A link to a folder
    above itself is a loop, and is not followed. ``passed_over`` counts the folders left out.
    ``ending`` chooses the files by the end of their names, in any case.
    """
    counts = Counter[str]() if passed_over is None else passed_over
    seen: set[Path] = set()
    tops = deque([folder])

    def pass_over(error: OSError) -> None:
        if passing_fault(error):
            raise error
        counts[CLOSED] += 1

    while tops:
        top = tops.popleft()
        target = top.resolve()
        if top != folder and any(
            up.resolve().is_relative_to(target) for up in (folder, top.parent)
        ):
            counts[LINKED] += 1
            continue
        for where, folders, files in os.walk(top, onerror=pass_over):
            here = Path(where)
            if (real := target / here.relative_to(top)) in seen:  # os.walk itself enters no link
                counts[LINKED] += 1
                folders.clear()
                continue
            seen.add(real)
            shown = sorted(name for name in folders if not is_hidden(name))
            counts[HIDDEN] += len(folders) - len(shown)
            tops.extend(here / name for name in shown if (here / name).is_symlink())
            folders[:] = shown
            yield from (here / name for name in files if name.lower().endswith(ending))


def _passed_over(path: Path, suffixes: frozenset[str]) -> str | None:
    """The reason for skipping a file; None if it is used."""
    if is_hidden(path.name):
        return HIDDEN
    if not path.is_file() and path.exists():
        return SPECIAL
    suffix = path.suffix.lower()
    if suffix == ".gif" and suffix in suffixes and is_animation(path):
        return "animated .gif"
    if suffix in suffixes:
        return None
    return (suffix or BARE) if path.exists() else BROKEN


def told(passed_over: Counter[str]) -> str:
    """A line that counts the skipped files by kind; empty if there are none."""
    if not passed_over:
        return ""
    kinds = sorted(passed_over.items(), key=lambda item: (-item[1], item[0]))
    total = sum(passed_over.values())
    return f"passed over {total}: " + ", ".join(f"{count} {kind}" for kind, count in kinds)


# --- Sources

Only = Literal["videos", "images"]
KINDS: dict[Only, frozenset[str]] = {"videos": VIDEO_SUFFIXES | {NPY}, "images": IMAGE_SUFFIXES}
"""The file suffixes of videos and of images."""
Check = Literal["frames", "headers"]
"""How a video is known to be whole: all of it is decoded, or its container is believed."""
LOOSE = "clips have no classes: "
"""The start of the note about files that are in no class folder."""
FEW = 6
"""Most annotation files of other formats to report. More are taken to be one for each video."""


class Member(NamedTuple):
    """One file in a tar."""

    suffix: str
    extent: Extent


@dataclass(frozen=True, kw_only=True)
class Source:
    """One video, or a part of one that counts as a video of its own, or one image."""

    path: Path
    """A file; or a folder whose images, in the order of their names, are the frames."""
    name: str
    """Unique; what indices, splits and reports call it."""
    label: str | None = None
    start: int = 0
    """First frame."""
    stop: int | None = None
    """Frame after the last; None is the end."""
    seconds: tuple[float, float | None] | None = None
    """The part in seconds instead, until the file's rate is known."""
    may_be_cut: bool = False
    """Whether the file may already be the part that ``start`` and ``stop`` describe."""
    is_part: bool = False
    """Whether ``seconds`` are known to be of this file, even if it ends before them."""
    video: str | None = None
    """The recording that this was cut from, if others were too."""
    side: int = 0
    """See ``Sample.side``. Until the split is chosen, it only marks the data set's test videos."""
    member: Member | None = None
    """Where the file lies in ``path``, if that is a tar."""
    listing: Listing | None = None
    """The container's metadata for the whole file, if it is trusted instead of decoding."""
    caption: str = ""
    other_captions: tuple[str, ...] = ()

    @property
    def captions(self) -> tuple[str, ...]:
        """All of its captions; there may be none."""
        return distinct((self.caption, *self.other_captions))

    def captioned(self, captions: Iterable[str]) -> Source:
        """This source with its captions replaced by ``captions``."""
        if (texts := distinct(captions)) == self.captions:
            return self
        return replace(self, caption=texts[0] if texts else "", other_captions=texts[1:])

    def among(self, listed: Mapping[str, Source]) -> Source:
        """Resolve a name clash with ``listed``: merge with an earlier row of the same clip, or
        rename this source if that row is another segment with the same start."""
        if (earlier := listed.get(self.name)) is None:
            return self
        if (earlier.seconds, earlier.stop) != (self.seconds, self.stop):
            end = self.seconds[1] if self.seconds else self.stop
            return replace(self, name=f"{self.name} to {end or 'the end'}").among(listed)
        merged = replace(self, label=self.label or earlier.label, video=self.video or earlier.video)
        return merged.captioned((*earlier.captions, *self.captions))

    @property
    def names_its_video(self) -> bool:
        """Whether ``video`` says more than the file's own name."""
        video, path = self.video, self.path
        return video is not None and video not in (str(path), path.stem, path.name)

    @property
    def whole(self) -> tuple[Path, Member | None]:
        """The file or folder that this is, or is a part of."""
        return self.path, self.member

    @property
    def suffix(self) -> str:
        """What kind of file it is: ``.mp4``; empty for a folder."""
        return self.member.suffix if self.member else self.path.suffix.lower()

    @property
    def is_image(self) -> bool:
        """Whether this is a single image."""
        return self.suffix in IMAGE_SUFFIXES

    @property
    def is_array(self) -> bool:
        """Whether this is a ``.npy`` clip."""
        return self.suffix == NPY

    @property
    def is_video_file(self) -> bool:
        """Whether FFmpeg reads it."""
        return not (self.is_image or self.is_array or self.is_folder)

    @property
    def is_folder(self) -> bool:
        """Whether this is a folder of frames."""
        return self.member is None and self.path.is_dir()

    def file(self) -> Path | bytes:
        """The input for a decoder: the file's path, or the bytes of the tar member.

        Raises:
            ConfigError: if the tar is shorter than it was.
        """
        return self.path if self.member is None else read_extent(self.path, self.member.extent)


class Fault(NamedTuple):
    """An annotation file that could not be used, as a whole or in part."""

    file: str
    text: str
    """One line with the file, the place in it and the remedy."""
    severity: Literal["warning", "unreadable", "required"] = "unreadable"
    """Packing a new folder stops for an unreadable file, and any packing for a required one."""


@dataclass(frozen=True)
class FoundSources:
    """The sources found in a folder or table, with their split and any problems."""

    sources: tuple[Source, ...]
    notes: tuple[str, ...] = ()
    """Messages for the user, such as which files were skipped."""
    held_out: frozenset[str] = frozenset()
    """The names of the sources in the data set's own held-out split."""
    are_episodes: bool = False
    """Whether all are views of separate recordings, such as a robot's episodes. Those look alike
    without being copies, and the views of one are never split."""
    tables: tuple[Path, ...] = ()
    """Files among the sources that may be tables about them."""
    passed_over: Counter[str] = field(default_factory=Counter)
    """The number of skipped files of each kind, as reported in ``notes``."""
    caption_files: Mapping[Path, Sequence[Path]] = field(default_factory=dict)
    """Files in other folders that may hold a video's caption."""
    faults: tuple[Fault, ...] = ()
    """Annotation files that could not be used. The notes mention them too."""
    other_formats: tuple[Path, ...] = ()
    """Files that seem to be annotations, in a format that is not read."""

    def with_faults(self, faults: Iterable[Fault]) -> FoundSources:
        """A copy with ``faults`` added. Only a file's first fault of each severity is kept."""
        first: dict[tuple[str, str], Fault] = {}
        for fault in (*self.faults, *faults):
            first.setdefault((fault.file, fault.severity), fault)
        required = {file for file, severity in first if severity == "required"}
        kept = (f for f in first.values() if f.severity == "required" or f.file not in required)
        return replace(self, faults=tuple(kept))

    def check_required_tables(self) -> None:
        """Raise a ConfigError if a table that the data set's layout requires was not read."""
        for fault in self.faults:
            if fault.severity == "required":
                raise ConfigError(f"{fault.text}; to go on without it, add --skip-unreadable")

    def check_annotations(self) -> None:
        """Raise a ConfigError if any annotation file was not read, since it may hold the split."""
        for fault in self.faults:
            if fault.severity != "warning":
                raise ConfigError(f"{fault.text}; to go on without it, add --skip-unreadable")

    def using(self, paths: Iterable[Path]) -> FoundSources:
        """A copy in which ``paths`` are no longer counted as skipped files."""
        rest = self.passed_over - Counter(path.suffix.lower() for path in paths)
        notes = (told(rest) if note == told(self.passed_over) else note for note in self.notes)
        return replace(self, notes=tuple(filter(None, notes)), passed_over=rest)


def find_sources(
    folder: Path, *, frame_folders: bool = False, only: Only | None = None
) -> FoundSources:
    """All videos and images below ``folder``, sorted by name.

    The label is the name of the folder that a file lies in; if any file lies in ``folder`` itself,
    there are no classes.

    Args:
        folder: the folder to search.
        frame_folders: every folder with images in it is one video.
        only: list only "videos" or only "images".

    Raises:
        ConfigError: for a missing folder, or one with nothing to pack.
    """
    suffixes = KINDS[only] if only and not frame_folders else KINDS["videos"] | KINDS["images"]
    tree = tree_of(folder, suffixes=suffixes)
    passed_over, paths = tree.passed_over.copy(), set()
    images = tree.paths if frame_folders else ()
    common = {p.parent for p in images if p.suffix.lower() in COMMON_IMAGE_SUFFIXES}
    for path in _without_other_arrays(tree.paths, passed_over):
        if not frame_folders or path.suffix.lower() in KINDS["videos"]:
            paths.add(path)
        elif path.parent in common and path.suffix.lower() not in COMMON_IMAGE_SUFFIXES:
            passed_over[path.suffix.lower()] += 1
        elif path.parent != folder:
            paths.add(path.parent)
        else:
            passed_over[OUTSIDE] += 1
    if not paths and passed_over.pop(OUTSIDE, 0):  # the folder itself is the one video
        notes = [told(passed_over)] if passed_over else []
        return FoundSources(
            (Source(path=folder, name=printable(folder.resolve().name)),), (*notes,)
        )
    if not paths:
        others = f" ({told(passed_over)})" if passed_over else ""
        known = " ".join(sorted(suffixes))
        raise ConfigError(f"{folder}: nothing to pack in it{others}; known files: {known}")
    names = {path: name_below(folder, path) for path in paths}
    loose = {path for path, name in names.items() if "/" not in name}
    if loose < paths and all(path.suffix.lower() in RARE_IMAGE_SUFFIXES for path in loose):
        paths -= loose  # a logo beside the class folders must not cost the classes
        passed_over.update(OUTSIDE for _ in loose)
    inside = len(paths & loose)
    sources = [
        Source(
            path=path,
            name=printable(names[path]),
            label=None if inside else printable(names[path].split("/")[-2]),
        )
        for path in paths
    ]
    notes = [told(passed_over)] if passed_over else []
    other_formats = tree.unread if len(tree.unread) <= FEW else ()
    notes += map(other_format_note, other_formats)
    if 0 < inside < len(paths):
        notes.append(
            f"{LOOSE}{inside} of {len(paths)} files lie in {folder} itself, not in "
            "the folder of a class"
        )
    return FoundSources(
        sources=tuple(sorted(sources, key=lambda source: source.name)),
        notes=tuple(notes),
        tables=tree.tables,
        passed_over=passed_over,
        other_formats=other_formats,
    )


def other_format_note(path: Path) -> str:
    """The line about annotations in a format that is not read."""
    remedy = "if it describes the videos, save it as CSV with a column path"
    return f"{path}: this format is not read; {remedy}"


def _without_other_arrays(paths: Sequence[Path], passed_over: Counter[str]) -> Sequence[Path]:
    """Leave out and count the ``.npy`` files that only accompany clips: actions, depth, masks.

    If there is no clip at all they stay, so that reading them says what is wrong.
    """
    arrays = [path for path in paths if path.suffix.lower() == NPY]
    if not arrays:
        return paths
    videos = {path.with_suffix("") for path in paths if path.suffix.lower() in VIDEO_SUFFIXES}
    twins = {path for path in arrays if path.with_suffix("") in videos}
    others = {p for p in tracked(arrays, "checking arrays") if not (p in twins or holds_clip(p))}
    if len(others) == len(paths):
        return paths
    passed_over.update(f"{NPY} beside a video of the same name" for _ in twins)
    passed_over.update(f"{NPY} other than uint8 (T, H, W, 3)" for _ in others)
    return [path for path in paths if path not in twins and path not in others]


def read_for_sure[T](source: Source, read: Callable[[], T]) -> T:
    """Call ``read``, and after a ConfigError once more, as soon as the source's bytes can be read.

    FFmpeg reports a disk's fault as damage, for which a sound video would be left out for good.

    Raises:
        OutageError: if the disk stays away.
    """
    with suppress(ConfigError):
        return read()
    if source.is_video_file and source.member is None:
        with suppress(OSError):
            file_digest(source.path)
    return read()


def reason_of(error: ConfigError | OSError, source: Source) -> str:
    """Why a source cannot be used, without its own path, which differs from one to the next."""
    if isinstance(error, OSError):
        return f"cannot be read: {error.strerror or error}"
    reason = str(error).removeprefix(f"{source.path}: ").removeprefix(f"{source.path}/")
    return printable(reason)


def iterate_source(source: Source, wanted: Callable[[], bool]) -> Iterator[Frames | None]:
    """Yield frames (H, W, 3), or None for each video frame at which ``wanted()`` is false.

    An unwanted frame is decoded but not converted to RGB, which halves its cost.

    Raises:
        ConfigError: as the reader of its kind.
    """
    if not source.is_video_file:
        yield from iterate_pictures(source)
        return
    frames = iterate_wanted(source.file(), wanted, name=str(source.path), start=source.start)
    yield from islice(frames, None if source.stop is None else max(source.stop - source.start, 0))


def iterate_pictures(source: Source, *, start: int = 0) -> Iterator[Frames]:
    """Frames (H, W, 3) of an image, or from the ``start``-th on of a folder or an array.

    Raises:
        ConfigError: if one cannot be read, or has another size than the first.
    """
    if source.is_image:
        yield read_image(source.file(), name=str(source.path))
        return
    if source.is_array:
        yield from map(np.array, read_array(source.path)[source.start + start : source.stop])
        return
    size = None
    for path in frames_in_folder(source.path)[source.start + start : source.stop]:
        frame = read_image(path)
        size = size or frame.shape
        if frame.shape != size:
            raise ConfigError(f"{source.path}: {path.name} has another size than the first frame")
        yield frame
