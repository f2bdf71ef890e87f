"""A cluster's rules, from Slurm's answers to fitted requests; tests/gpu_cluster has a real one."""

import random

import pytest

from launchers.slurm import client, resources, submission
from launchers.slurm.batches import Batch, options
from launchers.slurm.client import Node, gpus_in
from launchers.slurm.nodes import gpus_per_node
from launchers.slurm.queue import Queued
from launchers.slurm.site import Partition, Site, describe_site, read_site
from launchers.slurm.site_check import check_requests
from launchers.slurm.site_fit import barred, fitted, misfit, partitions_to_try, smaller
from launchers.slurm.standing import oversized
from pvvae.errors import ConfigError

ANSWERS = {
    "partition": """\
PartitionName=cpu AllocNodes=ALL Default=YES QoS=N/A MaxNodes=UNLIMITED MaxTime=01:00:00
PartitionName=gpu AllocNodes=login[1-2] Default=NO QoS=short MaxNodes=4 MaxTime=2-00:00:00 \
MaxCPUsPerNode=UNLIMITED OverSubscribe=EXCLUSIVE TRES=cpu=96,mem=1T,node=2""",
    "config": "AccountingStorageEnforce = associations,limits,qos\nSelectType = select/cons_tres\n"
    "AccountingStorageType = accounting_storage/slurmdbd\nClusterName = here",
    "--Node": "cpu|c1|(null)|64|256000|2|32\n"
    + "gpu|g1|gpu:h800:4(S:0-1),shard:h800:64|48|512000|2|12\n" * 2,
    "hostnames": "login1\nlogin2",
    "job": "JobId=1 JobName=a QOS=long\n   Account=lab QOS=normal\n   Partition=gpu\n"
    "   TRES=cpu=96,mem=0.50T,node=2,billing=200,gres/gpu=8 TimeLimit=02:00:00",
}
BASE = {"nodes": 1, "gpus-per-node": 4, "cpus-per-task": 64, "time": "0-08:00:00"}


@pytest.fixture
def database(monkeypatch):
    """The rows of Slurm's database, by a name for each."""
    me = {"table": "associations", "Cluster": "here", "User": "me"}
    lab = {"Account": "lab", "QOS": "normal,long", "MaxWall": "12:00:00", "MaxSubmitJobs": "20"}
    rows = {
        "elsewhere": me | lab | {"Cluster": "there", "MaxWall": "00:30:00", "MaxSubmitJobs": "3"},
        "other": me | {"Account": "other", "QOS": "fast", "MaxSubmitJobs": "2"},
        "me": me | lab,
        "lab": me | {"User": "", "Account": "lab", "ParentName": "faculty"},
        "faculty": me | {"User": "", "Account": "faculty"},
        "normal": {"table": "qos", "Name": "normal"},
        "long": {"table": "qos", "Name": "long", "MaxWall": "7-0", "MaxSubmitJobsPerUser": "5"},
        "short": {"table": "qos", "Name": "short", "MaxWall": "04:00:00"},
        "user": {"table": "user", "Name": "me", "DefaultAccount": "lab"},
    }

    def told(words, *_, **__):
        if words[0] != "sacctmgr":
            return next(filter(None, map(ANSWERS.get, words)))
        *where, (_, columns) = (word.split("=") for word in words if "=" in word)
        return "\n".join(
            "|".join(row.get(column, "") for column in columns.split(","))
            for row in rows.values()
            if row["table"] in words and all(row[k.title()] in v.split(",") for k, v in where)
        )

    monkeypatch.delenv("SBATCH_PARTITION", raising=False)
    monkeypatch.setenv("LOGNAME", "me")
    monkeypatch.setattr(client, "told", told)
    return rows


@pytest.fixture
def cluster(database):
    return read_site()


@pytest.mark.parametrize(
    ("gres", "gpus"),
    [("(null)", 0), ("gpu:8", 8), ("gpu:a100:2(S:0,2),gpu:1g.5gb:7,gpumem:80G", 9), ("gpu", 1)],
)
def test_gpus_are_counted_in_every_form(gres, gpus):
    assert gpus_in(gres) == gpus


@pytest.mark.parametrize("gres", ["gpu:0", "gpu:h800:0(S:0)", "gpumem:80G"])
def test_zero_gpus_are_none_on_a_node_and_in_a_request(gres):
    assert gpus_in(gres) == 0 and not resources.asks_for_gpus({"gres": gres})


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
    own, notes = fitted(asked, cluster)
    assert own == asked | lowered and len(notes) == 2
    assert fitted(own, cluster) == (own, [])


def test_a_default_partition_without_gpus_lowers_nothing_and_is_named(cluster, monkeypatch):
    assert fitted(BASE, cluster) == (BASE, [])  # the cluster may send the job elsewhere
    asked = BASE | {"gpus-per-node": 8}
    assert misfit(asked, cluster) == "partition cpu has no GPUs"
    assert partitions_to_try(asked, cluster)[0].name == "gpu"
    assert smaller(asked | {"partition": "gpu"}, cluster) == {"gpus-per-node": 4, "nodes": 2}
    monkeypatch.setenv("SBATCH_PARTITION", "gpu")
    assert not misfit(BASE, cluster)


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
    asked |= smaller(asked, Site(partitions=(own,)))
    assert gpus_per_node(asked) == min(each, has)
    assert 1 <= resources.fewest_nodes(asked) <= min(count, most or count)
    assert resources.fewest_nodes(asked) * gpus_per_node(asked) <= nodes * each


@pytest.fixture
def refusal(database, monkeypatch):
    """The check's line about a job on two nodes, where ``rule`` gives sbatch's errors."""

    def plan(own):
        return [Batch(name="a", slurm=own, records=[{"sbatch": ["--job-name=a", *options(own)]}])]

    def check(rule=lambda _: "", **more):
        def sbatch(words):
            if error := rule(" ".join(words)):
                raise ConfigError(f"sbatch: error: {error}")

        monkeypatch.setattr(submission, "told", sbatch)
        given = BASE | {"nodes": 2, "partition": "gpu", "mem": "100G"} | more
        with pytest.raises(ConfigError) as raised:
            check_requests(plan(given), read_site(), given=given, plan=plan)
        return str(raised.value)

    return check


@pytest.mark.parametrize(
    ("row", "limit", "keys"),
    [
        ("normal", {"MaxTRESPerUser": "gres/gpu=4"}, "slurm.nodes=1"),
        ("short", {"MaxTRESPerNode": "gres/gpu=2"}, "slurm.gpus-per-node=2"),
        ("faculty", {"GrpTRES": "cpu=1K,gres/gpu=2"}, "slurm.gpus-per-node=2 slurm.nodes=1"),
        ("me", {"MaxTRESPerJob": "mem=64G"}, "slurm.nodes=1 slurm.mem=65536M"),
        ("lab", {"GrpTRES": "gres/gpu=0"}, "slurm.account=other"),
        ("me", {"MaxSubmitJobs": "0"}, "slurm.account=other"),
        ("normal", {"MaxTRESPerJob": "gres/gpu=0"}, "slurm.qos=long"),
    ],
)
def test_a_job_that_alone_exceeds_a_limit_is_refused(database, refusal, row, limit, keys):
    database[row] |= limit
    assert refusal().endswith(f"add `{keys}` to the command")


def test_a_remedy_meets_each_rule_that_slurm_reveals(refusal):
    demands = {"=other": "name your project", "=gpu ": "invalid partition", "h800": "GPU type?"}
    line = refusal(
        lambda words: next((why for need, why in demands.items() if need not in words), ""),
        partition="gone",
    )
    assert "(sbatch: error: name your project)" in line
    assert "`slurm.account=other slurm.partition=gpu slurm.gpus-per-node=h800:4`" in line


@pytest.mark.parametrize("later", ["no account", "Socket timed out", "AssocMaxSubmitJobLimit"])
def test_keys_that_slurm_has_not_accepted_are_not_offered(refusal, later):
    answers = iter(["no account"])
    line = refusal(lambda _: next(answers, later), partition="gone")
    assert "`" not in line and line.endswith("slurm.account=NAME")


@pytest.mark.parametrize(("most", "stuck"), [(7, ["1_0", "1_1"]), (8, [])])
def test_a_job_at_a_limit_is_stuck_only_if_it_exceeds_it_alone(database, most, stuck):
    database["normal"]["MaxTRESPerUser"] = f"gres/gpu={most}"
    queue = dict.fromkeys(["1_0", "1_1"], Queued("PENDING", "QOSMaxGRESPerUser"))
    why = "QOS normal allows 7 GPUs for each user, and the job asks for 8 GPUs"
    assert oversized(queue) == dict.fromkeys(stuck, why)


@pytest.mark.parametrize(
    ("rule", "setting", "keys"),
    [
        ("AllowAccounts=other,faculty", "SLURM_VERSION = 22.05.8", "slurm.account=other"),
        ("DenyAccounts=lab", "", "slurm.account=other"),
        ("AllowQos=long", "", "slurm.qos=long"),
        ("AllowAccounts=faculty", "SLURM_VERSION = 24.11.0", None),
        ("AllowQos=long", "JobSubmitPlugins = lua", None),
    ],
)
def test_a_partition_that_surely_bars_a_job_is_refused(refusal, monkeypatch, rule, setting, keys):
    monkeypatch.setitem(ANSWERS, "partition", f"{ANSWERS['partition']} {rule}")
    monkeypatch.setitem(ANSWERS, "config", f"{ANSWERS['config']}\n{setting}")
    assert bool(barred(BASE | {"partition": "gpu"}, read_site(), strict=False)) == bool(keys)
    assert keys is None or f"add `{keys}` to" in refusal()


@pytest.mark.parametrize("owner", ["normal", "me", "faculty"])
@pytest.mark.parametrize(
    ("limit", "resource", "asked", "said"),
    [
        ("GrpTRES", "billing", 200, "200 billing units"),
        ("GrpTRESRunMins", "gres/gpu", 960, "960 GPU-minutes"),
    ],
)
def test_billing_and_running_minutes_can_make_a_job_stuck(
    database, owner, limit, resource, asked, said
):
    queue = {"1": Queued("PENDING", "AssocGrpGRESRunMinutes")}
    database[owner][limit] = f"{resource}={asked}"
    assert not oversized(queue)
    database[owner][limit] = f"{resource}={asked - 1}"
    assert oversized(queue)["1"].endswith(said)


def test_a_shorter_time_is_the_remedy_for_too_many_running_minutes(database, refusal):
    database["normal"]["GrpTRESRunMins"] = "gres/gpu=480"
    assert "slurm.time=0-01:00:00" in refusal(lambda _: None, partition="gpu")
