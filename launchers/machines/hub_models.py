"""The hub's models that jobs load, fetched beforehand, since compute nodes are often offline."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from arch import registry
from arch.interface import PeerConfig
from arch.peers.diffusers import DiffusersConfig
from pvvae.errors import ConfigError
from pvvae.evaluation.judges import MOTION
from pvvae.pretrained import hub_cache
from pvvae.pretrained.box import HUB, located
from pvvae.pretrained.text_encoder import fetch_encoder
from pvvae.pretrained.vae_folder import hub_errors
from pvvae.run.data_seen import value_at
from pvvae.run.inputs import inputs_of

PEER_FILES = (
    "config.json",
    "diffusion_pytorch_model.safetensors*",
    "diffusion_pytorch_model-*[0-9].safetensors",
)
"""The files of a repository that a ``diffusers`` VAE needs, without variants in other
precisions."""


def hub_problems(configs: Sequence[Mapping[str, Any]], *, fetch: bool) -> Iterator[str]:
    """What is wrong with the models that resolved configs name; ``fetch`` downloads them."""
    named = {(key, one.name): plain for plain in configs for key, one in inputs_of(plain).items()}
    for (key, name), plain in named.items():
        try:
            if key == "text.model":
                fetch_encoder(name, download=fetch)
            elif fetch and name.startswith(HUB):
                located(name)
            elif fetch and not Path(name).exists() and (files := _files(key, name, plain)):
                with hub_errors(f"{key}: {name} is no folder, and the hub does not give it"):
                    hub_cache.fetch(name, files)
        except ConfigError as error:
            yield str(error)


def _files(key: str, name: str, plain: Mapping[str, Any]) -> Sequence[str]:
    """What to download for an input; nothing if it cannot be a repository."""
    if key.endswith(".model") or (key.startswith("judges[") and name != MOTION):
        return hub_cache.FILES
    section, _, last = key.rpartition(".")
    peer = str(value_at(plain, f"{section}.name")) if last == "weights" else ""
    is_peer = peer in registry.names(PeerConfig) and name.count("/") == 1
    return (
        PEER_FILES
        if is_peer and issubclass(registry.lookup(PeerConfig, peer), DiffusersConfig)
        else ()
    )
