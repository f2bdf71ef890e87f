"""Jobs in a real Apptainer image that has none of Slurm's commands."""

import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

import pytest

from pvvae.run.folder import is_finished
from tests.gpu_cluster.cluster import SIMULATED, Site
from tests.gpu_cluster.fork_server import fork_servers
from tests.launchers.slurm_cluster import install
from tests.stages.equal_runs import assert_same
from tests.support.processes import ROOT

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(3600)]

PROGRAMS = ("bash", "sh", "cat", "env", "mkfifo", "mktemp", "rm", "df", "uname", "which")
LIBRARIES = (
    "stdc++.so.6",
    "gcc_s.so.1",
    "dl.so.2",
    "pthread.so.0",
    "rt.so.1",
    "util.so.1",
    "mvec.so.1",
)
MOUNTS = ",".join(dict.fromkeys([str(ROOT), sys.prefix, sys.base_prefix]))
"""Python and its packages are mounted, since packing them would take minutes."""
PVVAE = "PVVAE_SITE=site.sh bash launchers/slurm.sbatch --pvvae"


@pytest.fixture(scope="module")
def apptainer():
    own = ROOT / ".environments/apptainer"
    if not (shutil.which("apptainer") or own.exists()):
        if not shutil.which("micromamba"):
            pytest.skip("needs apptainer, or micromamba to install it")
        words = ["create", "-qy", "-p", own, "-c", "conda-forge", "apptainer=1.4.5"]
        subprocess.run(["micromamba", *words], check=True)
    return Path(shutil.which("apptainer") or own / "bin/apptainer")


@pytest.fixture(scope="module")
def image(apptainer, tmp_path_factory):
    root = tmp_path_factory.mktemp("image") / "root"
    programs = [shutil.which(name) for name in PROGRAMS]
    modules = Path(sysconfig.get_config_var("DESTSHARED")).glob("*.so")
    linked = subprocess.run(["ldd", sys.executable, *programs, *modules], capture_output=True)
    files = {*programs, *re.findall(r"(/\S+) \(0x", linked.stdout.decode())}
    files |= {str(path) for name in LIBRARIES for path in Path("/lib").glob(f"*/lib{name}")}
    for file in (*files, "/bin/sh", "/bin/bash", "/etc/passwd", "/etc/group"):
        (root / file[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, root / file[1:])
    variables = {"PATH": f"{apptainer.parent}:/usr/bin:/bin"}
    subprocess.run([apptainer, "build", root.with_suffix(".sif"), root], check=True, env=variables)
    return root.with_suffix(".sif")


@pytest.fixture(scope="module")
def server_variables(apptainer, image):
    """The simulation's fork servers run in the image too, so no Python runs outside it."""
    install()
    inside = ["env", f"PATH={apptainer.parent}:/usr/bin:/bin", apptainer, "exec", "--no-privs"]
    inside += ["--bind", MOUNTS, image]
    looked = subprocess.run([*inside, "bash", "-c", "type bash srun"], capture_output=True)
    assert b"bash is" in looked.stdout and b"srun: not found" in looked.stderr, looked
    with (
        tempfile.TemporaryDirectory() as folder,
        fork_servers(Path(folder), inside=inside) as found,
    ):
        yield found


@pytest.fixture
def cluster(start, apptainer, image):
    cluster = start(Site())
    settings = {"IMAGE": image, "IMAGE_OPTIONS": "--no-privs", "MOUNTS": MOUNTS}
    lines = [f"PVVAE_{name}={shlex.quote(str(value))}" for name, value in settings.items()]
    lines += [f"PVVAE_PYTHON={sys.executable}", f"PATH=$PATH:{apptainer.parent}"]
    (cluster.home / "site.sh").write_text("\n".join(lines))
    return cluster


def test_a_job_on_two_nodes_saves_at_its_time_limit_and_resumes_exactly(cluster, config):
    for run in ("cut", "whole"):
        options = f"--job-name={run} --nodes=2 --gpus-per-node=1 --time=1:00:00 --mem=8G"
        cluster.type(
            f"PVVAE_SITE=site.sh sbatch {options} launchers/slurm.sbatch {config} run={run}"
        )
    cluster.run_out_of_time("cut")
    cluster.wait_for_all()
    logs = cluster.logs()
    assert is_finished(cluster.home / "cut") and "going on from step 1" in logs, logs
    assert sorted({node for node, _ in cluster.gpus_taken_by("cut")}) == ["n1", "n2"]
    assert len(list(cluster.home.glob("cut/.slurm/found/*.json"))) == 2
    assert not re.search(rf"doctor: [n\d, ]+: {SIMULATED}", logs)
    assert_same(cluster.home / "cut", cluster.home / "whole")
    assert "slurm: rules" in cluster.shell(f"{PVVAE} doctor", check=False)[1]


def test_the_overfitting_pipeline_is_submitted_from_the_image_and_passes_in_it(cluster):
    said = cluster.type(f"{PVVAE} pipeline configs/vit/pipeline.yaml size=overfit --slurm")
    assert "guard: job" in said and "job" in cluster.type(f"{PVVAE} status runs")
    cluster.wait_for_all()
    assert "the overfitting test passed" in cluster.logs(), cluster.logs()
