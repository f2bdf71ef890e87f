"""Interleaved rounds of a measurement, their spread, and the machine's load during them.

Interleaving lets the machine's noise affect every candidate alike. A speed means little without the
spread and the load: the same network has run fifty times slower on a busy machine.
"""

import math
import os
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

TOLERANCE = 0.5
"""Cores by which demand may exceed the machine's. Ours: system services take a tenth or two."""


def is_crowded(times: Mapping[str, Any]) -> bool:
    """Whether more cores were wanted than there are, so that times say little."""
    if not times.keys() >= {"others_cores", "cores", "threads"}:
        return False
    return bool(times["others_cores"] + times["threads"] > times["cores"] + TOLERANCE)


def in_words(times: Mapping[str, Any]) -> str:
    """A description of the machine's load, to print beside a speed; empty if it is unknown."""
    if not times.keys() >= {"others_cores", "cores"}:
        return ""
    busy = f"others {times['others_cores']:.1f} of {times['cores']:.0f} cores"
    return f"{busy}: too busy to compare" if is_crowded(times) else busy


NO_WORK = ("idle", "iowait", "guest", "guest_nice")
"""A processor's times that are no work, or that the others include already (proc(5))."""
SPREAD = (5.0, 95.0)
"""The percentiles reported as the spread of timings. Ours: a single slow round should not count."""


@dataclass(frozen=True, kw_only=True)
class Moment:
    """Processor time up to now, in seconds."""

    wall: float
    machine: float
    """Processor seconds of all programs."""
    own: float


class Load:
    """Cores that other programs keep busy between two moments."""

    def __init__(self) -> None:
        """Begin to watch."""
        self._began = moment()

    def facts(self) -> dict[str, float]:
        """The CPU load so far, for ``times`` in results.json; empty if it is unavailable."""
        import torch  # a report reads these facts, and needs none

        others = busy_cores(self._began, moment())
        if not math.isfinite(others):
            return {}
        threads = 1 if torch.cuda.is_available() else torch.get_num_threads()
        cores = os.cpu_count() or 1
        return {"others_cores": others, "cores": float(cores), "threads": float(threads)}


def moment() -> Moment:
    """Read the wall clock, and the CPU time used by the machine and by this process."""
    import psutil  # the command line starts without it

    own, times = os.times(), psutil.cpu_times()._asdict()
    busy = sum(seconds for name, seconds in times.items() if name not in NO_WORK)
    return Moment(wall=time.perf_counter(), machine=busy, own=own.user + own.system)


def busy_cores(began: Moment, ended: Moment) -> float:
    """Cores that other programs kept busy on average."""
    wall = ended.wall - began.wall
    others = (ended.machine - began.machine) - (ended.own - began.own)
    return max(0.0, others / wall) if wall > 0 else float("nan")


def spread(name: str, seconds: Sequence[float], *, each: float = 1.0) -> dict[str, float]:
    """The 5th and 95th percentile of the rounds, as ``name_low`` and ``name_high``.

    Args:
        name: the name of a time, or of a speed if it ends in ``speed`` or ``speed_cached``.
        seconds: the duration of each round.
        each: number of items that one round processes.
    """
    import numpy as np  # the command line imports this module, and must start quickly

    low, high = (float(value) for value in np.percentile(seconds, SPREAD))
    if name.endswith(("speed", "speed_cached")):
        low, high = each / high, each / low
    else:
        low, high = low / each, high / each
    return {f"{name}_low": low, f"{name}_high": high}


def interleaved[Sample](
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
