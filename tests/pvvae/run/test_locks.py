"""Locks on a disk whose flock reaches no other process, as GPFS's reaches no other node."""

import fcntl
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import psutil
import pytest

from launchers.status.runs import is_locked
from pvvae.data.prepare.cooperation import folder_lock, unit_lock
from pvvae.errors import ConfigError
from pvvae.run.locks import lock, unlock
from pvvae.run.processes import lock_folder, unlock_folder


@pytest.fixture(autouse=True)
def mount(tmp_path, monkeypatch):
    found = SimpleNamespace(fstype="gpfs", mountpoint=tmp_path)
    monkeypatch.setattr(psutil, "disk_partitions", lambda all: [found])
    monkeypatch.setattr(fcntl, "flock", lambda file, operation: None)
    return found


@pytest.mark.parametrize("release", [unlock_folder, lambda file: file.close()])
def test_a_run_on_another_node_is_seen_and_not_written_twice(release, tmp_path):
    held = lock_folder(tmp_path)
    assert is_locked(tmp_path) and is_locked(tmp_path)  # looking does not release it
    with pytest.raises(ConfigError, match="another process is writing this run"):
        lock_folder(tmp_path, patience=0)
    release(held)
    assert not is_locked(tmp_path)


def test_nodes_share_a_folder_that_they_prepare_but_no_unit_of_it(tmp_path):
    with folder_lock(tmp_path / "out", shared=True), folder_lock(tmp_path / "out", shared=True):
        unit = tmp_path / "unit"
        with unit_lock(unit, wait=False) as first, unit_lock(unit, wait=False) as second:
            assert (first, second) == (True, False)
    assert not (tmp_path / "out").exists()


def test_a_node_that_waits_gets_the_lock(tmp_path):
    path = tmp_path / "file"
    with path.open("a") as one, path.open("a") as other, ThreadPoolExecutor(1) as pool:
        lock(one)
        waiting = pool.submit(lock, other, wait=True)
        unlock(one)
        waiting.result()
        with pytest.raises(BlockingIOError):
            lock(one)


def test_other_file_systems_get_one_kind_of_lock(mount, tmp_path):
    mount.fstype = "fuse"
    with lock_folder(tmp_path):
        assert not is_locked(tmp_path)
