"""A copy of the shipped configs in their place, so that a test can save a user's files in it."""

import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pvvae.config import sources

PACKAGES = ("pvvae.", "stages.", "launchers.", "tests.")


@contextmanager
def configs_copied_to(folder: Path) -> Iterator[Path]:
    shipped, copy = sources.SHIPPED_CONFIGS, folder.resolve() / "configs"
    shutil.copytree(shipped, copy)
    _move(shipped, copy)
    try:
        yield copy
    finally:
        _move(copy, shipped)  # also in the modules that were imported in between


def _move(old: Path, new: Path) -> None:
    for module in [one for name, one in sys.modules.items() if name.startswith(PACKAGES)]:
        for name, value in list(vars(module).items()):
            if name.isupper() and isinstance(value, Path) and value.is_relative_to(old):
                setattr(module, name, new / value.relative_to(old))
