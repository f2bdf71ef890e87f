"""Readers that die, hang or fail, and what comes of their tasks."""

import faulthandler
import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from pvvae.data import loader
from pvvae.data.loader import Patience, Readers
from pvvae.errors import ConfigError
from pvvae.outages import SECONDS_VARIABLE, OutageError, waited

TASKS = 12
QUICK = Patience(named=0.01, ended=100.0)


@pytest.fixture
def begin() -> Iterator[object]:
    """Starts readers of tasks 0 .. 11 that end with the test; task i is of sample i."""
    begun = []

    def start(read, *, count=2, patience=Patience(), avoided=None):
        avoided = {} if avoided is None else avoided

        def noting(task, note):
            note(task)
            return "another" if task in avoided else read(task)

        readers = Readers(
            noting, count=count, name="sample {}".format, avoided=avoided, patience=patience
        )
        begun.append(readers)
        for task in range(TASKS):
            readers.ask(task)
        return readers

    yield start
    for readers in begun:
        readers.close()


def once(folder: Path, task: int) -> bool:
    """Whether no process has been here for ``task`` before."""
    try:
        (folder / str(task)).touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


@pytest.mark.parametrize("count", [1, 3])
def test_answers_come_in_the_order_they_are_asked_for(begin, count):
    readers = begin(lambda task: task * task, count=count)
    assert [readers.take(task) for task in range(TASKS)] == [i * i for i in range(TASKS)]


def test_a_reader_that_is_killed_by_chance_changes_nothing(begin, tmp_path, capsys):
    def read(task):
        if task == 5 and once(tmp_path, task):
            os.kill(os.getpid(), signal.SIGKILL)
        return task

    readers = begin(read)
    assert [readers.take(task) for task in range(TASKS)] == list(range(TASKS))
    said = capsys.readouterr().err
    assert "sample 5 ended the process that read it (status -9); once more" in said


def test_a_sample_that_ends_every_reader_is_left_out(begin, capsys):
    def read(task):
        if task == 5:
            os._exit(3)
        return task

    avoided: dict[int, str] = {}
    readers = begin(read, avoided=avoided)
    found = [readers.take(task) for task in range(TASKS)]
    assert found == ["another" if i == 5 else i for i in range(TASKS)]
    assert avoided == {5: "ended the process that read it (status 3)"}


def test_a_read_that_hangs_is_named(begin, monkeypatch):
    waiting, release = os.pipe()
    said = []

    def say(text):
        said.append(text)
        os.write(release, b"x")

    monkeypatch.setattr(loader, "say_here", say)
    readers = begin(lambda task: os.read(waiting, 1) and task, count=1, patience=QUICK)
    assert readers.take(0) == 0
    assert said[0].startswith("waiting for data: sample 0 is being read for ")


def test_a_read_that_hangs_for_long_is_done_again(begin, tmp_path, monkeypatch, capsys):
    silent, _open = os.pipe()
    begun = time.monotonic()
    # Readers of samples that hang began long ago, by their clock.
    monkeypatch.setattr(time, "monotonic", lambda: begun - 1000 * (not any(tmp_path.iterdir())))

    def read(task):
        if once(tmp_path, 0):
            os.read(silent, 1)  # until it is killed
        return task

    readers = begin(read, count=1, patience=QUICK)
    assert [readers.take(task) for task in range(TASKS)] == list(range(TASKS))
    assert "sample 0 could not be read in 100 seconds; once more" in capsys.readouterr().err


def test_a_mistake_in_the_data_is_one_line_and_one_of_ours_a_traceback(begin):
    def read(task):
        raise ConfigError("no such clip") if task else ZeroDivisionError("ours")

    readers = begin(read)
    with pytest.raises(ConfigError, match=r"^no such clip$"):
        readers.take(1)
    with pytest.raises(RuntimeError, match=r"(?s)a reader failed:.*ZeroDivisionError: ours"):
        readers.take(0)


def test_a_reader_that_waits_for_a_disk_is_not_replaced(begin, monkeypatch):
    waiting, release = os.pipe()
    monkeypatch.setattr(loader, "say_here", lambda text: os.write(release, b"x" * TASKS))
    avoided: dict[int, str] = {}

    def read(task):
        return waited(lambda: os.read(waiting, 1) and os.getpid(), "disk")

    # The disk answers only once the sample is named, which is after its reader has become late.
    readers = begin(read, count=1, patience=Patience(named=0.5, ended=0.4), avoided=avoided)
    (process,) = readers._processes
    assert (readers.take(0), avoided) == (process.pid, {})


def test_a_disk_that_never_answers_is_an_outage_and_costs_no_sample(begin, monkeypatch):
    monkeypatch.setenv(SECONDS_VARIABLE, "0")
    silent, _open = os.pipe()
    avoided: dict[int, str] = {}
    hang = lambda task: waited(lambda: os.read(silent, 1), "disk")  # noqa: E731
    readers = begin(hang, count=1, patience=Patience(named=0.1, ended=0.3), avoided=avoided)
    with pytest.raises(OutageError, match=r"^sample 0: its storage is unavailable \(no answer"):
        readers.take(0)
    assert not avoided


def test_a_mapped_file_that_cannot_be_read_is_an_outage(begin):
    def read(task):
        faulthandler.disable()
        os.kill(os.getpid(), signal.SIGBUS)

    with pytest.raises(OutageError, match="a mapped file could not be read"):
        begin(read, count=1).take(0)
