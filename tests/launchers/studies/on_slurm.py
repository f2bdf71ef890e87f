"""A study's job graph, as Slurm would get it."""

from launchers.machines import job_table, slurm
from launchers.machines.job_costs import Place, job_costs
from launchers.studies.jobs import StudyGraph
from pvvae.training.monitoring.throughput import DEVICES


def arrays(asked):
    return slurm.plan(StudyGraph.of(asked))[:-1]


def script(asked):
    return slurm.script(slurm.plan(graph := StudyGraph.of(asked)), graph)


def submit(asked):
    slurm.submit(slurm.plan(graph := StudyGraph.of(asked)), graph)


def cluster_estimate(asked):
    place = Place(device=DEVICES["h800"], slurm=asked.study.slurm, is_known=False)
    return job_table.cluster_estimate(job_costs(StudyGraph.of(asked), place), place)
