"""Runs that ``--rerun`` has replaced: moving them aside and back, and finding their inputs."""

import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.run.fingerprints import (
    REPLACED,
    fingerprint,
    recorded,
    replaced_versions,
    version_number,
)
from pvvae.run.processes import lock_folder
from pvvae.run.readers import is_borrowed

RETRAINED = ".retrained"
"""Marks a run that ``--retrain`` has replaced, which the same settings must not bring back."""


def set_aside(run: Path, *, for_good: bool = False) -> Path:
    """Move a run to ``.replaced/NAME-N`` beside it, and return that folder.

    If the run or its checkpoints are a link to another disk, the link stays for the next run. Its
    contents move to ``.replaced`` on that disk, and the returned folder links to them. A link to
    another project's run is moved itself, so that run stays where it is.

    Raises:
        ConfigError: if another process is writing the run, or it cannot be moved.
    """
    checkpoints = run / "checkpoints"
    disk = checkpoints.resolve() if checkpoints.is_symlink() and checkpoints.exists() else None
    try:
        if run.is_symlink() and is_borrowed(run):
            (aside := _next_version(run)).symlink_to(run.resolve())
            run.unlink()
            return aside
        with lock_folder(run):
            aside = _next_version(run)
            # Both places are made first, so that a disk which refuses leaves the run as it was.
            old_checkpoints = disk and _next_version(disk)
            if run.is_symlink():
                target = run.resolve()
                aside.symlink_to(_vacate(target, _next_version(target)))
            else:
                run.rename(aside)
            if disk and old_checkpoints:
                _vacate(disk, old_checkpoints)
                (aside / "checkpoints").unlink()
                (aside / "checkpoints").symlink_to(old_checkpoints)
                run.mkdir(exist_ok=True)
                checkpoints.symlink_to(disk)
    except OSError as error:
        raise ConfigError(
            f"{run}: cannot be moved aside: {error.filename}: {error.strerror}; move its contents "
            "elsewhere, or choose another folder=..."
        ) from None
    if for_good:
        (aside / RETRAINED).touch()
    return aside


def _next_version(folder: Path) -> Path:
    number = 1 + max(map(version_number, replaced_versions(folder)), default=0)
    (folder.parent / REPLACED).mkdir(exist_ok=True)
    return folder.parent / REPLACED / f"{folder.name}-{number}"


def _vacate(folder: Path, to: Path) -> Path:
    """Rename a folder, and leave an empty one with the same permissions in its place."""
    folder.rename(to)
    folder.mkdir()
    shutil.copymode(to, folder)
    return to


def bring_back(earlier: Path, run: Path) -> None:
    """Undo :func:`set_aside`, which must have cleared ``run``. Links to other disks are kept."""
    if (checkpoints := run / "checkpoints").is_symlink():
        disk = checkpoints.resolve()
        if (earlier / "checkpoints").exists():
            bring_back(earlier / "checkpoints", checkpoints)
        (earlier / "checkpoints").unlink(missing_ok=True)
        (earlier / "checkpoints").symlink_to(disk)
        checkpoints.unlink()
    source, target = earlier.resolve(), run.resolve()
    if earlier.is_symlink() and source.parent.name != REPLACED and not run.exists():
        earlier.rename(run)  # the link itself was moved
        return
    # Between two disks this is a copy, which gets its name only when it is complete.
    partial = target.with_name(f".{target.name}.partial")
    try:
        source.rename(target)
    except OSError:
        shutil.rmtree(partial, ignore_errors=True)
        shutil.copytree(source, partial, symlinks=True).rename(target)
        shutil.rmtree(source)
    earlier.unlink(missing_ok=True)


def version_read_by(run: Path, stored: Mapping[str, Any], key: str) -> Path | None:
    """The current folder of the input ``key`` of a replaced ``run``; None for other runs."""
    if run.parent.name != REPLACED or (then := recorded(run).get(key)) is None:
        return None
    home = Path(stored[key])
    if home.parent == Path(str(stored.get("run"))).parent:
        home = run.parent.parent / home.name
    # Equal versions are told apart by their numbers, which mostly agree if they moved together.
    own = version_number(run)
    versions = sorted(replaced_versions(home), key=lambda one: abs(version_number(one) - own))
    return next((one for one in (*versions, home) if fingerprint(str(one)) == then), None)
