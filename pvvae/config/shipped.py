"""Where the shipped configs are, in a wheel and in a checkout."""

from pathlib import Path

from pvvae.packages import HOME

PACKAGED = HOME.resolve() / "launchers" / "configs"
"""Where setup.py puts them: a top-level ``configs`` in site-packages is another project's."""
ROOT = PACKAGED if PACKAGED.is_dir() else HOME.resolve() / "configs"


def find_config(name: str | Path, folder: Path = Path()) -> Path:
    """The file ``name`` relative to ``folder`` or, failing that, the shipped ``configs/...``."""
    path, shipped = folder / name, ROOT.parent / name
    return shipped if not path.exists() and shipped_name(shipped) and shipped.is_file() else path


def shipped_name(path: Path) -> str | None:
    """``configs/...`` for a shipped config, wherever it is installed; None for any other file."""
    whole = path.resolve()
    return whole.relative_to(ROOT.parent).as_posix() if whole.is_relative_to(ROOT) else None
