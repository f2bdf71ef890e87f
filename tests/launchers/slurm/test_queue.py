"""What Slurm's commands say, and what they are told."""

from collections.abc import Callable
from pathlib import Path

import pytest

from launchers.slurm.submission import submitted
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
