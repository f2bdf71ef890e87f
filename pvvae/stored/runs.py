"""Continuing a run that an earlier release began, with the behaviour that it began with.

``stored`` is the config as its folder has it, and ``plain`` the one that it is to continue with.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae.config import apply_values
from pvvae.config.layers import ABSENT, found_at
from pvvae.config.reading import read_config_file, read_object, read_yaml_text
from pvvae.config.sources import name_in_configs
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.stored.steps import PROVENANCE, former_defaults

MIGRATED = "migrated"
"""Key in provenance.json: the settings that were migrated, by path."""
RESTARTED = "rollouts_restarted"
"""Key in provenance.json that says that all samples were made by the current method."""
RESHUFFLED_ABOVE = 2**20


def _is_first_release(stored: Mapping[str, Any]) -> bool:
    """Whether the first release wrote a run's config. It had no stamp; later ones have this key."""
    return "accept_data" not in stored


def migrated_settings(folder: Path) -> dict[str, Any]:
    """The settings, by key path, that make this release continue an older run unchanged."""
    stored = _written(folder)
    needed, former = _equivalents(stored), former_settings(folder)
    if _is_first_release(stored) or (needed.keys() & {"class_shares", "windows"}) - stored.keys():
        return needed | former
    recorded = _provenance(folder).get(MIGRATED)
    return (recorded if isinstance(recorded, dict) else {}) | former


def former_settings(folder: Path) -> dict[str, Any]:
    """The defaults from before 0.10.0 that a run began with; empty for a later one."""
    stored, recorded = _written(folder), _provenance(folder).get(MIGRATED)
    former = former_defaults(stored.get("stage"))
    if "score_on" not in stored:
        return {key: value for key, value in former.items() if key not in stored}
    return {key: former[key] for key in former if isinstance(recorded, dict) and key in recorded}


def has_former_defaults(folder: Path) -> bool:
    """Whether a folder holds a run that began before 0.10.0; a damaged one is made again."""
    with suppress(ConfigError):
        return (folder / "config.yaml").is_file() and bool(former_settings(folder))
    return False


def migrate(folder: Path, plain: Mapping[str, Any]) -> dict[str, Any]:
    """Adapt the config ``plain`` to behave as it did in the release that began the run."""
    needed = migrated_settings(folder)
    return apply_values(plain, {k: v for k, v in _equivalents(plain).items() if k in needed})


def is_migration(folder: Path, path: str, plain: Mapping[str, Any]) -> bool:
    """Whether the value of ``plain`` at ``path`` is today's name for what a run began with."""
    now = _at(plain, path)
    if path == "objective.drop":  # what "batch" was before it drew one number for all micro-batches
        return (_at(_written(folder), path), now) == ("batch", "slot")
    return (path, now) in migrated_settings(folder).items()


def _equivalents(plain: Mapping[str, Any]) -> dict[str, Any]:
    """The settings that reproduce how the config ``plain`` behaved in the first release."""
    found = {}
    if _at(plain, "objective.drop") == "batch" and _at(plain, "data.slots") != 1:
        found["objective.drop"] = "slot"
    if _at(plain, "backbone.name") == "cnn":
        found["backbone.single_frame_taps"] = "all"
    if plain.get("stage") == "generate":
        found["class_shares"] = "equal"
    if plain.get("stage") == "extract_latents":
        found["windows"] = "first"
    return found


def going_on(
    folder: Path, plain: Mapping[str, Any], shards: Iterable[str], *, goes_on: bool
) -> Iterator[str]:
    """Record how a run continues before its config is rewritten, and yield lines for the user.

    ``shards`` are the folders of its data, and ``goes_on`` is whether it has work left.
    """
    known, needed = _provenance(folder), migrated_settings(folder)
    applied = {key: new for key, new in needed.items() if _at(plain, key) == new}
    if applied and applied != known.get(MIGRATED):
        write_json(folder / PROVENANCE, known | {MIGRATED: applied})
    if goes_on and (line := _set_aside_old_rollouts(folder)):
        yield line
    for reason in numeric_changes(folder, plain, shards) if goes_on else ():
        yield f"{folder}: numbers will differ from the release that began it: {reason}"


def _set_aside_old_rollouts(folder: Path) -> str | None:
    """Move aside the samples of an unfinished pre-0.4.0 rollout; return a message if it had any.

    That release changed how given frames are picked and encoded, so the rest would not match them.
    """
    stored = _written(folder)
    if stored.get("stage") != "generate" or not stored.get("known"):
        return None
    known = _provenance(folder)
    if "class_shares" not in migrated_settings(folder) or known.get(RESTARTED):
        return None
    clips, aside = folder / "clips", folder / "clips_before_0.4"
    if count := len(list(clips.glob("[!.]*.npy"))):
        clips.rename(aside)
    write_json(folder / PROVENANCE, known | {RESTARTED: True})
    if not count:
        return None
    return (
        f"{folder}: videos are continued by another method since 0.4.0, so all samples are made "
        f"again; the {count} earlier ones are in {aside}"
    )


def numeric_changes(folder: Path, plain: Mapping[str, Any], shards: Iterable[str]) -> Iterator[str]:
    """Why a run that continues with ``plain`` on ``shards`` will differ from an unbroken one."""
    if not _is_first_release(stored := _written(folder)):
        return
    for key, value in migrated_settings(folder).items():
        if _at(plain, key) != value:
            yield f"it began with what is now {key}={value}"
    if stored.get("discriminator"):
        objective = plain["objective"]
        if 0 < objective["gan_start"] - objective["discriminator_warmup"] < plain["steps"]:
            yield "the discriminator's learning rate schedule now starts at its own first step"
    facts = folder / "data.json"
    if facts.is_file() and read_object(facts).get("samples", 0) > RESHUFFLED_ABOVE:
        yield f"more than {RESHUFFLED_ABOVE:,} samples are now shuffled in another order"
    if any(_is_decoded(Path(one)) for one in shards):
        yield "frames decoded from video files are now about one level of 255 brighter"
    if any(_at(stored, f"{key}.frame_stride") not in (None, 1) for key in ("data", "latents")):
        yield "held-out clips now use frame_stride too"


def _is_decoded(shards: Path) -> bool:
    """Whether a folder of shards holds media files instead of arrays of frames."""
    index = shards / "index.json"
    if (shards / "index.pvvae.json").is_file():
        return True
    return index.is_file() and _at(read_object(index), "settings.store") == "file"


def expected_files(run: Path, facts: Mapping[str, Any]) -> Iterator[str]:
    """The main results of a run without a record, as releases before 0.4 left them."""
    with suppress(ConfigError, LookupError, TypeError, ZeroDivisionError):
        plain = read_yaml_text(run / "config.yaml")
        if plain["stage"] == "generate":
            yield from (f"clips/{i:06d}.npy" for i in range(min(facts["clips"], plain["num"])))
        elif plain["stage"] == "extract_latents":
            for split, clips in facts.items():
                yield f"{split}/stats.json"
                shards = range(-(-clips // plain["clips_per_shard"]))
                yield from (f"{split}/{number:05d}.safetensors" for number in shards)
        elif str(plain["stage"]).startswith(("evaluate_", "measure_")):
            yield "results.json"


def keys_in_command(provenance: Mapping[str, Any], path: Path) -> tuple[str, ...] | None:
    """The keys that the user gave a run of 0.1.0, which recorded only its command line.

    The result is None if that command named another config than ``path``.
    """
    name = re.escape(name_in_configs(path) or path.name)
    found = re.search(rf"[ /]{name}( .*)?$", str(provenance.get("command")))
    return tuple(re.findall(r" ([\w.]+)=", found[1] or "")) if found else None


def unkept_wandb_id(run: Path) -> str | None:
    """The id of a run that began before ids were kept, from the names of wandb's own folders."""
    begun = sorted((run / "wandb").glob("*run-*-*"), key=lambda found: found.name.split("-")[-2])
    return begun[-1].name.split("-")[-1] if begun else None


def whole_weights(checkpoint: Path, network: str) -> Path:
    """The single file in which the first checkpoints stored a network's weights."""
    return checkpoint / f"{network}.safetensors"


def _written(folder: Path) -> dict[str, Any]:
    return read_config_file(folder / "config.yaml")


def _provenance(folder: Path) -> dict[str, Any]:
    try:
        return read_object(folder / PROVENANCE)
    except ConfigError:  # a run works without it
        return {}


def _at(data: Mapping[str, Any], path: str) -> Any:
    return None if (value := found_at(data, path)) is ABSENT else value
