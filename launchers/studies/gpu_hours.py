"""The Slurm jobs and GPU-hours of what is left of a study."""

from pathlib import Path
from typing import Any

from launchers.machines import resources
from launchers.machines.job_costs import PAPER_GPU, device_in, stage_cost
from launchers.studies.array_task import array_task
from launchers.studies.flops import TRAINING
from launchers.studies.request import StudyRequest
from launchers.studies.show import counted
from pvvae.errors import ConfigError, one_line
from pvvae.planning import FRACTION
from pvvae.planning.plan import Machines
from pvvae.study.runs.gathering import is_done
from pvvae.training.monitoring.flops import DEVICES
from stages import program


def cluster_estimate(asked: StudyRequest) -> str:
    """One line, with the hours that ``pvvae plan`` finds for the training runs."""
    left = [task for task in asked.expansion.tasks.values() if not is_done(task)]
    training = [task for task in left if task.plain.get("stage") in TRAINING]
    jobs = f"{counted(len(left), 'job')} in {counted(len({task.stage for task in left}), 'array')}"
    slurm = asked.study.slurm
    machines = Machines(
        nodes=resources.fewest_nodes(slurm),
        gpus=resources.processes_per_node(slurm),
        device=device_in(resources.gpu_words(slurm)) or DEVICES[PAPER_GPU],
        fraction=FRACTION,
    )
    configs: dict[Path, Any] = {}
    hours = 0.0
    try:
        for task in left:
            if (plain := array_task(asked, task).config) is not None:
                configs[task.folder.absolute()] = program.decode(plain, task.folder)[1]
        for task in training:
            config = configs[task.folder.absolute()]
            hours += stage_cost(config, task.folder, machines, configs).hours or 0.0
    except ConfigError as error:  # a dry run must work before the runs that a config reads exist
        return f"on Slurm: {jobs}; the GPU-hours are unknown: {one_line(error)}"
    stops = any(task.plain["loop"].get("patience") for task in training)
    return (
        f"on Slurm: {jobs}; the {len(training)} that train take "
        f"{'at most' if stops else 'about'} {hours * machines.processes:,.0f} GPU-hours on "
        f"{machines.device.name}s, by `pvvae plan`"
    )
