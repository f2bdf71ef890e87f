"""Renaming published state dicts to the tensor names that our I3D and LPIPS read.

Ports name their layers differently, but the names sort in network order in all of them. Layers are
therefore matched by position, and the caller checks the result against a digest.
"""

import importlib.util
import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from torch import Tensor

from arch.interface import read_weights
from pvvae.errors import ConfigError

KINETICS_CLASSES = 400
I3D_UNITS = (
    *("Conv3d_1a_7x7", "Conv3d_2b_1x1", "Conv3d_2c_3x3"),
    *(
        f"Mixed_{block}/Branch_{branch}/Conv3d_{layer}"
        for block in ("3b", "3c", "4b", "4c", "4d", "4e", "4f", "5b", "5c")
        for branch, layers in enumerate(
            (["0a_1x1"], ["0a_1x1", "0b_3x3"], ["0a_1x1", "0b_3x3"], ["0b_1x1"])
        )
        for layer in layers
    ),
)
LPIPS_TRUNKS = {"alex": ("AlexNet_0", 5), "vgg": ("VGG16_0", 13)}
"""Our prefix and the number of convolutions."""


def renamed(state: Mapping[str, Tensor], network: str) -> dict[str, Tensor]:
    """The float32 tensors of "i3d", "alex" or "vgg" under our names.

    Raises:
        LookupError: if the state dict does not have that network's layers.
    """
    tensors = _i3d(state) if network == "i3d" else _lpips(state, network)
    return {name: tensor.detach().float().contiguous() for name, tensor in tensors.items()}


def _layers(keys: Iterable[str], count: int) -> list[str]:
    """The modules that own these tensors, in network order."""
    layers = [key.rpartition(".")[0] for key in keys]
    if len(layers) != count:
        raise LookupError(f"{len(layers)} layers instead of {count}")
    return sorted(layers, key=lambda name: re.sub(r"\d+", lambda n: n[0].zfill(4), name.lower()))


def _i3d(state: Mapping[str, Tensor]) -> dict[str, Tensor]:
    kernels = [key for key in state if key.endswith(".weight") and state[key].dim() == 5]
    (head,) = _layers((key for key in kernels if len(state[key]) == KINETICS_CLASSES), 1)
    convs = _layers((key for key in kernels if key != f"{head}.weight"), len(I3D_UNITS))
    norms = _layers((key for key in state if key.endswith(".running_mean")), len(I3D_UNITS))
    tensors = {
        "params/Logits/Conv3d_0c_1x1/Conv_0/kernel": state[f"{head}.weight"],
        "params/Logits/Conv3d_0c_1x1/Conv_0/bias": state[f"{head}.bias"],
    }
    for unit, conv, norm in zip(I3D_UNITS, convs, norms, strict=True):
        if f"{norm}.weight" in state and (state[f"{norm}.weight"] != 1).any():
            raise LookupError(f"{norm} has a learned scale")
        tensors[f"params/{unit}/Conv_0/kernel"] = state[f"{conv}.weight"]
        tensors[f"params/{unit}/BatchNorm_0/bias"] = state[f"{norm}.bias"].flatten()
        for moment in ("mean", "var"):
            values = state[f"{norm}.running_{moment}"]
            tensors[f"batch_stats/{unit}/BatchNorm_0/{moment}"] = values.flatten()
    return tensors


def _lpips(state: Mapping[str, Tensor], network: str) -> dict[str, Tensor]:
    """The trunk from torchvision, timm or a saved LPIPS, and the heads from the lpips package."""
    prefix, count = LPIPS_TRUNKS[network]
    kernels = (key for key in state if re.search(r"(^|features\.|slice\d\.)\d+\.weight$", key))
    tensors = {}
    for index, conv in enumerate(_layers(kernels, count)):
        tensors[f"{prefix}/Conv_{index}/kernel"] = state[f"{conv}.weight"]
        tensors[f"{prefix}/Conv_{index}/bias"] = state[f"{conv}.bias"]
    package = importlib.util.find_spec("lpips")
    if package is None or package.origin is None:
        raise ConfigError("LPIPS needs a package: run 'pip install lpips'")
    path = Path(package.origin).parent / "weights" / "v0.1" / f"{network}.pth"
    heads = read_weights(path, trusted_pickle=True)
    for index in range(len(heads)):
        tensors[f"NetLinLayer_{index}/Conv_0/kernel"] = heads[f"lin{index}.model.1.weight"]
    return tensors
