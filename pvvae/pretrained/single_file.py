"""A VAE in one file, ours or Wan's: which network it holds."""

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from safetensors import SafetensorError, safe_open
from torch import Tensor

from arch.interface import BackboneConfig, read_weights, wan_file
from pvvae import config as codec
from pvvae.config.reading import expected_form
from pvvae.errors import ConfigError, said_of
from pvvae.model import Pad
from pvvae.pretrained.tensor_files import check_finite, open_tensors

ENDINGS = (".safetensors", ".pth")
NETWORK = "pvvae_network"
"""Key in the metadata of an exported file: its backbone and pad."""
TRUST = "PVVAE_TRUSTED_PICKLE"


def is_single_file(path: Path) -> bool:
    """Whether ``path`` is a file of weights."""
    return path.suffix in ENDINGS and path.is_file()


def file_tensors(path: Path) -> Mapping[str, Tensor]:
    """All tensors; those of a .pth only if the user trusts it, with torch's reader for tensors."""
    if path.suffix != ".pth":
        return open_tensors(path)
    if os.environ.get(TRUST) != "1":
        raise ConfigError(
            f"{path}: a pickle is not opened, because it may run code; name a .safetensors file, "
            f"or set {TRUST}=1 if you trust it"
        )
    with said_of("weights"):
        found = read_weights(path, trusted_pickle=True)
    tensors = {str(name): value for name, value in found.items() if isinstance(value, Tensor)}
    check_finite(tensors, where=str(path))
    return tensors


def header(path: Path) -> tuple[dict[str, list[int]], dict[str, str]]:
    """The shapes of a file's tensors, and its metadata."""
    try:
        with safe_open(path, framework="pt") as file:
            names = file.keys()
            return {n: file.get_slice(n).get_shape() for n in names}, file.metadata() or {}
    except SafetensorError:
        return {name: list(value.shape) for name, value in file_tensors(path).items()}, {}


def file_network(path: Path) -> tuple[BackboneConfig, Pad] | None:
    """The backbone and pad of a file; None if it does not tell."""
    shapes, metadata = header(path)
    if wan_file.is_layout(shapes):
        with said_of("weights"):
            sizes = wan_file.sizes_of_file(shapes, where=path)
        return codec.decode(BackboneConfig, sizes, str(path)), "gaussian"
    if NETWORK not in metadata:
        return None
    with expected_form(path):
        plain: dict[str, Any] = json.loads(metadata[NETWORK])
        return codec.decode(BackboneConfig, plain["backbone"], str(path)), plain["pad"]


def network_metadata(backbone: BackboneConfig, pad: Pad) -> dict[str, str]:
    """What :func:`file_network` reads."""
    return {NETWORK: json.dumps({"backbone": codec.encode(backbone), "pad": pad})}


def vae_tensors(path: Path, backbone: BackboneConfig) -> Mapping[str, Tensor]:
    """The weights of a file, or of a folder of diffusers, under the names of a PredictiveVAE."""
    tensors: Mapping[str, Tensor]
    if path.is_dir():
        with said_of("weights"):
            tensors = backbone.pretrained(path)
    elif wan_file.is_layout(tensors := file_tensors(path)):
        with said_of("weights"):
            tensors = backbone.from_single_file(tensors, where=path)
    else:
        return tensors
    return {f"backbone.{name}": value for name, value in tensors.items()}
