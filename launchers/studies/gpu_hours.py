"""The Slurm jobs and GPU-hours of what is left of a study."""

from pathlib import Path
from typing import Any

from launchers.machines import resources
from launchers.machines.job_costs import PAPER_GPU, stage_cost
from launchers.studies.array_task import array_task
from launchers.studies.flops import TRAINING
from launchers.studies.request import StudyRequest
from launchers.studies.show import counted
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError, one_line
from pvvae.planning import FRACTION
from pvvae.planning.measured import device_in
from pvvae.planning.plan import Machines
from pvvae.study.runs.gathering import is_done
from pvvae.training.monitoring.flops import DEVICES
from stages import program

OF_A_RUN = (
    *("run", "seed", "init", "branch", "steps", "subset", "validation", "data.train", "loop."),
    *("optimizer.", "discriminator_optimizer.", "objective.gan_start"),
)
"""Beginnings of the keys in which runs with equally long steps differ."""


def cluster_estimate(asked: StudyRequest) -> str:
    """One line, with the hours that ``pvvae plan`` finds or has measured for the training runs."""
    left = [task for task in asked.expansion.tasks.values() if not is_done(task)]
    training = [task for task in left if task.plain.get("stage") in TRAINING]
    jobs = f"{counted(len(left), 'job')} in {counted(len({task.stage for task in left}), 'array')}"
    slurm = asked.study.slurm
    named = device_in(resources.gpu_words(slurm))
    device = named or DEVICES.get(asked.gpu or "") or DEVICES[PAPER_GPU]
    configs: dict[Path, Any] = {}
    costs: dict[str, tuple[float, bool]] = {}  # GPU-hours of a step, and whether it was measured
    hours, measured = 0.0, 0
    try:
        for task in left:
            if (plain := array_task(asked, task).config) is not None:
                configs[task.folder.absolute()] = program.decode(plain, task.folder)[1]
        for task in training:
            config = configs[task.folder.absolute()]
            own, _ = resources.for_stage(slurm, task.plain, processes=None)
            nodes, gpus = resources.fewest_nodes(own), resources.processes_per_node(own)
            machines = Machines(nodes=nodes, gpus=gpus, device=device, fraction=FRACTION)
            if (key := _step_of(config)) not in costs:
                cost = stage_cost(
                    config, task.folder, machines, configs, with_memory=False, is_known=bool(named)
                )
                costs[key] = (
                    (cost.hours or 0.0) * machines.processes / config.steps,
                    cost.is_measured,
                )
            hours += costs[key][0] * _own_steps(config, configs)
            measured += costs[key][1]
    except ConfigError as error:  # a dry run must work before the runs that a config reads exist
        return f"on Slurm: {jobs}; the GPU-hours are unknown: {one_line(error)}"
    stops = any(task.plain["loop"].get("patience") for task in training)
    source = f", with measured steps for {measured}" if measured else ""
    return (
        f"on Slurm: {jobs}; the {len(training)} that train take "
        f"{'at most' if stops else 'about'} {hours:,.0f} GPU-hours on {device.name}s, by "
        f"`pvvae plan`{source}"
    )


def _own_steps(config: Any, configs: dict[Path, Any]) -> int:
    """Those that a run takes itself: a branch starts from a checkpoint of its trunk."""
    steps: int = config.steps
    if config.branch is None:
        return steps
    trunk = configs.get(Path(config.branch).absolute())
    if trunk and trunk.steps == steps and steps - 1 in (trunk.loop.keep_steps or ()):
        return 1
    return steps - int(config.optimizer.cooldown_start(steps) or 0)


def _step_of(config: Any) -> str:
    keys = dotted(program.resolved(config))
    start = config.objective.gan_start if getattr(config, "discriminator", None) else 0
    before_gan = round(min(start / config.steps, 1), 2)
    return repr([before_gan, *(item for item in keys.items() if not item[0].startswith(OF_A_RUN))])
