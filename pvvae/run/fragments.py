"""Sharded checkpoints: pieces of flattened parameters, loadable by any number of processes.

Each process writes the slices of the parameters that it optimizes, with their optimizer state. A
slice's key gives its parameter and its first element. So any number of processes, under any ZeRO
stage, can read just the slices that they need. The main process adds the tensors that are not
trained, so the files together hold the whole network.
"""

import fnmatch
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from safetensors import SafetensorError
from safetensors.torch import save_file
from torch import Tensor

from arch.interface import MappedFile
from pvvae.config.reading import expected_form
from pvvae.files import apply_umask, names_in
from pvvae.outages import waited

WEIGHT, AVERAGE = "weight", "average"
"""Keys for a parameter's fp32 weights and their moving average. The optimizer names its own
states."""
UNTRAINED = "untrained"
"""The prefix of the keys of frozen parameters and buffers, which are stored whole."""


@dataclass(frozen=True)
class Fragment:
    """Values of elements ``start`` to ``start + len`` of one flattened parameter."""

    name: str
    start: int
    values: Mapping[str, Tensor]
    """The (n,) values in fp32 of each kind: the weight, its average, the optimizer's own."""


def write_fragments(
    path: Path,
    fragments: Iterable[Fragment],
    *,
    untrained: Mapping[str, Tensor],
    steps: int,
    shapes: Mapping[str, Iterable[int]],
) -> None:
    """Write one process's part of a sharded checkpoint.

    Args:
        path: a file of its own in the folder that all processes write to.
        fragments: this process's slices, which no other process writes.
        untrained: the network's other tensors, whole; empty on all processes but one.
        steps: updates that the optimizer has made.
        shapes: the full shapes of all trained parameters.
    """
    tensors = {f"{kind}/{f.name}/{f.start}": v for f in fragments for kind, v in f.values.items()}
    tensors |= {f"{UNTRAINED}/{name}": tensor for name, tensor in untrained.items()}
    about = {"steps": steps, "shapes": {name: list(shape) for name, shape in shapes.items()}}
    path.parent.mkdir(parents=True, exist_ok=True)
    save_file(tensors, path, metadata={"about": json.dumps(about)})
    apply_umask(path)


class FragmentReader:
    """Reads any slice of any parameter from the files that the processes wrote."""

    def __init__(self, folder: Path) -> None:
        """Open the parts of ``folder``; nothing is read but their headers."""
        self._parts: dict[tuple[str, str], list[tuple[int, int, MappedFile, str]]] = {}
        self._untrained: dict[str, tuple[MappedFile, str]] = {}
        about: dict[str, Any] = {}
        for name in sorted(fnmatch.filter(names_in(folder), "[!.]*.safetensors")):
            with expected_form(path := folder / name, SafetensorError):
                about = self._add(path)
        for pieces in self._parts.values():
            pieces.sort(key=lambda piece: piece[0])
        with expected_form(folder):
            self.steps: int = about["steps"]
            """Updates that the optimizer had made."""
            self.shapes: dict[str, torch.Size] = {
                name: torch.Size(shape) for name, shape in about["shapes"].items()
            }
            """Shapes of the whole parameters that are trained."""

    def _add(self, path: Path) -> dict[str, Any]:
        """Index the slices in one file, and return its metadata."""
        file = waited(lambda: MappedFile(path), path)
        part = file.opened
        for key in part.keys():  # noqa: SIM118 - not a dict
            kind, _, name = key.partition("/")
            if kind == UNTRAINED:
                self._untrained[name] = (file, key)
                continue
            name, start = name.split("/")
            (length,) = part.get_slice(key).get_shape()
            pieces = self._parts.setdefault((kind, name), [])
            pieces.append((int(start), length, file, key))
        about: dict[str, Any] = json.loads(part.metadata()["about"])
        return about

    @property
    def kinds(self) -> set[str]:
        """The kinds of values that are stored for each parameter."""
        return {kind for kind, _ in self._parts}

    def read(self, kind: str, name: str, start: int, length: int) -> Tensor:
        """(length,) values of one parameter from element ``start`` on.

        Raises:
            KeyError: if a part of them is in no file.
        """
        out = torch.empty(length)
        filled = 0
        for begin, size, file, key in self._parts[kind, name]:
            low, high = max(begin, start), min(begin + size, start + length)
            if low < high:
                out[low - start : high - start] = file.tensor(key)[low - begin : high - begin]
                filled += high - low
        if filled != length:
            raise KeyError(f"{name}: {length - filled} of {length} values of {kind} are missing")
        return out

    def network(self, *, averaged: bool) -> dict[str, Tensor]:
        """Every tensor of the network, whole, by name.

        Args:
            averaged: take the moving average of what is trained, if one was kept.

        Raises:
            KeyError: if a part of them is in no file.
        """
        return {name: self.whole(name, averaged=averaged) for name in self.names}

    @property
    def names(self) -> list[str]:
        """The names of all tensors of the network."""
        return list(self.shapes | self._untrained)

    def whole(self, name: str, *, averaged: bool) -> Tensor:
        """One tensor of :meth:`network`."""
        if name in self._untrained:
            file, key = self._untrained[name]
            return file.tensor(key).clone()
        kind, shape = AVERAGE if averaged and AVERAGE in self.kinds else WEIGHT, self.shapes[name]
        return self.read(kind, name, 0, shape.numel()).view(shape)

    def untrained(self, names: Iterable[str]) -> dict[str, Tensor]:
        """Read the named frozen parameters and buffers, skipping any that were not stored."""
        return {name: self.whole(name, averaged=False) for name in names if name in self._untrained}
