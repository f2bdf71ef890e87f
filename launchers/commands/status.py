"""``pvvae status``: progress of runs."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from launchers.arguments import add_command

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
example:
  pvvae status runs

Prints a line for each run: folder, stage, progress, speed, remaining time, the latest metrics, and
problems such as skipped steps, rollbacks and spikes. If a run has written nothing for ten minutes,
its line says for how long. Jobs in Slurm's queue are listed with the reason why they wait, and
cancelled ones with the job that caused it. Below the table, each failed job has its last message
and its log, and each job that can never start has a remedy.
"""


def add(commands: "Commands") -> None:
    """Declare the command."""
    status = add_command(
        commands,
        "status",
        help="show the progress of runs",
        more=EXAMPLE,
        run=_status,
        made="{runs}",
        then=("pvvae report {runs}", "pvvae watch {runs}"),
    )
    status.add_argument(
        "runs",
        type=Path,
        nargs="?",
        default=Path("runs"),
        metavar="RUNS",
        help="folder of runs; default: runs",
    )


def _status(arguments: argparse.Namespace) -> int:
    from launchers.run_status import print_status

    print_status(arguments.runs)
    return 0
