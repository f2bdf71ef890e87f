"""The layers that a stage's settings come from, which of them wins, and each value's origin.

Whoever has values for a stage, or for a study's own keys, describes them as a :class:`Change`, and
:func:`merged` decides between them. A later layer wins over an earlier one, with one exception: a
value of ours never replaces one that the user gave, unless a study compares it.
"""

import itertools
import json
import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Literal, get_args

import yaml

from pvvae.config.deepspeed_file import DEEPSPEED_KEY
from pvvae.config.overrides import OPTIMIZERS, apply_values, dotted, expanded, write_override
from pvvae.config.sources import ConfigFile, config_files, read_yaml, shipped_name
from pvvae.errors import ConfigError, one_line

Layer = Literal["default", "config", "size", "variable", "design", "key", "factor", "derived"]
"""The layers in the order in which they apply. docs/pipelines.md describes them."""
Author = Literal["us", "variable", "user"]
"""Who chose a value. A variable's direct effect replaces the user's files, since the user typed it,
but a design may still adjust it."""
Conflict = Literal["yield", "skip", "refuse", "win", "replace"]
"""What a change of ours does if it meets a value of the user's. It yields in that key, is skipped
as a whole, or refuses that value. A row of a study wins, since it must keep the values that it
compares; ``replace`` also drops an earlier block under the same key."""
LEFT_TO_US = ("denoiser.latent_channels",)
"""Keys whose null asks for the value that fits."""
INTERVAL, LEAST_MINUTES = "loop.checkpoint_every", "loop.min_checkpoint_minutes"
COMMAND_LINE = "the command line"
ABSENT: Any = object()


@dataclass(frozen=True)
class Change:
    """Values that one place gives, by ``key.path`` or by a tuple of keys."""

    layer: Layer
    source: str
    """The file, the variable or the reason."""
    sets: Mapping[Any, Any]
    author: Author = "us"
    on_conflict: Conflict = "yield"
    after: Layer | None = None
    """Another layer with which it is applied, because it builds on that layer's values."""
    applies: bool = True
    """False if the stage has these values already, so that this only says who gave them."""
    overrules: Mapping[Any, Any] = field(default_factory=dict)
    """The values that we had chosen, by their paths, and that give way to this change."""

    @property
    def origin(self) -> str:
        """The layer and the source, for the user."""
        return one_line(f"{self.layer}: {self.source}" if self.source else self.layer)


def _keys(path: str | Sequence[Any]) -> Sequence[Any]:
    return path.split(".") if isinstance(path, str) else path


def found_at(data: Any, path: str | Sequence[Any]) -> Any:
    """The value at a dotted path or a sequence of keys; ``ABSENT`` if there is none."""
    for key in _keys(path):
        data = data.get(key, ABSENT) if isinstance(data, Mapping) else ABSENT
    return data


def overlap(one: str | Sequence[Any], other: str | Sequence[Any]) -> bool:
    """Whether two paths are equal, or one lies inside the other."""
    return all(a == b for a, b in zip(_keys(one), _keys(other), strict=False))


def users_values(changes: Iterable[Change], plain: Mapping[str, Any]) -> dict[str, Change]:
    """The paths at which ``plain`` has a value of the user's, each with the place that gave it."""
    return {
        path: change
        for change in changes
        if change.author == "user"
        for path, value in dotted(expanded(change.sets, plain)).items()
        if value != {} and found_at(plain, path) == value
    }


def file_change(
    layer: Layer, file: ConfigFile, sets: Mapping[str, Any], section: str = ""
) -> Change:
    """Values that a file gives, or that one of its sections does."""
    name = str(shipped_name(file.path) or file.path)
    return Change(layer, f"{name}, {section}" if section else name, sets, file.author)


def config_changes(path: Path) -> list[Change]:
    """What each of the files of a stage's config sets."""
    whole = read_yaml(path)
    return [file_change("config", file, expanded(file.data, whole)) for file in config_files(path)]


def typed_changes(sets: Mapping[str, Any]) -> list[Change]:
    """The overrides of a command line, in which a DeepSpeed config is a place of its own."""
    return [
        Change("key", DEEPSPEED_KEY if key == DEEPSPEED_KEY else COMMAND_LINE, {key: value}, "user")
        for key, value in sets.items()
    ]


# --- Merging


@dataclass(frozen=True)
class Settings:
    """A stage's config, and the overrides that its changes come to."""

    base: Mapping[str, Any]
    sets: Mapping[str, Any] = field(default_factory=dict)
    changes: tuple[Change, ...] = ()
    """In the order in which they apply, so that the last with a key is the origin of its value."""

    @cached_property
    def plain(self) -> dict[str, Any]:
        """The config under these overrides."""
        return apply_values(self.base, self.sets)

    def then(self, change: Change) -> Settings:
        """These settings with one more change, whoever gave the values that it replaces."""
        sets: dict[str, Any] = {}
        for key, value in change.sets.items() if change.applies else ():
            # A section is merged with an earlier one, which must therefore stay.
            merges = isinstance(earlier := self.sets.get(key), Mapping)
            sets |= _in_parts(key, value, earlier) if merges else {key: value}
        kept = {key: value for key, value in self.sets.items() if key not in sets}
        return Settings(self.base, kept | sets, (*self.changes, change))

    def lost_in(self, after: Settings) -> dict[Any, Change]:
        """The paths at which ``after`` has replaced a user's value, each with who gave it."""
        if not any(change.author == "user" for change in self.changes):
            return {}
        return {
            path: change
            for path, change in users_values(self.changes, self.plain).items()
            if found_at(after.plain, path) != (value := found_at(self.plain, path))
            and not (value is None and path in LEFT_TO_US)
        }

    def putting_back(self, path: Any, before: Settings, given: Change) -> Change:
        """The change that restores a lost value, or its section if that has been turned off."""
        sections = itertools.accumulate(path.split(".")[:-1], lambda above, key: f"{above}.{key}")
        key = next((one for one in sections if found_at(self.plain, one) is None), path)
        theirs, ours = (found_at(one.plain, key) for one in (before, self))
        return replace(given, sets={key: theirs}, overrules={} if ours is ABSENT else {key: ours})


def _in_parts(path: str, value: Any, earlier: Any = None) -> dict[str, Any]:
    """A block's values by their paths. One that replaces another by its ``name`` stays whole."""
    if not isinstance(value, Mapping) or not (value or earlier):
        return {path: value}
    if "name" in value and path not in OPTIMIZERS and value["name"] != found_at(earlier, "name"):
        return {path: value}
    parts = (_in_parts(f"{path}.{key}", part) for key, part in value.items())
    return {key: one for part in parts for key, one in part.items()}


def merged(
    base: Mapping[str, Any] | Settings, changes: Iterable[Change], *, name: str = ""
) -> Settings:
    """Apply changes to ``base``, the config of the stage ``name``, in the order of their layers.

    Raises:
        ConfigError: if a change that cannot yield would replace a value of the user's.
    """
    now = base if isinstance(base, Settings) else Settings(base)
    for change in sorted(changes, key=lambda one: get_args(Layer).index(one.after or one.layer)):
        before, now = now, now.then(change)
        if change.on_conflict in ("win", "replace"):
            # Where it changes no value, a key stays in its place, as do the stages that it names.
            in_place = replace(now, sets={**before.sets, **change.sets})
            if change.on_conflict == "replace" or not change.sets or in_place.plain == now.plain:
                now = in_place
            continue
        for path, given in before.lost_in(now).items() if change.author == "us" else ():
            if change.on_conflict == "refuse":
                word = write_override(path, found_at(before.plain, path))
                raise ConfigError(
                    f"{given.source}: {name or now.base.get('stage')} cannot have {word}, since "
                    f"{change.source}; change it, or leave it out"
                )
            again = replace(given, after=change.after or change.layer, applies=True)
            if change.on_conflict == "skip":
                now = before.then(replace(again, sets={}, overrules=change.sets))
            else:
                now = now.then(now.putting_back(path, before, again))
    return now


def exact_interval(changes: Iterable[Change], plain: Mapping[str, Any]) -> dict[str, None]:
    """The override by which our least time between checkpoints yields to the user's interval."""
    mine = users_values(changes, plain)
    return {LEAST_MINUTES: None} if INTERVAL in mine and LEAST_MINUTES not in mine else {}


def overrulings(changes: Iterable[Change]) -> list[Change]:
    """The changes that overrule values of ours, without the keys that later changes set anew."""
    found: list[Change] = []
    for change in changes:
        for number, one in enumerate(found if change.applies else ()):
            anew = {key for key in one.overrules for path in change.sets if overlap(key, path)}
            ours = {key: value for key, value in one.overrules.items() if key not in anew}
            found[number] = replace(one, overrules=ours)
        found += [change] if change.overrules else []
    return found


# --- Origins

ORIGINS = "origins.yaml"
"""The file in a run's folder with the config that it began with, and each value's origin."""


def completed(
    changes: Sequence[Change], sets: Mapping[str, Any], layer: Layer, source: str
) -> list[Change]:
    """Add a change for whatever the overrides ``sets`` hold that ``changes`` do not explain."""
    known = {path: value for change in changes for path, value in dotted(change.sets).items()}
    rest = {
        path: value
        for path, value in dotted(apply_values({}, sets)).items()
        if known.get(path, ABSENT) != value and not is_placeholder(known.get(path))
    }
    return [*changes, Change(layer, source, rest)]


def is_placeholder(value: Any) -> bool:
    """Whether a study fills this value in later, as it does ``$vae`` and ``{held_out}``."""
    return isinstance(value, str) and value.startswith(("$", "{"))


def with_origins(resolved: Mapping[str, Any], changes: Sequence[Change]) -> str:
    """A resolved config as YAML, in which a comment gives the origin of every value."""
    given: list[tuple[str, Any, Change]] = []
    for one in changes:
        with suppress(ConfigError):  # a DeepSpeed config may have gone since it was read
            given += [(*item, one) for item in dotted(expanded(one.sets, resolved)).items()]

    def origin(path: str, value: Any) -> str:
        for key, stated, change in reversed(given):
            if key == path and not (stated in (None, "auto") and stated != value):
                if path == LEAST_MINUTES and stated != value:
                    return f"derived: {INTERVAL} is kept exactly"
                is_replaced = path == "optimizer.lr" and not _is_same_number(stated, value)
                return "derived: the optimizer's own rate" if is_replaced else str(change.origin)
            if f"{path}.".startswith(f"{key.removesuffix('.like')}.") and stated != {}:
                if key != path and stated is None:  # a later layer turned the section on again
                    break
                return one_line(f"derived: from {write_override(key, stated)} ({change.origin})")
        return "default"

    def lines(section: Mapping[str, Any], prefix: str, indent: str) -> Iterator[str]:
        for key, value in section.items():
            if isinstance(value, Mapping) and value:
                yield f"{indent}{_inline(key)}:\n"
                yield from lines(value, f"{prefix}{key}.", indent + "  ")
            else:
                comment = origin(f"{prefix}{key}", value)
                yield f"{indent}{_inline(key)}: {_inline(value)}  # {comment}\n"

    return "".join(lines(resolved, "", ""))


def _is_same_number(stated: Any, value: Any) -> bool:
    with suppress(TypeError, ValueError):  # YAML reads 5e-5 as text
        return float(stated) == float(value)
    return True


def _inline(value: Any) -> str:
    text = yaml.safe_dump([value], default_flow_style=True, sort_keys=False, width=math.inf).strip()
    return json.dumps(value) if "\n" in text else text[1:-1]
