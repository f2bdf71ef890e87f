"""UCF101: class folders, clips cut from common recordings, and lists of three splits."""

import re
from collections.abc import Sequence
from pathlib import Path, PureWindowsPath

from pvvae.data.packing.sources import Source
from pvvae.data.packing.tree import walk
from pvvae.data.tables.reader import TableReader
from pvvae.errors import ConfigError

CLIP = re.compile(r"(v_\w+_g\d\d)_c\d\d")
"""A clip's name: its class, its recording (a "group"), its number in there."""
SPLIT = 1
"""The split that is used unless another is asked for. Ours: most results are of the first."""


def recording(path: Path) -> str | None:
    """The recording that a clip was cut from; None for files of other names."""
    match = CLIP.fullmatch(path.stem)
    return match[1] if match else None


def split_list(folder: Path, *, split: int | None) -> Path | None:
    """The list of a split's test clips, anywhere below ``folder``; None if there are no lists.

    Raises:
        ConfigError: if the split that is asked for has no list.
    """
    lists = {
        int(m[1]): p for p in walk(folder) if (m := re.fullmatch(r"testlist0([1-9])\.txt", p.name))
    }
    if split is None and not lists:
        return None
    path = lists.get(split or SPLIT)
    if path is None:
        there = f"there are {sorted(lists)}" if lists else "there are none"
        raise ConfigError(f"{folder}: no list of split {split or SPLIT} in it; {there}")
    return path


def clips_in(path: Path, sources: Sequence[Source], *, folder: Path) -> frozenset[str]:
    """Names of the sources in a list; ConfigError if it cannot be read, or has none of them."""
    # Folders and lists write some classes with other capitals (HandstandPushups), so names decide.
    listed = {PureWindowsPath(row.text("path")).name.lower() for row in TableReader(path)}
    found = frozenset(source.name for source in sources if source.path.name.lower() in listed)
    if not found:
        raise ConfigError(f"{path}: lists none of the {len(sources)} files in {folder}")
    return found
