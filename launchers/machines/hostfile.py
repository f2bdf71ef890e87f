"""Hostfiles, and how DeepSpeed reaches the machines that they name: by pdsh and ssh."""

import os
import re
import shlex
import shutil
import socket
from pathlib import Path

from pvvae.errors import ConfigError

HOST = re.compile(r"(\S+)\s+slots=([1-9]\d*)\s*(#.*)?")
"""A line of a hostfile, as DeepSpeed reads it: a machine, and how many processes it takes."""
SSH = "PDSH_SSH_ARGS_APPEND"
"""The variable through which pdsh passes further options to ssh."""
ALIVE = "-o ServerAliveInterval=60 -o ServerAliveCountMax=10"
"""Without these options, ssh waits for hours for a machine that has died. We allow ten minutes, the
time that a step may take, because processes keep running after their connection is dropped."""


def check_hostfile(hostfile: Path) -> None:
    """Refuse what DeepSpeed would not read.

    Raises:
        ConfigError: naming the first line at fault.
    """
    if not hostfile.is_file():
        raise ConfigError(f"{hostfile}: no such hostfile; its lines are like: worker-1 slots=8")
    lines = _lines(hostfile)
    bad = next((line for line in lines if not HOST.fullmatch(line)), None)
    if bad is not None or not lines:
        raise ConfigError(
            f"{hostfile}: {bad or ''!r} is not a host; write lines like: worker-1 slots=8"
        )


def processes_here(hostfile: Path) -> int | None:
    """The number of processes, if the hostfile names only this machine; otherwise None."""
    hosts = [found for line in _lines(hostfile) if (found := HOST.fullmatch(line))]
    return int(hosts[0][2]) if len(hosts) == 1 and _is_here(hosts[0][1]) else None


def reaching_others(hostfile: Path) -> dict[str, str]:
    """The environment variables that the launcher needs to reach other machines.

    Raises:
        ConfigError: if pdsh is not installed.
    """
    if shutil.which("pdsh") is None:
        raise ConfigError(
            f"{hostfile}: DeepSpeed starts processes on other machines with pdsh, which is not "
            "installed on this one; install it (apt install pdsh)"
        )
    return {SSH: f"{os.environ.get(SSH, '')} {ALIVE}".strip()}


def through_shells(word: str) -> str:
    """Escape ``word`` so that it reaches a process on another machine unchanged.

    pdsh expands percent signs, and a remote shell splits the command. DeepSpeed quotes a word only
    if it contains spaces, and then escapes only its double quotes.
    """
    word = word.replace("%", "%%")
    return re.sub(r"([\\$`])", r"\\\1", word) if " " in word else shlex.quote(word)


def _lines(hostfile: Path) -> list[str]:
    """Lines that name machines."""
    lines = [line.strip() for line in hostfile.read_text().splitlines()]
    return [line for line in lines if line and not line.startswith("#")]


def _is_here(host: str) -> bool:
    """Whether a host name or address is this machine's. A socket can only bind to such a one."""
    with socket.socket() as probe:
        try:
            probe.bind((host, 0))
        except (OSError, UnicodeError):  # the latter for what cannot be a name
            return False
    return True
