"""The configs that come with the project, and how one would name them here."""

import os
from pathlib import Path

from pvvae.config.shipped import ROOT as ROOT


def config_named(name: str) -> Path:
    """The file that one has typed; away from the project, ``configs/…`` is the project's own."""
    path, shipped = Path(name), ROOT.parent / name
    return shipped if not path.exists() and shipped.is_file() else path


def as_typed(path: Path) -> str:
    """``path`` as one would type it here."""
    near = os.path.relpath(path)
    return near if not near.startswith("..") else str(path)


def short_name(path: Path) -> str:
    """One of these configs as one would type it for a command of ``pvvae``."""
    name = str(path.relative_to(ROOT.parent))
    return name if config_named(name) == path else as_typed(path)
