"""``python -m pvvae.launch MODULE ...``: like ``python -m MODULE``, but never a user's namesake."""

import runpy
import signal
import sys

from pvvae.packages import pin

STOP_SIGNALS = (
    *(signal.SIGTERM, signal.SIGINT, signal.SIGHUP),
    *(signal.SIGUSR1, signal.SIGUSR2, signal.SIGXCPU),
)
"""The signals that ask a run to save and stop. Schedulers send the last three before a limit."""


def run(module: str = "launchers") -> None:
    """Run one of our modules as the main program; by default the command ``pvvae``."""
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)  # see holding_signals
    pin()
    runpy.run_module(module, run_name="__main__", alter_sys=True)


def python_module(module: str) -> list[str]:
    """The command line that runs one of our modules in a new process."""
    return [sys.executable, "-m", "pvvae.launch", module]


if __name__ == "__main__":
    # DeepSpeed's launcher puts --local_rank=N in front of the module's name.
    names = [word for word in sys.argv[1:] if not word.startswith("-")]
    if not names:
        sys.exit("usage: python -m pvvae.launch MODULE [ARGUMENT ...]")
    sys.argv.remove(names[0])
    run(names[0])
