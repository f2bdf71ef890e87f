"""A hang outside of training's steps ends a run in minutes, and long work does not."""

import os
import sys
import threading
from pathlib import Path

import pytest

from pvvae.distributed import collectives
from pvvae.distributed.micro_batches import map_over_sp_groups
from pvvae.run.group_hang import PULSE, GroupHang, Movement
from pvvae.run.progress import progress


class Clock:
    """Tells what it is told."""

    now = 0.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> Clock:
    return Clock()


def watch(folder: Path, clock: Clock, left: list[int], *, rank: int = 0) -> GroupHang:
    return GroupHang(folder, rank=rank, seconds=1200.0, clock=clock, leave=left.append)


def test_where_no_process_does_anything_all_stacks_are_written_and_then_it_ends(
    tmp_path, clock, capsys
):
    left: list[int] = []
    both = [watch(tmp_path, clock, left, rank=rank) for rank in (0, 1)]
    for clock.now, ended in ((1199.0, 0), (1200.0, 0), (1320.0, 2)):
        for one in both:
            one.check()
        assert len(left) == ended
    assert left == [1, 1]
    for rank, one in enumerate(both):
        text = one.path.read_text()
        assert text.startswith(f"rank {rank}: nothing of any process for 1200 s\n")
        assert "in test_where_no_process_does_anything" in text
    assert "rank 1: no process has done anything for 1320 seconds" in capsys.readouterr().err


def test_long_work_that_gives_signs_is_not_ended(tmp_path, clock):
    left: list[int] = []
    one = watch(tmp_path, clock, left)

    def look(index: int) -> None:
        clock.now += 1100.0
        one.check()

    map_over_sp_groups(5, look, sp_size=1)
    with progress("encoding", 5) as bar:
        for _ in range(5):
            look(0)
            bar.update()
    assert (left, one.path.exists()) == ([], False)


def test_who_waits_for_a_busy_process_is_not_ended(tmp_path, clock):
    left: list[int] = []
    waiting = watch(tmp_path, clock, left)
    for turn in range(1, 6):
        clock.now += 1100.0
        (tmp_path / PULSE).touch()  # another process does
        os.utime(tmp_path / PULSE, ns=(turn, turn))
        waiting.check()
    assert (left, waiting.path.exists()) == ([], False)


def test_a_process_that_does_something_tells_the_others_and_one_that_waits_does_not(
    tmp_path, clock
):
    one = watch(tmp_path, clock, [])
    one.check()
    assert not (tmp_path / PULSE).exists()
    collectives.alive()
    one.check()
    os.utime(tmp_path / PULSE, ns=(7, 7))
    one.check()
    assert (tmp_path / PULSE).stat().st_mtime_ns == 7


def test_without_a_run_folder_it_watches_all_the_same(tmp_path, clock):
    left: list[int] = []
    one = watch(tmp_path / "none", clock, left)
    collectives.alive()
    one.check()
    assert not (tmp_path / "none").exists()
    for clock.now in (1200.0, 1320.0):
        one.check()
    assert left == [1]


def test_silent_work_gives_signs_and_a_thread_that_waits_gives_none():
    first, second = threading.Lock(), threading.Lock()

    def work():
        first.acquire()
        second.acquire()

    def reach(line):
        while (frame := sys._current_frames()[thread.ident]).f_code is not work.__code__ or (
            frame.f_lineno != work.__code__.co_firstlineno + line
        ):
            thread.join(0.001)

    first.acquire(), second.acquire()
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    reach(1)
    movement, before = Movement(thread), collectives.heartbeat_count()
    movement.sample()
    assert collectives.heartbeat_count() == before
    first.release()
    reach(2)
    movement.sample()
    assert collectives.heartbeat_count() > before
    second.release()
