"""Locks on a disk whose flock reaches no other process, as GPFS's reaches no other node."""

import fcntl
import os
import socket
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import psutil
import pytest

from launchers.doctor import file_system
from launchers.status.runs import is_locked
from pvvae.data.prepare.cooperation import folder_lock, unit_lock
from pvvae.errors import ConfigError
from pvvae.run.locks import LAPSE, lock, unlock
from pvvae.run.processes import lock_folder, unlock_folder


@pytest.fixture(autouse=True)
def mount(tmp_path, monkeypatch):
    found = SimpleNamespace(fstype="gpfs", mountpoint=tmp_path, opts="rw")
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


def test_a_signature_holds_a_run_where_locks_stay_within_a_node(mount, tmp_path, monkeypatch):
    def be_on(host, job):
        monkeypatch.setattr(socket, "gethostname", lambda: host)
        monkeypatch.setenv("SLURM_JOB_ID", job)

    mount.fstype, mount.opts = "lustre", "rw,localflock"
    be_on("n1", "7")
    held = lock_folder(tmp_path)
    be_on("n2", "8")
    assert is_locked(tmp_path)
    with pytest.raises(ConfigError, match="writing this run on n1, job 7; wait"):
        lock_folder(tmp_path, patience=0)
    unlock_folder(held)
    assert not is_locked(tmp_path)
    lock_folder(tmp_path, patience=0).close()  # as if it was killed
    be_on("n3", "8")
    lock_folder(tmp_path, patience=0).close()  # the same job, after it was requeued
    be_on("n1", "9")
    (tmp_path / ".lock").unlink()
    (tmp_path / ".lock").write_text("n3, job 8")
    assert is_locked(tmp_path)
    long_ago = (tmp_path / ".lock").stat().st_mtime - LAPSE
    os.utime(tmp_path / ".lock", (long_ago, long_ago))
    assert not is_locked(tmp_path)


def test_the_doctor_tries_the_lock_that_runs_take(mount, tmp_path):
    assert next(file_system.locks(tmp_path)).right is True
    mount.opts = "rw,local_lock=all"
    assert next(file_system.locks(tmp_path)).right is None
