"""Reading stored mappings in today's form, with one step for each change of their format.

A step is a function from one mapping to the next. It works in memory, since stored folders may be
shared or read-only, and it leaves a mapping of a later form as it is.
"""

import functools
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError

type Stored = dict[str, Any]
type Release = tuple[int, int]
"""The major and the minor version."""
type Kind = Literal[
    "run_config",
    "outcome",
    "provenance",
    "data_facts",
    "clip_manifest",
    "jobs",
    "mirroring",
    "weights",
    "pack_settings",
    "shapes",
    "latent_statistics",
]

PROVENANCE = "provenance.json"
"""In the run folder. Its version stamp covers the whole folder."""
STOPS_COLLAPSE = "stops_collapse"
"""Key in it: whether the run rolls back after a collapse by default."""
CLEAN_AVERAGE = "clean_average"
"""In a run's provenance: whether its moving average leaves the initial weights out."""
PLANAR = "planar_crops"
"""Key in a run's ``data.json``: whether a VAE's run crops videos before they become RGB."""
TRAINING_SECONDS = "training_seconds"
"""Key in the costs of an outcome."""
UNSTATED = {"enlarge": True, "fast_decode": False, "aligned_chroma": False}
"""The values of a pack's settings that its index leaves out, as the first indexes did."""
TILED_STAGES = (
    *("extract_latents", "latte", "generate", "show_clips"),
    *("evaluate_reconstruction", "evaluate_continuation", "evaluate_effect"),
)
WINDOWED_STAGES = ("extract_latents", "evaluate_generation", "evaluate_reconstruction")


def read(kind: Kind, path: Path) -> Stored:
    """A JSON file in today's form, without its stamp.

    Raises:
        ConfigError: if it is missing or damaged, or if a later release has written it.
    """
    data = formats.check(read_object(path), path)
    with expected_form(path):
        return upgraded(kind, data)


def upgraded(kind: Kind, data: Mapping[str, Any]) -> Stored:
    """A mapping that has been read already, in today's form."""
    return functools.reduce(lambda earlier, step: step(earlier), STEPS[kind], dict(data))


def release_of(path: Path) -> Release | None:
    """The release that wrote a JSON file; None if the file is missing or damaged."""
    try:
        version = read_object(path).get(formats.RELEASE_KEY, "0.1.0")
    except ConfigError:
        return None
    found = re.match(r"(\d+)\.(\d+)", str(version))
    return (int(found[1]), int(found[2])) if found else None


def check_extensible(shards: Path, index: Mapping[str, Any] | None) -> None:
    """Refuse to pack into a folder of the first release, which kept no record of its sources."""
    settings = index["settings"] if index else {}
    is_finished = "fingerprint" in settings and "group" not in settings
    if is_finished or (shards / ".survey.jsonl").exists():
        remedy = "train on it as it is, or choose" if is_finished else "it is unfinished, so choose"
        raise ConfigError(
            f"{shards}: pvvae 0.1.0 packed it, and nothing can be added; {remedy} another folder"
        )


def equal_shares(config: Stored) -> Stored:
    """Before 0.4.0, all classes were sampled equally often."""
    return {"class_shares": "equal"} | config if config.get("stage") == "generate" else config


def first_windows(config: Stored) -> Stored:
    """Before 0.5.0, a stage took only the first clip of each stored video."""
    return {"windows": "first"} | config if config.get("stage") in WINDOWED_STAGES else config


def former_defaults(stage: object) -> Stored:
    """The defaults that a stage had before 0.10.0, which no config of that time states."""
    tile = {"tile": None} if stage in TILED_STAGES else {}
    return {"score_on": "all", "psnr_frames": "all", **tile}


def undivided(config: Stored) -> Stored:
    """Before 0.10.0, the held-out clips served validation and evaluation alike, and so on."""
    return config if "score_on" in config else former_defaults(config.get("stage")) | config


def undivided_outcome(outcome: Stored) -> Stored:
    """The runs of an outcome from before 0.10.0 had :func:`former_defaults`."""
    return {"former_defaults": True} | outcome


def warned_collapses(provenance: Stored) -> Stored:
    """Before 0.7.0, a run went on after a collapse."""
    return {STOPS_COLLAPSE: False} | provenance


def averages_from_start(provenance: Stored) -> Stored:
    """Before 0.10.0, a moving average began as the initial weights, and forgot them slowly."""
    return {CLEAN_AVERAGE: False} | provenance


def rgb_crops(facts: Stored) -> Stored:
    """Before 0.7.0, videos became RGB before they were cropped."""
    return {PLANAR: False} | facts


def own_rates(manifest: Stored) -> Stored:
    """Before 0.5.0, an evaluation took the first clip of each video, whatever rate was asked."""
    draw = {"fps": None, "windows": "first"} | manifest["draw"]
    return manifest | {"draw": draw, "ignores_fps": "windows" not in manifest["draw"]}


def still_camera(manifest: Stored) -> Stored:
    """The clips of an evaluation could at first not be given a camera motion."""
    return manifest | {"draw": {"camera_motion": 0.0} | manifest["draw"]}


def needs_by_name(jobs: Stored) -> Stored:
    """Before 0.5.0, the record of a Slurm job had only the ids of the jobs that it waited for."""
    names = {record["job"]: name for name, record in jobs.items()}
    return {
        name: {"needs": [names[j] for j in one.get("after", ()) if j in names], "when": "afterok"}
        | one
        for name, one in jobs.items()
    }


def without_options(jobs: Stored) -> Stored:
    """The record of a Slurm job at first lacked the options with which to submit it again."""
    return {name: {"sbatch": []} | one for name, one in jobs.items()}


def mirrored_sides(record: Stored) -> Stored:
    """Before 0.5.0, clips that say left or right were mirrored too, and no record was written."""
    return {"captions": None, "spares_sides": bool(record)} | record


def without_prefix(weights: Stored) -> Stored:
    """The names of an ``Autoencoder``'s weights at first began with ``vae.``."""
    return {name.removeprefix("vae."): tensor for name, tensor in weights.items()}


def plain_packing(settings: Stored) -> Stored:
    """A pack at first enlarged small sources, and had no choices of how videos were encoded."""
    return UNSTATED | settings


def usual_side(made: Stored) -> Stored:
    """Clips of shapes at first had one size, which their folder did not name."""
    return {"side": 64} | made


def distinct_latents(facts: Stored) -> Stored:
    """At first, every latent was of another clip, so only the latents were counted."""
    return {"unique": facts["count"]} | facts


def unknown_encoder(facts: Stored) -> Stored:
    """Latents at first had no digest of the weights that made them."""
    return {"encoder": ""} | facts


def empty_parts(outcome: Stored) -> Stored:
    """The first outcomes had fewer parts. Most of the later ones are still left out if empty."""
    parts = ("hours", "shared", "times", "sweeps", "labels")
    return {"scored": [], **{name: {} for name in parts}} | outcome


STEPS: Mapping[Kind, Sequence[Callable[[Stored], Stored]]] = {
    "run_config": (equal_shares, first_windows, undivided),
    "outcome": (undivided_outcome, empty_parts),
    "provenance": (warned_collapses, averages_from_start),
    "data_facts": (rgb_crops,),
    "clip_manifest": (own_rates, still_camera),
    "jobs": (needs_by_name, without_options),
    "mirroring": (mirrored_sides,),
    "weights": (without_prefix,),
    "pack_settings": (plain_packing,),
    "shapes": (usual_side,),
    "latent_statistics": (distinct_latents, unknown_encoder),
}
"""The steps of each format, oldest first."""


# --- Steps that need more than one mapping


def with_deviations(latents: Stored, config: Stored, look_up: Callable[[], Stored]) -> Stored:
    """In 0.3.0, a denoiser recorded neither its latents' measured deviations nor class sizes.

    ``config`` is that of its run. ``look_up`` describes the latents that the run names, or raises a
    ``ConfigError`` if they are gone.
    """
    if latents.get("data_std"):
        return latents
    if not config.get("channel_weighting"):
        latents = latents | {"data_std": latents["std"]}
    with suppress(ConfigError):
        found = look_up()
        if all(list(found[key]) == latents[key] for key in ("mean", "classes")):
            return latents | {"data_std": found["std"], "class_clips": found["class_clips"]}
    return latents


def with_trained_sizes(facts: Stored, look_up: Callable[[], Sequence[Sequence[int]]]) -> Stored:
    """Before 0.10.0, a run did not inherit the sizes of the clips that its ``init`` had seen.

    ``look_up`` gives those of the weights as they are now, or raises a ``ConfigError``.
    """
    with suppress(ConfigError):  # a damaged earlier run must not keep this one from loading
        return facts | {"trained_sizes": facts.get("trained_sizes") or list(map(list, look_up()))}
    return facts


def keeps_verdict(source: Mapping[str, Any]) -> bool:
    """Before 0.4.0, a source had no thumbnails by which to confirm a copy, which stays one."""
    return bool(source["copy_of"] and not source["thumbnails"])


def timed_alike(costs: Sequence[Mapping[str, float]]) -> list[dict[str, float]]:
    """Before 0.9.0, outcomes had only the time of whole runs, which is never mixed with another.

    The ``seconds`` of a study's outcomes are those of training if all of them have these.
    """
    alike = [dict(one) for one in costs]
    if all(TRAINING_SECONDS in one for one in alike):
        for one in alike:
            one["seconds"] = one.pop(TRAINING_SECONDS)
    return alike


def measured_in_all(rows: Sequence[Mapping[str, object]]) -> list[str]:
    """The measurements that all rows of an evaluation have, since its first may lack later ones."""
    return [name for name in rows[0] if all(name in row for row in rows)]


def has_step_zero(row: Mapping[str, object]) -> bool:
    """Before 0.4.0, the row of a continued clip lacked today's control; it is measured again."""
    return "step_zero" in row


def known_by_index(seen: Mapping[str, str], fingerprints: Mapping[str, Any]) -> dict[str, str]:
    """A run at first recorded no fingerprints, but only the digests of indexes (``seen``).

    The result has these digests for the inputs that can be recognised in no other way.
    """
    return {key: digest for key, digest in seen.items() if key not in fingerprints}


def predates_fingerprints(run: Path) -> bool:
    """A run at first recorded no inputs, and its config named the VAE that it took by default."""
    return not (run / "inputs.json").is_file()
