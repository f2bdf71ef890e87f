"""The keys of a denoiser that follow from its latents, and so may be left out of a config."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import fields
from pathlib import Path
from typing import Any

from arch.interface import DenoiserConfig
from arch.registry import lookup
from pvvae import config as codec
from pvvae.data.latent_shards import LatentDataset
from pvvae.denoiser.online_latents import OnlineConfig
from pvvae.errors import ConfigError
from pvvae.pretrained.vae_source import fresh_vae

PAPER = (64, 5)
"""Channels and groups of the paper's latents (section 3.1), assumed until latents exist."""


def with_latent_shape(denoiser: Mapping[str, Any], latents: Any) -> dict[str, Any]:
    """The plain config ``denoiser`` with ``latent_channels``, and ``groups`` if it has that key.

    Args:
        denoiser: keys that it sets are kept.
        latents: the plain value of the stage's key of that name.
    """
    try:
        keys = {field.name for field in fields(lookup(DenoiserConfig, str(denoiser.get("name"))))}
    except ValueError:  # decoding the config reports it
        return dict(denoiser)
    missing = keys & {"latent_channels", "groups"} - denoiser.keys()
    if not missing:
        return dict(denoiser)
    channels, groups = _shape(latents)
    found = {"latent_channels": channels, "groups": groups}
    return {**{key: found[key] for key in missing}, **denoiser}


def _shape(latents: Any) -> tuple[int, int]:
    with suppress(ConfigError):  # the stage says what is missing when it opens them
        if isinstance(latents, str):
            return LatentDataset(Path(latents) / "train").shape[:2]
        online: OnlineConfig = codec.decode(OnlineConfig, latents)
        if isinstance(online.vae, str):
            return online.shape_in(Path(online.vae))[:2]
        return online.latent_shape(fresh_vae(online.vae).backbone)[:2]
    return PAPER
