"""What a hostfile names, and what pdsh needs to reach it."""

import socket
from pathlib import Path

import pytest

from launchers.jobs.local import ALIVE, processes_here, reaching_others, through_shells
from pvvae.errors import ConfigError

ELSEWHERE = "192.0.2.1"
"""An address that no machine has (RFC 5737)."""


@pytest.mark.parametrize(
    ("lines", "processes"),
    [
        ("# mine\nlocalhost slots=4  # all\n", 4),
        (f"{socket.gethostname()} slots=2", 2),
        (f"{ELSEWHERE} slots=4", None),
        (f"localhost slots=4\n{ELSEWHERE} slots=4", None),
        (f"{'x' * 70} slots=4", None),
    ],
)
def test_a_hostfile_may_name_this_machine_alone(
    lines: str, processes: int | None, tmp_path: Path
) -> None:
    (tmp_path / "hosts").write_text(lines)
    assert processes_here(tmp_path / "hosts") == processes


def test_words_are_quoted_where_the_launcher_does_not() -> None:
    assert through_shells("steps=3") == "steps=3"
    assert through_shells('run="3"') == "'run=\"3\"'"
    assert through_shells("url=a%20b&c") == "'url=a%%20b&c'"
    assert through_shells('a "$b"') == 'a "\\$b"'


def test_ssh_gives_up_a_machine_that_died(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(ConfigError, match=r"^hosts: DeepSpeed starts .* with pdsh, which is not"):
        reaching_others(Path("hosts"))
    (tmp_path / "pdsh").touch(mode=0o755)
    monkeypatch.setenv("PDSH_SSH_ARGS_APPEND", "-p 2222")
    assert reaching_others(Path("hosts")) == {"PDSH_SSH_ARGS_APPEND": f"-p 2222 {ALIVE}"}
