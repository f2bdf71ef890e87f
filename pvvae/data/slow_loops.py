"""Progress bars for loops that are usually too short to need one."""

from collections.abc import Iterable, Iterator, Sized
from time import monotonic
from typing import TypeVar

from pvvae.run.progress_bar import progress

T = TypeVar("T")
QUIET = 0.3
"""Seconds that a loop may take without a bar."""
FEW = 200
"""Items that never get a bar: a slow import before the first one is no long loop."""


def tracked(items: Iterable[T], title: str, *, total: int = 0, few: int = FEW) -> Iterator[T]:
    """The items, with a bar once they have taken long; it only counts if no total is known."""
    total = len(items) if isinstance(items, Sized) else total
    rest, deadline = iter(items), monotonic() + QUIET
    for done, item in enumerate(rest, 1):
        yield item
        if done >= few and done != total and monotonic() >= deadline:
            with progress(title, total, start=done) as bar:
                for item in rest:
                    yield item
                    bar.update()
