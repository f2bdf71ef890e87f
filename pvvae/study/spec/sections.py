"""Collecting what a study's files, their conditional sections and the command line change.

These are merged as a stage's changes are, so a shipped section such as ``with_size`` never replaces
a value that the user gave. A stage's ``set``, its ``sizes`` and its rows stay apart here, since
they are layers of that stage.
"""

import functools
import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config import layers
from pvvae.config.layers import ABSENT, COMMAND_LINE, Change, Settings, file_change, found_at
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


class _StudyKeys(Settings):
    """A study's keys, by tuples, since the name of a row or the key of a stage may have dots."""

    def then(self, change: Change) -> Settings:
        """These keys with one more change. A null on the command line stays, to be checked."""
        data = dict(self.base)
        if change.layer == "key":
            data = codec.apply_values(data, change.sets)
        elif change.applies:
            parts = itertools.starmap(nested, change.sets.items())
            data = codec.merge(data, functools.reduce(codec.merge, parts, dict[str, Any]()))
            data = {key: _without_nulls(part, REMOVABLE.get(key, 0)) for key, part in data.items()}
        return _StudyKeys(data, changes=(*self.changes, change))

    def lost_in(self, after: Settings) -> dict[Any, Change]:
        """The user's values that ``after`` has replaced, including entries that it brings back."""
        return {
            keys: change
            for change in self.changes
            for keys, value in (change.sets.items() if change.author == "user" else ())
            if _holds(self.base, keys, value) and not _holds(after.base, keys, value)
        }

    def putting_back(self, path: Any, before: Settings, given: Change) -> Change:
        """The change that restores only this value, and records what our runs would have had."""
        theirs, ours = given.sets[path], found_at(self.base, path)
        is_removal = theirs is None and isinstance(ours, Mapping)
        overrules = {path: ours} if path[0] in SHAPING_RUNS and not is_removal else {}
        return replace(given, sets={path: theirs}, overrules=overrules)


def _holds(data: Mapping[str, Any], keys: Keys, value: Any) -> bool:
    now = found_at(data, keys)
    return value is None if now is ABSENT else value in (now, {})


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
    sections = _sections(path, codec.merge(whole, replaced or {}), typed, conditions, choice)

    def view(own: dict[str, Any]) -> dict[str, Any]:
        for keys in sections:
            if isinstance(section := found_at(own, keys), Mapping):
                own = codec.merge(own, section)
        return {key: value for key, value in own.items() if key not in (*SECTIONS, "plugins")}

    mine = {
        keys: value
        for keys, value in leaves(codec.merge(view(_users_keys(files)), view(typed)))
        if found_at(typed, keys) is ABSENT
        and (keys[0] != "sizes" or len(keys) == 1 or conditions.has_size(keys[1]))
    }
    ours = [replaced, *sections.values()]
    changes = [
        Change("config", str(path), mine, "user", applies=False),
        *(Change("design", str(path), dict(leaves(one))) for one in ours if one is not None),
        Change("key", COMMAND_LINE, codec.read_overrides(overrides), "user"),
    ]
    merged = layers.merged(_StudyKeys(whole), changes)
    data = merged.plain | {"laws": _without_nulls(merged.plain.get("laws"), 1)}
    _check_stages(path, data.get("stages"))
    parts = [file_change("design", file, view(file.data)) for file in files]
    parts.append(Change("key", COMMAND_LINE, codec.merge(view(typed), typed), "user"))
    yielded = layers.overrulings(merged.changes)
    overruled = {keys: value for one in yielded for keys, value in one.overrules.items()}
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


def _sections(
    path: Path, data: dict[str, Any], typed: Mapping[str, Any], conditions: Conditions, choice: Keys
) -> dict[Keys, Mapping[str, Any]]:
    """The sections that apply, in their order. One may change or turn on those that follow it."""
    found: dict[Keys, Mapping[str, Any]] = {}

    def now(*keys: Any) -> Any:
        return found_at(functools.reduce(codec.merge, [*found.values(), typed], data), keys)

    def add(*keys: Any) -> None:
        if isinstance(section := now(*keys), Mapping):
            found[keys] = section

    if conditions.adapted:
        add("with_variables")
    add(*choice)
    wanted, parts = (
        None if (one := now(key)) is ABSENT else one for key in ("include", "optional")
    )
    for name in map(str, wanted if isinstance(wanted, list) else [wanted] if wanted else []):
        if name not in (names := codec.decode(dict[str, Any], parts or {}, f"{path}: optional")):
            remedy = f"choose from {', '.join(names)}" if names else "leave it out"
            raise ConfigError(f"{path}: include: there is no optional part {name!r}; {remedy}")
        add("optional", name)
    add("added")
    return found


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


def _without_nulls(value: Any, depth: int) -> Any:
    if not (depth and isinstance(value, Mapping)):
        return value
    return {k: _without_nulls(part, depth - 1) for k, part in value.items() if part is not None}
