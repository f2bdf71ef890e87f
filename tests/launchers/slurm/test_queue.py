"""What Slurm's commands say, and what they are told."""

import re
from collections.abc import Callable
from pathlib import Path

import pytest

from launchers.slurm.queue import last_line
from launchers.slurm.standing import IN_LOGS
from launchers.slurm.submission import submitted
from launchers.studies.attempt import last_word
from pvvae.errors import ConfigError

Sbatch = Callable[[str], dict]


@pytest.fixture
def sbatch(tmp_path: Path) -> Sbatch:
    """The command line of an sbatch with this body."""

    def write(body: str) -> dict:
        path = tmp_path / "sbatch"
        path.write_text(f"#!/bin/sh\n{body}\n")
        path.chmod(0o755)
        return {"sbatch": [str(path)], "words": []}

    return write


def test_a_job_does_not_compute_on_a_cpu_because_the_login_node_has_no_gpu(
    sbatch: Sbatch, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DS_ACCELERATOR", "cpu")  # as every command of ours sets it there
    assert submitted(sbatch('echo "${DS_ACCELERATOR-none};cluster"')) == "none"


def test_a_job_does_not_inherit_the_requests_of_the_job_that_submits_it(sbatch, monkeypatch):
    monkeypatch.setenv("SLURM_MEM_PER_CPU", "4096")
    monkeypatch.setenv("SLURM_CONF", "kept")
    assert submitted(sbatch('echo "${SLURM_MEM_PER_CPU-none} $SLURM_CONF"')) == "none kept"


def test_a_cluster_s_own_reason_for_refusing_a_job_is_told(sbatch: Sbatch) -> None:
    says = ["sbatch: checking the request", "sbatch: error: name an account"]
    says += ["sbatch: error: Batch job submission failed: Unspecified error"]
    command = sbatch("".join(f"echo '{line}' >&2\n" for line in says) + "exit 1")
    with pytest.raises(ConfigError) as refused:
        submitted(command | {"sbatch": [*command["sbatch"], "--job-name=latte"]})
    assert str(refused.value).endswith(
        "sbatch: error: name an account; "
        "sbatch: error: Batch job submission failed: Unspecified error; "
        "ask the cluster's admin what to give as slurm.account=NAME"
    )


@pytest.mark.parametrize("start", ["slurmstepd:", "slurmstepd-n1:", "[2026-08-04T10:11:12.345]"])
def test_no_version_of_the_step_daemon_hides_the_cause_of_a_crash(start, tmp_path):
    log, job = tmp_path / "log", "JOB 7 ON n1 CANCELLED AT 2026-08-04T10:11:12"
    log.write_text(f"KeyError: 3\n{start} error: *** {job} DUE TO TASK FAILURE ***\n")
    assert last_line(log) == "KeyError: 3" and last_word(log, 1).startswith("KeyError: 3")
    for why, states in {"": 1, "DUE to SIGNAL Terminated ": 1, "DUE TO JOB REQUEUE ": 0}.items():
        found = [state for text, state in IN_LOGS.items() if re.search(text, f"{job} {why}***")]
        assert found == ["CANCELLED"] * states
