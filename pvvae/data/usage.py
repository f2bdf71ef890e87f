"""How well a run uses its data and its processes: epochs, distinct clips and idle processes."""

from bisect import bisect_left
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pvvae import distributed, formats
from pvvae.config.reading import read_object
from pvvae.data.schedule import Schedule
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.folder import checkpoint_folders, is_run, read_config
from pvvae.run.progress import say

# --- Epochs and distinct clips

DATA_FILE = "data.json"
"""In the run folder: the :func:`data_facts`. Only they tell many epochs over few clips from few
epochs over many, since both draw the same number of samples."""
PLANAR = "planar_crops"
"""Key in it: whether a VAE's run crops videos before they become RGB."""


def crops_planes(run: Path) -> bool:
    """Whether a run uses ``PlanarCrop``. Runs from before 0.7, and their branches, do not."""
    if not checkpoint_folders(run / "checkpoints"):
        return True
    if not (run / DATA_FILE).exists() and is_run(run):  # a branch that has only just begun
        run = Path(read_config(run).get("branch") or run)
    try:
        return read_object(run / DATA_FILE).get(PLANAR) is True
    except ConfigError:
        return False


def data_facts(schedule: Schedule, *, unique: int, steps: int | None = None) -> dict[str, Any]:
    """What a run over the whole schedule sees.

    Args:
        schedule: the run's schedule.
        unique: the number of distinct clips in its data, without mirrored copies.
        steps: the step at which the run ended, if it stopped early.

    Returns:
        ``unique_samples``: different clips that are drawn, fewer than there are where the run ends
        before its first epoch; ``epochs``: samples drawn, by the number of clips; ``steps``;
        ``drawn``: samples in all steps; ``samples``: in the data, mirrored ones counted.
    """
    steps = schedule.steps if steps is None else steps
    drawn = schedule.drawn_in(steps)
    return {
        "unique_samples": min(unique, drawn),
        "epochs": drawn / unique,
        "steps": steps,
        "drawn": drawn,
        "samples": schedule.num_samples,
    }


def record_data(
    run: Path,
    schedule: Schedule,
    steps: int | None = None,
    at_limit: bool | None = None,
    *,
    unique: int,
    videos: int | None = None,
    tokens: Sequence[int] = (),
) -> None:
    """Write :func:`data_facts`; for one process to call.

    ``videos`` counts the source videos of a subset. ``at_limit`` tells whether a run with early
    stopping reached its last step before its patience ran out. ``tokens`` has the latent cells of a
    clip of each bucket; their sum over all drawn clips is recorded.
    """
    known = {k: v for k, v in (("videos", videos), ("at_limit", at_limit)) if v is not None}
    facts = data_facts(schedule, unique=unique, steps=steps)
    if tokens:
        facts["tokens"] = schedule.tokens_in(facts["steps"], tokens)
    if is_run(run) and "data" in read_config(run) and crops_planes(run):
        facts[PLANAR] = True
    write_json(run / DATA_FILE, facts | known | formats.stamp())


# --- Idle processes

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
    """One line, if fewer processes would be as fast."""
    if distributed.is_main():
        processes = distributed.world_size()
        enough = enough_sp_groups(schedule, processes // sp_size) * sp_size
        if enough < processes:
            say(idle_line(processes, enough=enough))
