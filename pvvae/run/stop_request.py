"""A request from outside to save and stop, made by creating a file.

A signal would not work: it kills the launcher, it may reach the processes in different steps, and
its handler could save in the middle of one. So the program that gets the signal, such as Slurm's
batch script, creates a file, and the loop checks for that file where it is safe to stop.
"""

import os
from pathlib import Path

from pvvae import distributed

STOP_FILE_VARIABLE = "PVVAE_STOP_FILE"
STOPPED = 75
"""The exit status of a stage that saved and stopped on request: EX_TEMPFAIL of sysexits.h."""


class Stopped(Exception):  # noqa: N818 - no error
    """The run was asked to stop, and has saved its state. The same command resumes it."""


def stop_asked() -> bool:
    """Whether the stop file exists; a collective call that gives all processes the same answer.

    Only the main process checks, because the file is created on its node, where a network file
    system cannot hide it. Without the variable, nothing is communicated.
    """
    name = os.environ.get(STOP_FILE_VARIABLE)
    if not name:
        return False
    return not distributed.agree(not (distributed.is_main() and Path(name).exists()))
