"""Per-clip results of an evaluation, kept on disk until it is finished."""

import shutil
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path

from safetensors.torch import load_file, save_file
from torch import Tensor

from pvvae import distributed
from pvvae.files import write_atomic


class BackgroundWorker:
    """Runs one function at a time in a thread, while the caller prepares the next.

    So the data of at most two calls is in memory.
    """

    def __init__(self) -> None:
        self._pool = ThreadPoolExecutor(max_workers=1)
        self._last: Future[None] | None = None

    def submit(self, work: Callable[[], None]) -> None:
        """Start ``work`` once the previous call is done, and raise that call's error, if any."""
        self.settle()
        self._last = self._pool.submit(work)

    def settle(self) -> None:
        """Wait for the running call, and raise its error, if any."""
        if self._last is not None:
            last, self._last = self._last, None
            last.result()


ItemRow = Mapping[str, Tensor]
"""Measurements of one clip by name."""


class ItemResults:
    """A folder with one file for each clip. Each file is written atomically."""

    def __init__(self, folder: Path, *, remember: bool = True) -> None:
        """Use a folder, which is made when the first row is kept.

        Args:
            folder: where the files are kept.
            remember: also hold the rows of this start in memory, so that no process needs to read
                another one's files. If False, memory does not grow with the clips, and only one
                process may use the folder.
        """
        self._folder, self._remember = folder, remember
        self._mine: dict[int, ItemRow] = {}

    def has(self, index: int) -> bool:
        """Whether the clip has been measured, now or before an interruption."""
        return self._path(index).exists()

    def keep(self, index: int, row: ItemRow) -> None:
        """Write one clip's row.

        Raises:
            ConfigError: if the disk is full.
        """
        held = {name: value.contiguous().cpu() for name, value in row.items()}
        if self._remember:
            self._mine[index] = held
        write_atomic(self._path(index), partial(save_file, dict(held)))

    def row(self, index: int) -> ItemRow:
        """One clip's row, from the disk."""
        return load_file(self._path(index))

    def rows(self, indices: Iterable[int]) -> list[ItemRow]:
        """Rows of all these clips, in this order; a collective call.

        Rows that were computed since this start are gathered from memory, because a network file
        system may hide another machine's new files for a while. Earlier rows are read from disk.
        """
        now: dict[int, ItemRow] = {}
        for part in distributed.gather_objects(self._mine):
            assert isinstance(part, dict)
            now |= part
        return [now[i] if i in now else load_file(self._path(i)) for i in indices]

    def discard(self) -> None:
        """Remove the folder, once the final results are written."""
        if distributed.is_main():
            shutil.rmtree(self._folder, ignore_errors=True)

    def _path(self, index: int) -> Path:
        return self._folder / f"{index:06d}.safetensors"
