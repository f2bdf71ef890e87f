"""Samples on their way to an index, kept in a file: memory does not grow with them."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import IO, Any

import numpy as np
from numpy.typing import NDArray

from pvvae.data.shards.samples import CAPTION, KINDS, Parts, Sample, columns_of

AT_ONCE = 1024
"""Samples that are in memory at a time. Ours: half a megabyte."""


def store_rows(file: IO[bytes], samples: Iterable[Sample]) -> Mapping[str, Parts]:
    """Write samples to an empty file, and give its columns, for as long as it is open."""
    rows = iter(samples)
    places: dict[str, list[int]] = {name: [] for name in (*KINDS, CAPTION)}
    some = list(islice(rows, AT_ONCE))
    while some or not places["key"]:  # a column without a row has a part too
        for name, column in columns_of(some).items():
            places[name].append(file.tell())
            np.save(file, column)
        some = list(islice(rows, AT_ONCE))
    return {name: _StoredColumn(file, begins) for name, begins in places.items()}


@dataclass(frozen=True)
class _StoredColumn:
    """Arrays that lie in a file."""

    file: IO[bytes]
    begins: list[int]

    def __iter__(self) -> Iterator[NDArray[Any]]:
        for begin in self.begins:
            self.file.seek(begin)
            yield np.load(self.file, allow_pickle=True)  # captions; the file is this process's own
