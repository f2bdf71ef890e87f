"""A job that was given GPUs or InfiniBand uses them, or stops before it trains."""

import ctypes
import os
from types import SimpleNamespace

import pytest
import torch

from launchers import cli
from launchers.commands.checking.doctor import _wanted
from launchers.doctor import cluster
from launchers.doctor.devices import judge
from launchers.doctor.examine import data
from launchers.doctor.findings import Wanted
from launchers.slurm.nodes import wrong_nodes
from pvvae import allocation
from pvvae.accelerator import GIVEN, VISIBLE
from pvvae.engine import processes, start
from pvvae.errors import ConfigError
from stages.__main__ import main as stage_main
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")

JOB = {"SLURM_JOB_ID": "7"}
EIGHT = JOB | {"SLURM_JOB_GPUS": "0,1,2,3,4,5,6,7", "SLURM_GPUS_ON_NODE": "8"}
WITH_GPUS = {
    "sbatch": EIGHT | {VISIBLE: "0,1,2,3,4,5,6,7"},
    "srun": JOB | {"SLURM_STEP_GPUS": "0"},
    "only a count": JOB | {"SLURM_GPUS_ON_NODE": "2"},
    "no device files": EIGHT | {VISIBLE: "NoDevFiles"},
    "deepspeed": EIGHT | {VISIBLE: "0,1", "LOCAL_RANK": "0"},
    "our launcher": JOB | {VISIBLE: "0,1", GIVEN: "0,1", "LOCAL_RANK": "0"},
    "PBS": {"PBS_JOBID": "7", VISIBLE: "GPU-8f6a1c2e"},
}
ON_CPUS = {
    "a laptop": {},
    "a laptop's old setting": {VISIBLE: "0"},
    "our image": {"NVIDIA_VISIBLE_DEVICES": "all"},
    "a job without GPUs": JOB | {"SLURM_GPUS_ON_NODE": "0"},
    "the same under an old Slurm": JOB | {VISIBLE: "NoDevFiles"},
    "deepspeed in such a job": JOB | {VISIBLE: "0,1", "LOCAL_RANK": "1"},
    "submitted from a GPU shell": JOB | {"ENVIRONMENT": "BATCH", "SLURM_STEP_GPUS": "0"},
    "asked for": EIGHT | {VISIBLE: ""},
    "asked for by number": EIGHT | {VISIBLE: "-1"},
}


@pytest.fixture
def machine(monkeypatch, tmp_path):
    """A machine without a driver. Returns a function that sets its variables."""
    monkeypatch.setattr(processes, "on_cpu", lambda: True)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: False)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 0)
    monkeypatch.setattr(allocation, "DEVICE_FILES", tmp_path)
    return lambda variables: monkeypatch.setattr(os, "environ", dict(variables))


def driver_finding(seen=0):
    (finding,) = judge([], "", built="13.0", seen=seen, environment=os.environ)
    return finding


@pytest.mark.parametrize("name", WITH_GPUS)
def test_a_job_with_gpus_and_no_driver_fails_the_doctor_and_does_not_start(machine, name):
    machine(WITH_GPUS[name])
    assert driver_finding().right is False
    with pytest.raises(ConfigError, match=f"^this job was given GPUs .*--nv.*with {VISIBLE}= the"):
        start()


@pytest.mark.parametrize("name", WITH_GPUS)
def test_nor_does_one_whose_torch_cannot_use_the_driver(machine, name, monkeypatch):
    machine(WITH_GPUS[name])
    monkeypatch.setattr(processes, "on_cpu", lambda: False)
    with pytest.raises(ConfigError, match="sees none of these GPUs"):
        start()


@pytest.mark.parametrize("name", ON_CPUS)
def test_the_cpu_serves_whoever_has_no_gpu_or_asks_for_it(machine, name):
    machine(ON_CPUS[name])
    start()
    assert driver_finding().right is None


def test_a_container_that_sees_device_files_needs_the_driver_too(machine, tmp_path):
    (tmp_path / "nvidia0").touch()
    for variables in (JOB, {VISIBLE: ""}):
        machine(variables)
        start()
    machine({})
    with pytest.raises(ConfigError, match=r"^this machine has GPUs \(.*nvidia0\), but"):
        start()


def test_a_driver_without_nvidia_smi_passes(machine):
    machine(EIGHT)
    assert driver_finding(seen=8).right is True


@pytest.mark.parametrize(("image", "excluded"), [("", ["n1"]), ("a.sqsh", [])])
def test_no_node_is_blamed_for_an_image_without_the_driver(machine, image, excluded):
    machine(EIGHT | {"PVVAE_IMAGE": image})
    assert list(wrong_nodes({"n1": data([driver_finding()])})) == excluded


TWO_NODES = {"WORLD_SIZE": "16", "LOCAL_SIZE": "8"}


@pytest.fixture
def node(machine, monkeypatch, tmp_path):
    """Sets up a node with GPUs and one port. ``adapters`` is None without libibverbs."""

    def set_up(variables, *, adapters, state="4: ACTIVE", layer="InfiniBand", plugin=False):
        def listed(count):
            count.contents.value = adapters
            return 1

        def load(name):
            if plugin and name == allocation.PLUGIN:
                return name
            if adapters is None or name != "libibverbs.so.1":
                raise OSError(f"{name}: cannot open shared object file")
            return SimpleNamespace(ibv_get_device_list=listed, ibv_free_device_list=lambda _: None)

        machine(variables)
        (tmp_path / "mlx5_0/ports/1").mkdir(parents=True)
        (tmp_path / "mlx5_0/ports/1/state").write_text(state)
        (tmp_path / "mlx5_0/ports/1/link_layer").write_text(f"{layer}\n")
        monkeypatch.setattr(ctypes, "CDLL", load)
        monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
        for module in (allocation, cluster):
            monkeypatch.setattr(module, "ADAPTERS", tmp_path)

    return set_up


@pytest.mark.parametrize(
    ("variables", "adapters", "why"),
    [
        (TWO_NODES, None, "libibverbs.so.1: cannot open"),
        (TWO_NODES, 0, "finds no adapter"),
        (TWO_NODES | {"NCCL_IB_DISABLE": "0"}, None, "cannot be loaded"),
        ({"WORLD_SIZE": "2", "LOCAL_WORLD_SIZE": "1"}, None, "cannot be loaded"),
        ({"WORLD_SIZE": "2", "SLURM_STEP_NUM_NODES": "2"}, None, "cannot be loaded"),
    ],
)
def test_several_nodes_stop_if_they_cannot_use_their_ports(node, variables, adapters, why):
    node(variables, adapters=adapters)
    with pytest.raises(ConfigError, match=f"active InfiniBand ports.*{why}.*NCCL_IB_DISABLE=1"):
        start()
    assert next(cluster.infiniband(_wanted(cli.parse(["doctor", "--nodes", "2"])))).right is False
    assert next(cluster.infiniband(Wanted(nodes=1))).right is None


@pytest.mark.parametrize(
    ("variables", "options", "right"),
    [
        (TWO_NODES, {"adapters": 1}, True),
        (TWO_NODES, {"adapters": None, "state": "1: DOWN"}, False),
        (TWO_NODES | {"NCCL_IB_DISABLE": "1"}, {"adapters": None}, None),
        (TWO_NODES | {"NCCL_NET": "Socket"}, {"adapters": None}, None),
        ({"WORLD_SIZE": "8", "LOCAL_SIZE": "8"}, {"adapters": None}, False),
        ({"SLURM_STEP_NUM_NODES": "2"}, {"adapters": None}, False),
        (TWO_NODES | {"NCCL_NET": "AWS Libfabric"}, {"adapters": None, "layer": "Ethernet"}, True),
        (TWO_NODES | {"NCCL_NET_PLUGIN": "ofi"}, {"adapters": 1, "layer": "Unspecified"}, True),
        (TWO_NODES, {"adapters": 1, "layer": "Unspecified", "plugin": True}, True),
    ],
    ids=[
        *("works", "no active port", "disabled", "sockets", "one node", "a process of its own"),
        *("Slingshot", "a named plugin", "EFA"),
    ],
)
def test_other_jobs_start(node, variables, options, right):
    node(variables, **options)
    start()
    assert next(cluster.infiniband(Wanted(nodes=2))).right is right


def test_efa_without_its_plugin_is_refused(node):
    node(TWO_NODES, adapters=1, layer="Unspecified")
    with pytest.raises(
        ConfigError, match=r"need a plugin.*fall back to TCP; install.*aws-ofi-nccl"
    ):
        start()
    assert next(cluster.infiniband(Wanted(nodes=2))).right is False


@pytest.mark.parametrize("variable", ["SLURM_STEP_NUM_TASKS", "OMPI_COMM_WORLD_SIZE"])
def test_every_task_of_several_refuses_before_any_work(variable, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(variable, "2")
    stage = str(CONFIGS / "tiny/cnn/predictive.yaml")
    assert stage_main([stage]) == cli.main(["train", stage]) == 2
    assert cli.main(["pipeline", str(CONFIGS / "vit/pipeline.yaml"), "size=overfit"]) == 2
    assert cli.main(["study", str(CONFIGS / "studies/backbones.yaml"), "size=tiny"]) == 2
    assert capsys.readouterr().err.count("has started this command as 2 tasks") == 4
    assert list(tmp_path.iterdir()) == []
    for group in ({"RANK": "1", "WORLD_SIZE": "2"}, {"SLURM_PTY_PORT": "1"}, {variable: "1"}):
        allocation.refuse_copies({variable: "2"} | group)
