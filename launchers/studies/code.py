"""Which source files enter the hashes of a study's runs, beside their plugins.

A file does so while it differs from its starting version. For ``arch`` that is the one which came
with pvvae, and the user's modules have none. A study that began before these files counted has
stored the versions that it first saw, and starts from those, so it keeps its hashes.
"""

import os
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path

from pvvae import formats
from pvvae.arch_edits import RELEASED, chosen_edits, name_in_arch
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.code import arch_edits, version_of
from pvvae.stored import begun
from pvvae.study.design import stamped_files

STARTING = "code.json"
"""In the folder of such a study: the starting version of each file, by its name."""


class StudyCode:
    """The starting versions of one study's source files."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / STARTING
        self._seen: dict[Path, str | None] = {}

    def note(self, file: Path) -> str | None:
        """The version of a file that enters a hash."""
        if chosen_edits() is not None and name_in_arch(file):  # it is not read from there
            return version_of(file)
        return self._seen.setdefault(file, version_of(file))

    def check_unchanged(self) -> None:
        """Refuse to go on if the hashes no longer describe the files.

        Raises:
            ConfigError: naming the first file that has been edited.
        """
        for file, version in self._seen.items():
            if version_of(file) != version:
                raise ConfigError(f"{file}: was edited during the planning; repeat the command")

    @cached_property
    def may_differ(self) -> bool:
        """Whether any file can enter the hash of a run that has no plugins."""
        return bool(self._edits or self._path.is_file())

    def changes_among(self, files: Iterable[Path]) -> list[str]:
        """The name and the version of each file that differs from its starting version."""
        found = []
        for file in files:
            if (now := self.note(file)) is None:
                continue
            name, start = name_in_arch(file), RELEASED
            if self._starting is not None and name:
                start = self._starting.get(name, RELEASED)
            elif self._starting is not None:
                start = self._starting.setdefault(os.path.relpath(file), now)
            found += [f"{name or file.name} {now}"] * (now != start)
        return sorted(found)

    def keep(self) -> None:
        """Store the starting versions, so that later edits are noticed."""
        if self._starting is not None:
            write_json(self._path, self._starting | formats.stamp(), shared=True)

    @cached_property
    def _edits(self) -> dict[str, str]:
        return {str(name_in_arch(file)): version for file, version in arch_edits().items()}

    @cached_property
    def _starting(self) -> dict[str, str] | None:
        if self._path.is_file():
            return dict(formats.check(read_object(self._path), self._path))
        is_earlier = begun.is_before_footage(stamped_files(self._path.parent))
        return dict(self._edits) if is_earlier else None
