"""Comparing configs across releases: a key that a stored config lacks has its default."""

import dataclasses
from collections.abc import Mapping
from typing import Any

from pvvae.config.codec import encode, omits_default


def defaults_of(config: Any) -> dict[str, Any]:
    """The default of each field of a dataclass that has one, as plain data."""
    found = {}
    for field in dataclasses.fields(config):
        if field.default is not dataclasses.MISSING:
            found[field.name] = encode(field.default)
        elif field.default_factory is not dataclasses.MISSING:
            found[field.name] = encode(field.default_factory())
    return found


def with_defaults(stored: Any, config: Any) -> Any:
    """``stored`` plus the defaults of the keys that only ``config`` has, at any depth."""
    if isinstance(stored, list) and isinstance(config, tuple) and len(stored) == len(config):
        return [with_defaults(*pair) for pair in zip(stored, config, strict=True)]
    if isinstance(stored, Mapping) and isinstance(config, Mapping):
        return {key: with_defaults(item, config.get(key)) for key, item in stored.items()}
    if not (isinstance(stored, Mapping) and dataclasses.is_dataclass(config)):
        return stored
    filled = {key: with_defaults(item, getattr(config, key, None)) for key, item in stored.items()}
    # Where `encode` leaves a default out, it must stay out here, or the two would differ.
    omitted = {f.name for f in dataclasses.fields(config) if omits_default(f)} - encode(
        config
    ).keys()
    defaults = defaults_of(config).items()
    return filled | {key: item for key, item in defaults if key not in {*stored, *omitted}}


def restricted(plain: Any, other: Any) -> Any:
    """``plain`` without the keys that ``other`` lacks, at any depth."""
    if isinstance(plain, list) and isinstance(other, list) and len(plain) == len(other):
        return [restricted(*pair) for pair in zip(plain, other, strict=True)]
    if isinstance(plain, Mapping) and isinstance(other, Mapping):
        return {key: restricted(item, other[key]) for key, item in plain.items() if key in other}
    return plain
