"""``pvvae status``: progress of runs."""

import argparse
from typing import TYPE_CHECKING

from launchers.arguments import add_command, add_runs
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
examples:
  pvvae status runs
  pvvae status runs/vit_base --unneeded            lists what can be deleted, with sizes
  pvvae status runs/vit_base --unneeded --delete   deletes it

Prints a line for each run: folder, stage, progress, speed, remaining time, the latest metrics, and
problems such as skipped steps, rollbacks and spikes. If a run has written nothing for ten minutes,
its line says for how long. Jobs in Slurm's queue are listed with the reason why they wait, and
cancelled ones with the job that caused it. Below the table, each failed job has its last message
and its log, and each job that can never start has a remedy.
"""


def add(commands: Commands) -> None:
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
    add_runs(status)
    status.add_argument(
        "--unneeded",
        action="store_true",
        help="list the files that finished runs no longer need, and what is lost without them",
    )
    status.add_argument(
        "--keep",
        action="append",
        choices=("replaced", "checkpoints", "optimizers"),
        metavar="KIND",
        help="with --unneeded: keep replaced, checkpoints or optimizers; can be repeated",
    )
    status.add_argument(
        "--also",
        action="append",
        choices=("best", "keep_steps"),
        metavar="KIND",
        help="with --unneeded: also free the best checkpoints or those of keep_steps; can be "
        "repeated",
    )
    status.add_argument("--delete", action="store_true", help="delete what --unneeded lists")


def _status(arguments: argparse.Namespace) -> int:
    if arguments.unneeded:
        from launchers.status.unneeded import print_unneeded

        keep, also = arguments.keep or (), arguments.also or ()
        print_unneeded(arguments.runs, keep=keep, also=also, delete=arguments.delete)
        return 0
    if arguments.delete or arguments.keep or arguments.also:
        raise ConfigError(
            "status: --delete, --keep and --also need --unneeded; run that alone first"
        )
    from launchers.status.runs import print_status

    print_status(arguments.runs)
    return 0
