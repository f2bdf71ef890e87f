"""A group's status names the cause of a failure, whichever process ends first."""

import os

import pytest

from launchers.tuning import group

ENDINGS = """
import os, signal, sys, threading, time
from pathlib import Path

ending, left = sys.argv[1 + int(os.environ["RANK"])], Path(__file__).with_name("left")
if ending == "hang":
    threading.Event().wait()
if ending == "kill":
    while not left.exists():
        time.sleep(0.01)
    time.sleep(0.3)
    os.kill(os.getpid(), signal.SIGKILL)
left.touch()
os._exit(int(ending))
"""


@pytest.mark.parametrize(
    ("endings", "status"),
    [("0 0", 0), ("0 3", 3), ("1 kill", -9), ("kill 1", -9), ("hang 1", 1)],
)
def test_a_signal_is_reported_although_a_peer_fails_first(tmp_path, monkeypatch, endings, status):
    monkeypatch.setattr(group, "GRACE_SECONDS", 0.1 if "hang" in endings else 60.0)
    (tmp_path / "endings.py").write_text(ENDINGS)
    paths = os.pathsep.join([str(tmp_path), os.environ.get("PYTHONPATH", "")])
    two = group.Group(processes=2, environment=dict(os.environ, PYTHONPATH=paths))
    assert two.run("endings", endings.split(), log=tmp_path / "log") == status
