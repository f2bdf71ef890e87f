"""``latent=tTsScC``: another compression for the VAE, in the notation of the paper's Table 1."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from arch import registry
from launchers.recipe.keys import Stage
from pvvae.errors import ConfigError, quoted, said_of

if TYPE_CHECKING:  # these import torch
    from arch.interface import Backbone, LatentFacts

LATENT = "latent"
NOTATION = re.compile(r"t([1-9]\d{0,5}) ?s([1-9]\d{0,5}) ?c([1-9]\d{0,5})", re.ASCII | re.I)


def read_latent(text: object) -> LatentFacts:
    """The channels and the stride that ``text`` names.

    Raises:
        ConfigError: if it is not in the paper's notation.
    """
    from arch.interface import LatentFacts, Stride

    found = NOTATION.fullmatch(text) if isinstance(text, str) else None
    if found is None:
        raise ConfigError(
            f"{LATENT}: must be like t4s8c16, which compresses time by 4 and space by 8 into 16 "
            f"channels; got {quoted(text)}"
        )
    time, space, channels = map(int, found.groups())
    return LatentFacts(channels, Stride(time, space))


def latent_label(text: object) -> str:
    """Normalize a latent's notation, as in ``t4s8c16``. Raises like :func:`read_latent`."""
    channels, (time, space) = read_latent(text)
    return f"t{time}s{space}c{channels}"


def with_latent(stage: Stage, *, typed: Collection[str]) -> Stage:
    """Configure a VAE stage's backbone for its ``latent``, keeping keys that the user ``typed``.

    Raises:
        ConfigError: if the backbone cannot have that latent.
    """
    from arch.interface import BackboneConfig

    plain = stage.plain.get("backbone")
    if stage.latent is None or not isinstance(plain, Mapping):
        return stage
    latent = read_latent(stage.latent)
    try:
        network = registry.lookup(BackboneConfig, str(plain.get("name")))
    except ValueError:
        return stage  # decoding reports an unknown name
    try:
        with said_of(f"{LATENT}={stage.latent}"):
            keys = network.keys_for_latent(latent, plain)
    except LookupError, TypeError:
        stage.load()  # raises, and names the key that is missing or has the wrong type
        raise
    changed = {f"backbone.{key}": value for key, value in keys.items() if plain.get(key) != value}
    return stage.with_sets({key: value for key, value in changed.items() if key not in typed})


def check_latents(stages: Sequence[Stage]) -> None:
    """Check that backbones produce the requested ``latent``, and that clips fit its stride.

    Raises:
        ConfigError: naming the stage and the key.
    """
    from pvvae.data.clip_shape import latent_grid

    for latent in dict.fromkeys(stage.latent for stage in stages if stage.latent):
        own = [stage for stage in stages if stage.latent == latent]
        backbone = _backbone(own, latent)
        for stage in own:
            for key, shape in _clip_shapes(stage):
                where = f"{LATENT}={latent} does not fit {stage.label or stage.kind}{key}"
                latent_grid(backbone, clip=(shape.frames, shape.height, shape.width), where=where)


def _backbone(stages: Sequence[Stage], latent: str) -> Backbone:
    """Check that all backbones produce ``latent``, and return the last on the meta device."""
    import torch

    configs = []
    for stage in stages:
        if "backbone" in stage.plain and (config := stage.load().backbone) not in configs:
            configs.append(config)
    for config in configs:
        with torch.device("meta"), said_of("backbone"):
            backbone: Backbone = config.build()
        if backbone.latent_config != latent:
            raise ConfigError(
                f"{LATENT}={latent}: backbone {config.name} has {backbone.latent_config} with "
                f"these keys; change the backbone's keys, or use {LATENT}={backbone.latent_config}"
            )
    return backbone


def _clip_shapes(stage: Stage) -> Iterator[tuple[str, Any]]:
    """Yield the config path and the shape of each kind of clip that the stage gives to the VAE."""
    config = stage.load()
    if "backbone" in stage.plain and hasattr(config, "held_out"):
        yield from ((f".data.buckets[{i}]", one) for i, one in enumerate(config.data.buckets))
        yield ".held_out", config.held_out
    elif (section := stage.clip_section) is not None:
        yield (f".{section}", getattr(config, section)) if section else ("", config)
