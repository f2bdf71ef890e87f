"""Where a stage's VAE comes from: a run, the box, a peer, or another project's weights."""

from pathlib import Path

import torch

from arch.interface import Backbone, BackboneConfig, PeerConfig, wan_file
from pvvae.errors import ConfigError, said_of
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import vae_path
from pvvae.pretrained.peer_names import peer_of
from pvvae.pretrained.runs import (
    check_published,
    load_published,
    load_vae,
    load_vae_file,
    vae_config,
)
from pvvae.pretrained.single_file import header, vae_tensors
from pvvae.pretrained.tensor_files import fill
from pvvae.pretrained.vae_folder import is_ours, is_published
from pvvae.run.folder import is_run, run_of


def check_trained(vae: str | PeerConfig) -> None:
    """Refuse a peer with random weights: nothing that it makes says anything.

    Raises:
        ConfigError: in one line.
    """
    if isinstance(vae, PeerConfig) and vae.weights is None:
        raise ConfigError(
            f"vae.weights: null means random weights, whose quality is not measured; name the "
            f"weights of {vae.name} (`pvvae bench vae` measures its speed without them)"
        )


def _resolved(vae: str | PeerConfig) -> str | PeerConfig:
    return vae if isinstance(vae, PeerConfig) else peer_of(vae) or vae


def open_vae(vae: str | PeerConfig) -> PredictiveVAE:
    """Load one of our VAEs, or a peer. A string may be anything that :func:`peer_of` resolves.

    Raises:
        ConfigError: if there is none, or a peer has random weights or does not load.
    """
    vae = _resolved(vae)
    check_trained(vae)
    if isinstance(vae, str):
        return load_vae(Path(vae))
    with said_of("vae"):
        backbone = vae.build()
    return PredictiveVAE(backbone, pad="gaussian").eval().requires_grad_(False)


def bare_backbone(run: Path | PeerConfig) -> Backbone:
    """The network of a run's VAE on the meta device: what clips it takes, before weights are read.

    Raises:
        ConfigError: if the run holds no VAE.
    """
    source = _resolved(run if isinstance(run, PeerConfig) else str(run))
    if isinstance(source, PeerConfig):
        with torch.device("meta"):
            return fresh_vae(source).backbone
    backbone, _ = vae_config(Path(source))
    with torch.device("meta"), said_of(f"{run}: backbone"):
        return backbone.build()


def fresh_vae(vae: str | PeerConfig) -> PredictiveVAE:
    """The VAE's network for what does not depend on its weights: speed, memory, size.

    An export or a bundled model keeps its trained weights, so this is no control for step 0.

    Raises:
        ConfigError: if there is none, or a peer's code does not load.
    """
    vae = _resolved(vae)
    if isinstance(vae, PeerConfig):
        with said_of("vae"):
            backbone = vae.untrained().build()
        made = PredictiveVAE(backbone, pad="gaussian")
    elif is_published(vae_path(vae)):
        made = load_vae(Path(vae))
    else:
        config, pad = vae_config(Path(vae))
        made = PredictiveVAE(config.build(), pad=pad)
    return made.eval().requires_grad_(False)


def is_foreign(path: Path) -> bool:
    """Whether ``path`` is a folder that no stage of ours made."""
    return path.is_dir() and not is_run(run_of(path))


def check_foreign(backbone: BackboneConfig, path: Path) -> None:
    """Refuse a folder that :func:`load_foreign` could not use, before its weights are read.

    Raises:
        ConfigError: in one line.
    """
    if path.is_file():
        shapes = header(path)[0]
        if wan_file.is_layout(shapes):
            empty = {name: torch.empty(shape, device="meta") for name, shape in shapes.items()}
            with said_of("init"):
                backbone.from_single_file(empty, where=path)
        return  # what is in another file is told when it is read
    if not path.is_dir():
        raise ConfigError(f"init: {path}: no such file")
    if is_ours(path):
        check_published(backbone, path)
        return
    with said_of("init"):
        backbone.check_pretrained(path)


def load_foreign(vae: PredictiveVAE, backbone: BackboneConfig, path: Path) -> None:
    """Fill ``vae`` with a file's or a published folder's weights, or its backbone with a folder's
    of others (the pad stays fresh).

    Raises:
        ConfigError: if they do not fit.
    """
    if path.is_file() and wan_file.is_layout(header(path)[0]):
        fill(vae, {**vae.state_dict(), **vae_tensors(path, backbone)}, where=str(path))
        return
    if not path.is_dir():
        load_vae_file(vae, path)
        return
    if is_ours(path):
        load_published(vae, backbone, path)
        return
    with said_of("init"):
        vae.backbone.load_state_dict(backbone.pretrained(path))
