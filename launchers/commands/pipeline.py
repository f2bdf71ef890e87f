"""``pvvae pipeline``: a file's commands, one after another, or as Slurm jobs."""

import argparse
from pathlib import Path
from typing import TYPE_CHECKING

from launchers.arguments import GOES_ON, add_command
from launchers.machines.shipped_configs import announce_successor, config_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
examples:
  pvvae pipeline configs/lapped/cpu/pipeline.yaml videos=DIR
  pvvae pipeline configs/cnn/pipeline.yaml --slurm slurm.partition=gpu slurm.time=1-00:00:00
  pvvae pipeline configs/cnn/pipeline.yaml --slurm --dry-run

The file lists the commands under `commands:`. If one fails, the pipeline stops. Run it again to
continue from there.

With --slurm, every command is a job that starts when the runs that it needs are finished. Set
options of sbatch under `slurm:` in the file, or on the command line as slurm.option=value. Run the
same command again to submit what is neither finished nor queued. `pvvae status` shows the progress.
"""


def add(commands: "Commands") -> None:
    """Declare the command."""
    pipeline = add_command(
        commands,
        "pipeline",
        help="run the commands listed in a file, one after another",
        more=EXAMPLE,
        run=_pipeline,
        interrupted=GOES_ON,
        made="{result}",
        then=("pvvae status {folder}", "pvvae report {folder}"),
    )
    pipeline.add_argument(
        "file",
        type=config_named,
        metavar="FILE",
        help="file that lists the commands, such as configs/lapped/cpu/pipeline.yaml",
    )
    pipeline.add_argument(
        "overrides",
        nargs="*",
        metavar="name=value",
        help="the file's variables, such as videos=DIR; with --slurm also slurm.option=value",
    )
    pipeline.add_argument("--slurm", action="store_true", help="submit every command as a job")
    pipeline.add_argument(
        "--dry-run", action="store_true", help="print the scripts of --slurm; submit nothing"
    )
    pipeline.add_argument(
        "--with-parent", action="store_true", help="end when the calling process does (for make)"
    )


def _pipeline(arguments: argparse.Namespace) -> int:
    from launchers.machines.pipeline import run_pipeline
    from pvvae.config import read_yaml
    from pvvae.run.process_lifetime import end_with_parent

    _check_overrides(arguments, read_yaml(arguments.file).get("variables"))
    announce_successor(arguments.file)
    if arguments.slurm:
        return _submit(arguments)
    if arguments.dry_run:
        raise ConfigError("pipeline: --dry-run is for Slurm; add --slurm, or leave it out")
    if arguments.with_parent:
        end_with_parent()
    status = run_pipeline(arguments.file, arguments.overrides)
    if status == 0:
        plain = read_yaml(arguments.file)
        arguments.result, arguments.folder = plain["result"], Path(plain["folder"])
    return status


def _check_overrides(arguments: argparse.Namespace, variables: object) -> None:
    """Refuse words that are neither variables of the pipeline nor options of Slurm."""
    names = list(variables) if isinstance(variables, dict) else []
    for word in arguments.overrides:
        if word.startswith("slurm.") and not arguments.slurm:
            raise ConfigError(f"pipeline: {word} is for Slurm; add --slurm, or leave it out")
        if not word.startswith("slurm.") and word.partition("=")[0] not in names:
            own = "".join(f"{name}=..., " for name in names) + ("and " if names else "")
            raise ConfigError(
                f"{word!r}: a pipeline only takes {own}options of Slurm, such as "
                "slurm.partition=gpu; other values are changed in the configs that "
                f"{arguments.file} names"
            )


def _submit(arguments: argparse.Namespace) -> int:
    from launchers.machines import slurm
    from launchers.machines.pipeline import read_pipeline

    pipeline = read_pipeline(arguments.file, arguments.overrides)
    jobs = slurm.plan(pipeline)
    if arguments.dry_run:
        print("\n".join(slurm.script(jobs, pipeline)))
        arguments.made = ""  # a script, and nothing else
    else:
        slurm.submit(jobs, pipeline)
        arguments.made, arguments.then = "all jobs are submitted", ("pvvae status {folder}",)
        arguments.folder = pipeline.folder
    return 0
