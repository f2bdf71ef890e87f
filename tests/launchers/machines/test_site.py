"""A cluster's rules, from Slurm's answers to fitted requests; tests/gpu_cluster has a real one."""

import random

import pytest

from launchers.machines import resources, site
from launchers.machines.nodes import gpus_per_node
from launchers.machines.site import Node, Partition, Site, describe_site, gpus_in, read_site
from launchers.machines.site_fit import fitted, remedy

ANSWERS = {
    "partition": """\
PartitionName=cpu AllocNodes=ALL Default=YES QoS=N/A MaxNodes=UNLIMITED MaxTime=01:00:00
PartitionName=gpu AllocNodes=login[1-2] Default=NO QoS=short MaxNodes=4 MaxTime=2-00:00:00 \
MaxCPUsPerNode=UNLIMITED OverSubscribe=EXCLUSIVE TRES=cpu=96,mem=1T,node=2""",
    "config": "AccountingStorageEnforce = associations,limits,qos\nSelectType = select/cons_tres",
    "--Node": "cpu|c1|(null)|64|256000|2|32\n"
    + "gpu|g1|gpu:h800:4(S:0-1),shard:h800:64|48|512000|2|12\n" * 2,
    "hostnames": "login1\nlogin2",
    "associations": "other||fast|fast||2\nlab|||normal,long|12:00:00|20",
    "qos": "normal||\nlong|7-00:00:00|5\nshort|04:00:00|",
    "user": "lab\n",
}
BASE = {"nodes": 1, "gpus-per-node": 4, "cpus-per-task": 64, "time": "0-08:00:00"}


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.delenv("SBATCH_PARTITION", raising=False)
    monkeypatch.setattr(site, "_answer", lambda *words: next(filter(None, map(ANSWERS.get, words))))
    return read_site()


@pytest.mark.parametrize(
    ("gres", "gpus"),
    [("(null)", 0), ("gpu:8", 8), ("gpu:a100:2(S:0,2),gpu:1g.5gb:7,gpumem:80G", 9), ("gpu", 1)],
)
def test_gpus_are_counted_in_every_form(gres, gpus):
    assert gpus_in(gres) == gpus


def test_the_rules_of_partitions_and_of_accounting_are_described(cluster):
    assert describe_site() == [
        "cpu (the default): 1 node with up to 0 GPUs, 64 CPUs and 250 GiB; jobs share nodes; "
        "a time limit of 0-01:00:00; at most 20 queued jobs",
        "gpu: 2 nodes with up to 4 GPUs, 48 CPUs and 500 GiB; jobs get whole nodes; a time limit "
        "of 0-04:00:00; at most 4 nodes for a job; at most 20 queued jobs; compute nodes cannot "
        "submit jobs",
    ]


@pytest.mark.parametrize(("more", "jobs"), [({}, 20), ({"qos": "long"}, 5), ({"most_jobs": 9}, 9)])
def test_time_cores_and_the_queue_are_lowered_to_the_limits(cluster, more, jobs):
    asked = BASE | {"partition": "gpu"} | more
    lowered = {"time": "0-04:00:00", "cpus-per-task": 48, "most_jobs": jobs}
    options, notes = fitted(asked, cluster)
    assert options == asked | lowered and len(notes) == 2
    assert fitted(options, cluster) == (options, [])


def test_a_default_partition_without_gpus_lowers_nothing_and_is_named(cluster, monkeypatch):
    assert fitted(BASE, cluster) == (BASE, [])  # the cluster may send the job elsewhere
    assert remedy(BASE | {"gpus-per-node": 8}, cluster) == (
        "partition cpu has no GPUs; "
        "add `slurm.partition=gpu slurm.gpus-per-node=4 slurm.nodes=2` to the command"
    )
    monkeypatch.setenv("SBATCH_PARTITION", "gpu")
    assert remedy(BASE, cluster) is None


def test_a_job_is_planned_for_the_gpu_nodes_that_it_may_get(cluster, monkeypatch):
    assert [(node.cpus, node.cores) for node in cluster.gpu_nodes_for({})] == [(48, 24)] * 2
    assert cluster.gpu_nodes_for({"partition": "cpu"}) == []
    old, new = (Node(name=name, cpus=8, memory=1, gpus=4) for name in ("old", "new"))
    default = Partition(name="old", is_default=True, nodes=(old,))
    both = Site(partitions=(default, Partition(name="new", nodes=(new,))))
    assert both.gpu_nodes_for({}) == [old]
    assert both.gpu_nodes_for({"partition": "old,new"}) == [old, new]
    monkeypatch.setenv("SBATCH_PARTITION", "new")
    assert both.gpu_nodes_for({}) == [new]


@pytest.mark.parametrize("seed", range(50))
def test_a_remedy_gives_a_request_that_fits_and_has_no_more_gpus(seed):
    draw = random.Random(seed)
    has, count, most = draw.choice([1, 2, 4, 8]), draw.randint(1, 4), draw.choice([None, 1, 2])
    node = Node(name="n", cpus=64, memory=1, gpus=has)
    own = Partition(name="gpu", is_default=True, nodes=(node,) * count, most_nodes=most)
    nodes, each = draw.randint(1, 4), draw.choice([1, 4, 8])
    forms = [("gpus-per-node", each), ("gres", f"gpu:h800:{each}"), ("gpus", nodes * each)]
    asked = dict([("nodes", nodes), draw.choice(forms)])
    words = (remedy(asked, Site(partitions=(own,))) or "``").split("`")[1].split()
    asked |= dict(word.removeprefix("slurm.").split("=") for word in words)
    assert gpus_per_node(asked) == min(each, has)
    assert 1 <= resources.fewest_nodes(asked) <= min(count, most or count)
    assert resources.fewest_nodes(asked) * gpus_per_node(asked) <= nodes * each
