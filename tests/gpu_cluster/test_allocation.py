"""Jobs that could not use their GPUs or their network, and jobs under a stand-in for Pyxis."""

import re
import sys

import pytest

from pvvae.run.folder import is_begun
from tests.gpu_cluster.cluster import Site
from tests.gpu_cluster.conftest import finish
from tests.gpu_cluster.node import ADAPTERS, DRIVER
from tests.launchers.slurm_cluster import until

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(900)]

WITHOUT_PYXIS = """\
#!/bin/bash
words=()
for word; do [[ $word =~ ^--(no-)?container- ]] || words+=("$word"); done
exec {srun} "${{words[@]}}"
"""
PYXIS = f"PVVAE_IMAGE=pyxis:image PVVAE_PYTHON={sys.executable}"


def start_with_pyxis(start):
    """A cluster whose srun ignores the options of Pyxis, so that a job runs in a real step."""
    cluster = start(Site())
    srun = cluster.folder / "login/srun"
    srun.write_text(WITHOUT_PYXIS.format(srun=srun.rename(cluster.folder / "srun")))
    srun.chmod(0o755)
    return cluster


def test_a_job_in_an_image_without_the_driver_ends_at_once(start, toy):
    cluster = start_with_pyxis(start)
    (cluster.folder / DRIVER).unlink()
    line = f"{PYXIS} sbatch --wait --gpus-per-node=2 launchers/slurm.sbatch {toy}"
    assert cluster.shell(line, check=False)[0] == 2, cluster.logs()
    assert re.search(r"(?m)^pvvae: this job was given GPUs \(SLURM_STEP_GPUS=0,1\)", cluster.logs())
    assert cluster.job("1")["Restarts"] == "0" and not is_begun(cluster.home / "runs/toy")


def test_two_nodes_do_not_train_over_tcp_unless_they_are_told_to(start, toy):
    cluster = start(Site())
    port = cluster.folder / ADAPTERS / "mlx5_0/ports/1"
    port.mkdir(parents=True)
    (port / "state").write_text("4: ACTIVE\n")
    line = f"sbatch --wait --nodes=2 --gpus-per-node=1 launchers/slurm.sbatch {toy} data.slots=4"
    assert cluster.shell(line, check=False)[0] == 2, cluster.logs()
    assert "their library cannot be loaded" in cluster.logs()
    assert cluster.job("1")["Restarts"] == "0" and not is_begun(cluster.home / "runs/toy")
    cluster.type(f"NCCL_IB_DISABLE=1 {line}")
    assert finish(cluster) == 2


def test_a_job_under_pyxis_starts_with_inherited_requests_and_excludes_a_node(start, toy):
    cluster = start_with_pyxis(start)
    smi = cluster.folder / DRIVER
    broken = '[ "$SLURMD_NODENAME" = n1 ] && { echo "GPU is lost"; exit 15; }\ngpus='
    smi.write_text(smi.read_text().replace("gpus=", broken, 1))
    options = "--gpus-per-node=1 --mem=2G"
    cluster.type(f"{PYXIS} SLURM_MEM_PER_CPU=100 sbatch {options} launchers/slurm.sbatch {toy}")
    until(lambda: cluster.job("1")["ExcNodeList"] == "n1", "n1's exclusion", more=cluster.logs)
    cluster.start_again("1")
    assert finish(cluster) == 1 and cluster.job("1")["NodeList"] == "n2"
