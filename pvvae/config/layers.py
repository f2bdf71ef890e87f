"""The layers that a stage's settings come from, which of them wins, and each value's origin.

A later layer wins over an earlier one, with one exception: a value of ours never replaces one that
the user gave. Releases before 0.8.0 lacked that exception, and what they began goes on without it.
"""

import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal, TypeVar

import yaml

from pvvae import formats
from pvvae.config.codec import find_config, read_yaml, shipped_name
from pvvae.config.deepspeed_file import deepspeed_beside
from pvvae.config.overrides import apply_values, dotted, expanded, write_override
from pvvae.config.reading import read_config_file, read_object
from pvvae.errors import ConfigError, one_line

Layer = Literal["default", "config", "size", "variable", "design", "key", "factor", "derived"]
"""The layers in the order in which they apply. docs/pipelines.md describes them."""
Author = Literal["us", "variable", "user"]
"""Who chose a value. A variable's direct effect replaces the user's files, since the user typed it,
but a design may still adjust it."""
COMMAND_LINE = "the command line"
ABSENT: Any = object()


@dataclass(frozen=True)
class Change:
    """Values by ``key.path`` that one place gives a stage."""

    layer: Layer
    source: str
    """The file, the variable or the reason."""
    sets: Mapping[str, Any]
    author: Author = "us"

    @property
    def origin(self) -> str:
        """The layer and the source, for the user."""
        return one_line(f"{self.layer}: {self.source}" if self.source else self.layer)


def found_at(data: Any, path: str | Sequence[Any]) -> Any:
    """The value at a dotted path or a sequence of keys; ``ABSENT`` if there is none."""
    for key in path.split(".") if isinstance(path, str) else path:
        data = data.get(key, ABSENT) if isinstance(data, Mapping) else ABSENT
    return data


def overlap(one: str, other: str) -> bool:
    """Whether two dotted paths are equal, or one lies inside the other."""
    return f"{one}.".startswith(f"{other}.") or f"{other}.".startswith(f"{one}.")


def users_values(changes: Iterable[Change], plain: Mapping[str, Any]) -> dict[str, Change]:
    """The paths at which ``plain`` has a value of the user's, each with the place that gave it."""
    return {
        path: change
        for change in changes
        if change.author == "user"
        for path, value in dotted(change.sets).items()
        if value != {} and found_at(plain, path) == value
    }


def config_files(path: Path) -> list[tuple[Path, dict[str, Any]]]:
    """The files that a valid config extends and then the config itself, each with its own keys."""
    data = read_config_file(path)
    bases = data.pop("extends", None) or []
    bases = [bases] if isinstance(bases, str) else bases
    below = [one for base in bases for one in config_files(find_config(base, path.parent))]
    return [*below, (path, data | deepspeed_beside(data, path))]


def file_change(layer: Layer, file: Path, sets: Mapping[str, Any], section: str = "") -> Change:
    """The values that a file gives. They are the user's unless the file is shipped."""
    shipped = shipped_name(file)
    source = f"{shipped or file}, {section}" if section else str(shipped or file)
    return Change(layer, source, sets, "us" if shipped else "user")


def config_changes(path: Path) -> list[Change]:
    """What each of the files of a stage's config sets."""
    whole = read_yaml(path)
    return [file_change("config", file, expanded(data, whole)) for file, data in config_files(path)]


# --- Pipelines and studies that began before the user's values always won

ResultT = TypeVar("ResultT")
FORMER_RELEASES = tuple(f"0.{minor}." for minor in range(8))


@dataclass
class _Contests:
    user_wins: bool
    values: dict[str, None] = field(default_factory=dict)


_CONTESTS: ContextVar[_Contests | None] = ContextVar("contests", default=None)


def user_wins(path: str, value: Any) -> bool:
    """Note a value that earlier releases discarded, and say whether to honour or refuse it now."""
    contests = _CONTESTS.get() or _Contests(user_wins=True)
    contests.values[write_override(path, value)] = None
    return contests.user_wins


def is_from_former_release(stamped: Path) -> bool:
    """Whether a release before 0.8.0 wrote this JSON file."""
    with suppress(ConfigError):
        release = read_object(stamped).get(formats.RELEASE_KEY, "0.1.0")
        return str(release).startswith(FORMER_RELEASES)
    return False


def as_begun(
    resolve: Callable[[], ResultT], has_begun: Callable[[ResultT], bool]
) -> tuple[ResultT, str]:
    """Resolve a pipeline or a study, by the former rules if it ``has_begun`` under them.

    Returns:
        The result, and a clause on the user's values that it lacks, if it lacks any.
    """

    def under(contests: _Contests) -> ResultT | ConfigError:
        token = _CONTESTS.set(contests)
        try:
            return resolve()
        except ConfigError as error:
            return error
        finally:
            _CONTESTS.reset(token)

    result = under(now := _Contests(user_wins=True))
    if now.values:
        former = under(then := _Contests(user_wins=False))
        if not isinstance(former, ConfigError) and has_begun(former):
            return former, (
                f"keeps its runs, which began before 0.8.0 and lack your {', '.join(then.values)}; "
                "set folder= to a new one to get these values"
            )
    if isinstance(result, ConfigError):
        raise result
    return result, ""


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
    given = [(path, value, one) for one in changes for path, value in dotted(one.sets).items()]

    def origin(path: str, value: Any) -> str:
        for key, stated, change in reversed(given):
            if key == path and not (stated in (None, "auto") and stated != value):
                return str(change.origin)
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


def _inline(value: Any) -> str:
    text = yaml.safe_dump([value], default_flow_style=True, sort_keys=False, width=math.inf).strip()
    return json.dumps(value) if "\n" in text else text[1:-1]
