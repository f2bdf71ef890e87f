"""A command under ``nice`` makes the sessions that it starts as nice."""

import os

import pytest

from launchers.jobs.local import pass_on_niceness


@pytest.mark.parametrize(("niceness", "written"), [(19, "19"), (0, ""), (-5, "")])
def test_a_session_s_priority_is_lowered_and_never_raised(niceness, written, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "nice", lambda _: niceness)
    (tmp_path / "7").mkdir()
    (tmp_path / "7/autogroup").touch()
    pass_on_niceness(7, proc=tmp_path)
    assert (tmp_path / "7/autogroup").read_text() == written


def test_a_system_without_priorities_of_sessions_is_left_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "nice", lambda _: 19)
    pass_on_niceness(7, proc=tmp_path)
    assert list(tmp_path.iterdir()) == []
