"""The Slurm jobs and GPU-hours of what is left of a study."""

import json
from pathlib import Path

from launchers.studies.flops import TRAINING
from launchers.studies.request import StudyRequest
from launchers.studies.show import counted
from pvvae.errors import ConfigError, one_line
from pvvae.planning import FRACTION
from pvvae.planning.compute import total_flops
from pvvae.study.runs.gathering import is_done
from pvvae.study.spec.expansion import Task
from pvvae.training.monitoring.flops import device_named
from stages import program

DEVICE = "h800"
"""The paper's GPU, and the default of ``pvvae plan``."""


def cluster_estimate(asked: StudyRequest) -> str:
    """One line, from the FLOPs of the training stages at the rate that ``pvvae plan`` assumes."""
    left = [task for task in asked.expansion.tasks.values() if not is_done(task)]
    training = [task for task in left if task.plain.get("stage") in TRAINING]
    # Counting takes seconds, and neither the seed nor the logging intervals change the count.
    kinds = [json.dumps({**task.plain, "loop": None}, sort_keys=True) for task in training]
    jobs = f"{counted(len(left), 'job')} in {counted(len({task.stage for task in left}), 'array')}"
    try:
        flops = {
            kind: _flops(task) for kind, task in dict(zip(kinds, training, strict=True)).items()
        }
    except ConfigError as error:  # a dry run must work before the runs that a config reads exist
        return f"on Slurm: {jobs}; the GPU-hours are unknown: {one_line(error)}"
    hours = sum(flops[kind] for kind in kinds) / (FRACTION * device_named(DEVICE).bf16_flops) / 3600
    stops = any(task.plain["loop"].get("patience") for task in training)
    return (
        f"on Slurm: {jobs}; the {len(training)} that train take "
        f"{'at most' if stops else 'about'} {hours:,.0f} GPU-hours at {FRACTION:.0%} of an "
        f"{DEVICE.upper()}'s peak"
    )


def _flops(task: Task) -> float:
    _, config = program.decode({**task.plain, "run": str(task.folder)}, Path(task.folder))
    return total_flops(config, freeze_encoder=task.plain["stage"] == "decoder_finetune")
