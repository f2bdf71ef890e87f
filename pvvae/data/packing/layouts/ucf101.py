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


def test_clips(folder: Path, sources: Sequence[Source], *, split: int | None) -> frozenset[str]:
    """Names of the sources that a split tests on; none where no such lists lie.

    Args:
        folder: which the lists may lie anywhere below.
        sources: all clips.
        split: 1, 2 or 3; the first by default.

    Raises:
        ConfigError: if the split that is asked for has no list, or lists none of the clips.
    """
    lists = {
        int(m[1]): p for p in walk(folder) if (m := re.fullmatch(r"testlist0([1-9])\.txt", p.name))
    }
    if split is None and not lists:
        return frozenset()
    path = lists.get(split or SPLIT)
    if path is None:
        there = f"there are {sorted(lists)}" if lists else "there are none"
        raise ConfigError(f"{folder}: no list of split {split or SPLIT} in it; {there}")
    # Folders and lists write some classes with other capitals (HandstandPushups), so names decide.
    listed = {PureWindowsPath(row.text("path")).name.lower() for row in TableReader(path)}
    found = frozenset(source.name for source in sources if source.path.name.lower() in listed)
    if not found:
        raise ConfigError(f"{path}: lists none of the {len(sources)} files in {folder}")
    return found
