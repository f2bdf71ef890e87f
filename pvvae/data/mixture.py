"""Mixtures of data sets: which sample stands at which place, by the sets' weights."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from arch.ranges import Positive
from pvvae.config import check_ranges
from pvvae.data.permutation import permuted
from pvvae.data.schedule import Bucket
from pvvae.data.shards.index import ShardIndex
from pvvae.errors import ConfigError

BLOCK = 1024
"""Places among which every folder has its share exactly. Ours: weights are met to a thousandth."""


@dataclass(frozen=True, kw_only=True)
class MoreData:
    """A folder of shards beside ``train``."""

    train: str
    """Folder of shards."""
    weight: Positive = 1.0
    """Sampling weight of this data set, regardless of its size; ``data.weight`` is that of
    ``data.train``."""
    buckets: Literal["all", "image", "video"] = "all"
    """Which buckets draw from this data set: all, only image buckets, or only video buckets. Where
    a folder is for one kind alone, that kind takes from such folders alone: images and videos each
    have their own."""

    def __post_init__(self) -> None:
        check_ranges(self)


def serving(folders: Sequence[MoreData], bucket: Bucket) -> list[int]:
    """Numbers of the folders that a bucket takes from: those for its kind alone, if there are."""
    kind = "image" if bucket.is_image else "video"
    own = [i for i, folder in enumerate(folders) if folder.buckets == kind]
    return own or [i for i, folder in enumerate(folders) if folder.buckets == "all"]


class Samples:
    """The samples of one or several folders under one numbering."""

    def __init__(self, indexes: Sequence[ShardIndex]) -> None:
        """In the order of the folders."""
        self.indexes = tuple(indexes)
        self._ends = np.cumsum([len(index) for index in indexes])

    def __len__(self) -> int:
        return int(self._ends[-1])

    def numbers(self, folder: int) -> range:
        """The samples of a folder."""
        end = int(self._ends[folder])
        return range(end - len(self.indexes[folder]), end)

    def folder_of(self, i: int) -> int:
        """The folder that sample ``i`` lies in."""
        return int(np.searchsorted(self._ends, i, side="right"))

    def at(self, i: int) -> tuple[ShardIndex, int]:
        """The index of sample ``i``, and its number there."""
        folder = self.folder_of(i)
        return self.indexes[folder], i - self.numbers(folder).start

    def name(self, i: int) -> str:
        """Shard and key of a sample, for messages."""
        index, number = self.at(i)
        return index.name(number)


class Mixture:
    """An endless sequence over folders of which each has its share; each epoch of one is shuffled.

    Any place is found without the ones before it: among ``BLOCK`` places each folder has as many as
    its weight says, in an order that belongs to the block.
    """

    def __init__(self, numbers: Sequence[range], weights: Sequence[float], *, seed: int) -> None:
        """Samples of each folder, and how often they are drawn.

        Raises:
            ConfigError: for a folder that would never be drawn.
        """
        self._numbers, self._seed = tuple(numbers), seed
        shares = BLOCK * np.array(weights) / sum(weights)
        counts = np.floor(shares).astype(np.int64)
        missing = BLOCK - int(counts.sum())
        counts[np.argsort(counts - shares, kind="stable")[:missing]] += 1
        if not counts.all():
            raise ConfigError(
                f"data.more: a weight is below 1/{BLOCK} of all weights, so its folder would never "
                "be drawn; raise it or leave the folder out"
            )
        self._ends = np.cumsum(counts)

    def sample_ids(self, places: NDArray[np.int64]) -> NDArray[np.int64]:
        """The samples at ``places`` of the sequence."""
        found = np.empty(len(places), np.int64)
        blocks, within = np.divmod(places, BLOCK)
        for block in np.unique(blocks).tolist():
            here = np.flatnonzero(blocks == block)
            turns = permuted(within[here], BLOCK, seed=self._seed, epoch=block)
            folders = np.searchsorted(self._ends, turns, side="right")
            for folder in np.unique(folders).tolist():
                mine = folders == folder
                found[here[mine]] = self._samples_of(folder, block, turns[mine])
        return found

    def _samples_of(self, folder: int, block: int, turns: NDArray[np.int64]) -> NDArray[np.int64]:
        """The folder's samples at places of a block that are its own."""
        begin = int(self._ends[folder - 1]) if folder else 0
        each, numbers = int(self._ends[folder]) - begin, self._numbers[folder]
        epochs, places = np.divmod(block * each + turns - begin, len(numbers))
        chosen = np.empty(len(turns), np.int64)
        for epoch in np.unique(epochs).tolist():
            mine = epochs == epoch
            key = epoch * len(self._numbers) + folder
            chosen[mine] = permuted(places[mine], len(numbers), seed=self._seed + 1, epoch=key)
        return numbers.start + chosen
