import threading

import pytest

from pvvae.data import loader
from pvvae.data.loader import NOTHING, OwnReads, Patience
from pvvae.data.read_ahead import look_ahead


class Watched:
    """Reads by a clock that tells what it is told."""

    def __init__(self) -> None:
        self.now = 0.0
        self.left: list[int] = []
        self.reads = OwnReads("clip {}".format, clock=lambda: self.now, leave=self.left.append)

    def check(self, now: float) -> None:
        self.now = now
        self.reads.check()


def test_a_read_that_takes_long_is_named_once(capsys: pytest.CaptureFixture[str]) -> None:
    watched = Watched()
    watched.reads.note(3)
    for now in (19.0, 21.0, 26.0):
        watched.check(now)
    watched.reads.note(3)  # another time
    watched.check(50.0)
    assert capsys.readouterr().err.splitlines() == [
        "waiting for data: clip 3 is being read for 21 s",
        "waiting for data: clip 3 is being read for 24 s",
    ]
    assert not watched.left


def test_what_is_done_between_two_reads_may_take_for_ever(
    capsys: pytest.CaptureFixture[str],
) -> None:
    watched = Watched()
    watched.check(1e6)
    watched.reads.note(3)
    watched.reads.note(NOTHING)
    watched.check(2e6)
    assert not watched.left
    assert not capsys.readouterr().err


def test_a_read_without_end_ends_the_process_with_a_line(
    capsys: pytest.CaptureFixture[str],
) -> None:
    watched = Watched()
    watched.reads.note(0)
    for now in range(5, 1800, 5):
        watched.check(now)
    assert not watched.left
    capsys.readouterr()
    watched.check(1800.0)
    assert watched.left == [74]
    assert capsys.readouterr().err == (
        "clip 0 could not be read in 1800 seconds, so the run was stopped; "
        "run the same command again to continue\n"
    )


def test_a_process_that_was_stopped_itself_is_not_ended_for_it() -> None:
    watched = Watched()
    watched.reads.note(0)
    watched.check(5.0)
    watched.check(9000.0)  # Ctrl-Z, and fg after hours
    assert not watched.left


def test_a_thread_names_what_the_others_wait_for(monkeypatch: pytest.MonkeyPatch) -> None:
    said, heard = [], threading.Event()

    def say(text: str) -> None:
        said.append(text)
        heard.set()

    monkeypatch.setattr(loader, "OWN", Patience(named=0.01))
    monkeypatch.setattr(loader, "say_here", say)
    looked = look_ahead(lambda i, _: heard.wait(60), [7], workers=0, name="clip {}".format)
    assert list(looked) == [True]
    assert said[0].startswith("waiting for data: clip 7 is being read for ")
