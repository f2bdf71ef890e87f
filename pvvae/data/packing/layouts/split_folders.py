"""Folders named train and val (or test) as the data set's own split."""

from collections.abc import Iterable
from pathlib import PurePath

from pvvae.data.tables.row import side


def split_folder(names: Iterable[str]) -> PurePath | None:
    """The folder in which folders of both sides lie; None if there is none.

    A class called "train" beside one called "bus" is a class.

    Args:
        names: paths of files.
    """
    seen: dict[PurePath, set[bool]] = {}
    for name in names:
        for folder in PurePath(name).parents:
            if side(folder.name) is not None:
                seen.setdefault(folder.parent, set()).add(side(folder.name) is True)
    both = [folder for folder, sides in seen.items() if len(sides) == 2]
    return min(both, key=lambda folder: (len(folder.parts), folder), default=None)
