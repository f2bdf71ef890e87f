"""Reading run folders: config, progress, metrics. Imports nothing heavy."""

import json
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.config.defaults import restricted, with_defaults
from pvvae.config.reading import parse_json, read_text, read_yaml_text
from pvvae.errors import ConfigError, quoted
from pvvae.files import find_below
from pvvae.run.completeness import CHECKPOINT, FINISHED, lost_file
from pvvae.run.data_seen import DATA, data_seen, index_digest, is_accepted, value_at
from pvvae.run.fingerprints import INPUTS
from pvvae.run.inputs import GENERATOR, check_inputs, check_latents_current, has_moved
from pvvae.run.migrations import migrated_settings
from pvvae.run.provenance_file import read_provenance

FREE_KEYS = (
    *("run", "tracking", "plugins", "watch", "sequence_parallel", "real_features"),
    *("accept_data", "controls"),
)
"""Keys that may differ between the runs of one folder: they change no result, or (as the number of
processes) nothing but its rounding. ``controls`` only adds metrics."""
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
"""By part of a config, its keys that only say where things are, or how the same is computed: a run
goes on under others. They change results by rounding at most."""
READ_BY_OTHERS: Mapping[str, tuple[type, str]] = {
    "stage": (str, "a text"),
    "steps": (int, "a whole number"),
    "data": (dict, "a mapping"),
    "sampler": (dict, "a mapping"),
}
"""Keys of a run's config that more than its own stage reads, and what they are there."""
INHERITED = "inherited.json"
"""In the run folder: facts that came with the weights that the run began with."""
BEGUN = (
    *("config.yaml", "provenance.json", "data.json", "data_seen.json", "progress.json"),
    *("wandb", "wandb_id", "stalls", "profile", "baseline", INHERITED, GENERATOR, INPUTS),
)
"""What a run may write before its first result."""
FREE_GOING_ON = (
    "workers",
    "data.workers",
    "latents.workers",
    "max_unusable",
    "loop.log_every",
    "loop.evaluate_every",
    "loop.checkpoint_every",
    "loop.checkpoint_minutes",
    "loop.keep_last",
)
"""Paths of keys that decide what a run writes and when, not what it learns: it may go on with
others, but they are part of what a run of a study is found again by."""
MICRO_BATCHES = ("slots", "data.slots", "data.buckets")
"""Paths of keys that cut a step into micro-batches. They may change if the step keeps its size."""
QUARANTINE = "quarantine.jsonl"
"""In the run folder: clips that could not be used, and which took their places."""
STAGE = re.compile(rb"^stage:", re.MULTILINE)


def checkpoint_folders(folder: Path) -> list[Path]:
    """Checkpoints in a ``checkpoints/``, oldest first; folders of other names are not ours."""
    found = (p for p in folder.glob("step_*") if CHECKPOINT.fullmatch(p.name))
    return sorted(path for path in found if path.is_dir())


def step_of_folder(path: Path) -> int:
    """Step of a checkpoint, by the name of its folder."""
    return int(path.name.removeprefix("step_"))


def is_finished(folder: Path) -> bool:
    """Whether ``folder`` holds a run that has ended, and has no file to make again."""
    return (folder / FINISHED).exists() and lost_file(folder) is None


def is_run(folder: Path) -> bool:
    """Whether ``folder`` is one that a stage has made."""
    return (folder / "config.yaml").is_file()


def read_config(folder: Path) -> dict[str, Any]:
    """The resolved config of a run.

    Raises:
        ConfigError: if ``folder`` is no run folder, or its config is damaged.
    """
    path = folder / "config.yaml"
    if not path.is_file():
        if str(folder).startswith(("box:", "hub:")):
            raise ConfigError(
                f"{folder}: names weights, but a run folder is needed here; set `init: {folder}` "
                "to train from them"
            )
        what = (
            "not a run folder (it has no config.yaml)" if folder.exists() else "no such run folder"
        )
        raise ConfigError(f"{folder}: {what}; `pvvae train` makes one, `pvvae status` lists them")
    read_provenance(folder)  # refuses a run from a newer release
    data = read_yaml_text(path)
    if not isinstance(data, dict) or not all(isinstance(key, str) for key in data):
        raise ConfigError(f"{path}: damaged: a run's config is a mapping of words")
    for key, (kind, words) in READ_BY_OTHERS.items():
        value = data.get(key)
        if key == "sampler" and value is None:  # a denoiser need not recommend one
            continue
        if key in data and (not isinstance(value, kind) or isinstance(value, bool)):
            raise ConfigError(f"{path}: damaged: {key} must be {words}, got {quoted(value)}")
    return data


def read_metrics(folder: Path, kind: str | None = None) -> list[dict[str, Any]]:
    """Lines of metrics.jsonl, of one kind or all; none if there is no such file.

    The last line of a killed run may be cut, and is passed over.

    Raises:
        ConfigError: for any other line that no run writes; the message has its number.
    """
    path = folder / "metrics.jsonl"
    if not path.exists():
        return []
    texts = read_text(path).split("\n")
    lines = [
        parse_metrics(text, f"{path}:{n}") for n, text in enumerate(texts[:-1], 1) if text.strip()
    ]
    with suppress(ConfigError):
        lines.append(parse_metrics(texts[-1], str(path)))
    return [line for line in lines if kind in (None, line["kind"])]


def parse_metrics(text: str, where: str) -> dict[str, Any]:
    """A line of metrics.jsonl.

    Raises:
        ConfigError: if no run writes such a line.
    """
    data = parse_json(text, where)
    if (
        not isinstance(data, dict)
        or not _is_whole(data.get("step"))
        or not isinstance(data.get("kind"), str)
        or not _are_numbers(data.get("times", {}))
    ):
        raise ConfigError(f"{where}: damaged: no line of a run's metrics")
    return data


def _is_whole(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def _are_numbers(values: Any) -> bool:
    return isinstance(values, dict) and all(
        isinstance(value, int | float | None) for value in values.values()
    )


def step_of(line: str) -> int | None:
    """The step of a line of metrics.jsonl; None if the line is not whole."""
    try:
        return int(json.loads(line)["step"])
    except (ValueError, TypeError, LookupError, RecursionError, OverflowError):
        return None  # the last line of a killed run


def check_same_config(folder: Path, plain: Mapping[str, Any], config: Any = None) -> None:
    """Refuse to go on in a folder with another config or changed inputs, if it has results.

    Args:
        folder: of a run, or where one will be.
        plain: the resolved config, ``stage`` included.
        config: its dataclass. Keys that are newer than the run must have its defaults; without it
            they are left for the stage to check.

    Raises:
        ConfigError: naming the first key that differs, or the inputs that have changed.
    """
    if not is_begun(folder):
        check_latents_current(plain)
        return
    then = read_config(folder)
    now = restricted(plain, then) if config is None else plain
    found = codec.differences(bound(with_defaults(then, config)), bound(now))
    other = [line for line in found if not _may_change(line.partition(": ")[0], folder, plain)]
    if other:
        if other[0].startswith("batch: ") and "slots" in plain:
            other[0] += " (batch counts a whole step; to need less memory, raise only slots)"
        has_weights = "init" in plain and checkpoint_folders(folder / "checkpoints")
        keeping = f" (with init={folder} to keep its weights)" if has_weights else ""
        raise ConfigError(
            f"{folder}: this run folder was made with another config: {other[0]}"
            f"{f' and {len(other) - 1} more' if len(other) > 1 else ''}; "
            f"choose another run=...{keeping}, or continue it as it began: "
            f"pvvae train {folder / 'config.yaml'} run={folder}"
        )
    check_inputs(folder, plain, done=is_finished(folder) and not is_longer(folder, plain))


def changes(folder: Path, plain: Mapping[str, Any]) -> list[str]:
    """What differs, as ``key: before != now``, when a run with results goes on with ``plain``.

    Keys that the version which began the run did not have are left out: they did not change.
    """
    if not is_begun(folder):
        return []
    then = {key: value for key, value in read_config(folder).items() if key != "run"}
    return codec.differences(then, restricted(plain, then))


def is_done(folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether a run is complete, and ``plain`` asks for no more steps than it has taken."""
    if not is_finished(folder) or is_longer(folder, plain):
        return False
    # A new recommendation is stored by starting the run, which then has no step left to take.
    return not _recommends(plain) or plain.get("sampler") == read_config(folder).get("sampler")


def _recommends(plain: Mapping[str, Any]) -> bool:
    """Whether the key ``sampler`` only recommends one, and so changes no result of the run."""
    return plain.get("stage") == "latte"


def is_longer(folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether ``plain`` asks for more steps than the run's own config."""
    if not (folder / "config.yaml").is_file():
        return False
    before, now = read_config(folder).get("steps"), plain.get("steps")
    return isinstance(before, int) and isinstance(now, int) and now > before


def _may_change(path: str, folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether a run goes on as it would have with the old value of a key."""
    if path == "steps":
        return is_longer(folder, plain) and _any_length(plain)
    if path.partition(".")[0] == "sampler" and _recommends(plain):
        return True
    if path in MICRO_BATCHES:
        return _clips_per_step(plain) == _clips_per_step(read_config(folder))
    if path in DATA:
        where = value_at(plain, path)
        seen = data_seen(folder).get(path)
        before = value_at(read_config(folder), path)
        if seen is None and isinstance(before, str):
            seen = index_digest(before)
        now = index_digest(where) if isinstance(where, str) else None
        return now is not None and bool(now == seen or is_accepted(now, plain))
    if has_moved(path, folder, plain):
        return True
    if path == "objective.drop":  # what "batch" was before it drew one number for all slots
        return (value_at(read_config(folder), path), value_at(plain, path)) == ("batch", "slot")
    migrated = migrated_settings(folder, read_config(folder))
    return path in FREE_GOING_ON or (path, value_at(plain, path)) in migrated.items()


def _clips_per_step(plain: Mapping[str, Any]) -> Any:
    """A denoiser's batch, or a VAE's buckets as if each step were a single slot."""
    slots, buckets = value_at(plain, "data.slots"), value_at(plain, "data.buckets")
    with suppress(TypeError, KeyError):
        return [bucket | {"batch": slots * bucket["batch"]} for bucket in buckets]
    return plain.get("batch")


def _any_length(plain: Mapping[str, Any]) -> bool:
    """Whether no learning rate depends on how many steps there will be."""
    names = ["optimizer"]
    if plain.get("discriminator") is not None:
        names.append("discriminator_optimizer")
    return all(value_at(plain, f"{name}.schedule") == "constant" for name in names)


def is_begun(folder: Path) -> bool:
    """Whether a run is there that has written more than what it writes when it begins."""
    if not is_run(folder):
        return False
    return any(p.name not in BEGUN and not p.name.startswith(".") for p in folder.iterdir())


def runs_below(folder: Path) -> list[Path]:
    """Run folders at or below ``folder``, in order of their paths, damaged ones among them.

    Raises:
        ConfigError: if there is none.
    """
    if not folder.is_dir():
        raise ConfigError(
            f"{folder}: no such folder; name the one that holds your runs, usually `runs`"
        )
    configs = find_below(folder, "config.yaml")
    found = sorted(path.parent for path in configs if _is_shown(path, folder))
    runs = [path for path in found if _may_be_run(path)]
    if not runs:
        raise ConfigError(f"{folder}: no runs in it yet; `pvvae train CONFIG` makes one")
    return runs


def _is_shown(path: Path, folder: Path) -> bool:
    """Whether no folder on the way is hidden, as that is in which a command keeps its work."""
    return not any(part.startswith(".") for part in path.relative_to(folder).parts)


def _may_be_run(folder: Path) -> bool:
    """Whether its config names a stage, or does not let itself be read."""
    with suppress(OSError):
        if STAGE.search((folder / "config.yaml").read_bytes()):
            return True  # every run's own has it; what shows the run reads the rest
    try:
        return "stage" in read_config(folder)
    except ConfigError:
        return True


def bound(plain: Mapping[str, Any]) -> dict[str, Any]:
    """A config without the keys that may change from one start of a run to the next."""
    fixed = {**plain, **dict.fromkeys(FREE_KEYS)}
    for name, keys in FREE_WITHIN.items():
        if isinstance(fixed.get(name), dict):
            fixed[name] = fixed[name] | dict.fromkeys(keys)
    return fixed
