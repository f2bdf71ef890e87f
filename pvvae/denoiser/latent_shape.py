"""The keys of a denoiser that follow from its latents, and so may be left out of a config."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import fields
from pathlib import Path
from typing import Any

from arch.interface import DenoiserConfig
from arch.registry import lookup
from pvvae import config as codec
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.shards.index import ShardIndex
from pvvae.denoiser.online_latents import OnlineConfig
from pvvae.errors import ConfigError
from pvvae.pretrained.text_encoder import TextConfig, encoder_size
from pvvae.pretrained.vae_source import fresh_vae
from pvvae.run.folder import is_begun, read_config

ASSUMED = {"latent_channels": 64, "groups": 5, "num_classes": 0}
"""Defaults used until the latents exist: the paper's shape (section 3.1), and no classes."""


def with_latent_shape(
    denoiser: Mapping[str, Any], latents: Any, *, run: Any = None, text: Any = None
) -> dict[str, Any]:
    """Complete the plain config ``denoiser`` with the channels, groups and classes of its latents.

    Args:
        denoiser: keys that it sets are kept, unless they are null.
        latents: the plain value of the stage's key of that name.
        run: the stage's folder. If the latents are gone, a run there still knows these keys.
        text: the stage's key of that name. With it there are no classes, and ``text_width`` is set.

    Raises:
        ConfigError: if the text encoder is not available.
    """
    try:
        keys = {field.name for field in fields(lookup(DenoiserConfig, str(denoiser.get("name"))))}
    except ValueError:  # decoding the config reports it
        return dict(denoiser)
    if isinstance(text, Mapping) and "text_width" in keys:
        width = denoiser.get("text_width") or _text_width(text, Path(str(run)))
        denoiser = {
            **denoiser,
            "text_width": width,
            "num_classes": denoiser.get("num_classes") or 0,
        }
    missing = {key for key in keys & ASSUMED.keys() if denoiser.get(key) is None}
    if not missing:
        return dict(denoiser)
    found = ASSUMED | (_of_latents(latents, missing) or _of_run(Path(str(run))))
    return {**denoiser, **{key: found[key] for key in missing}}


def _of_latents(latents: Any, keys: set[str]) -> dict[str, int]:
    found = {}
    with suppress(ConfigError):  # the stage says what is missing when it opens them
        if isinstance(latents, str):
            cached = LatentDataset(Path(latents) / "train")
            return dict(zip(ASSUMED, (*cached.shape[:2], len(cached.classes)), strict=True))
        online: OnlineConfig = codec.decode(OnlineConfig, latents)
        if "num_classes" in keys:
            with suppress(ConfigError):
                found["num_classes"] = len(ShardIndex.open(online.train, cut=True).classes)
        if keys - {"num_classes"}:
            if isinstance(online.vae, str):
                shape = online.shape_in(Path(online.vae))
            else:
                shape = online.latent_shape(fresh_vae(online.vae).backbone)
            found |= {"latent_channels": shape[0], "groups": shape[1]}
    return found


def _text_width(text: Mapping[str, Any], run: Path) -> int:
    model = codec.decode(TextConfig, text, "text").model
    return _of_run(run).get("text_width") or encoder_size(model)[0]


def _of_run(run: Path) -> dict[str, int]:
    stored = read_config(run).get("denoiser") if is_begun(run) else None
    return stored if isinstance(stored, dict) else {}
