"""How much decoding a job's CPUs can do, and how many it needs so that its GPUs do not wait."""

import math
from dataclasses import dataclass

SECOND_THREAD = 0.25
"""What a core's second hyperthread adds to its throughput. Ours, and not measured."""
TOLERATED = 0.05
"""Share of a step that GPUs may wait for clips without a warning. Ours: plans err by more."""


@dataclass(frozen=True, kw_only=True)
class Cpus:
    """The CPUs that a job has for each GPU, counted as Slurm and ``nproc`` count them."""

    count: float | None = None
    """None is one for the training process and one for each of its workers."""
    hyperthreads: bool = False
    """Whether two of them share a core."""

    def decoding(self, workers: int) -> float:
        """Whole cores that so many workers are worth, while their training process is busy too."""
        busy = workers + 1
        count = busy if self.count is None else self.count
        cores = count / 2 if self.hyperthreads else count
        running = min(busy, count)
        throughput = min(running, cores) + SECOND_THREAD * max(running - cores, 0.0)
        return throughput * workers / busy

    def workers_for(self, cores: float) -> int:
        """The fewest workers that are worth so many cores, with one CPU for each process."""
        each = Cpus(hyperthreads=self.hyperthreads).decoding(1)
        return max(math.ceil(cores / each - 1e-9), 1)


def waiting_share(needed: float, available: float) -> float:
    """The share of a step in which GPUs wait, given the cores that decode for each of them."""
    return max(1.0 - available / needed, 0.0) if needed else 0.0
