"""Parsing the models and clip shapes that a bench's arguments name."""

import argparse
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError, said_of
from pvvae.run.fingerprints import NAMED
from pvvae.run.folder import is_run

if TYPE_CHECKING:
    from arch.interface import Backbone, PeerConfig


def declare_models(parser: argparse.ArgumentParser) -> None:
    """The options that name models and the clip they take."""
    parser.add_argument(
        "--models",
        nargs="+",
        default=["cnn", "wan2.2"],
        metavar="MODEL",
        help="cnn, vit, tiny/cnn ... (folders of configs with a backbone.yaml), a run, a peer's "
        "name or config, or the folder of a diffusers VAE; default: cnn wan2.2",
    )
    declare_clip(parser)


def declare_clip(
    parser: argparse.ArgumentParser, default: str = "17x256x256", note: str = "the paper's"
) -> None:
    """Add the option ``--clip``, with a note on its default."""
    help = f"frames, height and width of the clips; default: {default}, {note}"
    parser.add_argument("--clip", default=default, metavar="TxHxW", help=help)


def builder(name: str, shape: tuple[int, ...]) -> Callable[[], Backbone]:
    """A function that builds the named backbone with fresh weights.

    Args:
        name: a folder of configs with a backbone.yaml, one of our VAEs, or a peer.
        shape: the shape (B, 3, T, H, W) of the clips that it must accept.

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


def _named(name: str) -> Callable[[], Backbone]:
    from arch.interface import BackboneConfig
    from pvvae import config as codec
    from pvvae.pretrained.runs import vae_config
    from pvvae.pretrained.vae_folder import is_published
    from pvvae.pretrained.vae_source import peer_names, peer_of

    if (path := SHIPPED_CONFIGS / name / "backbone.yaml").is_file():
        plain = codec.read_yaml(path)["backbone"]
        build: Callable[[], Backbone] = codec.decode(BackboneConfig, plain, "backbone").build
        return build
    if (peer := peer_of(name)) is not None:
        return _peer(peer)
    if name.startswith(NAMED) or is_run(Path(name)) or is_published(Path(name)):
        return vae_config(Path(name))[0].build
    ours = sorted(
        str(found.parent.relative_to(SHIPPED_CONFIGS))
        for found in SHIPPED_CONFIGS.rglob("backbone.yaml")
    )
    known = ", ".join([*ours, *peer_names()])
    raise ConfigError(f"--models: no model is called {name!r}; known: {known}")


def _peer(peer: PeerConfig) -> Callable[[], Backbone]:
    """A function that builds a peer with fresh weights, and blames errors on ``--models``."""

    def build() -> Backbone:
        with said_of("--models"):
            return peer.untrained().build()

    return build
