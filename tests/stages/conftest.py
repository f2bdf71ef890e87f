"""What the tests of several stages start from."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.flat_project import make_project
from tests.stages.short import STAGES, run_stage


@pytest.fixture(scope="session")
def whole(shards: Path, tmp_path_factory: pytest.TempPathFactory, group: None) -> Path:
    """Every stage in one piece: a folder with a run of each."""
    runs = tmp_path_factory.mktemp("whole")
    with small_i3d():
        for stage in STAGES:
            run_stage(stage, shards, runs)
    return runs


@pytest.fixture(scope="module")
def measured_fast() -> Iterator[None]:
    """Evaluations of a module measure as those of ``whole`` did."""
    with small_i3d():
        yield


@pytest.fixture(scope="session")
def flat_project(tmp_path_factory: pytest.TempPathFactory, group: None) -> Path:
    return make_project(tmp_path_factory.mktemp("flat"))


@pytest.fixture
def project(flat_project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A copy of the project of flat videos, with a trained generator, as the working folder."""
    monkeypatch.chdir(shutil.copytree(flat_project, tmp_path / "project"))
    return tmp_path / "project"
