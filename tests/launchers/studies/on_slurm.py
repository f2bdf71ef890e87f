"""A study's job graph, as Slurm would get it."""

from launchers.pipelines import costs
from launchers.pipelines.costs import Place, job_costs
from launchers.slurm import batches
from launchers.studies.jobs import StudyGraph
from pvvae.training.monitoring.gpus import DEVICES


def arrays(asked):
    return batches.plan(StudyGraph.of(asked))[:-1]


def script(asked):
    return batches.script(batches.plan(graph := StudyGraph.of(asked)), graph)


def submit(asked):
    batches.submit(batches.plan(graph := StudyGraph.of(asked)), graph)


def cluster_estimate(asked):
    place = Place(device=DEVICES["h800"], slurm=asked.study.slurm, is_known=False)
    return costs.cluster_estimate(job_costs(StudyGraph.of(asked), place), place)
