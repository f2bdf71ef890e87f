"""Reading the tensors of a TorchScript archive, which torch no longer loads.

The archive is a zip file with a pickled tree of modules, and one file for each storage. The reader
takes only the tree and its tensors, so the archive's code is never run.
"""

import pickle
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

STORAGES = {"FloatStorage": torch.float32, "LongStorage": torch.int64}


class _Module:
    """Stands in for any scripted class, and gets its attributes."""


def _tensor(storage: Tensor, offset: int, size: Any, stride: Any, *_: object) -> Tensor:
    return storage.as_strided(size, stride, offset)


class _Reader(pickle.Unpickler):
    def __init__(self, archive: zipfile.ZipFile) -> None:
        self._archive, self._folder = archive, archive.namelist()[0].partition("/")[0]
        super().__init__(archive.open(f"{self._folder}/data.pkl"))

    def find_class(self, module: str, name: str, /) -> Any:
        if module.partition(".")[0] == "__torch__":
            return _Module
        if module == "torch.jit._pickle":  # these tag a list or a dict with its type
            return lambda value, *_: value
        if module == "torch" and name in STORAGES:
            return STORAGES[name]
        known = {"torch._utils._rebuild_tensor_v2": _tensor, "collections.OrderedDict": dict}
        if f"{module}.{name}" not in known:
            raise pickle.UnpicklingError(f"it names {module}.{name}")
        return known[f"{module}.{name}"]

    def persistent_load(self, pid: Any, /) -> Tensor:
        _, dtype, key, *_ = pid
        data = bytearray(self._archive.read(f"{self._folder}/data/{key}"))
        return torch.frombuffer(data, dtype=dtype)


def _named(module: _Module, prefix: str) -> Iterator[tuple[str, Tensor]]:
    for name, value in vars(module).items():
        if isinstance(value, _Module):
            yield from _named(value, f"{prefix}{name}.")
        elif isinstance(value, Tensor):
            yield prefix + name, value


def script_tensors(path: Path) -> dict[str, Tensor]:
    """The tensors of a scripted module, named as in its state dict.

    Raises:
        pickle.UnpicklingError: if it holds more than modules, plain values and these tensors.
    """
    with zipfile.ZipFile(path) as archive:
        return dict(_named(_Reader(archive).load(), ""))
