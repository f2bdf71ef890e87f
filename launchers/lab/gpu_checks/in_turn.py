"""Seconds of several pieces of work, done in turn, so that the machine's noise affects all."""

import statistics
from collections.abc import Callable, Mapping

from pvvae.workflows.evaluate.timing.rounds import interleaved, timed
from pvvae.workflows.evaluate.timing.speed import now

ROUNDS = 5


def median_seconds(works: Mapping[str, Callable[[], object]]) -> dict[str, float]:
    """The median time of each, after a round that is not counted."""
    timers = {name: timed(work, clock=now) for name, work in works.items()}
    spent = interleaved(timers, warmup=1, rounds=ROUNDS)
    return {name: statistics.median(seconds) for name, seconds in spent.items()}
