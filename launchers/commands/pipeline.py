"""``pvvae pipeline``: a file's commands, one after another, or as Slurm jobs."""

import argparse
import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.arguments import GOES_ON, add_command
from launchers.machines.shipped_configs import announce_successor, config_named
from pvvae.errors import ConfigError, one_line

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.machines.pipeline import Pipeline

EXAMPLE = """\
examples:
  pvvae pipeline configs/cnn/pipeline.yaml videos=DIR size=tiny
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=base --slurm slurm.partition=gpu
  pvvae pipeline configs/cnn/pipeline.yaml videos=DIR engine.compile=true predictive.steps=1000
  pvvae pipeline configs/cnn/pipeline.yaml --slurm --dry-run

The file lists the commands under `commands:`. If one fails, the pipeline stops. Run it again to
continue from there. key.path=value reaches every stage that has the key, and STAGE.key.path=value
only that stage.

The paper's pipelines, in configs/cnn and configs/vit, also take these:
  videos=DIR      anything that `pvvae data prepare` reads, or a prepared folder
  images=DIR      images for the first stage; default: frames of the videos
  size=NAME       tiny (two CPU cores), small (one GPU), base (8 GPUs) or full (the paper; default)
  backbone=FILE   a YAML file with any other registered network
  folder=DIR      where the runs and the report go; default: runs/NETWORK_SIZE
  prepare.X=Y     option --X of `pvvae data prepare`, such as prepare.fps=10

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
        help="file that lists the commands, such as configs/cnn/pipeline.yaml",
    )
    pipeline.add_argument(
        "overrides",
        nargs="*",
        metavar="name=value",
        help="variables such as videos=DIR, keys of the stages; with --slurm, slurm.option=value",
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

    _check_overrides(arguments, read_yaml(arguments.file))
    announce_successor(arguments.file)
    if arguments.slurm:
        return _submit(arguments)
    if arguments.dry_run:
        raise ConfigError("pipeline: --dry-run is for Slurm; add --slurm, or leave it out")
    if arguments.with_parent:
        end_with_parent()
    plain = read_yaml(arguments.file)
    arguments.result, arguments.folder = plain.get("result"), Path(str(plain.get("folder")))
    return run_pipeline(arguments.file, arguments.overrides, before=partial(_begin, arguments))


def _begin(arguments: argparse.Namespace, pipeline: "Pipeline") -> None:
    arguments.result, arguments.folder = pipeline.result, pipeline.folder
    for note in pipeline.notes:
        print(f"pvvae: {one_line(note)}", file=sys.stderr)


def _check_overrides(arguments: argparse.Namespace, plain: Mapping[str, Any]) -> None:
    """Refuse options of Slurm without --slurm, and changes to the pipeline's own file."""
    variables = plain.get("variables")
    taken = [*(variables if isinstance(variables, dict) else ()), plain.get("sized") and "folder"]
    for word in arguments.overrides:
        if word.startswith("slurm.") and not arguments.slurm:
            raise ConfigError(f"pipeline: {word} is for Slurm; add --slurm, or leave it out")
        name = word.partition("=")[0]
        if name in ("folder", "result", "commands", "sized") and name not in taken:
            raise ConfigError(f"{name}: this pipeline has its own; edit a copy of {arguments.file}")


def _submit(arguments: argparse.Namespace) -> int:
    from launchers.machines import slurm
    from launchers.machines.pipeline import read_pipeline

    pipeline = read_pipeline(arguments.file, arguments.overrides)
    _begin(arguments, pipeline)
    jobs = slurm.plan(pipeline)
    if arguments.dry_run:
        print("\n".join(slurm.script(jobs, pipeline)))
        arguments.made = ""  # a script, and nothing else
    else:
        slurm.submit(jobs, pipeline)
        arguments.made, arguments.then = "all jobs are submitted", ("pvvae status {folder}",)
        arguments.folder = pipeline.folder
    return 0
