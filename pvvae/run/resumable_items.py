"""Resumable loops over independent items, each result saved at once."""

import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import asdict
from functools import cached_property
from typing import Generic, NoReturn, TypeVar

from tqdm import tqdm

from pvvae import distributed
from pvvae.distributed.slots import teams_of
from pvvae.files import write_json
from pvvae.run.progress_bar import progress
from pvvae.run.progress_file import FILE, ItemProgress
from pvvae.run.run import Run
from pvvae.run.stop_request import Stopped, stop_asked

T = TypeVar("T")
NOTE_EVERY = 5.0
"""Seconds between updates of the progress file. Ours: often enough for `pvvae status`."""


class ResumableItems(Generic[T]):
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
        team: int = 1,
    ) -> None:
        """Nothing happens before the iteration, or before :meth:`mine` is asked for.

        Args:
            record: the run, which is closed if it is asked to stop.
            items: equal on all processes.
            kept: whether all of an item is on disk; the main process asks, once.
            clips: returns the number of clips in an item.
            settle: waits for results that are being kept in the background.
            turned: is called after each turn by all processes, which may communicate in it.
            team: the size of a sequence-parallel group, whose processes share each item.
        """
        self._settle, self._turned, self._team = settle, turned, team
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
        """What the iteration will give to this process, in order; a collective call."""
        mine, teams = teams_of(self._team)
        return [self._items[n] for n in self._left[mine::teams]]

    def __iter__(self) -> Iterator[T]:
        """This process's items that are not kept yet; a collective call, up to the last item.

        Raises:
            Stopped: on all processes, if the run was asked to leave.
        """
        left = self._left
        mine, teams = teams_of(self._team)
        self._done = self._begun = self._total - sum(self._clips[n] for n in left)
        name = self._record.folder.name
        # A command's hidden working folder would mean nothing to its user.
        title = self._record.stage if name.startswith(".") else name
        with progress(title, self._total, start=self._done) as self._bar:
            self._write_progress()
            for first in range(0, len(left), teams):
                turn = left[first : first + teams]
                self._turn = sum(self._clips[n] for n in turn)
                if mine < len(turn):
                    yield self._items[turn[mine]]
                self._turned()
                self._done += self._turn
                self._show(self._done)
                if first + teams < len(left) and stop_asked():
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
        write_json(self._record.folder / FILE, asdict(standing))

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
