"""Finding the configs that come with the project, and naming them in messages."""

import os
from pathlib import Path

from pvvae.config.sources import SHIPPED_CONFIGS


def config_named(name: str) -> Path:
    """The config that the user named. Outside the project, ``configs/…`` means a shipped one."""
    path, shipped = Path(name), SHIPPED_CONFIGS.parent / name
    return shipped if not path.exists() and shipped.is_file() else path


def as_typed(path: Path) -> str:
    """``path`` relative to the working folder, if it is inside that folder."""
    near = os.path.relpath(path)
    return near if not near.startswith("..") else str(path)


def short_name(path: Path) -> str:
    """The shortest name by which ``pvvae`` finds a shipped config."""
    name = str(path.relative_to(SHIPPED_CONFIGS.parent))
    return name if config_named(name) == path else as_typed(path)


def typed_name(path: Path) -> str:
    """Any config as one would type it for a command of ``pvvae``."""
    return short_name(path) if path.is_relative_to(SHIPPED_CONFIGS) else str(path)
