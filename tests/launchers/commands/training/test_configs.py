"""``pvvae configs`` at a terminal, and where its output is read."""

import re

import pytest

from launchers import cli
from tests.launchers.terminal import at_terminal


def test_the_list_fits_the_terminal_and_is_whole_where_it_is_read(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    assert cli.main(["configs", "own"]) == 0
    whole = capsys.readouterr().out.splitlines()
    assert max(map(len, whole)) > 72
    assert not any("\x1b" in line for line in whole)
    terminal = at_terminal(monkeypatch, columns=72)
    assert cli.main(["configs", "own"]) == 0
    listed, box = terminal.getvalue().split("\x1b[2m╭─", 1)
    assert "pvvae train CONFIG" in box
    shown = listed.splitlines()
    assert all(line.startswith("\x1b[1m") for line in shown if line)
    assert [re.sub(r"\x1b\[\d*m", "", line) for line in shown] == [line[:72] for line in whole]


def test_configs_for_own_videos_are_listed_from_the_smallest_gpu_on(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert cli.main(["configs", "own"]) == 0
    names = re.findall(r"^configs/own/(\S+).yaml", capsys.readouterr().out, re.MULTILINE)
    assert names[:6] == ["8gb", "8gb_fp32", "16gb", "24gb", "48gb", "80gb"]


def test_a_word_is_looked_for_from_its_beginning(capsys: pytest.CaptureFixture[str]) -> None:
    assert cli.main(["configs", "wn"]) == 2
    assert "no config has 'wn' in its name or description" in capsys.readouterr().err


def test_a_terminal_shows_a_few_runnable_configs_and_all_on_request(monkeypatch, capsys):
    def listed(text):
        return set(re.findall(r"^(?: *\x1b\[1m)?configs/(\S+\.yaml)", text, re.MULTILINE))

    assert cli.main(["configs"]) == 0
    piped = listed(capsys.readouterr().out)
    terminal = at_terminal(monkeypatch, columns=200)
    assert cli.main(["configs"]) == 0
    few = listed(terminal.getvalue())
    assert 5 <= len(few) <= 12 and few < piped
    assert cli.main(["configs", "--all"]) == 0
    assert listed(terminal.getvalue()) == piped
