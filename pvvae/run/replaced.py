"""Runs that ``--rerun`` has replaced: moving them aside, and finding the inputs that they had."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pvvae.run.fingerprints import fingerprint, recorded
from pvvae.run.places import REPLACED, replaced_versions, version_number
from pvvae.run.process_lifetime import lock_folder

RETRAINED = ".retrained"
"""Marks a run that ``--retrain`` has replaced, which the same settings must not bring back."""


def set_aside(run: Path, *, for_good: bool = False) -> Path:
    """Move a run to ``.replaced/NAME-N`` beside it, and return that folder.

    Raises:
        ConfigError: if another process is writing the run.
    """
    number = 1 + max(map(version_number, replaced_versions(run)), default=0)
    aside = run.parent / REPLACED / f"{run.name}-{number}"
    aside.parent.mkdir(exist_ok=True)
    with lock_folder(run):
        run.rename(aside)
    if for_good:
        (aside / RETRAINED).touch()
    return aside


def version_read_by(run: Path, stored: Mapping[str, Any], key: str) -> Path | None:
    """Where the run is now that a replaced ``run`` read under ``key``; None for any other run."""
    if run.parent.name != REPLACED or (then := recorded(run).get(key)) is None:
        return None
    home = Path(stored[key])
    if home.parent == Path(str(stored.get("run"))).parent:
        home = run.parent.parent / home.name
    # Equal versions are told apart by their numbers, which mostly agree if they moved together.
    own = version_number(run)
    versions = sorted(replaced_versions(home), key=lambda one: abs(version_number(one) - own))
    return next((one for one in (*versions, home) if fingerprint(str(one)) == then), None)
