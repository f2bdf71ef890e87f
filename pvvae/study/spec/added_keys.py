"""Keeps the addresses of a study's runs stable when a release adds config keys.

``original_keys.json`` lists the keys that each config class had when it was first released. Any
other key enters an address only where it differs from its default. Never extend an entry.
"""

import dataclasses
import functools
import inspect
from pathlib import Path
from typing import Any

from pvvae.config.codec import defaults_of
from pvvae.config.reading import read_object

ORIGINAL_KEYS = Path(__file__).with_name("original_keys.json")


@functools.cache
def _original_keys() -> dict[str, list[str]]:
    return {name: keys.split() for name, keys in read_object(ORIGINAL_KEYS).items()}


def without_added_defaults(plain: Any, config: Any) -> Any:
    """``plain``, the encoded ``config``, without added keys that are at their defaults."""
    if isinstance(config, tuple):
        return [without_added_defaults(*pair) for pair in zip(plain, config, strict=True)]
    if isinstance(config, dict):
        return {key: without_added_defaults(item, config.get(key)) for key, item in plain.items()}
    if not dataclasses.is_dataclass(config):
        return plain
    added: set[str] = set()
    for base in inspect.getmro(type(config)):  # a plugin's config may extend one of ours
        original = _original_keys().get(f"{base.__module__}.{base.__name__}")
        if original is not None:
            added |= defaults_of(base).keys() - original
    defaults = defaults_of(config)
    return {
        key: without_added_defaults(value, getattr(config, key, None))
        for key, value in plain.items()
        if key not in added or value != defaults.get(key)
    }
