"""Step time of each rank, and the slowest by name."""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median
from typing import cast

from pvvae import distributed
from pvvae.files import raise_if_unwritable

RANKS_FILE = "ranks.jsonl"
"""In the run folder: a line for each line of the log."""


@dataclass(frozen=True)
class RankTime:
    """What one process did in an interval, in seconds a step."""

    step: float
    """A whole step: nearly the same on all processes, which wait for each other."""
    data: float
    """Waiting for data."""
    forward: float
    """Forward passes, which no other process makes longer, unless under ZeRO 3."""


def slowest(times: Sequence[RankTime]) -> tuple[int, float]:
    """The process with most of its own to do, and how much longer than the median it takes."""
    own = [time.data + time.forward for time in times]
    most = max(range(len(own)), key=lambda rank: own[rank])
    usual = median(own)
    return most, own[most] / usual if usual else 1.0


def note_ranks(folder: Path, step: int, mine: RankTime) -> dict[str, float]:
    """Write the times of all processes to the run folder; a collective call.

    Returns:
        ``slowest_rank`` and ``slowest_ratio``, to the median; nothing of a process alone.
    """
    if distributed.world_size() == 1:
        return {}
    times = cast(Sequence[RankTime], distributed.gather_objects(mine))
    rank, ratio = slowest(times)
    if distributed.is_main():
        columns = {
            f"{name}_seconds": [asdict(time)[name] for time in times] for name in asdict(mine)
        }
        path = folder / RANKS_FILE
        try:
            with path.open("a") as file:
                file.write(json.dumps({"step": step, **columns}) + "\n")
        except OSError as error:
            raise_if_unwritable(error, path)
            raise
    return {"slowest_rank": rank, "slowest_ratio": ratio}
