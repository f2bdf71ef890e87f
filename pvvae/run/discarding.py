"""Moving a replaced run aside and back, and removing optimizer states from checkpoints."""

import json
import shutil
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.reading import expected_form
from pvvae.errors import ConfigError
from pvvae.files import write_atomic, write_json
from pvvae.run.checkpoints import damage, description, read_manifest
from pvvae.run.completeness import MANIFEST
from pvvae.run.fingerprints import (
    REPLACED,
    digest_of,
    fingerprint,
    recorded,
    replaced_versions,
    version_number,
)
from pvvae.run.processes import lock_folder
from pvvae.run.resume import WEIGHTS_ONLY

# --- Runs that ``--rerun`` has replaced

RETRAINED = ".retrained"
"""Marks a run that ``--retrain`` has replaced, which the same settings must not bring back."""


def set_aside(run: Path, *, for_good: bool = False) -> Path:
    """Move a run to ``.replaced/NAME-N`` beside it, and return that folder.

    If the run or its checkpoints are a link to another disk, the link stays for the next run. Its
    contents move to ``.replaced`` on that disk, and the returned folder links to them.

    Raises:
        ConfigError: if another process is writing the run, or it cannot be moved.
    """
    checkpoints = run / "checkpoints"
    disk = checkpoints.resolve() if checkpoints.is_symlink() and checkpoints.exists() else None
    try:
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
    """Undo :func:`set_aside`, which must have cleared ``run``; its links decide the disks."""
    if (checkpoints := run / "checkpoints").is_symlink():
        disk = checkpoints.resolve()
        if (earlier / "checkpoints").exists():
            bring_back(earlier / "checkpoints", checkpoints)
        (earlier / "checkpoints").unlink(missing_ok=True)
        (earlier / "checkpoints").symlink_to(disk)
        checkpoints.unlink()
    source, target = earlier.resolve(), run.resolve()
    if earlier.is_symlink() and source.parent.name != REPLACED and not run.exists():
        earlier.rename(run)  # releases before 0.7.0 moved the link itself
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


# --- Optimizer states

PARTS = "*/part_*.safetensors"
"""The files of a checkpoint that ``fragments.py`` writes."""
KEPT_KEYS = ("weight/", "average/", "untrained/", "__metadata__")
"""The prefixes of the keys in such a file that do not belong to the optimizer."""


def optimizer_bytes(part: Path) -> int:
    """The size of the optimizer's tensors in one file. Only its header is read."""
    with expected_form(part), part.open("rb") as file:
        length = min(int.from_bytes(file.read(8), "little"), part.stat().st_size)
        header = json.loads(file.read(length))
        spans = [
            one["data_offsets"] for key, one in header.items() if not key.startswith(KEPT_KEYS)
        ]
        return sum(end - start for start, end in spans)


def remove_optimizer(checkpoint: Path) -> None:
    """Remove the optimizer's state from a checkpoint, which keeps its weights and fingerprint.

    The files are rewritten one by one, so the weights can be read after a kill at any moment.

    Raises:
        ConfigError: if the checkpoint is damaged, or the disk refuses.
    """
    from safetensors import safe_open
    from safetensors.torch import save_file

    if problem := damage(checkpoint):  # new checksums would hide it
        raise ConfigError(f"{checkpoint}: damaged ({problem}); restore it, or move the run away")
    manifest = (read_manifest(checkpoint) or {}) | formats.stamp()
    files = manifest["files"]
    manifest.setdefault("digest", digest_of(files))
    (checkpoint / WEIGHTS_ONLY).touch()
    for part in sorted(checkpoint.glob(PARTS)):
        with safe_open(part, framework="pt") as stored:
            keys, metadata = stored.keys(), stored.metadata()
            tensors = {key: stored.get_tensor(key) for key in keys if key.startswith(KEPT_KEYS)}
        # While a file is replaced, the manifest does not list it, so both versions are valid.
        files.pop(name := str(part.relative_to(checkpoint)), None)
        write_json(checkpoint / MANIFEST, manifest)
        try:
            write_atomic(part, partial(save_file, tensors, metadata=metadata))
        finally:
            files[name] = description(part)
            write_json(checkpoint / MANIFEST, manifest)
