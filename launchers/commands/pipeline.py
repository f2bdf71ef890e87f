"""``pvvae pipeline``: a file's commands, one after another, or as Slurm jobs."""

import argparse
import sys
from collections.abc import Mapping
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.arguments import GOES_ON, add_command
from launchers.machines.shipped_configs import announce_successor, config_named
from pvvae.errors import ConfigError, one_line

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.machines.job_costs import JobCost
    from launchers.machines.pipeline import Pipeline

EXAMPLE = """\
examples:
  pvvae pipeline configs/cnn/pipeline.yaml videos=DIR size=tiny
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=base --slurm slurm.partition=gpu
  pvvae pipeline configs/cnn/pipeline.yaml videos=DIR engine.compile=true predictive.steps=1000
  pvvae pipeline configs/cnn/pipeline.yaml --slurm --dry-run

The file lists the commands under `commands:`. If one fails, the pipeline stops. Run it again to
continue from there. key.path=value reaches every stage that has the key, and STAGE.key.path=value
only that stage. Before anything starts, its data, metric weights, disk and memory are checked, and
a table shows what each job takes. With tune=true, each stage that trains first runs `pvvae plan
--measure`, once, and keeps the fastest options.

The paper's pipelines, in configs/cnn and configs/vit, also take these:
  videos=DIR      anything that `pvvae data prepare` reads, or a prepared folder
  images=DIR      images for the first stage; default: frames of the videos
  size=NAME       tiny (two CPU cores), small (one GPU), base (8 GPUs) or full (the paper; default)
  backbone=FILE   a YAML file with any other registered network
  text=true       Latte learns from captions instead of classes
  recipe=fast     fewer GPU-hours for the same steps and clips; changes the numbers a little
  folder=DIR      where the runs and the report go; default: runs/NETWORK_SIZE
  prepare.X=Y     option --X of `pvvae data prepare`, such as prepare.fps=10

With --slurm, every command is a job that starts when the runs that it needs are finished. Set
options of sbatch under `slurm:` in the file, or on the command line as slurm.option=value, and
those of jobs without GPUs as slurm.cpu.option=value. Run the same command again to submit what is
neither finished nor queued. `pvvae status` shows the progress.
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
        "--dry-run",
        action="store_true",
        help="print problems, the table of jobs and, with --slurm, the scripts; start nothing",
    )
    pipeline.add_argument(
        "--no-check", action="store_true", help="start without checking data, disk and memory"
    )
    pipeline.add_argument(
        "--with-parent", action="store_true", help="end when the calling process does (for make)"
    )


def _pipeline(arguments: argparse.Namespace) -> int:
    from launchers.machines.pipeline import read_pipeline, run_pipeline
    from pvvae.config import read_yaml
    from pvvae.run.process_lifetime import end_with_parent

    _check_overrides(arguments, read_yaml(arguments.file))
    announce_successor(arguments.file)
    if arguments.slurm:
        return _submit(arguments)
    if arguments.dry_run:
        _begin(arguments, read_pipeline(arguments.file, arguments.overrides))
        arguments.made = ""
        return 0
    if arguments.with_parent:
        end_with_parent()
    plain = read_yaml(arguments.file)
    arguments.result, arguments.folder = plain.get("result"), Path(str(plain.get("folder")))
    return run_pipeline(arguments.file, arguments.overrides, before=partial(_begin, arguments))


def _begin(arguments: argparse.Namespace, pipeline: "Pipeline") -> "list[JobCost]":
    """Print the table of jobs, and all problems.

    Raises:
        ConfigError: if a job would fail, unless this is a dry run.
    """
    arguments.result, arguments.folder = pipeline.result, pipeline.folder
    for note in pipeline.notes:
        print(f"pvvae: {one_line(note)}", file=sys.stderr)
    if arguments.no_check:
        if pipeline.problems and not arguments.dry_run:  # its commands are no more than a guess
            raise ConfigError("; ".join(pipeline.problems))
        return []
    with redirect_stdout(sys.stderr):  # DeepSpeed prints as it is imported, and checks may too
        from launchers.machines.job_costs import job_costs, place_of
        from launchers.machines.job_problems import problems_of
        from launchers.machines.job_table import job_table

        place = place_of(pipeline, slurm=arguments.slurm, dry_run=arguments.dry_run)
        jobs = job_costs(pipeline, place)
        problems = problems_of(pipeline, jobs, place, fetch=not arguments.dry_run)
    certain = [] if arguments.dry_run else [one.text for one in problems if one.is_certain]
    if len(certain) == 1:
        raise ConfigError(certain[0])
    if not certain:
        is_script = arguments.slurm and arguments.dry_run
        print(*job_table(jobs, place), sep="\n", file=sys.stderr if is_script else None, flush=True)
    for problem in problems:
        print(f"{'problem' if problem.is_certain else 'warning'}: {problem.text}", file=sys.stderr)
    if certain:
        raise ConfigError(f"nothing was started, because of the {len(certain)} problems above")
    return jobs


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
    from launchers.machines.queue import need_sbatch

    pipeline = read_pipeline(arguments.file, arguments.overrides, on_slurm=True)
    if not arguments.dry_run and not pipeline.problems:
        need_sbatch()
    slurm.check(pipeline)
    costs = {one.job.name: one.cost for one in _begin(arguments, pipeline) if one.gpus}
    jobs = slurm.plan(pipeline, costs=costs)
    if arguments.dry_run:
        print("\n".join(slurm.script(jobs, pipeline)))
        arguments.made = ""  # a script, and nothing else
    else:
        slurm.submit(jobs, pipeline)
        arguments.made, arguments.then = "all jobs are submitted", ("pvvae status {folder}",)
        arguments.folder = pipeline.folder
    return 0
