import json
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from tests.gpu_cluster.cluster import GPUCluster
from tests.gpu_cluster.fork_server import fork_servers
from tests.launchers.conftest import config, packed, unseen, videos  # noqa: F401
from tests.launchers.slurm_cluster import install
from tests.support.processes import ROOT


@pytest.fixture(scope="session")
def server_variables():
    install()
    with tempfile.TemporaryDirectory() as folder, fork_servers(Path(folder)) as variables:
        yield variables


@pytest.fixture
def start(server_variables, tmp_path):
    """Starts the cluster of a site. Its user works in a folder that looks like a clone."""
    home = tmp_path / "home"
    home.mkdir()
    for name in ("configs", "launchers"):
        (home / name).symlink_to(ROOT / name)
    with ExitStack() as stack:

        def start(site):
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))  # short, for sockets
            cluster = GPUCluster(folder, site, home=home, variables=server_variables)
            stack.callback(cluster.stop)
            cluster.start()
            return cluster

        yield start


@pytest.fixture
def toy(config):  # noqa: F811
    """A stage with two clips in a step."""
    data = yaml.safe_load(config.read_text()) | {"run": "runs/toy"}
    config.write_text(yaml.safe_dump(data | {"engine": {"precision": "bf16"}}))
    return config


def finish(cluster, run="runs/toy"):
    """Wait for the jobs; the number of processes that the run had."""
    cluster.wait_for_all(times=3)
    assert (cluster.home / run / "finished.json").is_file(), cluster.logs()
    return json.loads((cluster.home / run / "provenance.json").read_text())["processes"]
