"""``pvvae dry-run``: one process of a distributed run, without the others."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count
from launchers.arguments import add_command, add_config, add_number, add_overrides

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
examples:
  pvvae dry-run configs/tiny/cnn/predictive.yaml data.slots=16 --processes 16
  pvvae dry-run configs/cnn/predictive.yaml --processes 16 engine.zero_stage=3

Runs process 0 of a large run without the others: shards the networks as in the real run, and takes
two steps on made-up clips. Prints what this process holds, and its part of the batch. Needs no
data, no earlier stage and no GPU; without one, steps that would take minutes are left out.

Problems between processes do not show, such as a collective that only some of them call. For memory
and time, see `pvvae plan`.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    dry = add_command(
        commands,
        "dry-run",
        help="simulate one process of a large run",
        more=EXAMPLE,
        run=_dry,
        made="{config}: tried with {processes} processes",
        then=("pvvae plan {config}", "pvvae train {config}"),
    )
    add_config(dry, "the config to try")
    add_overrides(dry)
    add_number(dry, "--processes", Count, 16, "processes that the simulated run has")


def _dry(arguments: argparse.Namespace) -> int:
    import sys
    from contextlib import redirect_stdout
    from tempfile import TemporaryDirectory

    from pvvae.engine import pretend
    from pvvae.plan.stage import stage_of
    from pvvae.plan.table import dry_run_text
    from pvvae.plan.trials.dry_run import dry_run
    from stages import decoder_finetune, program

    _, config = program.load(arguments.config, arguments.overrides)
    freeze = isinstance(config, decoder_finetune.Config)
    stage = stage_of(config, freeze_encoder=freeze, processes=arguments.processes)
    pretend(arguments.processes)
    # DeepSpeed prints as it builds; what is printed here is the table alone.
    with TemporaryDirectory() as folder, redirect_stdout(sys.stderr):
        found = dry_run(config, stage, freeze_encoder=freeze, folder=Path(folder))
    print(dry_run_text(found, title=str(arguments.config), processes=arguments.processes))
    return 0
