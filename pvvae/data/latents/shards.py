"""Cached latents: posterior moments of a data set in safetensors shards.

Moments, not samples: a denoiser sees a fresh sample of each clip every epoch. Written by
extract_latents, read by latte and generate.
"""

from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import filter as filter_names
from functools import partial
from pathlib import Path
from threading import Lock
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from safetensors import SafetensorError, safe_open
from safetensors.torch import load_file, save_file
from torch import Tensor

from pvvae import formats
from pvvae.config.reading import expected_form
from pvvae.data.latents.metadata import STATISTICS, ChannelStatistics, LatentScale, open_shard
from pvvae.data.shards.index import ShardIndex
from pvvae.data.validation_clips import clip_id
from pvvae.errors import ConfigError, shown
from pvvae.files import names_in, write_atomic, write_json
from pvvae.run.progress import say
from pvvae.stored.steps import read

INDEX = "index.safetensors"
"""The labels, sizes and shape of a folder's shards, so that they can be opened lazily. Small
folders of earlier releases have no index, and all their shards are opened at the start."""
KEPT_OPEN = 256
"""The most shards that stay open. Ours: a process may map 65,530 files, and has others to map."""
_RECENT = Lock()
"""Guards the order of open shards, which several threads read."""
NUMBERED = "[0-9]*.safetensors"
"""Names of the shards."""
SUMS = "statistics"
"""The metadata key under which a shard stores its channel statistics."""


def shard_path(folder: Path, number: int) -> Path:
    """The path of shard ``number``."""
    return folder / f"{number:05d}.safetensors"


def write_shard(
    path: Path,
    *,
    mean: Tensor,
    logvar: Tensor,
    labels: Tensor,
    dtype: torch.dtype = torch.float16,
    clips: Sequence[int] | None = None,
) -> None:
    """Write moments (N, c, t, h, w), labels (N,), -1 for none, and the ids of their ``clips``.

    The file is written whole or not at all. float16 halves the disk: its step at |mean| = 1 is
    0.001, far below any posterior's deviation.

    Raises:
        ConfigError: if the disk is full, or a value does not fit ``dtype``.
    """
    tensors = {"mean": mean.to(dtype), "logvar": logvar.to(dtype)}
    for name, tensor in tensors.items():
        if not tensor.isfinite().all():
            raise ConfigError(
                f"{path}: {name} has values that are NaN, or too large for {dtype}; look at the VAE"
            )
    tensors = {name: tensor.contiguous().cpu() for name, tensor in tensors.items()}
    # The statistics of the rounded values are stored too, so that the shard need not be read again.
    sums = {SUMS: ChannelStatistics.of(tensors["mean"], tensors["logvar"]).as_text()}
    tensors |= {"label": labels.long().cpu()}
    if clips is not None:
        tensors["clip"] = torch.tensor(clips, dtype=torch.int64)
    write_atomic(path, lambda partial: save_file(tensors, partial, metadata=sums), repeatable=True)


def channel_statistics(folder: Path) -> ChannelStatistics:
    """Statistics of all shards of a folder, in the order of their numbers.

    Raises:
        ConfigError: if there are none.
    """
    total: ChannelStatistics | None = None
    for path in _shards(folder):
        with expected_form(path, SafetensorError), safe_open(path, framework="pt") as file:
            known = (file.metadata() or {}).get(SUMS)
            if known is None:  # of a version that did not note them
                part = ChannelStatistics.of(file.get_tensor("mean"), file.get_tensor("logvar"))
            else:
                part = ChannelStatistics.from_text(known)
        total = part if total is None else total + part
    assert total is not None  # _shards refuses an empty folder
    return total


def write_statistics(
    folder: Path,
    statistics: ChannelStatistics,
    *,
    classes: Sequence[str],
    source: str = "",
    encoder: str = "",
    unique: int | None = None,
) -> None:
    """Write a latent folder's index and statistics. Without the latter it counts as unfinished.

    Args:
        folder: the folder of the shards.
        statistics: the statistics of all shards.
        classes: names of the labels.
        source: a description of where the clips came from.
        encoder: digest of the weights that made the latents, if it is known.
        unique: the number of distinct clips; by default, the number of latents.
    """
    paths = _shards(folder)
    data = {
        "mean": statistics.mean.tolist(),
        "std": statistics.deviation.tolist(),
        "count": statistics.clips,
        "unique": statistics.clips if unique is None else unique,
        "classes": list(classes),
        "source": source,
        "encoder": encoder,
        "dtype": _dtype(paths[0]),
    }
    labels, shape = _look(paths)
    write_index(folder, labels, shape=shape)
    write_json(folder / STATISTICS, data | formats.stamp())


def write_index(folder: Path, labels: Sequence[Tensor], *, shape: Sequence[int]) -> None:
    """Write the index of labels and latent shape, so that these are known without opening shards.

    Raises:
        ConfigError: if the disk is full.
    """
    index = {"label": torch.cat(list(labels)), "ends": _ends(labels), "shape": torch.tensor(shape)}
    write_atomic(folder / INDEX, partial(save_file, index), repeatable=True)


def _look(paths: Sequence[Path]) -> tuple[list[Tensor], tuple[int, ...]]:
    """Labels of all shards, and the shape that all latents have.

    Raises:
        ConfigError: if a shard is damaged, or of another shape than others.
    """
    labels: list[Tensor] = []
    shapes: dict[tuple[int, ...], None] = {}
    for path in paths:
        _, label, shape = open_shard(path)
        labels.append(label)
        shapes[shape] = None
    if len(shapes) > 1:
        raise ConfigError(
            f"{paths[0].parent}: has latents of different shapes ({shown(list(shapes))}); "
            "remove the folder and run stage extract_latents again"
        )
    return labels, next(iter(shapes))


def _ends(labels: Sequence[Tensor]) -> Tensor:
    """The cumulative number of latents at the end of each shard, of shape (shards,)."""
    return torch.tensor([len(label) for label in labels]).cumsum(0)


class LatentDataset(LatentScale):
    """Clips 0 .. N - 1 of a folder as (mean, logvar, label), read from a memory map."""

    def __init__(self, folder: Path | str) -> None:
        """Open a folder of latents. Each shard is opened only when it is read.

        Raises:
            ConfigError: if the folder is missing or unfinished, or its statistics are damaged.
        """
        self.folder = Path(folder)
        path = self.folder / STATISTICS
        if not path.is_file():
            raise ConfigError(
                f"{path}: no such file; the latents are missing or unfinished: run "
                "stage extract_latents to its end first"
            )
        facts = read("latent_statistics", path)
        self._opened: OrderedDict[int, Any] = OrderedDict()
        shape = self._find()
        with expected_form(path):
            count = facts["count"]
            if len(self) != count:
                raise ConfigError(
                    f"{self.folder}: has {len(self)} latents, {path.name} counts {shown(count)}; "
                    "run extract_latents again"
                )
            self.unique: int = facts["unique"]
            """The number of distinct clips, not counting mirrored copies, crops or overlap."""
            if not isinstance(self.unique, int) or not 0 < self.unique <= len(self):
                raise ValueError(f"unique: {shown(self.unique)} of {len(self)} latents")
            scale = LatentScale.from_facts(facts | {"shape": shape})
        super().__init__(
            mean=facts["mean"],
            deviation=facts["std"],
            shape=scale.shape,
            classes=scale.classes,
            encoder=scale.encoder,
            class_clips=self._class_clips(len(scale.classes)),
        )

    def __getstate__(self) -> dict[str, Any]:
        return vars(self) | {"_opened": OrderedDict()}  # open files cannot be pickled

    def _find(self) -> tuple[int, ...]:
        """Load the labels and the shards' boundaries, and return the shape of the latents."""
        index = self.folder / INDEX
        if index.is_file():
            with expected_form(index, SafetensorError):
                known = load_file(index)
                self._labels, self._ends = known["label"], known["ends"].numpy()
                return tuple(known["shape"].tolist())
        labels, shape = _look(_shards(self.folder))
        self._labels, self._ends = torch.cat(labels), _ends(labels).numpy()
        return shape

    @property
    def shards(self) -> int:
        """The number of shard files."""
        return len(self._ends)

    def missing(self) -> int:
        """The number of shard files that are missing."""
        return self.shards - len(filter_names(names_in(self.folder), NUMBERED))

    def clip_ids(self) -> NDArray[np.int64]:
        """The ``clip_id`` of each latent.

        Raises:
            ConfigError: if a shard is damaged, or older than these ids.
        """
        found = []
        for path in (shard_path(self.folder, number) for number in range(self.shards)):
            shard = open_shard(path)[0]
            if "clip" not in shard.keys():  # noqa: SIM118
                raise ConfigError(
                    f"{path}: does not name its clips, which a subset or text needs; run "
                    "extract_latents again with another run=..."
                )
            found.append(shard.get_tensor("clip").numpy())
        return np.concatenate(found)

    def path_of(self, index: int) -> Path:
        """The file that a latent is in."""
        return shard_path(self.folder, self._number(index))

    def _number(self, index: int) -> int:
        """Which shard a latent is in."""
        return int(np.searchsorted(self._ends, index, side="right"))

    def _shard(self, number: int, rows: slice) -> Any:
        """The open shard that holds the latents ``rows``, from a least-recently-used cache."""
        if (opened := self._opened.get(number)) is None:
            path = shard_path(self.folder, number)
            opened, labels, shape = open_shard(path)
            if shape != self.shape or not torch.equal(labels, self._labels[rows]):
                raise ConfigError(f"{path}: its latents do not match {INDEX}")
        with _RECENT:
            self._opened[number] = opened
            self._opened.move_to_end(number)
            if len(self._opened) > KEPT_OPEN:
                self._opened.popitem(last=False)
        return opened

    def _class_clips(self, classes: int) -> list[int]:
        """Count the latents of each class."""
        labels = self._labels.numpy()
        if labels.min() < -1 or labels.max() >= classes:
            raise ConfigError(
                f"{self.folder}: has labels from {labels.min()} to {labels.max()}, "
                f"{STATISTICS} names {classes} classes; run extract_latents again"
            )
        found: list[int] = np.bincount(labels[labels >= 0], minlength=classes).tolist()
        return found

    def count_classes(self, indices: NDArray[np.int64]) -> tuple[int, ...]:
        """How many of these latents each class has."""
        labels = self._labels.numpy()[indices]
        return tuple(np.bincount(labels[labels >= 0], minlength=len(self.classes)).tolist())

    def __len__(self) -> int:
        return int(self._ends[-1])

    def __getitem__(self, index: int) -> tuple[Tensor, Tensor, int]:
        """Mean and log-variance (c, t, h, w) as stored, and the label, -1 for none.

        Raises:
            ConfigError: if the latent's shard is missing or damaged.
        """
        if not 0 <= index < len(self):
            raise IndexError(f"latent {index} of {len(self)}")
        shard = self._number(index)
        begin = int(self._ends[shard - 1]) if shard else 0
        opened = self._shard(shard, slice(begin, int(self._ends[shard])))
        mean, logvar = (opened.get_slice(name)[index - begin] for name in ("mean", "logvar"))
        return mean, logvar, int(self._labels[index])


def _dtype(path: Path) -> str:
    """The dtype of a shard's means and log-variances, as safetensors names it."""
    with safe_open(path, framework="pt") as file:
        return str(file.get_slice("mean").get_dtype())


def _shards(folder: Path) -> list[Path]:
    """All shards in the order of their numbers, which is not that of their names."""
    there = {folder / name for name in filter_names(names_in(folder), NUMBERED)}
    if not there:
        raise ConfigError(f"{folder}: no latents there; run stage extract_latents first")
    paths = [shard_path(folder, number) for number in range(len(there))]
    for path in paths:
        if path not in there:
            raise ConfigError(f"{path}: missing; run extract_latents again")
    return paths


# --- Subsets


@dataclass(frozen=True, kw_only=True)
class LatentSubset:
    """Some latents of a folder."""

    indices: NDArray[np.int64]
    clips: int
    """The number of distinct clips in the subset."""
    videos: int
    """The number of distinct source videos in the subset."""


def latent_subset(latents: LatentDataset, shards: str) -> LatentSubset:
    """The latents of the clips in the folder ``shards``, so that all subsets share one cache.

    Raises:
        ConfigError: if none of these clips has a latent.
    """
    index, encoded = ShardIndex.open(shards, cut=True), latents.clip_ids()
    sources = index.column("source")
    names = zip(index.column("key").tolist(), sources.tolist(), strict=True)
    wanted = np.array([clip_id(key.decode(), source.decode()) for key, source in names], np.int64)
    found = np.isin(wanted, encoded)
    if not found.any():
        raise ConfigError(
            f"subset: no clip of {shards} has a latent in {latents.folder}; take the subset from "
            "the shards that were encoded"
        )
    if not found.all():
        say(f"subset: {(~found).sum()} of the {len(found)} clips of {shards} have no latent")
    indices = np.flatnonzero(np.isin(encoded, wanted))
    return LatentSubset(
        indices=indices,
        # The windows of a sample share its id, as their crops and mirrored copies do.
        clips=max(int(found.sum()), round(len(indices) * latents.unique / len(latents))),
        videos=len(np.unique(sources[found])),
    )
