"""Merging a study's files, their conditional sections and the command line into one mapping.

A shipped section, such as ``with_size``, never replaces a value that the user gave. A stage's
``set``, its ``sizes`` and its rows stay apart here, since they are layers of that stage.
"""

import functools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config.layers import ABSENT, COMMAND_LINE, Change, file_change, found_at
from pvvae.config.overrides import Keys, leaves, nested
from pvvae.config.sources import ConfigFile, config_files, find_config
from pvvae.errors import ConfigError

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
    choice = conditions.choice(whole, [*(file.data for file in files), typed])
    footage = found_at(whole, ("with_footage", conditions.size))
    has_footage = isinstance(footage, str) and not (conditions.on_balls or conditions.moves_camera)
    files, replaced = _with_design(files, choice)
    if replaced is not None:
        plugins = (f.path.parent / name for f in files for name in f.data.get("plugins") or ())
        whole = _merge_all(files)
        whole["plugins"] = list(dict.fromkeys(str(one.resolve()) for one in plugins))
    whole = codec.merge(whole, {key: typed[key] for key in SECTIONS if key in typed})
    data, applied = _with_sections(path, _merged(whole, replaced), typed, conditions, choice)

    def view(own: dict[str, Any]) -> dict[str, Any]:
        for keys in applied:
            if isinstance(section := found_at(own, keys), Mapping):
                own = codec.merge(own, section)
        return {key: value for key, value in own.items() if key not in (*SECTIONS, "plugins")}

    parts = [file_change("design", file, view(file.data)) for file in files]
    parts.append(Change("key", COMMAND_LINE, codec.merge(view(typed), typed), "user"))
    overruled: dict[Keys, Any] = {}
    if applied or replaced:
        stated = codec.merge(view(_users_keys(files)), view(typed))
        data, overruled = _with_users_keys(data, stated, conditions, typed=typed)
    data = codec.apply_overrides(data, overrides)
    _check_stages(path, data.get("stages"))
    data["laws"] = _without_nulls(data.get("laws"), 1)
    return MergedStudy(data, parts, overruled, has_footage)


def _with_design(
    files: list[ConfigFile], choice: Keys
) -> tuple[list[ConfigFile], dict[str, Any] | None]:
    """Where a section names a file, put that in the place of the file that has the section.

    Also returns the values in which the two differ, among the keys that the user's files state.
    """
    for number, (file, data, author) in reversed(list(enumerate(files))):
        if None in (name := found_at(data, choice), data.get(choice[0], ABSENT)):
            break
        if isinstance(name, str):
            design = find_config(name, file.parent)
            above = files[number + 1 :]
            stated = _users_keys(above)
            changed = _difference(codec.read_yaml(file), codec.read_yaml(design), stated)
            if isinstance(variables := changed.get("variables"), dict):
                for key in ("size", "videos"):
                    variables.pop(key, None)
            changed = {
                k: v for k, v in changed.items() if k not in (*SECTIONS, "plugins", "folder")
            }
            folder = {key: value for key, value in codec.read_yaml(file).items() if key == "folder"}
            kept = [] if choice[0] == "with_footage" else [ConfigFile(file, folder, author)]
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
    for keys, value in leaves(mine):
        now = found_at(data, keys)
        holds = now == value or (value is None and now is ABSENT)
        holds = holds or (value == {} and now is not ABSENT)
        is_idle = keys[0] == "sizes" and len(keys) > 1 and not conditions.has_size(keys[1])
        if holds or is_idle or found_at(typed, keys) is not ABSENT:
            continue
        is_removal = value is None and isinstance(now, Mapping)
        overruled |= {keys: now} if keys[0] in SHAPING_RUNS and not is_removal else {}
        data = _merged(data, nested(keys, value))
    return data, overruled


def _check_stages(path: Path, stages: Any) -> None:
    """Refuse keys for a stage that only another design has. Decoding refuses other mistakes."""
    for name, entry in stages.items() if isinstance(stages, Mapping) else ():
        if isinstance(entry, Mapping) and entry.get("set") and not {"config", "command"} & {*entry}:
            others = ", ".join(str(other) for other in stages if other != name)
            raise ConfigError(
                f"{path}: stages.{name}: with these variables, the study has no such stage; give "
                f"it a config or a command, or choose from {others}"
            )


def _merge_all(files: Sequence[ConfigFile]) -> dict[str, Any]:
    return functools.reduce(codec.merge, (file.data for file in files), dict[str, Any]())


def _users_keys(files: Sequence[ConfigFile]) -> dict[str, Any]:
    return _merge_all([file for file in files if file.author == "user"])


def _merged(data: dict[str, Any], changes: Any) -> dict[str, Any]:
    if not isinstance(changes, Mapping):
        return data
    merged = codec.merge(data, changes)
    return {key: _without_nulls(value, REMOVABLE.get(key, 0)) for key, value in merged.items()}


def _without_nulls(value: Any, depth: int) -> Any:
    if not (depth and isinstance(value, Mapping)):
        return value
    return {k: _without_nulls(part, depth - 1) for k, part in value.items() if part is not None}
