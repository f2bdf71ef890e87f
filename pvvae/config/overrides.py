"""Merging configs, and ``key.path=value`` overrides.

Mappings merge key by key. One that changes its ``name`` replaces the other whole, since the keys
belong to the name; an optimizer keeps its rate and schedule.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from pvvae.config.deepspeed_file import DEEPSPEED_KEY, deepspeed_keys
from pvvae.config.reading import parse_yaml
from pvvae.errors import ConfigError, quoted

type Keys = tuple[Any, ...]
DEEPEST_KEY = 20
"""The most parts that a ``key.path`` may have. Ours: the deepest has five."""
OPTIMIZERS = ("optimizer", "discriminator_optimizer")
"""Sections that keep their keys under another ``name``, since all optimizers share them."""


def merge(base: Mapping[str, Any], top: Mapping[str, Any]) -> dict[str, Any]:
    """Merge two configs recursively into a new one, in which the values of ``top`` win."""
    merged = dict(base)
    for key, value in top.items():
        below = merged.get(key)
        if isinstance(value, Mapping) and isinstance(below, Mapping):
            renamed = "name" in value and "name" in below and value["name"] != below["name"]
            renamed = renamed and key not in OPTIMIZERS
            merged[key] = dict(value) if renamed else merge(below, value)
        else:
            merged[key] = value
    return merged


def apply_overrides(data: Mapping[str, Any], overrides: Sequence[str]) -> dict[str, Any]:
    """Apply ``key.path=value`` words; the value is read as YAML.

    Raises:
        ConfigError: for a word without ``=``, a path through something that is no mapping, or a
            value that is not YAML.
    """
    return apply_values(data, read_overrides(overrides))


def read_overrides(words: Sequence[str]) -> dict[str, Any]:
    """Parse ``key.path=value`` words into values by path. The last word for a key wins.

    Raises:
        ConfigError: for a word without ``=``, or a value that is not YAML.
    """
    values: dict[str, Any] = {}
    for word in words:
        path, equals, text = word.partition("=")
        if not equals or not path:
            raise ConfigError(f"{quoted(word)}: an override is written key.path=value")
        if path.count(".") >= DEEPEST_KEY:
            raise ConfigError(f"{quoted(word)}: no key has that many parts")
        try:
            value = parse_yaml(text, word)
        except ConfigError:
            raise ConfigError(f"{quoted(word)}: {quoted(text)} is not a YAML value") from None
        values.pop(path, None)  # it is applied where it stands last
        values[path] = value
    return values


def write_override(path: str, value: Any) -> str:
    """The ``key.path=value`` word that :func:`read_overrides` reads as ``value``."""
    with suppress(ConfigError):
        if isinstance(value, str) and parse_yaml(value, path) == value:
            return f"{path}={value}"
    return f"{path}={json.dumps(value, ensure_ascii=False)}"


def leaves(data: Mapping[Any, Any], above: Keys = ()) -> Iterator[tuple[Keys, Any]]:
    """Every value with its path of keys, which may themselves contain dots."""
    for key, value in data.items():
        if isinstance(value, Mapping) and value:
            yield from leaves(value, (*above, key))
        else:
            yield (*above, key), value


def nested(keys: Keys, value: Any) -> Any:
    """The mapping that has only this value, at this path."""
    return {keys[0]: nested(keys[1:], value)} if keys else value


def dotted(data: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Flatten nested mappings into one, whose keys are dotted paths such as ``key.path``."""
    return {prefix + ".".join(map(str, keys)): value for keys, value in leaves(data)}


def expanded(values: Mapping[str, Any], data: Mapping[str, Any]) -> Mapping[str, Any]:
    """Overrides for the stage ``data``, with a DeepSpeed config replaced by the keys it sets."""
    if DEEPSPEED_KEY not in values or "stage" not in data:
        return values
    found: dict[str, Any] = {}
    for path, value in values.items():
        new = {path: value}
        if path == DEEPSPEED_KEY:
            new = deepspeed_keys(value, has_discriminator="discriminator" in data)
        found = {key: old for key, old in found.items() if key not in new} | new
    return found


def apply_values(data: Mapping[str, Any], values: Mapping[str, Any]) -> dict[str, Any]:
    """Apply values by ``key.path``, one after another.

    Raises:
        ConfigError: for a path through something that is no mapping.
    """
    for path, value in expanded(values, data).items():
        data = merge(data, nested(tuple(path.split(".")), value))
    return dict(data)
