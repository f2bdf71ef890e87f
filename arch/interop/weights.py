"""Reading and checking weights from a file or a diffusers folder, without running any code."""

import json
import zipfile
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import load_file
from torch import Tensor, nn

# --- Single files

SAFE = ".safetensors"
PICKLES = (".bin", ".ckpt", ".pickle", ".pkl", ".pt", ".pth")
"""File extensions of pickled weights."""
PICKLED = (b"PK\x03\x04", b"\x80\x02", b"\x80\x03", b"\x80\x04", b"\x80\x05")
"""The magic bytes of pickled weights: torch.save's zip, or a pickle of protocol 2 to 5."""
HEADER = 8
"""Bytes at the start of a safetensors file that give its header's length; a brace follows them."""
MOST_MAPPED = 2**24
"""The number of bytes read after which a memory-mapped file is reopened to free its pages."""


class MappedFile:
    """A safetensors file that is reopened now and then, since it keeps all pages that were read."""

    def __init__(self, path: Path) -> None:
        self._path, self._written, self._mapped = path, path.stat().st_mtime_ns, 0
        self.opened: Any = safe_open(path, framework="pt")

    def tensor(self, key: str) -> Tensor:
        """A tensor whose values are read when they are used."""
        tensor: Tensor = self.opened.get_tensor(key)
        self._mapped += tensor.nbytes
        if self._mapped > MOST_MAPPED:
            with suppress(OSError):  # a file that was deleted or replaced is still read to its end
                again = safe_open(self._path, framework="pt")
                if self._path.stat().st_mtime_ns == self._written:
                    self.opened, self._mapped = again, 0
        return tensor


def read_tensors(path: Path) -> dict[str, Tensor]:
    """All tensors of a safetensors file.

    Raises:
        ValueError: in one line, if the file is missing, a pickle (which is never opened), cut
            short, or holds a number that is not finite; the line names the first such tensor.
    """
    tensors = map_tensors(path)
    check_finite(tensors, where=path)
    return tensors


def read_weights(
    path: Path, *, trusted_pickle: bool = False, verified: bool = False
) -> dict[str, Any]:
    """The tensors of a safetensors file, or whatever is in a pickle, if that is trusted.

    A pickle is read with ``weights_only``, which builds tensors and plain containers alone. Whether
    numbers are finite is not looked at. Recent releases of torch cannot read the format from before
    1.6 in that way. Such a file is unpickled fully if the caller has ``verified`` its origin.

    Raises:
        ValueError: in one line, for a file that is missing, damaged or not to be opened.
    """
    if path.suffix == SAFE or not path.is_file():
        return dict(map_tensors(path))
    if not trusted_pickle:
        raise ValueError(
            f"{path}: not a {SAFE} file, and a pickle may run code when it is opened; convert "
            "it, or set trusted_pickle: true if you trust it"
        )
    try:
        is_restricted = not verified or zipfile.is_zipfile(path)
        found = torch.load(path, map_location="cpu", weights_only=is_restricted)
    except Exception as error:  # whatever a damaged pickle makes of it
        raise ValueError(f"{path}: cannot be read as weights alone: {_line(error)}") from None
    if not isinstance(found, Mapping):
        raise ValueError(f"{path}: holds a {type(found).__name__}, not weights by name")
    return dict(found)


def check_finite(tensors: Mapping[str, Tensor], *, where: Path | str) -> None:
    """Check that no weight is NaN or infinite.

    Raises:
        ValueError: naming the first tensor at fault.
    """
    for name, tensor in tensors.items():
        if not tensor.is_floating_point() or not tensor.numel():
            continue
        # torch has few operations on 8-bit floats, so they are converted first.
        values = tensor.float() if tensor.element_size() == 1 else tensor
        # A NaN spreads to both extremes, and finding them needs no mask of the tensor's size.
        if not torch.stack(values.aminmax()).isfinite().all():
            bad = tensor.numel() - int(values.isfinite().sum())
            raise ValueError(
                f"{where}: {name} has {bad} of {tensor.numel()} numbers that are NaN or infinite"
            )


def check_fits(weights: Mapping[str, Any], network: nn.Module, *, where: Path | str) -> None:
    """Refuse weights that are not exactly those of ``network``.

    Raises:
        ValueError: naming the first that is missing, unexpected, misshapen or not a tensor.
    """
    wanted = network.state_dict()
    for name, tensor in wanted.items():
        if name not in weights:
            raise _another(where, f"it lacks {name}")
        found = weights[name]
        if not isinstance(found, Tensor):
            raise _another(where, f"{name} is a {type(found).__name__}, not a tensor")
        if found.shape != tensor.shape:
            raise _another(
                where, f"{name} is {tuple(found.shape)} there, {tuple(tensor.shape)} here"
            )
    for name in weights:
        if name not in wanted:
            raise _another(where, f"it has {name}, which the network lacks")


def _another(where: Path | str, why: str) -> ValueError:
    return ValueError(f"{where}: weights of another architecture: {why}")


def map_tensors(path: Path) -> dict[str, Tensor]:
    """The tensors of a safetensors file, whose values are not read until they are used."""
    _refuse_pickles(path)
    try:
        tensors: dict[str, Tensor] = load_file(path)
    except SafetensorError as error:
        line = " ".join(str(error).split())
        raise ValueError(
            f"{path}: not a whole safetensors file ({line}); copy or export it again"
        ) from None
    return tensors


def _refuse_pickles(path: Path) -> None:
    if not path.is_file():
        others = sorted(p.name for p in path.parent.glob("[!.]*") if p.suffix in PICKLES)
        if others:
            raise _pickle(path.parent / others[0], f"there is no {path.name} beside it")
        raise ValueError(f"{path}: no such file")
    with path.open("rb") as file:
        begin = file.read(HEADER + 1)
    other = begin.startswith(PICKLED) and begin[HEADER:] not in (b"{", b"")  # may be cut short
    if path.suffix in PICKLES or other:
        raise _pickle(path, "safetensors are expected here")


def _pickle(path: Path, why: str) -> ValueError:
    return ValueError(
        f"{path}: a pickle is not opened, because it may run code, and {why}; if you trust "
        "it, convert it with safetensors.torch.save_file"
    )


def _line(error: Exception) -> str:
    return " ".join(f"{type(error).__name__}: {error}".split())[:300]


# --- diffusers folders

CONFIG = "config.json"
WEIGHTS = "diffusion_pytorch_model.safetensors"
"""The two files of a diffusers model folder. Its pickles are never opened."""


def read_arguments(folder: Path, cls: Any) -> dict[str, Any]:
    """The constructor arguments of ``cls`` that a folder stores, including the defaults.

    Raises:
        ValueError: in one line, for a folder that is not one of ``cls``.
    """
    return dict(_on_meta(folder, cls).config)


def read_network(folder: Path, cls: Any) -> dict[str, Tensor]:
    """Weights in a folder, under the names of ``cls``, in fp32.

    Raises:
        ValueError: in one line, for weights that are not those of ``cls``, whole and finite.
    """
    path = folder / WEIGHTS
    if not path.is_file():
        raise ValueError(f"{folder}: has no {WEIGHTS}, the only file of weights that is read")
    weights = read_tensors(path)
    check_fits(weights, _on_meta(folder, cls), where=path)
    return {name: value.float() for name, value in weights.items()}


def write_folder(
    folder: Path, cls: Any, arguments: Mapping[str, Any], weights: Mapping[str, Tensor]
) -> None:
    """Write a folder that diffusers' own ``from_pretrained`` can read."""
    with torch.device("meta"):
        network = cls(**arguments)
    network.load_state_dict(dict(weights), assign=True)
    network.save_pretrained(folder)


def _on_meta(folder: Path, cls: Any) -> Any:
    path = folder / CONFIG
    if not path.is_file():
        raise ValueError(f"{folder}: has no {CONFIG}; name the folder of the VAE itself")
    try:
        plain = json.loads(path.read_text())
    except (ValueError, RecursionError) as error:
        raise ValueError(f"{path}: not JSON ({error})") from None
    if not isinstance(plain, dict):
        raise ValueError(f"{path}: must hold a mapping")
    name = plain.get("_class_name")
    if name != cls.__name__:
        raise ValueError(f"{path}: holds the class {name}, but {cls.__name__} is needed")
    try:
        with torch.device("meta"):
            # It warns of keys that diffusers has dropped since, as Wan2.2's clip_output.
            return cls.from_config(plain)
    except (TypeError, ValueError, AssertionError) as error:
        raise ValueError(f"{path}: {cls.__name__} takes no such sizes ({error})") from None
