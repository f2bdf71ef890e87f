"""Inferring splits, source videos and frame sequences from the names of folders and files.

Knowing the video that clips were cut from keeps them all on one side of the split.
"""

import os
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from itertools import pairwise
from pathlib import Path, PurePath, PureWindowsPath
from statistics import median
from typing import Any

from pvvae.data.prepare.sources import Fault, FoundSources, Source, walk
from pvvae.data.tables.reader import TableReader, json_object
from pvvae.data.tables.row import side
from pvvae.data.tables.text import COLUMN_NAMES, lenient_text, matching
from pvvae.errors import ConfigError
from pvvae.files import names_in
from pvvae.run.progress import tracked

# --- UCF101

UCF101_CLIP = re.compile(r"(v_\w+_g\d\d)_c\d\d")
"""A clip's name: its class, its recording (a "group"), its number in there."""
UCF101_SPLIT = 1
"""The split that is used unless another is asked for. Ours: most results are of the first."""


def recording(path: Path) -> str | None:
    """The recording that a clip was cut from; None for files of other names."""
    match = UCF101_CLIP.fullmatch(path.stem)
    return match[1] if match else None


def split_list(folder: Path, *, split: int | None) -> Path | None:
    """The list of a split's test clips, anywhere below ``folder``; None if there are no lists.

    Raises:
        ConfigError: if the split that is asked for has no list.
    """
    texts = walk(folder, ending=".txt")
    lists = {int(m[1]): p for p in texts if (m := re.fullmatch(r"testlist0([1-9])\.txt", p.name))}
    if split is None and not lists:
        return None
    path = lists.get(split or UCF101_SPLIT)
    if path is None:
        there = f"there are {sorted(lists)}" if lists else "there are none"
        raise ConfigError(f"{folder}: no list of split {split or UCF101_SPLIT} in it; {there}")
    return path


def clips_in(path: Path, sources: Sequence[Source], *, folder: Path) -> frozenset[str]:
    """Names of the sources in a list; ConfigError if it cannot be read, or has none of them."""
    # Folders and lists write some classes with other capitals (HandstandPushups), so names decide.
    listed = {PureWindowsPath(row.text("path")).name.lower() for row in TableReader(path)}
    found = frozenset(source.name for source in sources if source.path.name.lower() in listed)
    if not found:
        raise ConfigError(f"{path}: lists none of the {len(sources)} files in {folder}")
    return found


# --- The video that a clip was cut from

CLIP_NAMES = (
    re.compile(r"([\w-]{11})_\d{6}_\d{6}"),  # Kinetics: ID, start, end
    re.compile(r"(?=.{1,10}[A-Z])(?=.{0,10}[a-z])([\w-]{11})_\d{1,4}_\d{1,4}"),  # MSVD: likewise
    re.compile(r"(.+)_\d+_\d+to\d+"),  # OpenVid: ID, clip, frames
    re.compile(r"(.+)[-_]scene[-_]\d+", re.IGNORECASE),  # PySceneDetect
)


def with_recordings(found: FoundSources) -> FoundSources:
    """Fill in each source's video from the JSON file beside it, or else from its name."""
    sources, unreadable, faults = [], [], []
    has_json = cache(
        lambda folder: any(n.lower().endswith(".json") for n in names_in(Path(folder)))
    )
    for source in tracked(found.sources, "grouping clips by video"):
        if not source.names_its_video:
            try:
                video = _from_sidecar(source) if has_json(os.path.dirname(source.path)) else None
            except ConfigError as error:
                video = None
                unreadable.append(source.name)
                faults.append(Fault(str(source.path.with_suffix(".json")), str(error)))
            if video := video or _from_name(source):
                source = replace(source, video=video)
        sources.append(source)
    notes = list(found.notes)
    if unreadable:
        notes.append(
            f"the JSON beside {len(unreadable)} files, such as {unreadable[0]}, cannot be read; "
            f"they may be split from other clips of their video ({faults[0].text})"
        )
    return replace(found, sources=tuple(sources), notes=tuple(notes)).with_faults(faults)


def recording_in(facts: Mapping[str, Any]) -> str | None:
    """The source video that a sample's metadata names."""
    values = (facts[name] for name in matching(facts, ("url", *COLUMN_NAMES["video"])))
    return next((str(value) for value in values if value not in (None, "")), None)


def _from_sidecar(source: Source) -> str | None:
    if source.member or source.path.name in ("", ".."):
        return None
    if not (path := source.path.with_suffix(".json")).is_file():
        return None
    try:
        return recording_in(json_object(lenient_text(path.read_bytes()), name=str(path)))
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None


def _from_name(source: Source) -> str | None:
    path = Path(source.name) if source.member else source.path
    stem = path.stem
    matches = (pattern.fullmatch(stem) for pattern in CLIP_NAMES)
    return recording(path) or next((match[1] for match in matches if match), None)


def split_folder(names: Iterable[str]) -> PurePath | None:
    """The folder that has both ``train`` and ``val`` (or ``test``) in it; None if there is none.

    A class called "train" beside one called "bus" is a class.

    Args:
        names: paths of files.
    """
    seen: dict[PurePath, set[bool]] = {}
    for name in {os.path.dirname(name): name for name in names}.values():  # one of each folder
        for folder in PurePath(name).parents:
            if side(folder.name) is not None:
                seen.setdefault(folder.parent, set()).add(side(folder.name) is True)
    both = [folder for folder, sides in seen.items() if len(sides) == 2]
    return min(both, key=lambda folder: (len(folder.parts), folder), default=None)


# --- Numbered frames

FEWEST_FRAMES = 5
"""The fewest numbered images that count as a sequence: the length of the shortest video clip."""
REGULAR = 0.8
"""Share of the steps from one number to the next that must be near the usual step. Ours: counters
and timestamps pass with a few frames missing, and random IDs such as ImageNet's do not."""
NUMBERED = re.compile(r"(.*?)([0-9]{1,30}(?:\.[0-9]{1,30})?)([^0-9]*)")


def frame_folder_note(images: Iterable[str]) -> str:
    """Advice if the images of these names are evenly numbered in their folders; else empty."""
    sequences: dict[tuple[str, str], list[float]] = defaultdict(list)
    for name in images:
        folder, slash, file = name.rpartition("/")
        if match := NUMBERED.fullmatch(file.rpartition(".")[0]):
            sequences[folder + slash + match[1], match[3]].append(float(match[2]))
    found = (start for (start, _), numbers in sequences.items() if _is_regular(numbers))
    folders = sorted({PurePath(f"{start}0").parent.as_posix() for start in found})
    if not folders:
        return ""
    where = "the folder has" if folders == ["."] else f"folders such as {folders[0]} have"
    return (
        f"{where} numbered images, and each is packed by itself; if they are the frames of videos, "
        "use --frame-folders and a new output folder"
    )


def _is_regular(numbers: Sequence[float]) -> bool:
    if len(numbers) < FEWEST_FRAMES:
        return False
    steps = [later - now for now, later in pairwise(sorted(numbers))]
    usual = median(steps)
    return sum(abs(step - usual) < usual / 4 for step in steps) >= REGULAR * len(steps)
