"""Small jobs on several kinds of site: what they get, and what is refused before it is queued."""

import json
import re

import pytest
import yaml

from launchers.slurm.batches import options
from launchers.slurm.site import read_site
from launchers.slurm.site_fit import over_limit
from tests.gpu_cluster.cluster import SIMULATED, Site
from tests.gpu_cluster.conftest import finish
from tests.launchers.slurm_cluster import until

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(900)]

WHOLE = Site(partition="OverSubscribe=EXCLUSIVE")
SUBMIT = "pvvae pipeline pipeline.yaml --slurm"
ONE_NODE = {"nodes": 1, "gpus-per-node": 8, "cpus-per-task": 64, "time": "0-08:00:00"}


def write_pipeline(cluster, command, slurm=ONE_NODE):
    data = {"folder": "runs", "result": "runs", "commands": [command], "slurm": slurm}
    (cluster.home / "pipeline.yaml").write_text(yaml.safe_dump(data))


@pytest.mark.parametrize(
    ("program", "violation"),
    [
        ("CUDA_VISIBLE_DEVICES=5 $take", "opened GPU 5, but was given [0]"),
        ("$take 9 & sleep 3; $take; kill $!", "took GPU 0, which another process has"),
    ],
    ids=["foreign", "shared"],
)
def test_the_simulation_notices_a_gpu_that_is_not_a_process_s_own(start, program, violation):
    cluster = start(Site())
    take = (
        "import sys, time, torch\ntorch.ones(1, device='cuda')\ntime.sleep(9 * len(sys.argv[1:]))"
    )
    (cluster.home / "take.py").write_text(take)
    cluster.shell(f"take='python take.py' srun --gpus=1 bash -c '{program}'", check=False)
    assert [line.endswith(violation) for line in cluster.violations()] == [True]


@pytest.mark.parametrize(
    ("stage", "site"),
    [("pick_clips", Site()), ("toy", Site()), ("toy", WHOLE)],
    ids=["pick_clips", "shared", "whole"],
)
def test_a_job_that_asks_for_no_gpu_opens_none(start, toy, stage, site):
    cluster = start(site)
    if stage == "toy":
        write_pipeline(cluster, f"pvvae train {toy} engine.precision=fp32", {"cpus-per-task": 2})
    else:
        write_pipeline(cluster, "pvvae train configs/shared/pick_clips.yaml run=runs/toy")
    cluster.type(SUBMIT)
    assert finish(cluster) == 1 or stage == "pick_clips"
    assert cluster.gpus_taken_by("runs/toy") == set()
    assert not re.search(f"doctor: n.: {SIMULATED}", cluster.logs())


@pytest.mark.parametrize(("asked", "processes"), [(1, 1), (8, 2)])
def test_a_whole_node_starts_only_the_planned_processes(start, toy, asked, processes):
    cluster = start(WHOLE)
    write_pipeline(cluster, f"pvvae train {toy}")
    said = cluster.type(SUBMIT, f"slurm.gpus-per-node={asked}")
    assert finish(cluster) == len(cluster.gpus_taken_by("runs/toy")) == processes
    assert ("gives whole nodes of 8 GPUs, of which these jobs use 1" in said) == (asked == 1)


@pytest.mark.parametrize("site", [Site(), WHOLE], ids=["shared", "whole"])
def test_the_batch_script_trains_on_two_nodes(start, toy, site):
    cluster = start(site)
    cluster.type(f"sbatch --nodes=2 --gpus-per-node=1 launchers/slurm.sbatch {toy} data.slots=4")
    assert finish(cluster) == 2
    assert cluster.gpus_taken_by("pvvae") == {("n1", 0), ("n2", 0)}


@pytest.mark.parametrize("site", [Site(), WHOLE], ids=["shared", "whole"])
def test_the_batch_script_without_gpus_says_how_to_get_them(start, toy, site):
    cluster = start(site)
    assert cluster.shell(f"sbatch --wait launchers/slurm.sbatch {toy}", check=False)[0] == 2
    assert "none of its node's 8 GPUs; add --gpus-per-node=8" in cluster.logs()


def test_deepspeeds_own_command_uses_the_gpus_of_its_allocation(start, toy):
    cluster = start(Site())
    cluster.type("sbatch --nodelist=n1 --gpus=3 --mem=1G --job-name=other --wrap='sleep 600'")
    cluster.wait("1", "RUNNING")
    allocate = "srun --nodelist=n1 --gpus=2 --mem=1G --job-name=own"
    cluster.type(f"{allocate} deepspeed --master_port 29871 --module stages {toy}")
    cluster.tell("scancel", "1")
    assert finish(cluster) == 2
    assert cluster.gpus_taken_by("own") == {("n1", 3), ("n1", 4)}


def test_an_old_driver_is_refused_before_the_queue_and_in_a_job(start, toy):
    cluster = start(Site(driver="535.104.05"))
    write_pipeline(cluster, f"pvvae train {toy}")
    status, said = cluster.shell(SUBMIT, check=False)
    assert status == 2 and "driver 535.104.05 is too old" in said and "cuda-compat" in said
    assert not (cluster.home / "runs").exists()

    status, said = cluster.shell("srun --gpus=1 pvvae doctor", check=False)
    assert status == 1 and re.findall(f"WRONG +{SIMULATED}", said) == ["cuda"]
    status, _ = cluster.shell(f"sbatch --wait --gpus=1 launchers/slurm.sbatch {toy}", check=False)
    assert status == 2 and "is too old" in cluster.logs() and "Traceback" not in cluster.logs()

    cluster.install_torch("12.6")
    cluster.type(SUBMIT)
    assert finish(cluster) == 2


@pytest.mark.parametrize(
    ("site", "asked", "remedy"),
    [
        (Site(gpus=2), {}, "slurm.gpus-per-node=2 slurm.nodes=2"),
        (Site(partition="MaxNodes=1"), {"nodes": 2}, "slurm.nodes=1"),
        (Site(), {"partition": "gpus"}, "slurm.partition=gpu"),
    ],
    ids=["smaller nodes", "one node", "other partition"],
)
def test_an_impossible_request_is_refused_with_keys_that_work(start, toy, site, asked, remedy):
    cluster = start(site)
    write_pipeline(cluster, f"pvvae train {toy} data.slots=8", ONE_NODE | asked)
    status, said = cluster.shell(SUBMIT, check=False)
    assert status == 2 and said.count("\n") == 1 and f"add `{remedy}` to the command" in said
    assert cluster.queue() == []
    cluster.type(f"{SUBMIT} {remedy} slurm.doctor=false")
    cluster.wait(
        json.loads((cluster.home / "runs/slurm/jobs.json").read_text())[0]["job"], "RUNNING"
    )


@pytest.mark.parametrize(
    "site",
    [Site(partition="MaxTime=04:00:00", cpus=48), Site(qos="MaxWall=04:00:00", cpus=48)],
    ids=["partition", "qos"],
)
def test_a_request_is_lowered_to_the_sites_time_and_cores(start, toy, site):
    cluster = start(site)
    write_pipeline(cluster, f"pvvae train {toy}", ONE_NODE | {"gpus-per-node": 2})
    said = cluster.type(SUBMIT, "--no-check")  # which would plan a shorter time
    assert "time limit of 0-04:00:00" in said and "at most 48 CPUs" in said
    assert finish(cluster) == 2
    assert "a time limit of 0-04:00:00" in cluster.shell("pvvae doctor", check=False)[1]


TWO_NODES = ONE_NODE | {"nodes": 2, "gpus-per-node": 2, "doctor": False}
LAB = (
    "add account faculty",
    "add account lab parent=faculty",
    "add user root account=lab",
    "modify user root set DefaultAccount=lab",
)
ACCOUNT = ("job.account", "You must specify an account")
TYPE = ("not string.find(job.tres_per_node or '', 'gpu:%d')", "Please name a GPU type")
PARTITIONS = """\
PartitionName=secret Nodes=ALL Hidden=YES AllowAccounts=others
PartitionName=theirs Nodes=ALL AllowAccounts=others
PartitionName=closed Nodes=ALL State=DOWN"""
NO_DEFAULT = "Default=NO MaxTime=1-00:00:00"
RULES = {
    "user": (Site(qos="MaxTRESPerUser=gres/gpu=2"), "2 GPUs for each user", "slurm.nodes=1"),
    "account": (
        Site(accounts=(*LAB, "modify account faculty set GrpTRES=gres/gpu=1")),
        "account faculty allows 1 GPU at a time",
        "slurm.gpus-per-node=1 slurm.nodes=1",
    ),
    "qos": (
        Site(qos="GrpTRES=gres/gpu=3,cpu=16"),
        "QOS normal allows 3 GPUs at a time",
        "slurm.nodes=1 slurm.cpus-per-task=16",
    ),
    "required account": (
        Site(partition=NO_DEFAULT, accounts=LAB, demands=(ACCOUNT,)),
        ACCOUNT[1],
        "slurm.account=lab slurm.partition=gpu",
    ),
    "required type": (Site(demands=(TYPE,)), TYPE[1], "slurm.gpus-per-node=h800:2"),
    "hidden": (
        Site(partition=NO_DEFAULT, more=PARTITIONS, accounts=LAB),
        "names no partition",
        "slurm.partition=gpu",
    ),
}


def printed_remedy(cluster, command, reason):
    status, said = cluster.shell(command, check=False)
    assert status == 2 and reason in said and not cluster.queue(), said
    return re.search("add `(.+)` to the command", said)[1]


@pytest.mark.parametrize("rule", RULES)
def test_the_remedy_for_a_sites_rule_finishes_the_run(start, toy, rule):
    site, reason, expected = RULES[rule]
    cluster = start(site)
    write_pipeline(cluster, f"pvvae train {toy} data.slots=4", TWO_NODES)
    remedy = printed_remedy(cluster, SUBMIT, reason)
    assert remedy == expected
    cluster.type(f"{SUBMIT} {remedy}")
    finish(cluster)


def test_one_remedy_meets_all_rules_for_all_jobs_of_the_full_size(start):
    rules = {"accounts": LAB, "demands": (ACCOUNT, TYPE), "more": PARTITIONS}
    cluster = start(Site(partition=NO_DEFAULT, qos="MaxTRESPerUser=gres/gpu=8", **rules))
    command = "pvvae pipeline configs/vit/pipeline.yaml size=full --slurm"
    remedy = printed_remedy(cluster, command, ACCOUNT[1])
    assert sorted(remedy.split()) == [
        *("slurm.account=lab", "slurm.gpus-per-node=h800:8"),
        *("slurm.nodes=1", "slurm.partition=gpu"),
    ]
    assert "guard: job" in cluster.type(f"{command} {remedy} --no-check slurm.hold=true")


def test_a_queued_job_above_a_limit_is_stuck_and_one_that_awaits_its_turn_is_not(start, toy):
    cluster = start(RULES["user"][0])
    write_pipeline(cluster, f"pvvae train {toy} data.slots=4", TWO_NODES)

    def status_after(*words):
        job = re.search(r"runs/toy: job (\d+)", cluster.type(SUBMIT, "--no-check", *words))[1]
        until(lambda: cluster.job(job)["Reason"] == "QOSMaxGRESPerUser", "Slurm's reason")
        return cluster.type("pvvae status runs")

    said = status_after()
    assert "stuck, job 1" in said and "2 GPUs for each user, and the job asks for 4 GPUs" in said
    cluster.type(re.search("`(scancel .+?)`", said)[1])
    other = cluster.type("sbatch --parsable --gpus=1 --mem=1G --wrap='sleep 600'").strip()
    cluster.wait(other, "RUNNING")
    said = status_after("slurm.nodes=1")
    assert "queued, job" in said and "cannot start" not in said


def test_a_job_is_over_a_limit_exactly_if_slurm_does_not_start_it(start, monkeypatch):
    elsewhere = ("add cluster other", "modify user root where cluster=other set MaxTRES=node=1")
    cluster = start(Site(accounts=(*LAB, "add qos part", *elsewhere)))
    cluster.tell("scontrol", "update", "PartitionName=gpu", "QOS=part")
    monkeypatch.setenv("SLURM_CONF", str(cluster.settings))
    asked = {"nodes": 2, "gres": "gpu:h800:4", "cpus-per-task": 8, "mem": "8G"}
    assert not over_limit(asked | {"account": "root"}, read_site())
    user = "user root where cluster=test"
    for change, starts in [
        ("account faculty set GrpTRES=gres/gpu=7", False),
        ("qos normal set MaxTRESPerUser=gres/gpu=8", False),
        ("qos normal set GrpTRES=gres/gpu=8", True),
        ("account lab set MaxTRES=mem=15G", False),
        (f"{user} set MaxTRES=mem=16G", True),
        (f"{user} set GrpTRES=cpu=15", False),
        (f"{user} set GrpTRES=cpu=16", True),
        ("qos normal set MaxTRESPerNode=gres/gpu=3", False),
        ("qos part set MaxTRESPerNode=gres/gpu=4", True),
        ("qos normal set Flags=OverPartQOS", False),
        ("qos normal set MaxTRESPerNode=gres/gpu=4", True),
        ("qos part set MaxTRESPerAccount=gres/gpu:h800=7", False),
    ]:
        cluster.administer(f"modify {change}")
        status, said = cluster.shell(f"srun -I3 {' '.join(options(asked))} true", check=False)
        assert (status == 0) == starts, (change, said)
        assert bool(over_limit(asked, read_site())) != starts, change


REFUSING = """\
import os
from pvvae.errors import ConfigError
from pvvae.vae.trainer import VAETrainer

def refuse(*_, **__):
    raise ConfigError("data.train: this node cannot read it")

if os.environ.get("RANK") == "{rank}":
    VAETrainer.step = refuse
"""


@pytest.mark.parametrize("rank", [0, 1])
def test_a_refusal_on_one_of_two_nodes_is_quoted_and_not_requeued(start, toy, rank):
    cluster = start(Site())
    toy.with_name("refusing.py").write_text(REFUSING.format(rank=rank))
    data = yaml.safe_load(toy.read_text())
    toy.write_text(yaml.safe_dump(data | {"plugins": [*data["plugins"], "refusing.py"]}))
    write_pipeline(cluster, f"pvvae train {toy}", TWO_NODES | {"gpus-per-node": 1})
    cluster.type(SUBMIT, "--no-check")
    cluster.wait_for_all(times=2)
    assert (cluster.job("1")["ExitCode"], cluster.job("1")["Restarts"]) == ("2:0", "0")
    said = cluster.type("pvvae status runs")
    assert "job 1 failed: data.train: this node cannot read it" in said
    assert "the guard does not submit it again" in said
