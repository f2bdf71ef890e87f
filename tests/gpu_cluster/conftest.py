import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.gpu_cluster.cluster import GPUCluster
from tests.gpu_cluster.fork_server import fork_servers
from tests.launchers.conftest import config, packed, videos  # noqa: F401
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
