"""The hub's models that jobs load, fetched beforehand, since compute nodes are often offline."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.evaluation.judges import MOTION
from pvvae.pretrained import hub_cache
from pvvae.pretrained.box import HUB, located
from pvvae.pretrained.text_encoder import fetch_encoder
from pvvae.pretrained.vae_folder import hub_errors
from pvvae.run.inputs import inputs_named


def hub_problems(configs: Sequence[Mapping[str, Any]], *, fetch: bool) -> Iterator[str]:
    """What is wrong with the models that resolved configs name; ``fetch`` downloads them."""
    named = dict.fromkeys(item for plain in configs for item in inputs_named(plain).items())
    for key, name in named:
        try:
            if key == "text.model":
                fetch_encoder(name, download=fetch)
            elif fetch and name.startswith(HUB):
                located(name)
            elif fetch and _is_vision_model(key, name) and not Path(name).exists():
                with hub_errors(f"{key}: {name} is no folder, and the hub does not give it"):
                    hub_cache.fetch(name)
        except ConfigError as error:
            yield str(error)


def _is_vision_model(key: str, name: str) -> bool:
    return key.endswith(".model") or (key.startswith("judges[") and name != MOTION)
