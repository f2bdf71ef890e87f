"""The layers that a stage's settings come from, which of them wins, and each value's origin.

A later layer wins over an earlier one, with one exception: a value of ours never replaces one that
the user gave. Earlier releases discarded some such values, and what they began goes on as it was.
"""

import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from enum import IntEnum
from pathlib import Path
from typing import Any, Literal

import yaml

from pvvae import formats
from pvvae.config.codec import find_config, name_in_configs, read_yaml, shipped_name
from pvvae.config.deepspeed_file import DEEPSPEED_KEY, deepspeed_beside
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
        for path, value in dotted(expanded(change.sets, plain)).items()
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
    return Change(layer, source, sets, "us" if is_ours(file) else "user")


def config_changes(path: Path) -> list[Change]:
    """What each of the files of a stage's config sets."""
    whole = read_yaml(path)
    return [file_change("config", file, expanded(data, whole)) for file, data in config_files(path)]


def typed_changes(sets: Mapping[str, Any]) -> list[Change]:
    """The overrides of a command line, in which a DeepSpeed config is a place of its own."""
    return [
        Change("key", DEEPSPEED_KEY if key == DEEPSPEED_KEY else COMMAND_LINE, {key: value}, "user")
        for key, value in sets.items()
    ]


def since_when(path: str, change: Change) -> Rules:
    """Since when the user's value at ``path`` wins. That of a DeepSpeed config did so later."""
    return Rules.V0_8 if path in dotted(change.sets) else Rules.V0_9


# --- Pipelines and studies that began under earlier rules

FORMER_RELEASES = tuple(f"0.{minor}." for minor in range(8))


class Rules(IntEnum):
    """The rules by which releases have resolved settings, oldest first."""

    V0_7 = 0
    """Up to 0.7.0, our sizes and sections could replace the user's values."""
    V0_7_CONTINUED = 1
    """0.8.0 continued the studies of earlier releases with some small differences."""
    V0_8 = 2
    """0.8.0 took every file below configs for ours, and kept the rates of another optimizer."""
    V0_9 = 3


@dataclass
class _Contests:
    rules: Rules = Rules.V0_9
    met: set[Rules] = field(default_factory=set)
    """The rules whose novelties have come up, so that the rules before them may differ."""
    values: dict[str, bool] = field(default_factory=dict)
    """Whether each of the values that some release discarded has been honoured."""
    files: dict[str, None] = field(default_factory=dict)
    """The user's files that were taken for ours."""
    uncorrected: dict[str, None] = field(default_factory=dict)


_CONTESTS: ContextVar[_Contests | None] = ContextVar("contests", default=None)


def applies(rules: Rules) -> bool:
    """Whether to do what these rules introduced. Ask only where that may make a difference."""
    contests = _CONTESTS.get() or _Contests()
    contests.met.add(rules)
    return contests.rules >= rules


def user_wins(path: str, value: Any, *, since: Rules = Rules.V0_8) -> bool:
    """Note a value that earlier releases discarded, and say whether to honour or refuse it now."""
    wins = applies(since)
    (_CONTESTS.get() or _Contests()).values[write_override(path, value)] = wins
    return wins


def is_corrected(what: str) -> bool:
    """Whether a result gets something that 0.9.0 corrected. If not, the user is told ``what``."""
    if not (is_now := applies(Rules.V0_9)):
        (_CONTESTS.get() or _Contests()).uncorrected[what] = None
    return is_now


def is_ours(file: Path, *, misplaced: bool = False) -> bool:
    """Whether a file's values count as ours, so that a size or a design may replace them.

    0.8.0 also took a user's file for ours if it lay below configs, or was otherwise ``misplaced``.
    """
    if shipped_name(file):
        return True
    if not (misplaced or name_in_configs(file)) or applies(Rules.V0_9):
        return False
    (_CONTESTS.get() or _Contests()).files[name_in_configs(file) or str(file)] = None
    return True


def is_from_former_release(stamped: Path, *, rules: Rules | None = None) -> bool:
    """Whether a release with these rules or older ones wrote this JSON file.

    The default is the rules that :func:`as_begun` is trying, and otherwise those before 0.8.0.
    """
    rules = (_CONTESTS.get() or _Contests(Rules.V0_7)).rules if rules is None else rules
    with suppress(ConfigError):
        release = read_object(stamped).get(formats.RELEASE_KEY, "0.1.0")
        return str(release).startswith((*FORMER_RELEASES, *["0.8."] * (rules >= Rules.V0_8)))
    return False


def as_begun[ResultT](
    resolve: Callable[[], ResultT],
    has_begun: Callable[[ResultT], bool],
    *,
    kept: Callable[[ResultT], Any] | None = None,
) -> tuple[ResultT, str]:
    """Resolve a pipeline or a study, by earlier rules if it ``has_begun`` under them.

    Args:
        resolve: resolves it, under whichever rules are being tried.
        has_begun: whether a release with those rules, or an earlier one, began this result.
        kept: a measure of the earlier releases' runs that a result keeps. The rules that keep the
            most are chosen. The default is ``has_begun``.

    Returns:
        The result, and a clause on the values that it lacks, if it lacks any.
    """

    def under(contests: _Contests, work: Callable[..., Any], *arguments: Any) -> Any:
        token = _CONTESTS.set(contests)
        try:
            return work(*arguments)
        except ConfigError as error:
            return error
        finally:
            _CONTESTS.reset(token)

    def asked(question: Callable[[ResultT], Any], rules: Rules, result: Any) -> Any:
        if not isinstance(result, ConfigError):
            result = under(_Contests(rules), question, result)
        return None if isinstance(result, ConfigError) else result

    now = chosen = _Contests()
    result = under(now, resolve)
    met = set(now.met)
    for rules in (Rules.V0_8, Rules.V0_7_CONTINUED, Rules.V0_7):
        if rules + 1 not in met:  # they give the same result as the rules after them
            continue
        former = under(then := _Contests(rules), resolve)
        met |= then.met
        if not (began := asked(has_begun, rules, former)):
            if began is False and rules == Rules.V0_7_CONTINUED:  # the same releases come next
                break
            continue
        most = asked(kept or has_begun, chosen.rules, result)
        own = asked(kept or has_begun, rules, former)
        # A tie goes to the user's values, except where 0.8.0 has already decided against them.
        wins_ties = rules == Rules.V0_7_CONTINUED
        if most is None or (own is not None and (own >= most if wins_ties else own > most)):
            result, chosen = former, then
    if isinstance(result, ConfigError):
        raise result
    return result, _lacking(now, chosen)


def _lacking(now: _Contests, then: _Contests) -> str:
    """A clause on the values that the rules of ``now`` honour, and those of ``then`` do not."""
    lost = [word for word, wins in then.values.items() if not wins]
    if then.files:  # nothing defended the values of these files, so their loss was not noted
        lost += [word for word in now.values if word not in then.values]
    yours = ", ".join(lost) or " and ".join(f"values in {name}" for name in then.files)
    what = " and ".join([f"your {yours}"] * bool(yours) + list(then.uncorrected))
    release = "0.9.0" if then.rules == Rules.V0_8 else "0.8.0"
    return (
        f"keeps its runs, which began before {release} and lack {what}; "
        "set folder= to a new one to get these values"
    ) * bool(what)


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
