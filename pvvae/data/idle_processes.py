"""Whether all processes that a run is given make its steps shorter."""

from bisect import bisect_left

from pvvae import distributed
from pvvae.data.schedule import Schedule
from pvvae.run.progress import say

COMPARED_STEPS = 100
"""The number of steps over which loads are compared. Ours: some hundredths of a second."""
ALIKE = 1.01
"""Loads within this factor count as equal. Ours: one hundredth is not worth a GPU."""
WORTH_SAYING = 0.9
"""Warn only if this share of the groups is enough. Ours: one idle GPU of 24 does not matter."""


def enough_sp_groups(schedule: Schedule, sp_groups: int) -> int:
    """The fewest sequence-parallel groups that take a step as fast as ``sp_groups`` do.

    The busiest group's pixels decide. If the saving is small, the result is ``sp_groups``.
    """
    steps = range(min(schedule.steps, COMPARED_STEPS))

    def most(number: int) -> int:
        return sum(schedule.most_pixels(step, sp_groups=number) for step in steps)

    bound = ALIKE * most(sp_groups)
    fewest = 1 + bisect_left(range(1, sp_groups), True, key=lambda number: most(number) <= bound)
    return fewest if fewest <= WORTH_SAYING * sp_groups else sp_groups


def idle_line(processes: int, *, enough: int) -> str:
    """The warning for a run that has more processes than it can use."""
    return (
        f"{processes} processes: the slowest has as much to do in a step as with {enough} "
        "(see docs/cluster.md)"
    )


def say_idle(schedule: Schedule, *, sp_size: int) -> None:
    """Print a warning if fewer processes would train just as fast."""
    if distributed.is_main():
        processes = distributed.world_size()
        enough = enough_sp_groups(schedule, processes // sp_size) * sp_size
        if enough < processes:
            say(idle_line(processes, enough=enough))
