"""Inside a Slurm job: which GPUs a stage may use, and how many processes it starts."""

import os
import re
import sys
from collections.abc import Sequence
from contextlib import suppress

from launchers.machines.nodes import PROCESSES, most_processes, step_environment
from launchers.slurm_client import gpus_of_node, told
from pvvae.accelerator import GIVEN, VISIBLE, settle_accelerator
from pvvae.errors import ConfigError
from pvvae.run.declarations import interface_of

ON_NODE = "SLURM_GPUS_ON_NODE"


def processes_per_node() -> int:
    """As many as were planned, or else one for each GPU; never more than there are GPUs."""
    planned, given = os.environ.get(PROCESSES, ""), os.environ.get(ON_NODE, "")
    if planned and not (planned.isdecimal() and int(planned)):
        raise ConfigError(f"{PROCESSES}: must be a positive number, got {planned!r}")
    gpus = int(given) if given.isdecimal() and os.environ.get(VISIBLE) != "" else 0
    return min(filter(None, (int(planned or 0), gpus)), default=1)


def count_step_gpus(srun: Sequence[str]) -> None:
    """Record how many GPUs the job's steps get, unless its processes were planned.

    On a whole node, the batch script sees all GPUs, but a step only those that were requested.
    """
    if ON_NODE not in os.environ or PROCESSES in os.environ:
        return
    try:
        said = told([*srun, "bash", "-c", f'echo "gpus=${{{ON_NODE}:-0}}"'], step_environment({}))
    except ConfigError:
        return  # the stage's own step will say what is wrong
    if (gpus := min(map(int, re.findall(r"gpus=(\d+)", said)), default=None)) is None:
        return
    os.environ[ON_NODE] = str(gpus)
    if not gpus:
        os.environ.pop(VISIBLE, None)
        settle_accelerator()


def settle_allocation(stage: str, config: object, *, nodes: int) -> None:
    """Record in the environment what the stage's processes may use.

    Raises:
        ConfigError: if the job is on a node with GPUs, and seems to have forgotten to ask for one.
    """
    if interface_of({"stage": stage}).hardware == "cpus":  # even if every job gets a GPU
        os.environ[VISIBLE] = os.environ[GIVEN] = ""
        settle_accelerator()
    elif not os.environ.keys() & {VISIBLE, PROCESSES} and (gpus := _gpus_of_node()):
        raise ConfigError(
            f"Slurm gave this job none of its node's {gpus} GPUs; add --gpus-per-node={gpus} to "
            "the sbatch command"
        )
    most = processes_per_node()
    usable = most_processes(config, each=most, nodes=[nodes]) or most
    if usable < most:
        line = f"a step has clips for {usable} processes on each node, so {most - usable} stay idle"
        print(f"pvvae: {line}", file=sys.stderr, flush=True)
    os.environ[PROCESSES] = str(usable)


def _gpus_of_node() -> int:
    """The GPUs that Slurm manages on this node."""
    with suppress(ConfigError, KeyError):
        return gpus_of_node(os.environ["SLURMD_NODENAME"])
    return 0
