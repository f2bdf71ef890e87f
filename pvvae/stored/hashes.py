"""The form in which a config is hashed, which stays the same when its class gains keys.

A study finds its runs and outcomes by these hashes, so none may ever change.
"""

import dataclasses
import functools
import inspect
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from arch.registry import file_name
from pvvae.config.codec import defaults_of
from pvvae.config.reading import read_object
from pvvae.stored.steps import former_defaults

# --- Keys that are left out at their default

ORIGINAL_KEYS = Path(__file__).with_name("original_keys.json")
"""The keys that each config class had when it was first released; never extend an entry. Any other
key enters an address only where it differs from its default, so new keys change no address."""
OURS = ("arch", "pvvae", "stages")


@functools.cache
def _original_keys() -> dict[str, list[str]]:
    return {name: keys.split() for name, keys in read_object(ORIGINAL_KEYS).items()}


def listed_name(config: type[Any]) -> str:
    """A class's name in ``ORIGINAL_KEYS``: its own, or for a stage's ``Config`` the stage's."""
    return file_name(config) if config.__name__ == "Config" else config.__name__


def without_added_defaults(plain: Any, config: Any) -> Any:
    """``plain``, the encoded ``config``, without added keys that are at their defaults."""
    if isinstance(config, tuple):
        return [without_added_defaults(*pair) for pair in zip(plain, config, strict=True)]
    if isinstance(config, dict):
        return {key: without_added_defaults(item, config.get(key)) for key, item in plain.items()}
    if not dataclasses.is_dataclass(config):
        return plain
    added: set[str] = set()
    for base in inspect.getmro(type(config)):  # a plugin's config may extend one of ours
        original = _original_keys().get(listed_name(base))
        if original is not None and base.__module__.partition(".")[0] in OURS:
            added |= defaults_of(base).keys() - original
    defaults = defaults_of(config)
    added -= former_defaults(plain.get("stage")).keys()  # :func:`without_later_keys` has these
    return {
        key: without_added_defaults(value, getattr(config, key, None))
        for key, value in plain.items()
        if key not in added or value != defaults.get(key)
    }


# --- Keys that are left out while they are null

_ENGINE_KEYS = tuple(
    f"{engine}.{key}"
    for engine in ("engine", "discriminator_engine")
    for key in ("autotune", "tf32", "deterministic", "reduce_precision")
)
_LOOP_KEYS = ("loop.checkpoint_minutes", "loop.min_checkpoint_minutes", "loop.keep_older")
LATER_KEYS: Mapping[str, Sequence[str]] = {
    **dict.fromkeys(
        ("image_pretrain", "predictive", "decoder_finetune"),
        (
            *(*_LOOP_KEYS, "objective.mean_over"),
            *("data.fps", "data.more", "data.bucket_per", "data.resize"),
            "backbone.patch_values",
            *("objective.lpips_precision", *_ENGINE_KEYS),
        ),
    ),
    "latte": (
        *("init", "time_shift", "early.sampler.time_shift", "early.target"),
        *("early.real_features", "early.random_start"),
        *(*_LOOP_KEYS, "latents.fps"),
        *_ENGINE_KEYS,
    ),
    "measure_training": _ENGINE_KEYS,
    "extract_latents": ("workers", "fps", "max_unusable"),
    "generate": ("sampler.time_shift", "tf32"),
    **dict.fromkeys(("evaluate_reconstruction", "evaluate_generation", "show_clips"), ("workers",)),
}
"""By stage, keys that were added after studies were published, and whose null keeps the old
behaviour. A null value is left out of the address, so runs made without the key still match."""


def without_later_keys(plain: Mapping[str, Any]) -> dict[str, Any]:
    """A stage's config without those of ``LATER_KEYS`` that are null, or former defaults."""
    former = former_defaults(plain.get("stage")).items()
    rest = {key: value for key, value in plain.items() if (key, value) not in former}
    for key in LATER_KEYS.get(plain.get("stage", ""), ()):
        rest = _without_null(rest, key.split("."))
    return rest


def _without_null(plain: Mapping[str, Any], path: Sequence[str]) -> dict[str, Any]:
    """Copy a config, dropping the nested key ``path`` if its value is null."""
    first, *rest = path
    if rest and isinstance(plain.get(first), Mapping):
        return {**plain, first: _without_null(plain[first], rest)}
    return {k: v for k, v in plain.items() if k != first or rest or v is not None}


# --- The rows of scaling laws


def as_in_laws(sets: Mapping[str, Any]) -> dict[str, Any]:
    """A stage's overrides without one that the sizes for CPUs only implied before 0.10.0.

    A law's rows state all overrides of their stage, so their hashes would cover it.
    """
    return {k: v for k, v in sets.items() if (k, v) != ("discriminator_engine.zero_stage", 2)}


# --- The names of counted FLOPs


def as_in_budgets(plain: Mapping[str, Any]) -> dict[str, Any]:
    """A config without the keys that the budgets of 0.4.0 and 0.5.0 were stored without."""
    rest = dict(plain)
    if other := rest.get("discriminator_optimizer"):
        rest["discriminator_optimizer"] = {k: v for k, v in other.items() if k != "name"}
    return rest | {"data": {k: v for k, v in rest["data"].items() if k != "held_out_camera_motion"}}
