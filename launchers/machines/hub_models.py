"""The hub's models that jobs load, fetched beforehand, since compute nodes are often offline."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from arch import registry
from arch.interface import PeerConfig
from arch.interop.diffusers_source import fetch_vae, is_local
from arch.peers.diffusers import AnyDiffusersConfig, DiffusersConfig
from pvvae.errors import ConfigError, said_of
from pvvae.pretrained import hub_cache
from pvvae.pretrained.box import HUB, located
from pvvae.pretrained.text_encoder import fetch_encoder
from pvvae.pretrained.vae_folder import hub_errors
from pvvae.run.data_seen import value_at
from pvvae.run.inputs import inputs_of
from pvvae.workflows.evaluate.judges import MOTION


def hub_problems(configs: Sequence[Mapping[str, Any]], *, fetch: bool) -> Iterator[str]:
    """What is wrong with the models that resolved configs name; ``fetch`` downloads them."""
    named = {(key, one.name): plain for plain in configs for key, one in inputs_of(plain).items()}
    for (key, name), plain in named.items():
        try:
            if key == "text.model":
                fetch_encoder(name, download=fetch)
            elif fetch and _is_diffusers_peer(key, plain):
                if not is_local(name):
                    with said_of(key):
                        fetch_vae(name)
            elif fetch and name.startswith(HUB):
                located(name)
            elif fetch and not Path(name).exists() and _is_transformers_model(key, name):
                pinned = key.removesuffix("model") + "revision"
                with hub_errors(f"{key}: {name} is no folder, and the hub does not give it"):
                    hub_cache.fetch(name, revision=value_at(plain, pinned))
        except ConfigError as error:
            yield str(error)


def _is_transformers_model(key: str, name: str) -> bool:
    return key.endswith(".model") or (key.startswith("judges[") and name != MOTION)


def _is_diffusers_peer(key: str, plain: Mapping[str, Any]) -> bool:
    """Whether ``key`` names the weights of a peer that runs in diffusers."""
    section, _, last = key.rpartition(".")
    peer = str(value_at(plain, f"{section}.name")) if last == "weights" else ""
    return peer in registry.names(PeerConfig) and issubclass(
        registry.lookup(PeerConfig, peer), DiffusersConfig | AnyDiffusersConfig
    )
