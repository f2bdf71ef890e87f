"""Resolving the short ways to name a peer: a name, a config file, a folder or a hub model."""

import dataclasses
from pathlib import Path
from typing import Any, TypeVar, get_args

from arch import registry
from arch.interface import PeerConfig, find_vae, wan_file
from arch.ranges import hints_of
from pvvae import config as codec
from pvvae.config.shipped import ROOT, find_config
from pvvae.errors import ConfigError, said_of
from pvvae.pretrained.box import HUB
from pvvae.pretrained.stored_facts import CLASS
from pvvae.pretrained.vae_folder import WEIGHTS
from pvvae.pretrained.weight_files import model_folder
from pvvae.run.folder import is_run

ConfigT = TypeVar("ConfigT")

SHIPPED = ROOT / "peers"
YAML = (".yaml", ".yml")


def peer_of(source: str | Path) -> PeerConfig | None:
    """The peer that ``source`` names, or None if it names none. No weights are read or downloaded.

    ``source`` may be the name of a peer, a YAML file whose key ``vae`` is a peer, the folder of a
    diffusers VAE or pipeline, or ``hub:OWNER/NAME`` for such a model. An existing folder wins over
    a name. The result is None for our own runs, exports and bundled models. It is also None for the
    folder of a Wan VAE, which is one of our export formats and opens as the backbone ``wan``.

    Raises:
        ConfigError: if ``source`` is a YAML file that describes no peer.
    """
    path = model_folder(source)
    name = str(source if path == Path(source) else path)
    if name.startswith(HUB) or path.is_dir():
        return None if is_run(path) else _of_diffusers(name)
    if path.suffix.lower() in YAML:
        return _with_published_weights(_of_file(find_config(path)))
    if path.name != name or ":" in name or path.exists():
        return None
    if (shipped := SHIPPED / f"{name}.yaml").is_file():
        return _with_published_weights(_of_file(shipped))
    if name in registry.names(PeerConfig):
        peer = codec.decode(PeerConfig, {"name": name}, "vae")
        return dataclasses.replace(peer, weights=peer.weights or peer.published)
    return None


def peer_names() -> list[str]:
    """The names of the shipped peers, which :func:`peer_of` resolves."""
    return sorted(path.stem for path in SHIPPED.glob("*.yaml"))


def with_peers(config: ConfigT) -> ConfigT:
    """A stage's config in which every string that names a peer is replaced by the peer's config.

    This applies to all keys, at any depth, that accept a peer. A run thus stores which weights it
    used, and later stages find them whatever the name has come to mean.
    """
    if not dataclasses.is_dataclass(config) or isinstance(config, type):
        return config
    changes: dict[str, Any] = {}
    for key in (field.name for field in dataclasses.fields(config)):
        value = getattr(config, key)
        if isinstance(value, str) and PeerConfig in get_args(hints_of(type(config))[key]):
            with said_of(key):
                found = peer_of(value) or value
        else:
            found = with_peers(value)
        if found is not value:
            changes[key] = found
    return dataclasses.replace(config, **changes) if changes else config


def plugins_of(source: str | Path) -> list[str]:
    """The plugins of a peer's YAML file, which whoever opens that peer later must load."""
    path = Path(source)
    is_file = path.suffix.lower() in YAML and not path.is_dir()
    return list(codec.read_yaml(find_config(path))["plugins"]) if is_file else []


def _of_file(path: Path) -> PeerConfig:
    plain = codec.read_yaml(path)
    codec.load_plugins(plain)
    vae: Any = plain.get("vae")
    if isinstance(vae, dict):
        with said_of(str(path)):
            return codec.decode(PeerConfig, vae, "vae")
    if isinstance(vae, str) and Path(vae).suffix.lower() not in YAML and (peer := peer_of(vae)):
        return peer
    raise ConfigError(
        f"{path}: this config names no peer under the key vae; name a run folder, or a config "
        "like those in configs/peers"
    )


def _with_published_weights(peer: PeerConfig) -> PeerConfig:
    """Use the publisher's weights on the hub if the shipped config's default folder is absent."""
    shipped = SHIPPED / f"{peer.name}.yaml"
    if not (peer.published and peer.weights and shipped.is_file()) or Path(peer.weights).exists():
        return peer
    is_default = peer.weights == codec.read_yaml(shipped)["vae"]["weights"]
    return dataclasses.replace(peer, weights=peer.published) if is_default else peer


def _of_diffusers(name: str) -> PeerConfig | None:
    try:
        place, config = find_vae(name)
    except ValueError:  # whoever opens it as one of ours reports what is wrong
        return None
    found = config.get("_class_name")
    if found is None or found == CLASS or "denoiser" in config:  # the last is an exported denoiser
        return None
    if place.on_hub:
        is_named_directly = name.partition("@")[0] == f"{HUB}{place.root}/{place.subfolder}".strip(
            "/"
        )
    else:
        is_named_directly = not place.subfolder and Path(name, WEIGHTS).is_file()
        name = str(Path(place.root, place.subfolder))
    if found == wan_file.CLASS and (is_named_directly or "backbone" in config):
        return None
    return codec.decode(PeerConfig, {"name": "diffusers", "weights": name}, "vae")
