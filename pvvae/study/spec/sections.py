"""Merging a study's files, their conditional sections and the command line into one mapping.

A shipped section, such as ``with_size`` or ``sizes``, never replaces a value that the user gave.
"""

import functools
from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config.codec import find_config, shipped_name
from pvvae.config.layers import (
    ABSENT,
    COMMAND_LINE,
    Change,
    config_files,
    file_change,
    found_at,
)
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError

Files = list[tuple[Path, dict[str, Any]]]
Keys = tuple[Any, ...]
SECTIONS = ("with_variables", "with_size", "with_footage", "with_balls", "optional", "added")
REMOVABLE = {"stages": 1, "measures": 1, "costs": 1, "sizes": 1, "slurm": 1, "factors": 3}
"""The keys in which a section removes an entry with null, and down to which depth."""
SHAPING_RUNS = ("variables", "seeds", "stages", "sizes", "factors")


@dataclass(frozen=True, kw_only=True)
class Conditions:
    """What decides which sections of a study's file apply."""

    adapted: bool = False
    """Whether the command line has a variable or a stage's key."""
    size: str | None = None
    on_balls: bool = False
    moves_camera: bool = False
    """Whether ``camera_motion`` is above 0."""

    def choice(self, data: Mapping[str, Any], places: Sequence[Mapping[str, Any]]) -> Keys:
        """The path of the section for these videos or this size.

        ``places`` are the files of ``data`` and then the command line. The last of them that has
        an entry for this size decides between ``with_footage`` and ``with_size``.
        """
        if self.on_balls and data.get("with_balls"):
            return ("with_balls",)
        footage, sized = ("with_footage", self.size), ("with_size", self.size)
        for own in () if self.moves_camera else reversed(places):
            for keys in (footage, sized):
                if (entry := found_at(own, keys)) is not ABSENT or own.get(keys[0], ABSENT) is None:
                    return keys if isinstance(entry, str) else sized
        return sized

    def has_size(self, label: object) -> bool:
        """Whether an entry of ``sizes``, such as ``cnn_tiny``, is one for this size."""
        return f"_{self.size}_" in f"_{label}_"


@dataclass(frozen=True)
class MergedStudy:
    """A study's keys, and the files and words that gave them, in their order."""

    data: dict[str, Any]
    parts: Sequence[Change]
    overruled: Mapping[Keys, Any]
    """The values of our sections that have given way to the user's."""
    has_footage: bool = False
    """Whether ``with_footage`` has a file for these variables, even if the user overrules it."""

    def overrulings(self) -> Iterator[Change]:
        """For each of those values, the place in which the user has given another."""
        mine = [part for part in self.parts if part.author == "user"]
        for keys, ours in self.overruled.items():
            stating = (part for part in mine[::-1] if found_at(part.sets, keys[:3]) is not ABSENT)
            overrules = {".".join(map(str, keys)): None if ours is ABSENT else ours}
            yield replace(next(stating, mine[-1]), sets={}, overrules=overrules)

    def changes(self, *keys: Any) -> list[Change]:
        """What each of those gives in one place, such as the ``set`` of a stage."""
        name = ".".join(map(str, keys))
        return [
            replace(part, source=f"{part.source}, {name}", sets=sets)
            for part in self.parts
            if isinstance(sets := found_at(part.sets, keys), Mapping)
        ]


def merge_study(path: Path, overrides: Sequence[str], conditions: Conditions) -> MergedStudy:
    """Merge all that applies of a study's files and its overrides.

    Raises:
        ConfigError: for a broken file, an unknown optional part, or a value that has no place.
    """
    whole, typed = codec.read_yaml(path), codec.apply_overrides({}, overrides)
    files = config_files(path)
    choice = conditions.choice(whole, [*(own for _, own in files), typed])
    footage = found_at(whole, ("with_footage", conditions.size))
    has_footage = isinstance(footage, str) and not (conditions.on_balls or conditions.moves_camera)
    files, replaced = _with_design(files, choice)
    if replaced is not None:
        plugins = [str((f.parent / p).resolve()) for f, d in files for p in d.get("plugins") or ()]
        whole = _merge_all([data for _, data in files]) | {"plugins": list(dict.fromkeys(plugins))}
    whole = codec.merge(whole, {key: typed[key] for key in SECTIONS if key in typed})
    data, applied = _with_sections(path, _merged(whole, replaced), typed, conditions, choice)

    def view(own: dict[str, Any]) -> dict[str, Any]:
        for keys in applied:
            if isinstance(section := found_at(own, keys), Mapping):
                own = codec.merge(own, section)
        return {key: value for key, value in own.items() if key not in (*SECTIONS, "plugins")}

    parts = [file_change("design", file, view(own)) for file, own in files]
    parts.append(Change("key", COMMAND_LINE, codec.merge(view(typed), typed), "user"))
    mine = view(_merge_all([own for file, own in files if not shipped_name(file)]))
    overruled: dict[Keys, Any] = {}
    if applied or replaced:
        stated = codec.merge(mine, view(typed))
        data, overruled = _with_users_keys(data, stated, conditions, typed=typed)
    data = deepcopy(codec.apply_overrides(data, overrides))
    for own in (mine, typed):
        later = {} if own is typed else typed
        overruled |= _keep_stage_keys(path, data, own, conditions, later=later)
    data["laws"] = _without_nulls(data.get("laws"), 1)
    return MergedStudy(data, parts, overruled, has_footage)


def _with_design(files: Files, choice: Keys) -> tuple[Files, dict[str, Any] | None]:
    """Where a section names a file, put that in the place of the file that has the section.

    Also returns the values in which the two differ, among the keys that the user's files state.
    """
    for number, (file, data) in reversed(list(enumerate(files))):
        if None in (name := found_at(data, choice), data.get(choice[0], ABSENT)):
            break
        if isinstance(name, str):
            design = find_config(name, file.parent)
            above = files[number + 1 :]
            stated = _merge_all([own for other, own in above if not shipped_name(other)])
            changed = _difference(codec.read_yaml(file), codec.read_yaml(design), stated)
            if isinstance(variables := changed.get("variables"), dict):
                for key in ("size", "videos"):
                    variables.pop(key, None)
            changed = {
                k: v for k, v in changed.items() if k not in (*SECTIONS, "plugins", "folder")
            }
            folder = {key: value for key, value in codec.read_yaml(file).items() if key == "folder"}
            kept = [] if choice[0] == "with_footage" else [(file, folder)]
            return [*config_files(design), *kept, *above], changed
    return files, None


def _difference(old: Mapping[str, Any], new: Mapping[str, Any], within: Mapping[str, Any]) -> Any:
    """The section that turns one study into another, for the keys that ``within`` has."""
    changed = {}
    for key, part in within.items():
        before, after = old.get(key), new.get(key)
        if before != after:
            is_nested = all(isinstance(one, Mapping) for one in (before or {}, after, part))
            changed[key] = _difference(before or {}, new[key], part) if is_nested else after
    return changed


def _with_sections(
    path: Path, data: dict[str, Any], typed: Mapping[str, Any], conditions: Conditions, choice: Keys
) -> tuple[dict[str, Any], list[Keys]]:
    """Merge the sections that apply, and list their paths."""
    applied: list[Keys] = []

    def apply(*keys: Any) -> None:
        nonlocal data
        if isinstance(section := found_at(codec.merge(data, typed), keys), Mapping):
            data = _merged(data, section)
            applied.append(keys)

    if conditions.adapted:
        apply("with_variables")
    apply(*choice)
    wanted = typed.get("include", data.get("include")) or []
    for name in map(str, wanted if isinstance(wanted, list) else [wanted]):
        parts = codec.decode(dict[str, Any], data.get("optional") or {}, f"{path}: optional")
        if name not in parts:
            remedy = f"choose from {', '.join(parts)}" if parts else "leave it out"
            raise ConfigError(f"{path}: include: there is no optional part {name!r}; {remedy}")
        apply("optional", name)
    apply("added")
    return data, applied


def _with_users_keys(
    data: dict[str, Any],
    mine: Mapping[str, Any],
    conditions: Conditions,
    *,
    typed: Mapping[str, Any],
) -> tuple[dict[str, Any], dict[Keys, Any]]:
    """Put back what the user's files say. Also returns what our sections had given the runs."""
    overruled: dict[Keys, Any] = {}
    for keys, value in _leaves(mine):
        now = found_at(data, keys)
        holds = now == value or (value is None and now is ABSENT)
        holds = holds or (value == {} and now is not ABSENT)
        is_idle = keys[0] == "sizes" and len(keys) > 1 and not conditions.has_size(keys[1])
        if holds or is_idle or found_at(typed, keys) is not ABSENT:
            continue
        is_removal = value is None and isinstance(now, Mapping)
        overruled |= {keys: now} if keys[0] in SHAPING_RUNS and not is_removal else {}
        data = _merged(data, functools.reduce(lambda v, key: {key: v}, reversed(keys), value))
    return data, overruled


def _keep_stage_keys(
    path: Path,
    data: dict[str, Any],
    own: Mapping[str, Any],
    conditions: Conditions,
    *,
    later: Mapping[str, Any],
) -> dict[Keys, Any]:
    """Let the user's keys of a stage win over other spellings of them, and over ``sizes``.

    Returns the values that they replace.
    """
    overruled: dict[Keys, Any] = {}
    stages, sizes = (_mapping(data, key) for key in ("stages", "sizes"))
    for name, entry in stages.items():
        if not (mine := _flat(own, "stages", name, "set")) or not (sets := _mapping(entry, "set")):
            continue
        if not entry.keys() & {"config", "command"}:
            others = ", ".join(str(other) for other in stages if other != name)
            raise ConfigError(
                f"{path}: stages.{name}: with these variables, the study has no such stage; give "
                f"it a config or a command, or choose from {others}"
            )
        mine = {k: v for k, v in mine.items() if k not in _flat(later, "stages", name, "set")}
        for label in (None, *filter(conditions.has_size, sizes)):
            target = sets if label is None else _mapping(sizes, label, name)
            also_mine = _flat(own, "sizes", label, name) | _flat(later, "sizes", label, name)
            for key, value in mine.items():
                now = found_at(codec.apply_values({}, _texts(sets | target)), key)
                if value not in (now, {}) and key not in also_mine:
                    overruled["stages", name, "set", key] = now
                    target.pop(key, None)
                    target[key] = value
    return overruled


def _mapping(data: Any, *keys: Any) -> dict[Any, Any]:
    """The mapping at a path. Anything else counts as empty here, and decoding refuses it."""
    return found if isinstance(found := found_at(data, keys), dict) else {}


def _texts(sets: Mapping[Any, Any]) -> dict[str, Any]:
    return {str(key): value for key, value in sets.items()}


def _flat(data: Any, *keys: Any) -> dict[str, Any]:
    return dotted(codec.apply_values({}, _texts(_mapping(data, *keys))))


def _leaves(data: Mapping[Any, Any], above: Keys = ()) -> Iterator[tuple[Keys, Any]]:
    for key, value in data.items():
        if isinstance(value, Mapping) and value:
            yield from _leaves(value, (*above, key))
        else:
            yield (*above, key), value


def _merge_all(parts: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    return functools.reduce(codec.merge, parts, dict[str, Any]())


def _merged(data: dict[str, Any], changes: Any) -> dict[str, Any]:
    if not isinstance(changes, Mapping):
        return data
    merged = codec.merge(data, changes)
    return {key: _without_nulls(value, REMOVABLE.get(key, 0)) for key, value in merged.items()}


def _without_nulls(value: Any, depth: int) -> Any:
    if not (depth and isinstance(value, Mapping)):
        return value
    return {k: _without_nulls(part, depth - 1) for k, part in value.items() if part is not None}
