"""Carrying the origins of a run's settings from its launcher to the job that starts it."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.config.layers import ABSENT, COMMAND_LINE, Change, completed, config_changes, found_at
from pvvae.config.overrides import apply_values, dotted, expanded
from pvvae.config.reading import read_object
from pvvae.config.sources import read_yaml
from pvvae.errors import ConfigError
from pvvae.files import write_json


def _note_for(run: Path) -> Path:
    return run.parent / f".{run.name}.layers.json"


def leave_changes(run: Path, changes: Sequence[Change]) -> None:
    """Tell a run that has yet to start where its overrides come from, which its command omits."""
    with suppress(ConfigError, OSError):  # the run reports a folder that cannot be written
        note = {"changes": [asdict(change) for change in changes]}
        write_json(_note_for(run), note | formats.stamp(), shared=True)


def changes_of_run(run: Path, config: Path, sets: Mapping[str, Any]) -> list[Change]:
    """All that sets a starting run's values: its files, its launcher's note and its overrides."""
    stored = read_yaml(config)
    plain, sets = apply_values(stored, sets), expanded(sets, stored)
    with suppress(ConfigError, KeyError, TypeError):
        noted = [Change(**one) for one in read_object(_note_for(run))["changes"]]
        known = {path: value for change in noted for path, value in dotted(change.sets).items()}
        # The note may be left from a pipeline that stopped before this run, with other values.
        if all(
            found_at(plain, path) in (value, ABSENT)
            for path, value in known.items()
            if isinstance(value, int | float)
        ):
            return completed(noted, sets, "key", COMMAND_LINE)
    return [*config_changes(config), Change("key", COMMAND_LINE, sets, "user")]


def forget_changes(run: Path) -> None:
    """Remove the note of :func:`leave_changes`, once the run has stored its origins."""
    with suppress(OSError):
        _note_for(run).unlink()
