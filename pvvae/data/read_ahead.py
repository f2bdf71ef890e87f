"""Prefetching evaluation clips with worker processes, in a fixed order."""

import mmap
from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from functools import partial
from math import inf

import numpy as np

from pvvae.data.held_out import FixedClips, HeldOutClip
from pvvae.data.loader import NOTHING, OWN, Note, OwnReads, Patience, Readers
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.outages import naming_outages

AHEAD = 4
"""Clips that are prefetched for each worker. Ours: those of a batch are needed at once."""
SOME = Patience()
"""The timeouts for clips that may be left out."""
ENDLESS = Patience(ended=inf)
"""No timeout, for clips on which a score depends: a slow disk must not change the set."""


def look_ahead[T](
    look: Callable[[int, int], T],
    order: Sequence[int],
    *,
    workers: int,
    name: Callable[[int], str],
    patience: Patience = ENDLESS,
) -> Generator[T | ConfigError]:
    """Yield ``look(number, place)`` for each number of ``order``, computed ahead by workers.

    A ConfigError is yielded in place of the result. Closing the iterator ends the workers.

    Args:
        look: takes a number and its index in ``order``. Its result must be small, and its only side
            effect may be to write to memory that was shared before.
        order: the numbers, some perhaps more than once.
        workers: the number of worker processes; 0 works in this process.
        name: returns the name of a number's item, for messages.
        patience: the timeouts for one item.
    """
    workers = min(workers, len(order))
    if not workers:
        with OwnReads(name, ended=max(patience.ended, OWN.ended)).watched() as note:
            for place, i in enumerate(order):
                note(i)
                found = _attempt(partial(look, i, place))
                note(NOTHING)
                yield found
        return
    avoided: dict[int, str] = {}

    def read(place: int, note: Note) -> T:
        i = order[place]
        if i in avoided:
            raise ConfigError(f"{name(i)} {avoided[i]}")
        note(i)
        return look(i, place)

    readers = Readers(read, count=workers, name=name, avoided=avoided, patience=patience)
    try:
        for place in range(min(AHEAD * workers, len(order))):
            readers.ask(place)
        for place in range(len(order)):
            yield _attempt(partial(readers.take, place))
            if place + AHEAD * workers < len(order):
                readers.ask(place + AHEAD * workers)
    finally:
        readers.close()


def _attempt[T](find: Callable[[], T]) -> T | ConfigError:
    try:
        with naming_outages():
            return find()
    except ConfigError as error:
        return error


def read_ahead(
    clips: FixedClips, order: Sequence[int], *, workers: int, patience: Patience = SOME
) -> Generator[HeldOutClip | ConfigError]:
    """Yield the clips numbered in ``order``, prefetched. Closing the iterator ends the workers.

    A clip that cannot be read yields its error instead.
    """
    workers = min(workers, len(order))
    if not workers:
        yield from look_ahead(
            lambda i, _: clips[i], order, workers=0, name=clips.name, patience=patience
        )
        return
    shared = [mmap.mmap(-1, int(np.prod(clips.shape))) for _ in range(AHEAD * workers)]

    def stored(place: int) -> Frames:
        return np.frombuffer(shared[place % len(shared)], np.uint8).reshape(clips.shape)

    def store(i: int, place: int) -> None:
        stored(place)[:] = clips.frames(i)

    looked = look_ahead(store, order, workers=workers, name=clips.name, patience=patience)
    with closing(looked):
        for place, problem in enumerate(looked):
            yield problem or clips.with_facts(order[place], stored(place).copy())


def read_all(clips: FixedClips, order: Sequence[int], *, workers: int) -> Generator[HeldOutClip]:
    """Like :func:`read_ahead`, for callers that need every clip.

    Raises:
        ConfigError: naming the first that cannot be read.
    """
    with closing(read_ahead(clips, order, workers=workers, patience=ENDLESS)) as found:
        for clip in found:
            if isinstance(clip, ConfigError):
                raise clip
            yield clip
