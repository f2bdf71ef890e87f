import threading

from pvvae.training.monitoring.monitor import Stall


class Clock:
    """Tells what it is told."""

    now = 0.0

    def __call__(self) -> float:
        return self.now


def test_a_stall_is_said_once_with_rank_and_all_stacks(tmp_path, capsys):
    clock = Clock()
    stall = Stall(tmp_path / "stalls", rank=3, seconds=60.0, clock=clock)
    release = threading.Event()

    def hanging() -> None:
        release.wait()

    thread = threading.Thread(target=hanging)
    thread.start()
    stall.alive("step 7")
    clock.now = 59.0
    assert not stall.check()
    clock.now = 61.0
    assert stall.check()
    assert not stall.check()
    release.set()
    thread.join()
    (line,) = capsys.readouterr().err.splitlines()
    assert line == (f"rank 3: nothing for 61 seconds since step 7; all stacks are in {stall.path}")
    text = stall.path.read_text()
    assert text.startswith("rank 3: 61 seconds since step 7\n")
    assert "in hanging" in text
    assert "in test_a_stall_is_said_once" in text


def test_another_sign_of_life_arms_it_again(tmp_path):
    clock = Clock()
    stall = Stall(tmp_path, rank=0, seconds=10.0, clock=clock)
    said = []
    for now in (11.0, 12.0, 20.0, 31.0, 32.0):
        clock.now = now
        if now == 20.0:
            stall.alive("step 1")
        said.append(stall.check())
    assert said == [True, False, False, True, False]


def test_a_step_that_hangs_ends_its_process_and_an_evaluation_does_not(tmp_path, capsys):
    clock, left = Clock(), []
    stall = Stall(
        tmp_path,
        rank=5,
        seconds=1000.0,
        hangs=60.0,
        clock=clock,
        leave=lambda code: left.append(code),
    )
    stall.alive("step 7")  # an evaluation follows
    clock.now = 900.0
    stall.check_hang()
    stall.step_begins()
    clock.now = 959.0
    stall.check_hang()
    assert left == []
    clock.now = 960.0
    stall.check_hang()
    assert left == [1]
    assert "rank 5: a step hung for 60 seconds, so the run was stopped" in capsys.readouterr().err
    assert "in test_a_step_that_hangs" in stall.path.read_text()


def test_a_thread_of_its_own_notices(tmp_path):
    noticed = threading.Event()

    class Noticing(Stall):
        def check(self) -> bool:
            found = super().check()
            if found:
                noticed.set()
            return found

    stall = Noticing(tmp_path, rank=0, seconds=1e-3)
    stall.start()
    assert noticed.wait(timeout=60)
    stall.stop()
    assert "test_a_thread_of_its_own_notices" in stall.path.read_text()
