"""A shared-memory mount that is too small, few open files and little memory are named."""

import resource
import shutil
from pathlib import Path

from launchers.doctor import host
from launchers.doctor.findings import Finding, Wanted

MIB = 2**20


def _shared(wanted: Wanted) -> Finding:
    (found,) = host.shared_memory(wanted)
    return found


def test_a_mount_of_one_mebibyte_is_wrong(tmp_path, monkeypatch):
    usage = shutil.disk_usage(tmp_path)._replace(total=MIB, used=0, free=MIB)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage)
    found = _shared(Wanted(shared_memory=tmp_path, processes=2))
    assert found.right is False
    assert found.found == f"{tmp_path}: 1.0 MiB free of 1.0 MiB, wanted 64.0 MiB"
    assert f"remount,size=8G {tmp_path}" in found.advice
    without = _shared(Wanted(shared_memory=tmp_path, processes=1, workers=2))
    assert (without.right, without.advice) == (True, "")


def test_batches_that_workers_read_ahead_are_counted():
    wanted = Wanted(processes=8, workers=4, batch_bytes=2**40, host_bytes=0)
    (found,) = host.memory(wanted)  # 8 processes, 4 workers, 2 batches ahead
    assert (found.right, found.found.rpartition(" wanted ")[2]) == (False, "64.0 TiB")


def test_no_mount_at_all_is_wrong():
    found = _shared(Wanted(shared_memory=Path("/no/such/mount"), processes=2))
    assert (found.right, found.found) == (False, "/no/such/mount: No such file or directory")


def test_few_open_files_are_wrong(monkeypatch):
    monkeypatch.setattr(resource, "getrlimit", lambda which: (1024, 1_048_576))
    files = next(iter(host.limits(Wanted())))
    assert (files.right, files.found) == (False, "1024 for a process, at most 1048576")
    assert files.advice.startswith("ulimit -n 4096")


def test_less_memory_than_a_run_wants_is_wrong():
    (found,) = host.memory(Wanted(host_bytes=2**60))
    assert found.right is False
    assert found.found.endswith("to be had, wanted 1.0 EiB")
    (found,) = host.memory(Wanted())
    assert found.right is True


def test_a_control_group_that_allows_less_than_the_machine_has_is_seen(tmp_path):
    job = tmp_path / "job"
    job.mkdir()
    for name, text in {
        "memory.max": "max\n",
        "memory.current": "5\n",
        "memory.stat": "anon 5\ninactive_file 0\n",
    }.items():
        (job / name).write_text(text)
    assert list(host.group_room(job)) == []
    (job / "memory.max").write_text("100\n")
    assert list(host.group_room(job)) == [95]
    (job / "memory.stat").write_text("anon 2\ninactive_file 3\n")
    assert list(host.group_room(job)) == [98]  # what files keep there is given up


def test_a_control_group_of_version_1_is_seen_too(tmp_path, monkeypatch):
    job = tmp_path / "memory/slurm/job"
    (job / "step").mkdir(parents=True)
    for name, text in {
        "memory.limit_in_bytes": "100\n",
        "memory.usage_in_bytes": "5\n",
        "memory.stat": "rss 2\ntotal_inactive_file 3\n",
    }.items():
        (job / name).write_text(text)
    (tmp_path / "own").write_text("5:cpu:/\n4:memory:/slurm/job/step\n")
    monkeypatch.setattr(host, "CGROUP", tmp_path)
    monkeypatch.setattr(host, "OWN_GROUP", tmp_path / "own")
    assert host.available() == 98
