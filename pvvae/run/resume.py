"""Whether a run may continue, and with which of the settings that it began with.

``check_same_config`` refuses or accepts changed keys and inputs; ``outdated.py`` says which changes
of inputs matter. This module imports nothing heavy.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config import layers
from pvvae.config.codec import restricted, with_defaults
from pvvae.config.deepspeed_file import DEEPSPEED_KEY, deepspeed_keys
from pvvae.config.overrides import dotted
from pvvae.config.reading import read_config_file
from pvvae.config.sources import (
    bases_of,
    config_files,
    name_in_configs,
    own_keys,
    shipped_name,
)
from pvvae.errors import ConfigError
from pvvae.run.completeness import lost_file
from pvvae.run.data_seen import DIGITS, LATENTS, data_named, data_seen, index_digest, value_at
from pvvae.run.declarations import PROVENANCE, declared_inputs, interface_of, read_provenance
from pvvae.run.fingerprints import digest_of
from pvvae.run.folder import checkpoint_folders, is_begun, is_finished, read_config, run_of
from pvvae.run.inputs import Change, OutOfDateError, has_moved, in_words
from pvvae.run.outdated import blocking, outdating
from pvvae.stored.begun import rules_of
from pvvae.stored.runs import is_migration, keys_in_command
from pvvae.stored.steps import CLEAN_AVERAGE

# --- What the user asked for


@dataclass(frozen=True, kw_only=True)
class Request:
    """The sources of a run's settings: what the release supplied, and what the user set."""

    shipped: tuple[str, ...]
    """The shipped configs that the user named or extended."""
    stated: tuple[str, ...]
    """Paths of the keys that the user's own files and overrides set."""


CURRENT_REQUEST: ContextVar[Request | None] = ContextVar("request", default=None)
CURRENT_CHANGES: ContextVar[Sequence[layers.Change]] = ContextVar("changes", default=())


@contextmanager
def recording(request: Request, changes: Sequence[layers.Change] = ()) -> Iterator[None]:
    """Let a run that begins in this block store ``request``, and the origins of its values."""
    tokens = CURRENT_REQUEST.set(request), CURRENT_CHANGES.set(changes)
    try:
        yield
    finally:
        CURRENT_REQUEST.reset(tokens[0])
        CURRENT_CHANGES.reset(tokens[1])


def is_our_choice(key: str, run: Path) -> bool:
    """Whether a starting run has ``key`` from a default or a shipped file, and not from its user.

    It is false for a run that has begun, and for a config that a program has built.
    """
    changes = CURRENT_CHANGES.get()
    is_given = any(change.author == "user" and key in change.sets for change in changes)
    return bool(changes) and not (is_given or is_begun(run))


def request_of(path: Path, sets: Mapping[str, Any], *, run: Path | None = None) -> Request:
    """Find the shipped configs and user-set keys of a valid config file and its overrides.

    A file that a begun ``run`` has recorded as shipped stays so, and the run keeps its values.
    The user's edits of a shipped file are theirs, unless an earlier release began the run.
    """
    recorded = value_at(read_provenance(run), "request.shipped") if run and is_begun(run) else None
    as_shipped = recorded if isinstance(recorded, list) else []
    heeds_edits = not run or rules_of(run / PROVENANCE).heeds_edits
    shipped, stated = [], set(_stated(sets))
    files = [path]
    for file in files:
        if (name := name_in_configs(file)) and (shipped_name(file) or name in as_shipped):
            shipped.append(name)
            for one in config_files(file) if heeds_edits else ():
                is_edit = one.author == "user" and shipped_name(one.path)
                stated.update(_stated(one.data) if is_edit else ())
            continue
        data = read_config_file(file)
        files += bases_of(file, data)
        stated.update(_stated(own_keys(file, data)))
    return Request(shipped=tuple(shipped), stated=tuple(sorted(stated)))


def stated_before(
    provenance: Mapping[str, Any], path: Path, request: Request
) -> tuple[str, ...] | None:
    """The keys that the user set when a run began; None if it began from other configs."""
    if "request" in provenance:
        before = codec.decode(Request, provenance["request"], "provenance.json: request")
        return before.stated if before.shipped == request.shipped else None
    return keys_in_command(provenance, path)


def _stated(values: Mapping[str, Any]) -> list[str]:
    paths = (path.removesuffix(".like") for path in dotted(values))  # which states a whole network
    return [*paths, *deepspeed_keys(values.get(DEEPSPEED_KEY), has_discriminator=True)]


# --- What may change when a run resumes

FREE_KEYS = (
    *("run", "tracking", "plugins", "watch", "sequence_parallel", "real_features"),
    *("accept_data", "controls", "tuning"),
)
"""Keys that may change when a run resumes, because they affect results by rounding at most.
``controls`` only adds metrics."""
FREE_WITHIN: Mapping[str, Sequence[str]] = {
    **dict.fromkeys(
        ("engine", "discriminator_engine"),
        (
            *("zero_stage", "bucket_elements", "persistent_elements", "overlap"),
            *("activation_checkpointing", "compile", "offload"),
            *("autotune", "tf32", "deterministic", "reduce_precision"),
        ),
    ),
    "early": ("real_features",),
    "loop": ("min_checkpoint_minutes", "keep_older"),
}
"""The same for keys inside a section. They choose a location, or how the same result is
computed."""
FREE_GOING_ON = (
    *("workers", "data.workers", "latents.workers"),
    "engine.memory_format",
    "max_unusable",
    "loop.log_every",
    "loop.evaluate_every",
    "loop.checkpoint_every",
    "loop.checkpoint_minutes",
    "loop.keep_last",
    "loop.keep_steps",
    "loop.on_collapse",
    "branch",
)
"""Keys that decide what a run writes and when, but not what a healthy run learns. They may change
when a run resumes, but they are part of its address in a study."""
MICRO_BATCHES = ("slots", "data.slots", "data.buckets")
"""Paths of keys that cut a step into micro-batches. They may change if the step keeps its size."""
LENGTH = (
    *("steps", "loop.patience"),
    *(
        f"{optimizer}.{key}"
        for optimizer in ("optimizer", "discriminator_optimizer")
        for key in ("schedule", "cooldown", "final_ratio")
    ),
)
"""Paths of keys that decide when and how a run ends. A branch may differ from its trunk in them."""
EXTENSIBLE = ("constant", "cooldown")
"""Schedules under which a longer run begins with the same learning rates as a shorter one."""
WEIGHTS_ONLY = ".weights_only"
"""Marks a checkpoint from which the optimizer's state has been deleted."""


def check_same_config(folder: Path, plain: Mapping[str, Any], config: Any = None) -> None:
    """Refuse to go on in a folder with another config or changed inputs, if it has results.

    ``plain`` is the resolved config with its ``stage``, and ``config`` is its dataclass. Keys that
    are newer than the run must have that class's defaults; without it, the stage checks them.

    Raises:
        ConfigError: naming the first key that differs, or the inputs that have changed.
    """
    if not is_begun(folder):
        check_latents_current(plain)
        return
    done = is_finished(folder) and not is_longer(folder, plain)
    if not done and any(folder.glob(f"checkpoints/*/{WEIGHTS_ONLY}")):
        raise ConfigError(f"{folder}: its optimizer state is gone; use it as init= of a new run")
    if other := forbidden_changes(folder, plain, config):
        other.sort(key=lambda line: "optimizer.name: " not in line)  # it explains the others
        if other[0].startswith("batch: ") and "slots" in plain:
            other[0] += " (batch counts a whole step; to need less memory, raise only slots)"
        if other[0].startswith("steps: ") and is_longer(folder, plain):
            other[0] += " (the learning rates depend on it"
            can_branch = not schedules_other_than(plain, *EXTENSIBLE)
            other[0] += f"; a new run can go on with branch={folder})" if can_branch else ")"
        has_weights = "init" in plain and checkpoint_folders(folder / "checkpoints")
        keeping = f" (with init={folder} to keep its weights)" if has_weights else ""
        raise ConfigError(
            f"{folder}: this run folder was made with another config: {other[0]}"
            f"{f' and {len(other) - 1} more' if len(other) > 1 else ''}; "
            f"choose another run=...{keeping}, or continue it as it began: "
            f"pvvae train {folder / 'config.yaml'} run={folder}"
        )
    check_inputs(folder, plain, done=done)


def check_same_as_trunk(trunk: Path, plain: Mapping[str, Any], config: Any) -> None:
    """Refuse a branch that could not resume its trunk, apart from the keys in ``LENGTH``.

    Raises:
        ConfigError: naming the first key that differs, or the inputs that have changed.
    """
    for line in forbidden_changes(trunk, plain, config):
        if line.partition(": ")[0] not in LENGTH:
            raise ConfigError(
                f"{trunk} was made with another config: {line}; a branch changes only steps and "
                f"the schedule. To take only the weights, set init={trunk}"
            )
    other_data(trunk, plain)
    check_inputs(trunk, plain, done=False)


def forbidden_changes(folder: Path, plain: Mapping[str, Any], config: Any) -> list[str]:
    """The differences, as ``key: before != now``, with which a begun run cannot go on."""
    then = read_config(folder, as_written=True)
    now = restricted(plain, then) if config is None else plain
    found = codec.differences(bound(with_defaults(then, config)), bound(now))
    return [line for line in found if not _may_change(line.partition(": ")[0], folder, plain)]


def changes(folder: Path, plain: Mapping[str, Any]) -> list[str]:
    """What differs, as ``key: before != now``, when a run with results goes on with ``plain``.

    Keys that the version which began the run did not have are left out: they did not change.
    """
    if not is_begun(folder):
        return []
    then = read_config(folder, as_written=True)
    then.pop("run", None)
    return codec.differences(then, restricted(plain, then))


def is_done(folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether a run is complete, and ``plain`` asks for no more steps than it has taken."""
    if not is_finished(folder) or is_longer(folder, plain):
        return False
    # A new recommendation is stored by starting the run, which then has no step left to take.
    return not _recommends(plain) or plain.get("sampler") == read_config(folder).get("sampler")


def _recommends(plain: Mapping[str, Any]) -> bool:
    """Whether the config's ``sampler`` is only a recommendation, which changes no result."""
    return interface_of(plain).output == "denoiser"


def is_longer(folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether ``plain`` asks for more steps than the run's own config."""
    if not (folder / "config.yaml").is_file():
        return False
    before, now = read_config(folder).get("steps"), plain.get("steps")
    return isinstance(before, int) and isinstance(now, int) and now > before


def _may_change(path: str, folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether changing the key ``path`` leaves the rest of the run as it would have been."""
    if path == "steps":
        return is_longer(folder, plain) and not schedules_other_than(plain, "constant")
    if path.partition(".")[0] == "sampler" and _recommends(plain):
        return True
    if path.endswith(".attention_backend") and interface_of(plain).trains:  # only rounding changes
        return True
    if path in MICRO_BATCHES:
        return bool(_clips_per_step(plain) == _clips_per_step(read_config(folder)))
    if path in data_named(plain):
        where = value_at(plain, path)
        seen = data_seen(folder).get(path)
        before = value_at(read_config(folder), path)
        if seen is None and isinstance(before, str):
            seen = index_digest(before)
        now = index_digest(where) if isinstance(where, str) else None
        return now is not None and bool(now == seen or is_accepted(now, plain))
    is_free = path in FREE_GOING_ON or has_moved(path, folder, plain)
    return is_free or is_migration(folder, path, plain)


def _clips_per_step(plain: Mapping[str, Any]) -> Any:
    """A denoiser's batch, or a VAE's buckets as if each step were a single micro-batch."""
    micro_batches, buckets = value_at(plain, "data.slots"), value_at(plain, "data.buckets")
    with suppress(TypeError, KeyError):
        return [bucket | {"batch": micro_batches * bucket["batch"]} for bucket in buckets]
    return plain.get("batch")


def schedules_other_than(plain: Mapping[str, Any], *schedules: str) -> list[str]:
    """The keys of the optimizers in use that have none of these schedules."""
    names = ["optimizer"]
    if plain.get("discriminator") is not None:
        names.append("discriminator_optimizer")
    return [name for name in names if value_at(plain, f"{name}.schedule") not in schedules]


def bound(plain: Mapping[str, Any]) -> dict[str, Any]:
    """A config with null for each key that may change when its run resumes."""
    fixed = {**plain, **dict.fromkeys(FREE_KEYS)}
    for name, keys in FREE_WITHIN.items():
        if isinstance(fixed.get(name), dict):
            fixed[name] = fixed[name] | dict.fromkeys(keys)
            fixed[name].pop("deepspeed", None)  # it is free too, but a null would change hashes
    return fixed


def other_data(folder: Path, plain: Mapping[str, Any]) -> dict[str, str]:
    """The digests, by key, of the shards that differ from those that a run began with.

    Raises:
        ConfigError: for the first that the config does not accept.
    """
    seen, found = data_seen(folder), {}
    for path, where in data_named(plain).items():
        now = index_digest(where)
        if now is None or seen.get(path, now) == now:
            continue
        if not is_accepted(now, plain):
            what = "latents" if path == LATENTS else "clips"
            raise ConfigError(
                f"{folder}: {path}: {where} holds other {what} than this run began with; put those "
                f"back, choose another run=..., or go on with these: accept_data={now[:DIGITS]}"
            )
        found[path] = now
    return found


def is_accepted(digest: str, plain: Mapping[str, Any]) -> bool:
    """Whether a config says that a run may go on with the shards of this digest."""
    accepted = plain.get("accept_data")
    return isinstance(accepted, str) and digest[:DIGITS] in accepted.split(",")


def check_inputs(folder: Path, plain: Mapping[str, Any], *, done: bool) -> None:
    """Refuse to reuse or add to results of inputs that have changed.

    Args:
        folder: the folder of a run that has results.
        plain: its resolved config.
        done: whether it has nothing left to do.

    Raises:
        OutOfDateError: unless ``accept_data`` has the digest that it names.
    """
    found = blocking(folder, plain, done=done)
    if interface_of(plain).trains:
        _refuse(found, plain, f"{folder}: since it began", "choose another run=...")
    else:
        _refuse(found, plain, f"{folder}: is out of date", _redo(folder))


def check_latents_current(plain: Mapping[str, Any]) -> None:
    """Refuse to begin training on latents whose encoder or clips have changed.

    Raises:
        OutOfDateError: unless ``accept_data`` has the digest that it names.
    """
    for key, one in declared_inputs(plain).items():
        if one.holds == "latents" and ((run := Path(one.name)) / "config.yaml").is_file():
            found = outdating(run, finished=True)
            _refuse(found, plain, f"{key}: {one.name} is out of date", _redo(run))


def check_samples_whole(plain: Mapping[str, Any]) -> None:
    """Refuse to measure samples that have lost a clip or their labels: the score would differ."""
    for key, one in declared_inputs(plain).items():
        lost = lost_file(Path(one.name)) if one.holds == "samples" else None
        if lost and not lost.startswith("samples/"):  # those videos are only for viewing
            raise ConfigError(
                f"{key}: {one.name}: {lost} is missing; repeat the command that generated them"
            )


def _refuse(found: list[Change], plain: Mapping[str, Any], what: str, remedy: str) -> None:
    digest = digest_of([one.now.digest for one in found])
    if found and not is_accepted(digest, plain):
        error = OutOfDateError(
            f"{what}: {in_words(found)}; {remedy}, or go on anyway: accept_data={digest[:DIGITS]}"
        )
        error.changes, error.digest = in_words(found), digest
        raise error


def _redo(folder: Path) -> str:
    return f"redo it with `pvvae train {folder / 'config.yaml'} --overwrite`"


# --- Keeping stored settings when shipped configs or defaults change

FREE = (
    *FREE_KEYS,
    *FREE_GOING_ON,
    *(f"{section}.{key}" for section, keys in FREE_WITHIN.items() for key in keys),
)


def stored_settings(
    folder: Path, current: Mapping[str, Any], path: Path, request: Request
) -> dict[str, Any]:
    """The settings that the begun run in ``folder`` continues with.

    Keys that the user sets, now or when the run began, keep their ``current`` values, so a change
    by the user is still applied or refused. So do keys that affect no result. The others come from
    the run. If it began from other configs, nothing does.
    """
    settings = read_config(folder)
    before = stated_before(read_provenance(folder), path, request)
    if before is None or settings.get("stage") != current.get("stage"):
        return dict(current)
    for key in FREE:
        settings = _replaced(settings, current, key.split("."), stated=False)
    for key in (*before, *request.stated):
        settings = _replaced(settings, current, key.split("."), stated=True)
    for key in request.stated:  # a config leaves some keys out while they have their default
        if layers.found_at(current, key) is layers.ABSENT:
            settings = _without(settings, key.split("."))
    return settings


FROM_START = "engine.ema_from_start"


def has_fixed_decay(plain: Mapping[str, Any]) -> bool:
    """Whether a stage trains a moving average on which ``FROM_START`` has an effect."""
    is_fixed = value_at(plain, "engine.ema_decay") and not value_at(plain, "engine.ema_warmup")
    return bool(is_fixed) and interface_of(plain).trains


def has_clean_average(run: Path) -> bool:
    """Whether a begun run's moving average leaves the initial weights out."""
    is_able = read_provenance(run).get(CLEAN_AVERAGE) is True
    return is_able and not value_at(read_config(run), FROM_START)


def averaging_from_start(plain: Mapping[str, Any], folder: Path) -> dict[str, bool]:
    """The override for a run among others whose averages began as the initial weights.

    A run that has begun, and a branch of one, have their kind of average, and keep their config.
    """
    if not has_fixed_decay(plain) or value_at(plain, FROM_START):
        return {}
    begun = filter(is_begun, (folder, run_of(Path(plain.get("branch") or folder))))
    is_wanted = next((value_at(read_config(run), FROM_START) for run in begun), True)
    return {FROM_START: True} if is_wanted else {}


def _without(stored: Any, path: list[str]) -> Any:
    if not isinstance(stored, Mapping) or path[0] not in stored:
        return stored
    if len(path) == 1:
        return {name: value for name, value in stored.items() if name != path[0]}
    return {**stored, path[0]: _without(stored[path[0]], path[1:])}


def _replaced(stored: Any, current: Any, path: list[str], *, stated: bool) -> Any:
    """``stored`` with the value that ``current`` has at ``path``."""
    if not path:
        return current
    if not (isinstance(stored, Mapping) and isinstance(current, Mapping)):
        return current if stated else stored
    key, *rest = path
    if key == "name" and stored.get(key) != current.get(key):
        return current  # another network has other keys
    if key in ("deepspeed", "clip_step") and key not in current:  # the user no longer gives it
        return {name: value for name, value in stored.items() if name != key}
    if key not in current or (rest and key not in stored and not stated):
        return stored
    return {**stored, key: _replaced(stored.get(key), current[key], rest, stated=stated)}
