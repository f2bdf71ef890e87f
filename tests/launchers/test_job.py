"""The batch half of a Slurm job, without Slurm; test_slurm_jobs.py has one."""

import os
import subprocess
import sys
from pathlib import Path
from unittest import mock

import pytest

from launchers import job
from launchers.doctor import devices
from launchers.doctor.examine import data
from launchers.slurm import client, nodes
from launchers.slurm.queue import end_of
from pvvae import outages
from tests.support.network_disk import Outages

OUTGOING = 32_768
"""First port that Linux gives to connections that begin here."""


@pytest.mark.parametrize("number", ["1", "12768", "39999"])
def test_processes_meet_at_a_port_that_no_outgoing_connection_has(
    number: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("SLURM_JOB_ID", number)
    words = nodes.launch_command(Path("config.yaml"), [], ["n1", "n2"], run=tmp_path)
    assert 1024 < int(words[words.index("--master_port") + 1]) < OUTGOING


@pytest.mark.parametrize(("seconds", "right"), [(6, True), (30, True), (1000, None)])
def test_a_slow_nvidia_smi_condemns_no_node(seconds, right, monkeypatch):
    def answer(command, *, timeout, **_):
        if seconds > timeout:
            raise subprocess.TimeoutExpired(command, timeout)
        return subprocess.CompletedProcess(command, 0, "H800\n" * 8, "")

    monkeypatch.setattr(devices.shutil, "which", lambda name: name)
    monkeypatch.setattr(subprocess, "run", answer)
    found = data(devices.judge(*devices.driver(), built="13.0", seen=8, environment={}))
    assert found[0]["right"] is right
    assert nodes.wrong_nodes({"n1": found}) == {}


@pytest.mark.parametrize("late", [True, False])
def test_a_doctor_that_crashed_condemns_its_node_and_a_late_one_does_not(
    late, tmp_path, monkeypatch
):
    srun = mock.Mock()
    srun.wait.side_effect = subprocess.TimeoutExpired("srun", 1) if late else None
    monkeypatch.setattr(subprocess, "Popen", lambda *_, **__: srun)
    assert list(nodes.examine_nodes(["n1"], ["srun"], [], tmp_path)) == ([] if late else ["n1"])


@pytest.mark.parametrize(("partition", "requeued"), [(100, 3), (2, 1), (1, 0)])
def test_a_fault_on_every_node_requeues_a_few_times_and_then_the_run_starts(
    partition, requeued, tmp_path, monkeypatch
):
    names = [f"n{i}" for i in range(partition)]
    launch = mock.Mock(return_value=job.MISTAKE)
    monkeypatch.setenv("SLURM_JOB_ID", "1")
    monkeypatch.setenv("SLURM_JOB_PARTITION", "gpu")
    monkeypatch.setattr(nodes, "told", lambda command: "")
    monkeypatch.setattr(client, "told", lambda command: "")
    monkeypatch.setattr(nodes, "node_names", lambda _: names)
    monkeypatch.setattr(nodes, "job_nodes", lambda: [names[len(nodes.avoided(tmp_path))]])
    (tmp_path / job.DESK).mkdir()
    with mock.patch.multiple(
        job,
        requeue=mock.DEFAULT,
        job_nodes=nodes.job_nodes,
        _checked_run=lambda *_, **__: (tmp_path, {}),
        examine_nodes=lambda given, *_: dict.fromkeys(given, "driver: broken"),
        _launch=launch,
        claim=mock.DEFAULT,
        signal=mock.DEFAULT,
        GRACE=0,
    ):
        for _ in range(requeued + 1):
            job.main(["config.yaml"])
    assert (nodes.avoided(tmp_path), launch.call_count) == (names[:requeued], 1)


@pytest.mark.parametrize(
    ("recorded", "status"),
    [("n2 2\n", 2), ("n1 2\nn2 1\n", 2), ("n1 75\n", 75), ("n1 247\nn2 2\n", 137), ("", 143)],
)
def test_the_node_that_failed_first_decides_whether_a_job_is_requeued(
    recorded, status, tmp_path, monkeypatch
):
    def launch(command, wish, variables):
        Path(variables["PVVAE_FAILED"]).write_text(recorded)
        return 143

    monkeypatch.setenv("SLURM_JOB_ID", "1")
    with mock.patch.multiple(
        job,
        job_nodes=lambda: ["n1", "n2"],
        _checked_run=lambda *_, **__: (tmp_path, {}),
        examine_nodes=lambda *_: {},
        _launch=launch,
        is_ended=lambda _: False,
        requeue=mock.DEFAULT,
        signal=mock.DEFAULT,
        GRACE=0,
    ) as mocks:
        assert job.main(["config.yaml"]) == status
    assert mocks["requeue"].call_count == (status != job.MISTAKE)


LAUNCHER = """\
import os, signal, sys, time
if sys.argv[-1] == "signalled":  # Slurm signals the shell, and without control groups all others
    os.kill(os.getppid(), signal.SIGTERM)
    os.kill(os.getpid(), signal.SIGTERM)
    while not os.path.exists(os.environ["PVVAE_STOP_FILE"]):
        time.sleep(0.01)
sys.exit(3)
"""


@pytest.mark.parametrize(("signalled", "recorded"), [("", "n1 3\n"), ("signalled", "")])
def test_a_node_that_is_told_to_end_asks_the_run_to_save_waits_for_it_and_is_not_blamed(
    signalled, recorded, tmp_path
):
    (tmp_path / "launcher.py").write_text(LAUNCHER)
    (tmp_path / job.DESK).mkdir()
    variables = nodes.node_environment(tmp_path) | {"SLURMD_NODENAME": "n1"}
    (failed := Path(variables["PVVAE_FAILED"])).touch()
    script = nodes.LAUNCH.replace(nodes.LAUNCHER, "launcher")
    command = ["bash", "-c", script, sys.executable, signalled]
    assert subprocess.call(command, env=os.environ | variables, cwd=tmp_path) == 3
    assert failed.read_text() == recorded


def test_a_doctor_that_a_preemption_has_ended_condemns_no_node(tmp_path, monkeypatch):
    (python := tmp_path / "python").write_text("#!/bin/sh\nkill -TERM $PPID $$\n")
    python.chmod(0o755)
    monkeypatch.setattr(sys, "executable", str(python))
    assert nodes.examine_nodes(["n1"], ["env", "SLURMD_NODENAME=n1"], [], tmp_path) == {}
    assert (tmp_path / job.DESK / "stop").exists()


@pytest.fixture
def batch(tmp_path, monkeypatch):
    """The batch half of job 1, whose stage is the mock ``_launch``."""
    monkeypatch.setenv("SLURM_JOB_ID", "1")
    monkeypatch.setenv(outages.SECONDS_VARIABLE, "0")
    with mock.patch.multiple(
        job,
        job_nodes=lambda: ["n1"],
        _checked_run=lambda *_, **__: (tmp_path, {}),
        examine_nodes=lambda *_: {},
        _launch=mock.DEFAULT,
        is_ended=lambda _: False,
        requeue=mock.DEFAULT,
        signal=mock.DEFAULT,
        GRACE=0,
    ) as mocks:
        yield mocks


def test_a_lasting_outage_requeues_many_times_and_leaves_the_retry_of_a_crash(batch):
    batch["_launch"].side_effect = [outages.OUTAGE] * (job.OUTAGE_RETRIES + 1) + [1, 1]
    for _ in range(job.OUTAGE_RETRIES + 1):
        assert job.main(["config.yaml"]) == outages.OUTAGE
    assert batch["requeue"].call_count == job.OUTAGE_RETRIES
    assert [job.main(["config.yaml"]) for _ in range(2)] == [1, 1]
    assert batch["requeue"].call_count == job.OUTAGE_RETRIES + 1


@pytest.mark.parametrize(("restarts", "requeued"), [(0, 1), (job.MOST_RESTARTS, 0)])
def test_a_job_that_starts_during_an_outage_requeues(
    restarts, requeued, batch, tmp_path, monkeypatch
):
    monkeypatch.setenv("SLURM_RESTART_COUNT", str(restarts))
    Outages(monkeypatch).fails = lambda call, path: path.startswith(str(tmp_path))
    assert job.main(["config.yaml"]) == outages.OUTAGE
    assert (batch["requeue"].call_count, batch["_launch"].call_count) == (requeued, 0)


@pytest.mark.parametrize(("code", "is_lost"), [("74:0", True), ("2:0", False)])
def test_the_guard_takes_a_command_that_met_an_outage_for_lost(
    code, is_lost, tmp_path, monkeypatch
):
    monkeypatch.setattr(client, "job_fields", lambda _: {"JobState": "FAILED", "ExitCode": code})
    assert (end_of({"job": "1"}, tmp_path) != "failed") == is_lost


@pytest.mark.parametrize(
    ("fields", "own"), [({"JobState": "RUNNING"}, "1"), ({"ArrayJobId": "70"}, "70_3")]
)
def test_a_job_that_a_task_of_an_array_submitted_requeues_itself(fields, own, batch, monkeypatch):
    monkeypatch.setenv("SLURM_ARRAY_JOB_ID", "70")
    monkeypatch.setenv("SLURM_ARRAY_TASK_ID", "3")
    monkeypatch.setattr(nodes, "job_fields", lambda _: fields)
    batch["_launch"].return_value = job.STOPPED
    job.main(["config.yaml"])
    batch["requeue"].assert_called_once_with(own)
