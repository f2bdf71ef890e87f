"""Slurm: whether it answers, and defaults that would end a long run."""

import shutil
from collections.abc import Iterator

from launchers.doctor.machine.finding import Finding, register_check
from launchers.doctor.machine.wanted import Wanted
from launchers.slurm_client import Fields, configuration, partitions_in, settings_in
from pvvae.errors import ConfigError

PATIENCE = 3.0
"""Seconds that a controller has to answer. Ours: the whole command has ten."""


@register_check("slurm")
def slurm(wanted: Wanted) -> Iterator[Finding]:
    """The cluster's defaults; nothing where there is no Slurm."""
    if shutil.which("scontrol") is None:
        yield Finding(name="slurm", found="none here", right=None)
        return
    try:
        settings, partitions = configuration(timeout=PATIENCE)
    except ConfigError as error:
        yield Finding(
            name="slurm",
            found=f"installed, and does not answer: {error}",
            right=None,
            advice="no matter unless you mean to use sbatch from here",
        )
        return
    yield from defaults(settings, partitions)


def defaults(settings: str, partitions: str) -> Iterator[Finding]:
    """Lines about what Slurm gives a job that does not ask.

    Args:
        settings: what ``scontrol show config`` prints.
        partitions: what ``scontrol --oneliner show partition`` prints.
    """
    cluster = settings_in(settings)
    requeues = cluster.get("JobRequeue") != "0"
    yield Finding(
        name="slurm: requeue",
        found="a job may queue itself again"
        if requeues
        else "JobRequeue=0: jobs are not queued again",
        right=True if requeues else None,
        advice=""
        if requeues
        else "launchers/slurm.sbatch asks for it with --requeue; if the "
        "cluster forbids it, give the same line again after each time limit",
    )
    first = next((p for p in partitions_in(partitions) if p.get("Default") == "YES"), None)
    if not first:
        yield Finding(
            name="slurm: partition",
            found="no default",
            right=None,
            advice="name one: sbatch --partition=..., or slurm.partition=... of a pipeline",
        )
        return
    name, time, most = (first.get(key, "") for key in ("PartitionName", "DefaultTime", "MaxTime"))
    yield Finding(
        name="slurm: partition",
        found=f"{name}: {'no default time' if time == 'NONE' else time}, at most {most}; "
        f"memory of a job {_memory(first, cluster)}",
        advice="pipelines and studies set both; give --time and --mem to an sbatch of your own",
    )


def _memory(partition: Fields, settings: Fields) -> str:
    for fields in (partition, settings):
        for key in ("DefMemPerNode", "DefMemPerCPU", "DefMemPerGPU"):
            if (found := fields.get(key, "")) not in ("", "UNLIMITED"):
                return f"{found} MB ({key})"
    return "unlimited"
