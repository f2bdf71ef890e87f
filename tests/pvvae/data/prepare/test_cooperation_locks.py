"""Several commands at once on one folder."""

import errno
import fcntl
import multiprocessing
import threading

from pvvae.data.prepare import cooperation, writing
from pvvae.data.prepare.pack import pack

SMALL = {"short_side": 32, "shards": 4, "held_out_fraction": None, "drop_copies": True}


def files(folder):
    return {p.relative_to(folder): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def test_two_arrays_and_their_joins_write_each_clip_once(dataset, tmp_path, monkeypatch):
    pack(dataset, tmp_path / "whole", **SMALL)
    context = multiprocessing.get_context("fork")
    parts = [(1, 2), (2, 2), (1, 2), (2, 2), (7, 7), None]
    start, read, real = context.Barrier(len(parts)), context.SimpleQueue(), writing.Cutting
    monkeypatch.setattr(writing, "Cutting", lambda s, *a, **k: read.put(s.name) or real(s, *a, **k))

    def run(part):
        start.wait()
        pack(dataset, tmp_path / "out", **SMALL, part=part)

    processes = [context.Process(target=run, args=(part,)) for part in parts]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    assert [process.exitcode for process in processes] == [0] * len(parts)
    assert files(tmp_path / "out") == files(tmp_path / "whole")
    assert (len({read.get() for _ in range(4)}), read.empty()) == (4, True)


def test_a_whole_command_waits_for_a_part(dataset, tmp_path, monkeypatch):
    waiting, out = threading.Event(), tmp_path / "out"
    monkeypatch.setattr(cooperation, "say", lambda text: waiting.set())
    thread = threading.Thread(target=lambda: pack(dataset, out, **SMALL))
    with cooperation.folder_lock(out, shared=True):
        thread.start()
        assert waiting.wait(timeout=120)
        assert [path.name for path in out.iterdir()] == [cooperation.LOCK]
    thread.join()
    assert sorted(path.name for path in out.iterdir()) == ["held_out", "train"]


def test_a_file_system_without_locks_is_used_all_the_same(dataset, tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOLCK, "No locks available")

    pack(dataset, tmp_path / "whole", **SMALL)
    monkeypatch.setattr(fcntl, "flock", refuse)
    for k in (1, 2):
        pack(dataset, tmp_path / "out", **SMALL, part=(k, 2))
    assert files(tmp_path / "out") == files(tmp_path / "whole")
