"""Resumable loops over independent items, such as clips, whose results are saved at once."""

import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import asdict
from functools import cached_property, partial
from pathlib import Path
from typing import NoReturn

from safetensors.torch import load_file, save_file
from torch import Tensor
from tqdm import tqdm

from pvvae import distributed
from pvvae.distributed.micro_batches import sp_group_and_count
from pvvae.files import is_file, write_atomic, write_json
from pvvae.run.processes import Stopped, stop_asked
from pvvae.run.progress import PROGRESS_FILE, ItemProgress, progress
from pvvae.run.run import Run

NOTE_EVERY = 5.0
"""Seconds between updates of the progress file. Ours: often enough for `pvvae status`."""


class ResumableItems[T]:
    """Divides items among the processes. Iterating over it yields this process's items.

    A process saves each result before it takes the next item, so a killed or stopped run resumes
    with any number of processes. In each round, every process takes one item. Between rounds, they
    agree on whether to stop.
    """

    def __init__(
        self,
        record: Run,
        items: Sequence[T],
        *,
        kept: Callable[[T], bool],
        clips: Callable[[T], int] = lambda _: 1,
        settle: Callable[[], None] = lambda: None,
        turned: Callable[[], None] = lambda: None,
        sp_size: int = 1,
    ) -> None:
        """Set up the loop. No work is done until it is iterated or :meth:`mine` is called.

        Args:
            record: the run, which is closed if it is asked to stop.
            items: all items, which must be the same on all processes.
            kept: returns whether an item's results are on disk; called once, on the main process.
            clips: returns the number of clips in an item.
            settle: waits for results that are being kept in the background.
            turned: is called after each turn by all processes, which may communicate in it.
            sp_size: the size of a sequence-parallel group, whose processes share each item.
        """
        self._settle, self._turned, self._sp_size = settle, turned, sp_size
        self._record, self._items, self._kept = record, items, kept
        self._clips = [clips(item) for item in items]
        self._total = sum(self._clips)
        self._done = self._begun = self._turn = 0
        self._start = self._noted = time.monotonic()
        self._bar: tqdm[None]

    @cached_property
    def _left(self) -> list[int]:
        """The positions of the items that had no result at the first call."""
        return distributed.from_main(
            lambda: [n for n, item in enumerate(self._items) if not self._kept(item)]
        )

    def mine(self) -> list[T]:
        """The items that iteration will yield on this process, in order; a collective call."""
        mine, sp_groups = sp_group_and_count(self._sp_size)
        return [self._items[n] for n in self._left[mine::sp_groups]]

    def __iter__(self) -> Iterator[T]:
        """Yield this process's unfinished items. All processes must iterate to the end.

        Raises:
            Stopped: on all processes, if the run was asked to leave.
        """
        left = self._left
        mine, sp_groups = sp_group_and_count(self._sp_size)
        self._done = self._begun = self._total - sum(self._clips[n] for n in left)
        name = self._record.folder.name
        # A command's hidden working folder would mean nothing to its user.
        title = self._record.stage if name.startswith(".") else name
        with progress(title, self._total, start=self._done) as self._bar:
            self._write_progress()
            for first in range(0, len(left), sp_groups):
                turn = left[first : first + sp_groups]
                self._turn = sum(self._clips[n] for n in turn)
                if mine < len(turn):
                    yield self._items[turn[mine]]
                self._turned()
                self._done += self._turn
                self._show(self._done)
                if first + sp_groups < len(left) and stop_asked():
                    self._stop()
            self._settle()
            self._write_progress()
        distributed.barrier()

    def part(self, share: float) -> None:
        """Show that ``share`` of the current item is done. This only moves the progress bar."""
        self._show(self._done + int(share * self._turn))

    def _show(self, clips: int) -> None:
        self._bar.update(clips - self._bar.n)
        if time.monotonic() - self._noted >= NOTE_EVERY:
            self._write_progress()

    def _write_progress(self) -> None:
        self._noted = time.monotonic()
        if not distributed.is_main():
            return
        standing = ItemProgress(
            done=self._done,
            total=self._total,
            begun=self._begun,
            seconds=self._noted - self._start,
        )
        write_json(self._record.folder / PROGRESS_FILE, asdict(standing))

    def _stop(self) -> NoReturn:
        self._settle()
        self._write_progress()
        distributed.barrier()
        self._record.close()
        distributed.barrier()  # the launcher kills all processes once the first one has ended
        raise Stopped(
            f"{self._record.folder}: stopped with {self._done} of {self._total} clips saved; "
            "run the same command again to continue"
        )


# --- Saving results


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
    """Per-clip results of an unfinished evaluation, each in an atomically written file."""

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
        return is_file(self._path(index))

    def keep(self, index: int, row: ItemRow) -> None:
        """Write one clip's row.

        Raises:
            ConfigError: if the disk is full.
        """
        held = {name: value.contiguous().cpu() for name, value in row.items()}
        if self._remember:
            self._mine[index] = held
        write_atomic(self._path(index), partial(save_file, dict(held)), repeatable=True)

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
