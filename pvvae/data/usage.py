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

# --- Epochs and distinct clips of a run: ``data.json`` in its folder.
# A longer run over few clips and a shorter one over many draw the same number of samples. Only
# these facts tell them apart.

FILE = "data.json"
PLANAR = "planar_crops"
"""Key in it: whether a VAE's run crops videos before they become RGB."""


def crops_planes(run: Path) -> bool:
    """Whether a run uses ``PlanarCrop``. Runs from before 0.7, and their branches, do not."""
    if not checkpoint_folders(run / "checkpoints"):
        return True
    if not (run / FILE).exists() and is_run(run):  # a branch that has only just begun
        run = Path(read_config(run).get("branch") or run)
    try:
        return read_object(run / FILE).get(PLANAR) is True
    except ConfigError:
        return False


def data_facts(schedule: Schedule, *, unique: int, steps: int | None = None) -> dict[str, Any]:
    """What a run over the whole schedule sees.

    Args:
        schedule: of the run.
        unique: different clips in its data, of which there may be mirrored samples too.
        steps: at which the run ended, if it stopped early.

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
    write_json(run / FILE, facts | known | formats.stamp())


# --- Whether all processes that a run is given make its steps shorter.

LOOKED_AT = 100
"""First steps whose clips are dealt out to see. Ours: some hundredths of a second."""
ALIKE = 1.01
"""Pixels are as many up to this factor. Ours: one hundredth is not worth a GPU."""
WORTH_SAYING = 0.9
"""Part of the sequence-parallel groups that has to be enough. Ours: one idle GPU of 24 is no reason to take 23."""


def enough_sp_groups(schedule: Schedule, sp_groups: int) -> int:
    """The fewest sequence-parallel groups whose busiest has no more to do in a step than the busiest of ``sp_groups``.

    All of ``sp_groups`` if hardly fewer are enough.
    """
    steps = range(min(schedule.steps, LOOKED_AT))

    def most(number: int) -> int:
        return sum(schedule.most_pixels(step, sp_groups=number) for step in steps)

    bound = ALIKE * most(sp_groups)
    fewest = 1 + bisect_left(range(1, sp_groups), True, key=lambda number: most(number) <= bound)
    return fewest if fewest <= WORTH_SAYING * sp_groups else sp_groups


def idle_line(processes: int, *, enough: int) -> str:
    """What to tell who gives a run more processes than are of use."""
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
