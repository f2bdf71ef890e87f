"""Interleaved benchmark rounds, so that the machine's noise affects every candidate alike."""

from collections.abc import Callable, Mapping
from typing import TypeVar

Sample = TypeVar("Sample")


def interleaved(
    candidates: Mapping[str, Callable[[], Sample]],
    *,
    warmup: int,
    rounds: int,
    after_round: Callable[[], object] = lambda: None,
) -> dict[str, list[Sample]]:
    """Call each candidate once per round, and collect what it returns after the warm-up rounds."""
    samples: dict[str, list[Sample]] = {name: [] for name in candidates}
    for _ in range(warmup + rounds):
        for name, candidate in candidates.items():
            samples[name].append(candidate())
        after_round()
    return {name: taken[warmup:] for name, taken in samples.items()}


def timed(work: Callable[[], object], *, clock: Callable[[], float]) -> Callable[[], float]:
    """A function that does ``work`` and returns the seconds that it took."""

    def seconds() -> float:
        began = clock()
        work()
        return clock() - began

    return seconds
