"""Warnings that CPUs cannot feed GPUs, and that their remedies work when pasted."""

import json
import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from launchers import cli
from launchers.pipelines.costs import JobCost, Place, job_costs
from launchers.pipelines.pipeline import read_pipeline
from launchers.pipelines.problems import problems_of, starving_warning
from launchers.slurm.client import Node
from launchers.slurm.resources import NodeCpus, cpus_of_job, cpus_of_smallest
from pvvae.plan import loader
from pvvae.plan.cost import Cost
from pvvae.plan.loader import Cpus
from pvvae.training.monitoring.gpus import DEVICES


@pytest.fixture
def slow_loader(monkeypatch, tmp_path):
    """The toy network's clips take so long that a few workers cannot keep up."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PVVAE_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr(loader, "PIXELS_A_SECOND", 1e5)


def checked(config, node, *words):
    """The warning about clips, and the job's hours."""
    command = f"pvvae train {config} run=runs/a steps=1000000"
    slurm = {"gpus-per-node": 2, "cpus-per-task": 4}
    file = {"folder": "runs", "result": "x", "commands": [command], "slurm": slurm}
    Path("pipeline.yaml").write_text(yaml.safe_dump(file))
    graph = read_pipeline(Path("pipeline.yaml"), words, on_slurm=True)
    place = Place(device=DEVICES["h800"], slurm=graph.slurm, cpus=node)
    jobs = job_costs(graph, place)
    found = [one for one in problems_of(graph, jobs, place, fetch=False) if "clips" in one.text]
    assert not any(one.is_certain for one in found)
    return "".join(one.text for one in found if "wait for clips" in one.text), jobs[0].cost.hours


@pytest.mark.usefixtures("slow_loader")
def test_the_check_warns_of_starved_gpus_and_its_remedy_feeds_them(config):
    hours = {}
    for node in (NodeCpus(), NodeCpus(hyperthreads=True)):
        warning, hours[node.hyperthreads] = checked(config, node)
        remedy = re.search(r"add `(.*)` to the command", warning)[1].split()
        again, fewer = checked(config, node, *remedy)
        assert not again and fewer < hours[node.hyperthreads] / 2
    assert hours[True] == pytest.approx(hours[False] / 0.625)
    warning, _ = checked(config, NodeCpus(count=6))
    assert "the machine has 6; `data.workers=2 slurm.cpus-per-task=6` uses them all" in warning


@pytest.mark.usefixtures("slow_loader")
def test_the_plan_warns_too_and_its_remedy_feeds_them(config, capsys):
    def plan(*words):
        assert cli.main(["plan", str(config), "--gpus", "2", "--hyperthreads", *words]) == 0
        return capsys.readouterr().out

    workers, cpus = re.search(r"They need (\S+) and --cpus (\d+)", plan("--cpus", "4")).groups()
    assert json.loads(plan(workers, "--cpus", cpus, "--json"))["seconds"]["waiting for clips"] == 0
    assert "Warning" in plan(workers, "--cpus", "4")


def test_a_study_is_given_more_cpus_where_that_spares_it_new_runs():
    def warning(needed):
        job = SimpleNamespace(array="vae", plain={"data": {}})
        cost = Cost(hours=10.0, workers=4, decoding_cores=needed)
        cpus = Cpus(count=5, hyperthreads=True)
        placed = JobCost(job=job, gpus=8, processes=8, cost=cost, cpus=cpus)
        return starving_warning([placed], Place(device=None, slurm={"gpus-per-node": 8}))

    assert "add `slurm.cpus-per-task=80` to the command" in warning(4.0)
    assert "`data.workers=8 slurm.cpus-per-task=72`" in warning(5.0)
    assert "repeats its runs" in warning(5.0) and warning(2.5) == ""


def test_workers_count_as_far_as_they_have_cores():
    assert Cpus().decoding(4) == Cpus(count=5).decoding(4) == Cpus(count=50).decoding(4) == 4
    assert Cpus(count=2.5).decoding(4) == 2
    threads = Cpus(count=5, hyperthreads=True)
    assert (threads.decoding(4), replace(threads, count=10).decoding(4)) == (2.5, 4)


@pytest.mark.parametrize(
    ("listed", "node"),
    [
        ([(128, 64)], (128, True)),
        ([(96, 96), (64, 64)], (64, False)),
        ([(64, 0)], (64, False)),
        ([], (None, False)),
    ],
)
def test_hyperthreads_follow_from_a_nodes_cpus_and_cores(listed, node):
    nodes = [Node(name="n", cpus=cpus, cores=cores, memory=1, gpus=8) for cpus, cores in listed]
    found = cpus_of_smallest(nodes)
    assert (found.count, found.hyperthreads) == node
    asked = {"gpus-per-node": 8, "cpus-per-task": 40, "hint": "nomultithread"}
    assert cpus_of_job(asked, found, processes=8) == Cpus(count=5)
