"""Running one stage on this machine or on those of a hostfile, by the deepspeed launcher."""

import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import IO

from pvvae.accelerator import FORWARDED, given_devices
from pvvae.errors import ConfigError
from pvvae.launch import python_module
from pvvae.outages import OUTAGE
from pvvae.run.folder import is_finished
from pvvae.run.processes import STOPPED, hold_lifeline
from pvvae.run.progress import log_line
from pvvae.run.signals import INTERRUPTED, holding_signals, saving_at_signals

# --- Hostfiles, whose machines DeepSpeed reaches by pdsh and ssh

HOST = re.compile(r"(\S+)\s+slots=([1-9]\d*)\s*(#.*)?")
"""A line of a hostfile, as DeepSpeed reads it: a machine, and how many processes it takes."""
SSH = "PDSH_SSH_ARGS_APPEND"
"""The variable through which pdsh passes further options to ssh."""
ALIVE = "-o ServerAliveInterval=60 -o ServerAliveCountMax=10"
"""Without these options, ssh waits for hours for a machine that has died. We allow ten minutes, the
time that a step may take, because processes keep running after their connection is dropped."""


def check_hostfile(hostfile: Path) -> None:
    """Check that the hostfile exists and is in DeepSpeed's format.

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
        except OSError, UnicodeError:  # the latter for what cannot be a name
            return False
    return True


# --- Niceness

NICENESS_PAUSE = 0.1
"""Seconds that Linux requires between two changes of a session's niceness, except for root."""
NICENESS_TRIES = 20
"""Attempts to change it. Ours: more than the runs that a study starts at the same moment."""


def pass_on_niceness(pid: int, *, proc: Path = Path("/proc")) -> None:
    """Give the session of process ``pid`` the niceness of this process, if Linux allows it.

    Most Linux systems share the processor equally between sessions, whatever the niceness of their
    processes (sched(7), "The autogroup feature"). A session has its own niceness, which is 0.
    """
    niceness = os.nice(0)
    if niceness <= 0:
        return
    for _ in range(NICENESS_TRIES):
        try:
            (proc / str(pid) / "autogroup").write_text(str(niceness))
            return
        except BlockingIOError:
            time.sleep(NICENESS_PAUSE)
        except OSError:  # no such feature, so that nice works as it is; or the process has ended
            return


# --- Running a stage

LAUNCHER = "deepspeed.launcher.runner"
"""The module behind the ``deepspeed`` program. The program itself may not be next to Python, as in
NVIDIA's containers."""
UNFINISHED = 70
"""The status of a stage whose launcher exits with 0 although the run is unfinished. DeepSpeed's
launcher does so when a signal kills its child launcher. The number is EX_SOFTWARE of sysexits.h."""


def stage_command(
    config: Path, overrides: Sequence[str], *, processes: int, hostfile: Path | None = None
) -> list[str]:
    """The command line of one stage. It uses DeepSpeed's launcher only for several processes."""
    return module_command(
        "stages", [str(config), *overrides], processes=processes, hostfile=hostfile
    )


def module_command(
    module: str, words: Sequence[str], *, processes: int, hostfile: Path | None = None
) -> list[str]:
    """The command line of a Python module that runs in a group of processes."""
    if hostfile is not None:
        here = processes_here(hostfile)
        processes, hostfile = here or processes, None if here else hostfile
    if hostfile is not None:
        # Without --force_multi, DeepSpeed takes a single host for this machine.
        where = ["--hostfile", str(hostfile), "--force_multi"]
        words = [through_shells(word) for word in words]
    elif processes > 1:
        where = ["--num_accelerators", str(processes)]
    else:
        return [*python_module(module), *words]
    return [
        *(sys.executable, "-m", LAUNCHER),
        *where,
        "--master_port",
        str(_free_port()),
        # At "error" it repeats the command line of every process that ends with a status.
        "--log_level",
        "critical",
        "--module",
        "pvvae.launch",
        module,
        *words,
    ]


def check_machines(*, processes: int | None, hostfile: Path | None) -> int:
    """The number of processes on this machine: as asked for, or one for each GPU, or one.

    Raises:
        ConfigError: for more processes than GPUs, or a hostfile that DeepSpeed would not read.
    """
    import torch

    gpus = torch.cuda.device_count()
    if hostfile is not None:
        check_hostfile(hostfile)
        if processes is not None:
            raise ConfigError(
                "--processes: a hostfile says how many processes run where (slots=N); give one of "
                "--processes and --hostfile"
            )
    if processes is None:
        return max(1, gpus)
    if 0 < gpus < processes:
        raise ConfigError(
            "--processes: there is one process for each GPU, and this machine has "
            f"{gpus}, got {processes}; use {gpus} or fewer"
        )
    return processes


def run_stage(
    config: Path, overrides: Sequence[str], *, processes: int, hostfile: Path | None = None
) -> int:
    """Run one stage, and return its exit status, which is 128 + n if signal n killed it.

    The stage's processes die with this one, however it dies. At a signal, they save first.
    """
    # Other machines get none of our variables, and share only the working folder.
    with saving_at_signals(None if hostfile is None else Path.cwd()) as request:
        words = [*overrides, *([] if hostfile is None else [f"--stop-file={request.file}"])]
        command = stage_command(config, words, processes=processes, hostfile=hostfile)
        return request.status(run_command(command, hostfile=hostfile))


def run_to_end(
    folder: Path,
    config: Path,
    overrides: Sequence[str],
    *,
    processes: int,
    hostfile: Path | None = None,
) -> int:
    """Like :func:`run_stage`, but return UNFINISHED if it succeeds without finishing ``folder``."""
    status = run_stage(config, overrides, processes=processes, hostfile=hostfile)
    return UNFINISHED if status == 0 and not is_finished(folder) else status


def run_command(command: Sequence[str], *, hostfile: Path | None = None) -> int:
    """Run a launcher's command line as :func:`run_stage` does.

    Raises:
        ConfigError: if other machines cannot be reached from this one.
    """
    others = hostfile is not None and processes_here(hostfile) is None
    reaching = reaching_others(hostfile) if hostfile is not None and others else {}
    with hold_lifeline() as lifeline:
        environment = os.environ | lifeline | given_devices(others=others) | reaching
        process = start_command(command, environment | {FORWARDED: "1"})
        try:
            return exit_status(process.wait())
        except KeyboardInterrupt:
            pass
    if others:
        process.terminate()  # other machines have no lifeline; the launcher ends what runs there
    process.wait()
    return 130


def start_command(
    command: Sequence[str], environment: Mapping[str, str], *, log: IO[bytes] | None = None
) -> subprocess.Popen[bytes]:
    """Start a command that this process stops by a stop file or a lifeline, and not by a signal.

    With ``log``, it writes there and has no input.
    """
    # At a signal, DeepSpeed's program would end at once, and its launcher would kill the processes
    # after 30 seconds. With other machines it must hear signals, since it ends what runs there.
    is_deaf = LAUNCHER in command and "--force_multi" not in command
    with holding_signals() if is_deaf else nullcontext():
        process = subprocess.Popen(
            command,
            env=environment,
            stdin=None if log is None else subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,  # or Ctrl-C would make every process of it print a traceback
        )
    pass_on_niceness(process.pid)
    return process


def explain(status: int, folder: Path) -> None:
    """Print one line about a failed stage. User errors, outages and stops print their own."""
    if status in (0, 2, OUTAGE, STOPPED):
        return
    if status == UNFINISHED:
        what = "the launcher ended early, without saying why"
    elif status in INTERRUPTED:
        what = "interrupted"
    elif status > 128:
        reason = ", most often for want of memory" if status - 128 == signal.SIGKILL else ""
        what = f"a process was ended by signal {status - 128}{reason}"
    else:
        what = f"a process ended with status {status}, see above"
    if status == UNFINISHED or status > 128:  # the stage could not log these itself
        log_line(f"pvvae: {what}")
    print(f"\npvvae: {folder}: {what}; run the same command again to continue", file=sys.stderr)


def shown(command: Sequence[str]) -> str:
    """A command as a person would type it."""
    return shlex.join(command)


def exit_status(returned: int) -> int:
    """Exit status as a shell gives it: 128 + n for a process that signal n ended.

    For such a process, Popen returns -n, and DeepSpeed's launcher returns 256 - n.
    """
    if returned < 0:
        return 128 - returned
    return 128 + (256 - returned) if returned > 192 else returned


def _free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])
