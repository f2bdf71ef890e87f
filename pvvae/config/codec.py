"""Plain data to frozen dataclasses and back.

A block that is given in part is merged with its field's default. ``null`` means None.
"""

import dataclasses
import difflib
import functools
import traceback
import typing
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any, Union, get_args, get_origin

from arch import ranges, registry
from pvvae.config.overrides import merge
from pvvae.errors import ConfigError, one_line, quoted, said_of, shown

# --- Decoding and encoding

SCALARS = frozenset({int, float, str, bool, type(None)})
"""Most values have these types, and a large study walks millions, so they are looked for first."""


class _OutOfRangeError(ConfigError):
    """A number outside its declared range."""


def load_plugins(data: Mapping[str, Any]) -> None:
    """Import the Python files under ``plugins``.

    Raises:
        ConfigError: if one does not exist or cannot be imported, with the line at fault.
    """
    for plugin in data.get("plugins", []):
        try:
            registry.load_plugin(Path(plugin))
        except FileNotFoundError as error:
            raise ConfigError(f"plugins: {error}") from None
        except (Exception, SystemExit) as error:  # a script that ends itself is no plugin either
            last = traceback.extract_tb(error.__traceback__)[-1]
            text = one_line(f"{type(error).__name__}: {error}", 300)
            raise ConfigError(
                f"plugins: {plugin}: {text} ({last.filename}:{last.lineno})"
            ) from error


def decode[ConfigT](target: type[ConfigT], data: Any, where: str = "") -> ConfigT:
    """Build ``target`` (a dataclass, or a registered family) from plain data.

    Raises:
        ConfigError: for an unknown or missing key, or a value of the wrong type; the message
            starts with the key's path and says what would be right.
    """
    return typing.cast(ConfigT, _value(target, data, where))


def check_ranges(config: Any) -> None:
    """Refuse a config with a number outside its declared range, however it was made.

    Raises:
        ConfigError: naming the first such key.
    """
    with said_of(""):
        ranges.check(config)


def encode(config: Any) -> Any:
    """Plain data that :func:`decode` turns back into an equal config.

    A field with the metadata ``omit_default`` is left out while it has its default, so adding such
    a key changes no stored config, export or digest.
    """
    if type(config) in SCALARS:
        return config
    if dataclasses.is_dataclass(config) and not isinstance(config, type):
        fields = {}
        for field in dataclasses.fields(config):
            value = encode(getattr(config, field.name))
            if not (field.metadata and omits_default(field) and value == encode(field.default)):
                fields[field.name] = value
        name = getattr(type(config), "name", None)
        return {"name": name, **fields} if isinstance(name, str) else fields
    if isinstance(config, tuple | list):
        return [encode(item) for item in config]
    if isinstance(config, Mapping):
        return {key: encode(item) for key, item in config.items()}
    return config


def omits_default(field: dataclasses.Field[Any]) -> bool:
    """Whether :func:`encode` leaves the field out while it has its default."""
    return bool(field.metadata.get("omit_default"))


def differences(one: Any, two: Any, where: str = "") -> list[str]:
    """Paths at which two plain configs differ, as ``path: a != b``."""
    if isinstance(one, Mapping) and isinstance(two, Mapping):
        keys = dict.fromkeys([*one, *two])
        found = (differences(one.get(k), two.get(k), _join(where, str(k))) for k in keys)
        return [line for lines in found for line in lines]
    return [] if one == two else [f"{where}: {quoted(one)} != {quoted(two)}"]


def _join(where: str, key: str) -> str:
    return f"{where}.{shown(key)}" if where else key


def _value(target: Any, data: Any, where: str) -> Any:
    if type(data) is target and target in SCALARS:
        return data
    origin = get_origin(target)
    if origin is Annotated:
        return _number(target, data, where)
    if origin is Union:
        return _optional(target, data, where)
    if origin is typing.Literal:
        if data not in get_args(target):
            options = ", ".join(map(str, get_args(target)))
            raise ConfigError(f"{where}: must be one of {options}; got {quoted(data)}")
        return data
    if origin is tuple:
        return _tuple(target, data, where)
    if origin is dict:
        if not isinstance(data, Mapping):
            raise ConfigError(f"{where}: must be a mapping, got {quoted(data)}")
        inner = get_args(target)[1]
        return {str(key): _value(inner, item, _join(where, str(key))) for key, item in data.items()}
    if target in registry.families():
        return _named(target, data, where)
    if dataclasses.is_dataclass(target):
        return _dataclass(target, data, where)
    return _scalar(target, data, where)


def _optional(target: Any, data: Any, where: str) -> Any:
    options = [option for option in target.__args__ if option is not type(None)]
    if data is None and len(options) < len(target.__args__):
        return None
    failures = []
    for option in options:
        try:
            return _value(option, data, where)
        except ConfigError as error:
            failures.append(error)
    # A range error is more helpful than a type error of another member of the union.
    raise next((error for error in failures if isinstance(error, _OutOfRangeError)), failures[-1])


def _number(target: Any, data: Any, where: str) -> Any:
    value, allowed = _value(target.__origin__, data, where), ranges.declared(target)
    if value not in allowed:
        raise _OutOfRangeError(f"{where}: must be {allowed.wanted(value)}, got {data!r}")
    return value


def _tuple(target: Any, data: Any, where: str) -> tuple[Any, ...]:
    if not isinstance(data, list | tuple):
        raise ConfigError(f"{where}: must be a list, got {quoted(data)}")
    inner = get_args(target)
    if inner[-1] is Ellipsis:
        return tuple(_value(inner[0], item, f"{where}[{i}]") for i, item in enumerate(data))
    if len(data) != len(inner):
        raise ConfigError(f"{where}: must have {len(inner)} entries, got {len(data)}")
    return tuple(
        _value(t, item, f"{where}[{i}]")
        for i, (t, item) in enumerate(zip(inner, data, strict=True))
    )


def _named(family: Any, data: Any, where: str) -> Any:
    if not isinstance(data, Mapping) or "name" not in data:
        if isinstance(data, str) and where == "optimizer" and data in registry.names(family):
            raise ConfigError(f"{where}: must be a mapping; to choose one, set {where}.name={data}")
        if registry.default_name(family):
            return _dataclass(family, data, where)
        known = ", ".join(registry.names(family))
        raise ConfigError(f"{where}: needs a name; known names: {known}")
    with said_of(f"{where}.name"):
        target = registry.lookup(family, str(data["name"]))
    return _dataclass(target, {k: v for k, v in data.items() if k != "name"}, where)


def _dataclass(target: Any, data: Any, where: str) -> Any:
    if not isinstance(data, Mapping):
        raise ConfigError(
            f"{where}: must be a mapping of {target.__name__}'s keys, got {quoted(data)}"
        )
    hints = ranges.hints_of(target)
    fields = {field.name: field for field in dataclasses.fields(target)}
    for key in data:
        if key not in fields:
            near = difflib.get_close_matches(str(key), fields, n=1)
            hint = f"did you mean {near[0]!r}?" if near else f"its keys: {', '.join(fields)}"
            raise ConfigError(
                f"{_join(where, shown(key))}: {_called(target)} has no such key; {hint}"
            )
    values = {}
    for name, field in fields.items():
        if name in data:
            block = _block_defaults(target)[name] if isinstance(data[name], Mapping) else None
            given = merge({name: block}, {name: data[name]})[name] if block else data[name]
            values[name] = _value(hints[name], given, f"{where}.{name}" if where else name)
        elif field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING:
            raise ConfigError(f"{_join(where, name)}: missing; {_called(target)} needs this key")
    try:
        return target(**values)
    except ConfigError:
        raise
    except (ValueError, ArithmeticError) as error:
        raise ConfigError(f"{where}: {error}" if where else str(error)) from None


@functools.cache
def _block_defaults(target: Any) -> dict[str, dict[str, Any]]:
    return {field.name: block_default(field) for field in dataclasses.fields(target)}


def block_default(field: dataclasses.Field[Any]) -> dict[str, Any]:
    """What a field's default sets beyond its class. A block that is given in part keeps these."""
    make = field.default_factory
    default = field.default if make is dataclasses.MISSING else make()
    if not dataclasses.is_dataclass(default):
        return {}
    usual = defaults_of(default) | {"name": None}
    return {k: v for k, v in encode(default).items() if k not in usual or v != usual[k]}


def _called(target: type[Any]) -> str:
    """The name of a config class in messages. Every stage's class is called Config."""
    name = target.__name__
    return f"stage {registry.file_name(target)}" if name == "Config" else name


def _scalar(target: Any, data: Any, where: str) -> Any:
    if target is Any:
        return data
    if target is float and not isinstance(data, bool):
        try:  # YAML 1.1 reads 5e-5 as a string, and a whole number may be too large for a float
            return float(data)
        except TypeError, ValueError, OverflowError:
            pass
    if target is int and isinstance(data, float) and data.is_integer():
        return int(data)
    if isinstance(data, target) and not (target is int and isinstance(data, bool)):
        return data
    raise ConfigError(f"{where}: must be {_article(target)}, got {quoted(data)}")


def _article(target: Any) -> str:
    words = {int: "a whole number", float: "a number", bool: "true or false", str: "a text"}
    return words.get(target, f"a {getattr(target, '__name__', target)}")


# --- Comparing configs across releases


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
    """``stored`` plus the defaults of the keys that only ``config`` has, at any depth.

    A config that an earlier release stored lacks the keys that were added since.
    """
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
