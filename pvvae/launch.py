"""``python -m pvvae.launch MODULE ...``: like ``python -m MODULE``, but never a user's namesake."""

import importlib.util
import os
import runpy
import signal
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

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
    if not _exists(module):
        sys.exit(
            f"pvvae: this release has no module {module}; if another release queued this job, "
            "repeat the command that submitted it, which keeps all finished work"
        )
    runpy.run_module(module, run_name="__main__", alter_sys=True)


def _exists(module: str) -> bool:
    try:
        return importlib.util.find_spec(module) is not None
    except ModuleNotFoundError as error:
        if f"{module}.".startswith(f"{error.name}."):  # one of the packages above it
            return False
        raise


def python_module(module: str) -> list[str]:
    """The command line that runs one of our modules in a new process."""
    return [sys.executable, "-m", "pvvae.launch", module]


@contextmanager
def exported(variables: Mapping[str, str]) -> Iterator[None]:
    """Set variables for this process and those that it starts during the block."""
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            del os.environ[name]
        os.environ.update(before)


if __name__ == "__main__":
    # DeepSpeed's launcher puts --local_rank=N in front of the module's name.
    names = [word for word in sys.argv[1:] if not word.startswith("-")]
    if not names:
        sys.exit("usage: python -m pvvae.launch MODULE [ARGUMENT ...]")
    sys.argv.remove(names[0])
    run(names[0])
