"""Parsing the models and clip shapes that a bench's arguments name."""

import argparse
import dataclasses
from collections.abc import Callable
from typing import TYPE_CHECKING

from launchers.machines.shipped_configs import ROOT, config_named
from pvvae.errors import ConfigError, said_of

if TYPE_CHECKING:
    from arch.interface import Backbone


def declare_models(parser: argparse.ArgumentParser) -> None:
    """The options that name models and the clip they take."""
    parser.add_argument(
        "--models",
        nargs="+",
        default=["cnn", "wan2.2"],
        metavar="MODEL",
        help="cnn, vit, tiny/cnn ... (folders of configs with a backbone.yaml), a peer, or a "
        "YAML of configs/peers; default: cnn wan2.2",
    )
    parser.add_argument(
        "--clip",
        default="17x256x256",
        metavar="TxHxW",
        help="frames, height and width of the clips; default: 17x256x256, the paper's",
    )


def builder(name: str, shape: tuple[int, ...]) -> "Callable[[], Backbone]":
    """Builds a model by name, ours from its config, others from the peers.

    Args:
        name: a folder of configs with a backbone.yaml, a peer, or a YAML file whose ``vae`` is one.
        shape: of the clips (B, 3, T, H, W) that it shall take.

    Raises:
        ConfigError: listing the known names, or the sizes near ``shape`` that the model takes.
    """
    import torch

    from pvvae.data.clip_shape import latent_grid

    build = _named(name)
    with torch.device("meta"):
        model = build()
    latent_grid(model, clip=(shape[2], shape[3], shape[4]), where=f"--clip: {name}")
    return build


def _named(name: str) -> "Callable[[], Backbone]":
    from arch.interface import BackboneConfig, PeerConfig
    from arch.registry import names
    from pvvae import config as codec

    if name.endswith(".yaml"):
        return _peer(codec.read_yaml(config_named(name)).get("vae"))
    path = ROOT / name / "backbone.yaml"
    if path.is_file():
        plain = codec.read_yaml(path)["backbone"]
        build: Callable[[], Backbone] = codec.decode(BackboneConfig, plain, "backbone").build
        return build
    if name not in names(PeerConfig):
        ours = sorted(str(found.parent.relative_to(ROOT)) for found in ROOT.rglob("backbone.yaml"))
        known = ", ".join([*ours, *names(PeerConfig)])
        raise ConfigError(f"--models: no model is called {name!r}; known: {known}")
    return _peer({"name": name})


def _peer(plain: object) -> "Callable[[], Backbone]":
    """Builds a peer with fresh weights, as all are here; its mistakes are the user's."""
    from arch.interface import PeerConfig
    from pvvae import config as codec

    peer = dataclasses.replace(codec.decode(PeerConfig, plain, "vae"), weights=None)

    def build() -> "Backbone":
        with said_of("--models"):
            return peer.build()

    return build
