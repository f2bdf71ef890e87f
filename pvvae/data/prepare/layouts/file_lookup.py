"""Finding the files that a table names when they have moved, without guessing."""

import os
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path

from pvvae.data.file_names import name_below
from pvvae.data.prepare.sources import tree_of
from pvvae.data.tables.row import side, side_in
from pvvae.data.video.clip_files import NPY, holds_clip
from pvvae.data.video.images import IMAGE_SUFFIXES
from pvvae.data.video.video import VIDEO_SUFFIXES
from pvvae.run.progress import tracked

MEDIA = VIDEO_SUFFIXES | IMAGE_SUFFIXES | {NPY}
KINETICS_REPLACEMENTS = "replacement_for_corrupted_k400"
"""Files in this folder supersede their namesakes."""


class AmbiguousNameError(Exception):
    """A name fits several files, or a file fits several names."""


class FileLookup:
    """Matches names and files by the longest common end of their paths."""

    def __init__(
        self, folder: Path, names: Iterable[str], *, paths: Iterable[Path] | None = None
    ) -> None:
        """Index the videos and images below ``folder``, or only these ``paths`` in it."""
        self.folder = folder
        self._paths = tree_of(folder, suffixes=MEDIA).paths if paths is None else paths
        self.expect(names)

    def expect(self, names: Iterable[str]) -> None:
        """Register a table's file names, so that no row is matched with another row's file."""
        self._names = list(names)
        for index in ("_listed", "_folders"):
            vars(self).pop(index, None)

    # Most tables have the right paths, and need none of these indexes.

    @cached_property
    def _files(self) -> dict[str, list[Path]]:
        files: dict[str, list[Path]] = defaultdict(list)
        for path in tracked(self._paths, "indexing files"):
            for tail in self._tails_of(path):
                files[tail].append(path)
        return files

    @cached_property
    def _listed(self) -> Counter[str]:
        listed = {_without_suffix(_normal(name)) for name in self._names}
        return Counter(tail for name in tracked(listed, "indexing names") for tail in _tails(name))

    @cached_property
    def _folders(self) -> set[str]:
        return {name.split("/")[-2].casefold() for name in map(_normal, self._names) if "/" in name}

    def find(self, name: str, hints: Iterable[str] = ()) -> Path | None:
        """The file of a path or name, with or without suffix; None if it is missing.

        Args:
            name: as the table has it.
            hints: the row's label and split, which choose among folders of these names.

        Raises:
            AmbiguousNameError: saying what else fits.
        """
        for path in map(self.folder.joinpath, dict.fromkeys((name, _normal(name)))):
            if path.suffix.lower() in MEDIA and os.path.isfile(path):
                return path
        name = _normal(name)
        stem = _without_suffix(name)
        suffix = name[len(stem) :].lower()
        for tail in _tails(stem):
            files = [
                path
                for path in self._files.get(tail, ())
                if suffix in ("", path.suffix.lower()) and not self._is_another(path, stem, tail)
            ]
            if not suffix:  # an array without its suffix in the table may be features or actions
                files = [p for p in files if p.suffix.lower() != NPY or holds_clip(p)]
            if not files:
                continue
            files = [p for p in files if p.suffix.lower() in VIDEO_SUFFIXES] or files  # thumbnails
            files = [p for p in files if p.stem == stem.rpartition("/")[2]] or files
            for hint in (KINETICS_REPLACEMENTS, *hints):
                if len(files) > 1:
                    files = self._in_folder(files, hint)
            if len(files) > 1:
                raise AmbiguousNameError(f"fits both {files[0]} and {files[1]}")
            if tail != stem.casefold() and self._listed[tail] > 1:
                raise AmbiguousNameError(f"and another row both fit {files[0]}")
            return files[0]
        return None

    def _in_folder(self, files: list[Path], hint: str) -> list[Path]:
        """The files in a folder of this name, else in one of this split, else all."""
        parts = {path: path.relative_to(self.folder).parts for path in files}
        if named := [path for path in files if hint in parts[path]]:
            return named
        if (held := side_in(hint)) is None:
            return files
        sided = [path for path in files if held in map(side, parts[path])]
        is_test = "test" in hint.lower()
        return [p for p in sided if ("test" in str(parts[p]).lower()) == is_test] or sided or files

    def _is_another(self, path: Path, stem: str, tail: str) -> bool:
        """Whether a file that ends in ``tail`` is just a namesake of the one that is meant."""
        if self._listed[tail] > 1 and _normal(path.stem) != stem.rpartition("/")[2]:
            return True  # YouTube's IDs can differ in case alone
        if any(self._listed[own] for own in self._tails_of(path) if len(own) > len(tail)):
            return True
        if "/" in tail or "/" not in stem or path.parent == self.folder:
            return False
        has_own_folder = os.path.isdir(path.parent.parent / stem.split("/")[-2])
        return has_own_folder or path.parent.name.casefold() in self._folders

    def _tails_of(self, path: Path) -> list[str]:
        return _tails(_without_suffix(_normal(name_below(self.folder, path))))


def stem_of(name: str) -> str:
    """The last part of a path, without the suffix of a video or image."""
    return _without_suffix(_normal(name)).rpartition("/")[2]


def _normal(name: str) -> str:
    return unicodedata.normalize("NFC", name).replace("\\", "/").removeprefix("./")


def _without_suffix(name: str) -> str:
    stem, suffix = os.path.splitext(name)
    return stem if suffix.lower() in MEDIA else name


def _tails(name: str) -> list[str]:
    """The case-folded endings of a path: ``a/b/c``, ``b/c`` and ``c``."""
    parts = name.casefold().split("/")
    return ["/".join(parts[start:]) for start in range(len(parts))]
