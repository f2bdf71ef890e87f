"""Settings that let a run of an earlier release continue as it began."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from pvvae.config import apply_values
from pvvae.config.reading import read_object
from pvvae.files import write_json
from pvvae.run.data_seen import data_named, value_at
from pvvae.run.provenance_file import PROVENANCE, read_provenance

MIGRATED = "migrated"
"""Key in provenance.json: the settings that were migrated, by path."""
RESTARTED = "rollouts_restarted"
"""Key in provenance.json that says that all samples were made by the current method."""
RESHUFFLED_ABOVE = 2**20
TINY_RUNS, FORMER_TINY_RUNS = "runs/quickstart_scratch/", "runs/quickstart/"


def _is_first_release(stored: Mapping[str, Any]) -> bool:
    """Whether the first release wrote a run's config. It had no stamp; later ones have this key."""
    return "accept_data" not in stored


def migrated_settings(folder: Path, stored: Mapping[str, Any]) -> dict[str, Any]:
    """The values, by path, under which this release trains a run as it was begun."""
    if stored.get("stage") == "generate" and "class_shares" not in stored:  # before 0.4.0
        return _equivalents(stored)
    if stored.get("stage") == "extract_latents" and "windows" not in stored:  # before 0.5.0
        return _equivalents(stored)
    if not _is_first_release(stored):
        recorded = read_provenance(folder).get(MIGRATED)
        return recorded if isinstance(recorded, dict) else {}
    return _equivalents(stored)


def migrate(folder: Path, stored: Mapping[str, Any], plain: Mapping[str, Any]) -> dict[str, Any]:
    """``plain`` with the meaning that it had when the run began."""
    needed = migrated_settings(folder, stored)
    return apply_values(plain, {k: v for k, v in _equivalents(plain).items() if k in needed})


def _equivalents(plain: Mapping[str, Any]) -> dict[str, Any]:
    """The values that now give what ``plain`` gave in the first release."""
    found = {}
    if value_at(plain, "objective.drop") == "batch" and value_at(plain, "data.slots") != 1:
        found["objective.drop"] = "slot"
    if value_at(plain, "backbone.name") == "cnn":
        found["backbone.single_frame_taps"] = "all"
    if plain.get("stage") == "generate":
        found["class_shares"] = "equal"
    if plain.get("stage") == "extract_latents":
        found["windows"] = "first"
    return found


def set_aside_old_rollouts(folder: Path, stored: Mapping[str, Any]) -> str | None:
    """Move away the samples of an unfinished rollout from before 0.4.0; a line if there were any.

    That release changed how given frames are picked and encoded, so the rest would not match them.
    """
    if stored.get("stage") != "generate" or not stored.get("known"):
        return None
    known = read_provenance(folder)
    if "class_shares" not in migrated_settings(folder, stored) or known.get(RESTARTED):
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


def numeric_changes(
    folder: Path, stored: Mapping[str, Any], plain: Mapping[str, Any]
) -> Iterator[str]:
    """Why a run that continues with ``plain`` will differ from an uninterrupted one."""
    if not _is_first_release(stored):
        return
    for key, value in migrated_settings(folder, stored).items():
        if value_at(plain, key) != value:
            yield f"it began with what is now {key}={value}"
    if stored.get("discriminator"):
        objective = plain["objective"]
        if 0 < objective["gan_start"] - objective["discriminator_warmup"] < plain["steps"]:
            yield "the discriminator's learning rate schedule now starts at its own first step"
    facts = folder / "data.json"
    if facts.is_file() and read_object(facts).get("samples", 0) > RESHUFFLED_ABOVE:
        yield f"more than {RESHUFFLED_ABOVE:,} samples are now shuffled in another order"
    if any(_is_decoded(Path(shards)) for shards in data_named(plain).values()):
        yield "frames decoded from video files are now about one level of 255 brighter"
    if any(value_at(stored, f"{key}.frame_stride") not in (None, 1) for key in ("data", "latents")):
        yield "held-out clips now use frame_stride too"


def _is_decoded(shards: Path) -> bool:
    """Whether a folder of shards holds media files instead of arrays of frames."""
    index = shards / "index.json"
    if (shards / "index.pvvae.json").is_file():
        return True
    return index.is_file() and value_at(read_object(index), "settings.store") == "file"


def former_folders(data: Mapping[str, Any], stated: tuple[str, ...]) -> dict[str, str]:
    """By key, the runs of configs/tiny that exist only where the first release put them."""
    found = {}
    for key, value in data.items():
        if key not in stated and isinstance(value, str) and value.startswith(TINY_RUNS):
            former = value.replace(TINY_RUNS, FORMER_TINY_RUNS, 1)
            command = str(read_provenance(Path(former)).get("command"))
            if "configs/tiny/" in command and not Path(value).exists():
                found[key] = former
    return found
