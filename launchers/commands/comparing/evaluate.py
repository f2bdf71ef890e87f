"""``pvvae evaluate``: the paper's comparison tables, over any number of runs and peers."""

import argparse
import sys
from typing import TYPE_CHECKING

from arch.ranges import Count
from launchers.arguments import (
    GOES_ON,
    add_command,
    add_no_check,
    add_outdated_choice,
    add_overrides,
    given_flags,
    number,
)
from launchers.outputs import add_overwrite, claim_folder
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.tables.plan import TablePlan


def show_plan(plan: TablePlan, *, commands: bool) -> None:
    """Print the table's title, each row's missing inputs and, optionally, the commands to run."""
    from launchers.jobs.command import typed

    print(plan.title)
    for row in plan.rows:
        if row.missing:
            print(f"  {row.name}: {row.missing}")
    if commands:
        print("\n".join(typed(command) for command in plan.commands))
        print(f"# then {plan.folder}/table.md, table.tex, table.json and {plan.page}", flush=True)


RECONSTRUCTION = """\
examples:
  pvvae evaluate reconstruction runs/vit_base clips=TEST
  pvvae evaluate reconstruction runs/vit_base clips=TEST step=all beside=wan2.1,box:lapped_cnn
  pvvae evaluate reconstruction configs/tables/table2.yaml --processes 8
  pvvae evaluate reconstruction configs/tables/table2.yaml --dry-run

Given a pipeline's folder or another VAE, it scores that VAE on the videos in clips=. step= takes
kept steps, or all, and beside= adds other VAEs. frames=, height=, width= and num= choose the clips.

Table 2: rFVD, PSNR, SSIM and LPIPS at every size, speed and memory of every VAE under `subjects:`,
clips side by side with enlarged squares. Peers whose weights are not here are timed alone.
"""
GENERATION = """\
examples:
  pvvae evaluate generation runs/vit_base guidance=1,2,4
  pvvae evaluate generation SAMPLES clips=TEST
  pvvae evaluate generation configs/tables/table1.yaml --dry-run
  pvvae evaluate generation configs/tables/table1.yaml --slurm slurm.partition=gpu

Given a pipeline's folder or another generator, it scores samples at each scale in guidance=. It
also takes a folder that `pvvae sample` wrote. The real clips are those of training, or clips=.

Table 1: FVD, KVD and Inception Score of samples, speed and memory of Latte's whole training step,
with the encoder in it and without. Samples are those of a run of stage generate (`samples:`), are
made from Latte first (`latte:`), or from the VAE alone: where a data set says how Latte learns it
(`learn:`), latents are extracted, Latte is trained on them, and samples are made. --dry-run lists
all of it, whether data and weights are here or not.
"""
BOTH = """\
Each number is a run below the table's folder. Given again, the command goes on from what is
finished; then it writes table.md, table.tex, table.json and index.html. Where a data set is not
here, packaged real clips stand in for it, and the title says so.
"""
EXAMPLE = "example:\n  pvvae evaluate reconstruction configs/tables/table2.yaml --dry-run\n"


def add(commands: Commands) -> None:
    """Declare the command, with a subcommand for each table."""
    evaluate = add_command(
        commands,
        "evaluate",
        help="score a VAE or a generator, or write the paper's tables",
        more=EXAMPLE,
        run=lambda _: 0,
        interrupted=GOES_ON,
    )
    inner = evaluate.add_subparsers(required=True, metavar="TABLE", parser_class=type(evaluate))
    for kind, more in (("reconstruction", RECONSTRUCTION), ("generation", GENERATION)):
        table = add_command(
            inner,
            kind,
            help=f"the table of {kind}",
            more=f"{more}\n{BOTH}",
            run=_evaluate,
            interrupted=GOES_ON,
            made="{folder}/index.html",
            then=("pvvae report {folder}",),
        )
        table.set_defaults(kind=kind)
        table.add_argument(
            "config",
            type=config_named,
            metavar="CONFIG",
            help="the table to make, one of configs/tables, or a pipeline's folder or "
            + ("another VAE" if kind == "reconstruction" else "another generator, or samples"),
        )
        add_overrides(table)
        table.add_argument(
            "--processes",
            type=number(Count),
            metavar="N",
            help="processes per run, except for speed measurements",
        )
        add_overwrite(table)
        add_no_check(table)
        add_outdated_choice(table)
        table.add_argument("--slurm", action="store_true", help="submit every run as a job")
        table.add_argument(
            "--dry-run", action="store_true", help="print what would be done; do nothing"
        )


def _evaluate(arguments: argparse.Namespace) -> int:
    from launchers.pipelines.launch import examine, launch_on_slurm
    from launchers.tables.make import FIGURE, as_pipeline, make_table, read_table

    asked = read_table(
        arguments.kind,
        arguments.config,
        arguments.overrides,
        processes=arguments.processes,
        whole=arguments.dry_run,
    )
    flags = given_flags(arguments, "slurm", "no-check", "processes", "overwrite")
    pipeline = as_pipeline(asked, flags=flags, rerun=arguments.rerun, accept=arguments.accept)
    for problem in filter(None, (job.problem for job in pipeline.jobs)):
        raise ConfigError(problem)
    arguments.folder = asked.plan.folder
    if arguments.slurm:
        launch_on_slurm(pipeline, arguments)
        return 0
    examine(pipeline, arguments, file=sys.stderr if arguments.dry_run else None)
    show_plan(asked.plan, commands=arguments.dry_run)
    if arguments.dry_run:
        arguments.made = "nothing was run"
        arguments.then = ("pvvae evaluate {kind} {config}",)
        return 0
    claim_folder(
        asked.plan.folder,
        "pvvae evaluate of this folder",
        names=("index.html", "table.md", "table.tex", "table.json", FIGURE),
        overwrite=arguments.overwrite,
        ours=any(run.is_dir() for row in asked.plan.rows for run in row.runs.values()),
    )
    return make_table(asked, pipeline)
