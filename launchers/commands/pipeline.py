"""``pvvae pipeline``: a file's commands, one after another, or as Slurm jobs."""

import argparse
import sys
from collections.abc import Mapping
from contextlib import redirect_stdout
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from launchers.arguments import GOES_ON, add_command, add_no_check, add_outdated_choice, given_flags
from launchers.machines.shipped_configs import announce_successor, config_named, typed_name
from pvvae.errors import ConfigError, one_line

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.machines.pipeline import Pipeline

EXAMPLE = """\
examples:
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=mini
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=base --slurm slurm.partition=gpu
  pvvae pipeline configs/cnn/pipeline.yaml videos=DIR engine.compile=true predictive.steps=1000
  pvvae pipeline configs/cnn/pipeline.yaml --slurm --dry-run

The file lists the commands under `commands:`. If one fails, the pipeline stops. Run it again to
continue from there. key.path=value reaches every stage that has the key, and STAGE.key.path=value
only that stage. Before anything starts, its data, metric weights, disk and memory are checked, and
a table shows what each job takes. With tune=true, each stage that trains first runs `pvvae plan
--measure`, once, and keeps the fastest options.

If keys, videos or plugins have changed, outdated latents, samples and scores are made again.
Outdated checkpoints stop the command until you choose --rerun or --accept. To undo --rerun, give
the earlier settings again.

The paper's pipelines, in configs/cnn and configs/vit, also take these:
  videos=DIR      anything that `pvvae data prepare` reads, or a prepared folder
  images=DIR      images for the first stage; default: frames of the videos
  size=NAME       mini (a rehearsal on two CPU cores), small (one GPU), base (8 GPUs), full (the
                  paper; default), tiny (the paper's stride on a CPU), or a YAML file
  size=overfit    a test: all stages must memorise a few clips
  latent=t4s8c16  compress time by 4 and space by 8, into 16 channels; the paper has t4s16c64
  backbone=FILE   a YAML file with any other registered network
  text=true       Latte learns from captions instead of classes
  recipe=fast     fewer GPU-hours for the same steps and clips; changes the numbers a little
  optimizer=muon  another optimizer for the VAE and Latte; the paper has adamw
  fps=N           the frame rate of the clips in all stages; frames=N is their length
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
        help="print problems, the table of jobs, and the commands or Slurm's script; start nothing",
    )
    add_no_check(pipeline)
    add_outdated_choice(pipeline, retrain=True)
    pipeline.add_argument(
        "--with-parent", action="store_true", help="end when the calling process does (for make)"
    )


def _pipeline(arguments: argparse.Namespace) -> int:
    from launchers.machines.pipeline import read_pipeline, run_pipeline
    from pvvae.config import read_yaml
    from pvvae.run.process_lifetime import end_with_parent

    _check_overrides(arguments, read_yaml(arguments.file))
    announce_successor(arguments.file)
    if arguments.with_parent:
        end_with_parent()
    flags = given_flags(arguments, "slurm", "no-check")
    pipeline = replace(
        read_pipeline(arguments.file, arguments.overrides, on_slurm=arguments.slurm),
        again=("pipeline", typed_name(arguments.file), *arguments.overrides, *flags),
        rerun=arguments.rerun,
        accept=arguments.accept,
        retrain=arguments.retrain,
    )
    arguments.result, arguments.folder = pipeline.result, pipeline.folder
    if not (arguments.slurm or arguments.dry_run):
        return run_pipeline(pipeline, before=partial(_begin, arguments))
    _begin(arguments, pipeline)
    return 0


def _begin(arguments: argparse.Namespace, pipeline: "Pipeline") -> None:
    """Print the table of jobs and all problems; then submit, or list the commands, if asked to."""
    for note in pipeline.notes:
        print(f"pvvae: {one_line(note)}", file=sys.stderr)
    with redirect_stdout(sys.stderr):  # DeepSpeed prints as it is imported
        from launchers.machines.command import typed
        from launchers.machines.job_launch import examine, launch_on_slurm
        from launchers.machines.model_commands import model_commands

    (launch_on_slurm if arguments.slurm else examine)(pipeline, arguments)
    if arguments.dry_run and not arguments.slurm:
        print("", *(typed(job.command) for job in pipeline.jobs if not job.done), sep="\n")
        arguments.made = ""
    elif arguments.slurm and not arguments.dry_run and (uses := model_commands(pipeline)):
        print("To use the models once they are trained:", *uses, sep="\n  ")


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
