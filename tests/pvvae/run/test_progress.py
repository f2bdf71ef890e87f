"""Progress in a terminal and in a log file."""

import sys

import pytest

from pvvae import distributed
from pvvae.run.progress import progress, say


@pytest.fixture(autouse=True)
def _main_process(monkeypatch):
    monkeypatch.setattr(distributed, "is_main", lambda: True)


def test_a_log_gets_whole_lines_and_no_redrawn_bar(capsys):
    with progress("steps", 3) as bar:
        for number in range(3):
            bar.update()
            say(f"step {number}")
    first, *said, last, end = capsys.readouterr().err.split("\n")
    assert said == ["step 0", "step 1", "step 2"] and end == ""
    assert first.startswith("steps:") and " 0/3 " in first
    assert last.startswith("steps:") and " 3/3 " in last
    assert "\r" not in first + last


def test_a_log_gets_a_line_whenever_the_interval_has_passed(capsys):
    with progress("steps", 3) as bar:
        bar.mininterval = 0
        for _ in range(3):
            bar.update()
    lines = capsys.readouterr().err.splitlines()
    assert [line.rpartition("| ")[2].split()[0] for line in lines] == ["0/3", "1/3", "2/3", "3/3"]


def test_a_terminal_gets_one_line_that_is_rewritten(capsys, monkeypatch):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with progress("steps", 3) as bar:
        bar.update(3)
    written = capsys.readouterr().err
    assert written.count("\n") == 1 and written.count("\r") >= 2
