"""Continuing a run with its stored settings after shipped configs or defaults have changed."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pvvae.run.folder import read_config
from pvvae.run.provenance_file import read_provenance
from pvvae.run.request import Request, stated_before
from pvvae.run.resume import FREE_GOING_ON, FREE_KEYS, FREE_WITHIN

FREE = (
    *FREE_KEYS,
    *FREE_GOING_ON,
    *(f"{section}.{key}" for section, keys in FREE_WITHIN.items() for key in keys),
)


def stored_settings(
    folder: Path, current: Mapping[str, Any], path: Path, request: Request
) -> dict[str, Any]:
    """The settings that the begun run in ``folder`` continues with.

    Keys that the user sets, now or when the run began, keep their ``current`` values, so a change
    by the user is still applied or refused. So do keys that affect no result. The others come from
    the run. If it began from other configs, nothing does.
    """
    settings = read_config(folder)
    before = stated_before(read_provenance(folder), path, request)
    if before is None or settings.get("stage") != current.get("stage"):
        return dict(current)
    for key in FREE:
        settings = _replaced(settings, current, key.split("."), stated=False)
    for key in (*before, *request.stated):
        settings = _replaced(settings, current, key.split("."), stated=True)
    return settings


def _replaced(stored: Any, current: Any, path: list[str], *, stated: bool) -> Any:
    """``stored`` with the value that ``current`` has at ``path``."""
    if not path:
        return current
    if not (isinstance(stored, Mapping) and isinstance(current, Mapping)):
        return current if stated else stored
    key, *rest = path
    if key == "name" and stored.get(key) != current.get(key):
        return current  # another network has other keys
    if key not in current or (rest and key not in stored and not stated):
        return stored
    return {**stored, key: _replaced(stored.get(key), current[key], rest, stated=stated)}
