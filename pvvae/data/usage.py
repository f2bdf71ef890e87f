"""What a run's ``data.json`` records: its epochs, its distinct clips and how it crops them."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.data.schedule import Schedule
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.folder import checkpoint_folders, is_run, read_config
from pvvae.stored.steps import PLANAR, read

DATA_FILE = "data.json"
"""In the run folder: the :func:`data_facts`. Only they tell many epochs over few clips from few
epochs over many, since both draw the same number of samples."""


def crops_planes(run: Path) -> bool:
    """Whether a run uses ``PlanarCrop``. A branch does if its trunk did."""
    if not checkpoint_folders(run / "checkpoints"):
        return True
    if not (run / DATA_FILE).exists() and is_run(run):  # a branch that has only just begun
        run = Path(read_config(run).get("branch") or run)
    try:
        return read("data_facts", run / DATA_FILE)[PLANAR] is True
    except ConfigError:
        return False


def data_facts(schedule: Schedule, *, unique: int, steps: int | None = None) -> dict[str, Any]:
    """Count the samples, distinct clips and epochs that a run trains on.

    Args:
        schedule: the run's schedule.
        unique: the number of distinct clips in its data, without mirrored copies.
        steps: the step at which the run ended, if it stopped early.

    Returns:
        ``unique_samples``: different clips that are drawn, fewer than there are where the run ends
        before its first epoch; ``epochs``: samples drawn per distinct clip; ``steps``;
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
