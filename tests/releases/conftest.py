"""A user's project folder, as each release left it."""

from pathlib import Path

import pytest

from launchers.jobs import local
from tests.launchers.slurm.fake_slurm import fake  # noqa: F401
from tests.releases.record import HERE, RELEASES, unpack
from tests.support.processes import run_python


@pytest.fixture(params=RELEASES)
def release(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """The release whose project is the working folder. Stages start in forks, to save imports."""
    unpack(HERE / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)

    def forked(command: list[str], hostfile: None) -> int:
        ended = run_python(command[1:], folder=tmp_path, env={"OMP_NUM_THREADS": "1"})
        print(ended.stdout + ended.stderr)
        return ended.returncode

    monkeypatch.setattr(local, "run_command", forked)
    return request.param
