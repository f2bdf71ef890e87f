"""A stage under its layers of settings, and which stages a key for several of them reaches."""

import dataclasses
import difflib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Annotated, Any, Union, get_args, get_origin

from arch import ranges, registry
from pvvae import config as codec
from pvvae.config.deepspeed_file import DEEPSPEED_KEY
from pvvae.config.layers import (
    COMMAND_LINE,
    Change,
    Conflict,
    Layer,
    Settings,
    merged,
)
from pvvae.config.overrides import dotted, expanded
from pvvae.errors import ConfigError, quoted
from pvvae.run.interface import Interface, Output
from stages import program

ANY = "*"
"""The wildcard for the keys of a mapping in which the user chooses the names."""
ALL_KEYS = ("",)


@dataclass(frozen=True)
class Model:
    """The trained VAE that ``init=`` names."""

    word: str
    network: Mapping[str, Any]
    """The keys with which a stage builds it."""
    discriminator: Mapping[str, Any] | None


@dataclass(frozen=True)
class Stage:
    """A stage's config file, and the changes that have been collected for it so far."""

    config: Path
    given: tuple[Change, ...] = ()
    label: str = ""
    """A further name by which keys can address it."""
    latent: str | None = None
    """The latent of its VAE, such as ``t4s8c16``, if a variable or a study's factor chooses one."""
    network: str | None = None
    """A value of ``backbone=``, which a study's factor may also choose for this stage alone."""
    model: Model | None = None
    """The trained VAE whose network it takes."""

    @cached_property
    def settings(self) -> Settings:
        """Its config under all these changes."""
        return merged(codec.read_yaml(self.config), self.given, name=self.label)

    @property
    def plain(self) -> dict[str, Any]:
        """The config as plain data, without defaults."""
        return self.settings.plain

    @property
    def sets(self) -> Mapping[str, Any]:
        """The overrides that its changes come to."""
        return self.settings.sets

    @property
    def changes(self) -> tuple[Change, ...]:
        """The places that ``sets`` came from, in order."""
        return self.settings.changes

    @property
    def kind(self) -> str:
        """The value of its key ``stage``."""
        return str(self.plain.get("stage"))

    @cached_property
    def interface(self) -> Interface:
        """The stage's declared inputs, output and hardware."""
        return program.interface(self.plain, self.config)

    @property
    def output(self) -> Output:
        """The kind of output that the stage writes, such as ``latents`` or ``denoiser``."""
        return self.interface.output

    @property
    def clip_section(self) -> str | None:
        """The section that says how it reads clips; None if it has none, as with cached latents."""
        section = self.interface.clip_section
        return section if not section or isinstance(self.plain.get(section), Mapping) else None

    @property
    def names(self) -> set[str]:
        """The names that select it in ``NAME.key=value``: its stage, run folder and label."""
        run = Path(str(self.plain.get("run", ""))).name
        return {self.kind, self.interface.short_name, run, self.label} - {""}

    def with_sets(self, sets: Mapping[str, Any]) -> Stage:
        """The stage with further overrides, which are applied after those that it has."""
        return self.under(Change("design", "", sets, "variable", after="derived"))

    def under(self, *changes: Change) -> Stage:
        """The stage with further changes."""
        given = tuple(change for change in changes if change.sets or change.overrules)
        return replace(self, given=self.given + given) if given else self

    def load(self) -> Any:
        """The decoded config.

        Raises:
            ConfigError: for anything wrong with the file or the overrides.
        """
        return program.decode(self.plain, self.config)[1]


@dataclass(frozen=True)
class Rule:
    """One step of resolving: a function that adds overrides to a stage, and its place."""

    layer: Layer
    source: str
    apply: Callable[[Stage], Stage]
    decides: tuple[str, ...] = ()
    """The beginnings of the keys that the user has asked for by naming this rule's variable."""
    on_conflict: Conflict = "yield"
    after: Layer | None = None

    def __call__(self, stage: Stage) -> Stage:
        """The stage under this rule."""
        ours = Change(self.layer, self.source, {}, on_conflict=self.on_conflict, after=self.after)
        for added in self.apply(stage).given[len(stage.given) :]:
            asked = {k: v for k, v in added.sets.items() if k.startswith(self.decides)}
            implied = {k: v for k, v in added.sets.items() if k not in asked}
            stage = stage.under(
                replace(ours, sets=asked, author="variable"), replace(ours, sets=implied)
            )
        return stage


def resolve(stages: Sequence[Stage], rules: Iterable[Rule]) -> list[Stage]:
    """Apply rules to all stages, in order."""
    for rule in rules:
        stages = list(map(rule, stages))
    return list(stages)


def with_keys(
    stages: Sequence[Stage], keys: Mapping[str, Any], *, variables: Sequence[str] = ()
) -> list[Stage]:
    """Apply each override to the stages that have its key; see :func:`keys_for`.

    Args:
        stages: the stages that the keys may reach.
        keys: values by ``key.path`` or ``NAME.key.path``.
        variables: other words that the command takes, for the hint.

    Raises:
        ConfigError: naming a key that reaches no stage, and the nearest one that would.
    """
    if "run" in keys:
        raise ConfigError("run: the stages cannot share a run folder; name one, as NAME.run=...")
    names = {name for stage in stages for name in stage.names}
    unused, changed = dict(keys), []
    for stage in stages:
        reaching = _reaching(stage, keys, names)
        unused = {key: value for key, value in unused.items() if key not in reaching}
        sets = _overrides(stage, keys, reaching)
        from_file = {key: value for key, value in sets.items() if key not in reaching.values()}
        file = Change("key", DEEPSPEED_KEY, from_file, "user", applies=False)
        # These record all that a file says, including the values that typed keys replace.
        whole = (
            replace(file, sets=_overrides(stage, keys, {key: path}))
            for key, path in reaching.items()
            if path == DEEPSPEED_KEY
        )
        changed.append(stage.under(*whole, Change("key", COMMAND_LINE, sets, "user"), file))
    if unused:
        raise ConfigError(_unknown(next(iter(unused)), changed, variables))
    return changed


def keys_for(stage: Stage, keys: Mapping[str, Any], *, names: set[str]) -> dict[str, Any]:
    """The overrides that ``keys`` give one stage.

    ``key.path`` reaches every stage that has the key, unless the stage turns that section off, as
    in ``discriminator: null``. ``NAME.key.path``, for one of ``names``, reaches only the stages of
    that name, and takes precedence there.
    """
    return _overrides(stage, keys, _reaching(stage, keys, names))


def _overrides(stage: Stage, keys: Mapping[str, Any], paths: Mapping[str, str]) -> dict[str, Any]:
    """The values by their paths. A DeepSpeed config is read now, so queued jobs do not need it."""
    return dict(expanded({path: keys[key] for key, path in paths.items()}, stage.plain))


def check_values(stage: Stage, sets: Mapping[str, Any], *, file: str) -> None:
    """Refuse a value in ``sets`` of the wrong type or range, naming the ``file`` that it is from.

    Other faults are left for later, since further overrides may mend them.
    """
    try:
        stage.with_sets(sets).load()
    except ConfigError as error:
        problem = str(error).removeprefix(f"{stage.config}: ")
        path = problem.partition(": ")[0]
        is_inside = path.startswith(tuple(f"{key}[" for key in sets))
        is_own = any(f"{key}.".startswith(f"{path}.") for key in sets)
        if is_inside or (is_own and problem.startswith(f"{path}: must ")):
            raise ConfigError(f"{file}: {problem} (for {stage.kind})") from None


def _reaching(stage: Stage, keys: Mapping[str, Any], names: set[str]) -> dict[str, str]:
    """The keys that apply to the stage, each with its path there. Later ones take precedence."""
    if not keys:
        return {}
    off = tuple(f"{path}." for path, value in dotted(stage.plain).items() if value is None)
    general: dict[str, str] = {}
    own: dict[str, str] = {}
    for key in keys:
        name, dot, path = key.partition(".")
        if not (dot and name in names):
            general |= {} if key.startswith(off) else {key: key}
        elif name in stage.names:
            own[key] = path
    candidates = general | own
    # A network's keys depend on its name, which may be among the overrides.
    trial = codec.apply_values(stage.plain, {path: keys[key] for key, path in candidates.items()})
    known = _known_paths(trial, stage)
    free = tuple(path.removesuffix(ANY) for path in known if path.endswith(ANY))
    return {key: path for key, path in candidates.items() if path in known or path.startswith(free)}


def _known_paths(plain: Mapping[str, Any], stage: Stage) -> set[str]:
    config = program.stage_module(plain, stage.config).Config
    # `lr: auto` cannot be resolved yet: ``plain`` may hold other stages' keys, or lack its own.
    networks = program.spelled_out({k: v for k, v in plain.items() if k != "optimizer"})
    paths = set(_paths(config, {**plain, **networks}, ""))
    return paths | {DEEPSPEED_KEY} if "engine" in paths else paths


def _paths(target: Any, plain: Any, prefix: str) -> Iterator[str]:
    """The paths of all keys within a value of type ``target``."""
    origin, given = get_origin(target), plain if isinstance(plain, Mapping) else {}
    if origin in (Annotated, Union):
        for option in get_args(target)[: 1 if origin is Annotated else None]:
            yield from _paths(option, plain, prefix)
    elif origin is dict:
        yield prefix + ANY
    elif target in registry.families():
        yield from (prefix + "name", prefix + program.LIKE)
        name = given.get("name", registry.default_name(target))
        with suppress(ValueError):  # decoding reports an unknown name
            yield from _field_paths(registry.lookup(target, str(name)), given, prefix)
    elif dataclasses.is_dataclass(target):
        yield from _field_paths(target, given, prefix)


def _field_paths(target: Any, plain: Mapping[str, Any], prefix: str) -> Iterator[str]:
    hints = ranges.hints_of(target)
    for name in (one.name for one in dataclasses.fields(target)):
        yield prefix + name
        yield from _paths(hints[name], plain.get(name), f"{prefix}{name}.")


def _unknown(key: str, stages: Sequence[Stage], variables: Sequence[str]) -> str:
    known = set(variables)
    for stage in stages:
        paths = _known_paths(stage.plain, stage)
        known |= paths | {f"{name}.{path}" for name in stage.names for path in paths}
    # A key that is right but lacks its section, such as `lr`, is nearer than any misspelling.
    ends = sorted((path for path in known if path.endswith(f".{key}")), key=lambda p: (len(p), p))
    near = ends or difflib.get_close_matches(key, sorted(known - {key}), n=1, cutoff=0.0)
    hint = f"did you mean {near[0]!r}?" if near else "this pipeline runs no stage"
    return f"{quoted(key)}: no stage has this key; {hint}"
