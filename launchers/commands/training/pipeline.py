"""``pvvae pipeline``: a file's commands, one after another, or as Slurm jobs."""

import argparse
import sys
from collections.abc import Mapping
from contextlib import redirect_stdout
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.arguments import GOES_ON, add_command, add_no_check, add_outdated_choice, given_flags
from launchers.shipped_configs import config_named, typed_name
from pvvae.config.deepspeed_file import add_deepspeed_options
from pvvae.errors import ConfigError, one_line, quoted

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.jobs.command import StageCommand
    from launchers.pipelines.pipeline import Pipeline

EXAMPLE = """\
examples:
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=mini
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=base --slurm slurm.partition=gpu
  pvvae pipeline configs/cnn/pipeline.yaml videos=DIR engine.compile=true predictive.steps=1000
  pvvae pipeline configs/cnn/pipeline.yaml --slurm --dry-run
  pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=base --show-config predictive

The file lists its commands under `commands:`. Before they start, pvvae checks the data, metric
weights, disk and memory, and prints a table of what each job needs. If a command fails, the
pipeline stops. Run it again to continue from there.

Every pipeline takes these:
  key.path=value        a config key, for every stage that has it
  STAGE.key.path=value  a config key for one stage, such as predictive.steps=1000
  until=STAGE           stop after that stage, and score and report what exists
  tune=true             measure the fastest options once for each training stage, and use them
  slurm.option=value    with --slurm, an option of sbatch, such as slurm.partition=gpu
  slurm.image=FILE      with --slurm, the container image in which every job runs
  slurm.setup=LINES     with --slurm, shell lines such as `module load` that every job runs first
  deepspeed_config=FILE a DeepSpeed config for the stages that train
  prepare.skip_unreadable=true
                        skip annotation files that cannot be read, instead of stopping

The paper's pipelines, in configs/cnn and configs/vit, also take these variables:
  videos=DIR       anything that `pvvae data prepare` reads, or a prepared folder; default: the
                   paper's data. The pipelines in configs/lapped/cpu and gpu require it
  videos=toy:balls synthetic bouncing balls, which have exact scores
  images=DIR       images for the first stage; default: frames of the videos
  size=NAME        one of the sizes below, or a YAML file like those in configs/sizes
  resolution=HxW   height and width of the clips in all stages, such as 144x256
  latent=t4s8c16   compress time by 4 and space by 8, into 16 channels; the paper has t4s16c64
  backbone=FILE    a YAML file with any registered network, or one of cnn, vit, vit_plus and rae
  init=MODEL       fine-tune this VAE on the videos, and train a new Latte on its latents
  vae=MODEL        train no VAE, but train and score Latte on the latents of this one
  text=true        train Latte on captions instead of classes
  recipe=fast      fewer GPU-hours for the same steps and clips; changes the numbers a little
  recipe=learnable our changes to the VAE, whose latents Latte learns sooner
  optimizer=muon   another optimizer for the VAE and Latte; the paper has adamw
  frames=N         the length of the clips in all stages; default: 17
  fps=N            the frame rate of the clips in all stages
  frame_stride=N   take every Nth frame in all stages, instead of a fixed frame rate
  camera_motion=P  with size=mini, the share of clips that get a synthetic pan and zoom; default: 1
  folder=DIR       where the runs and the report go; default: runs/NETWORK_SIZE
  prepare.X=Y      option --X of `pvvae data prepare`, such as prepare.quality=18

Sizes:
  size=overfit  a test in which all stages must memorise a few clips; it takes minutes
  size=mini     a rehearsal on two CPU cores that learns to predict synthetic camera motion
  size=tiny     very small networks with the paper's strides, on two CPU cores
  size=small    for one GPU with 24 GB
  size=base     for one node with 8 GPUs
  size=full     the paper's networks and steps, for 16 GPUs; the default

If keys, videos or plugins have changed, outdated latents, samples and scores are made again.
Outdated checkpoints stop the command until you choose --rerun or --accept. To undo --rerun, give
the earlier settings again.

With --slurm, every command is a job that starts when the runs that it needs are finished. Options
of sbatch can also stand under `slurm:` in the file, and slurm.cpu.option=value sets one for the
jobs without GPUs. Run the same command again to submit what is neither finished nor queued. `pvvae
status` shows the progress.
"""


def add(commands: Commands) -> None:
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
    pipeline.add_argument(
        "--show-config",
        metavar="STAGE",
        help="print the resolved config of a stage, named by its stage or run folder, with the "
        "origin of each value; start nothing",
    )
    add_no_check(pipeline)
    add_deepspeed_options(pipeline)
    add_outdated_choice(pipeline, retrain=True)
    pipeline.add_argument(
        "--with-parent", action="store_true", help="end when the calling process does (for make)"
    )


def _pipeline(arguments: argparse.Namespace) -> int:
    from launchers.pipelines.pipeline import read_pipeline, run_pipeline
    from pvvae.config import read_yaml
    from pvvae.run.processes import end_with_parent

    _check_overrides(arguments, read_yaml(arguments.file))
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
    if arguments.show_config is not None:
        _show_config(pipeline, arguments.show_config)
        arguments.made = ""
        return 0
    if not (arguments.slurm or arguments.dry_run):
        return run_pipeline(pipeline, before=partial(_begin, arguments))
    _begin(arguments, pipeline)
    return 0


def _show_config(pipeline: Pipeline, name: str) -> None:
    """Print one stage's config as YAML. Only that goes to stdout, so it can be saved as a file."""
    with redirect_stdout(sys.stderr):  # DeepSpeed prints as it is imported
        text = stage_named(pipeline, name, option="--show-config").explained()
    for line in (*pipeline.notes, *pipeline.problems):
        print(f"pvvae: {one_line(line)}", file=sys.stderr)
    print(text, end="")


def stage_named(pipeline: Pipeline, name: str, *, option: str) -> StageCommand:
    """The command of the run folder ``name``, or of the only stage with that name.

    Raises:
        ConfigError: about ``option``, if there is none, or more than one.
    """
    from launchers.jobs.command import StageCommand
    from launchers.recipe import Stage

    commands = [one for one in pipeline.commands if isinstance(one, StageCommand)]
    stages = [Stage(one.config).with_sets(one.sets) for one in commands]
    runs = [Path(str(stage.plain.get("run"))) for stage in stages]
    found = [i for i, run in enumerate(runs) if run == Path(name)]
    found = found or [i for i, stage in enumerate(stages) if name in stage.names]
    if not found:
        known = ", ".join(dict.fromkeys(stage.kind for stage in stages)) or "none"
        raise ConfigError(f"{option}: no stage is called {quoted(name)}; this pipeline has {known}")
    if len(folders := dict.fromkeys(str(runs[i]) for i in found)) > 1:
        raise ConfigError(
            f"{option}: several stages are called {quoted(name)}; give one of their run "
            f"folders: {', '.join(folders)}"
        )
    return commands[found[-1]]


def _begin(arguments: argparse.Namespace, pipeline: Pipeline) -> None:
    """Print the table of jobs and all problems; then submit, or list the commands, if asked to."""
    for note in pipeline.notes:
        print(f"pvvae: {one_line(note)}", file=sys.stderr)
    with redirect_stdout(sys.stderr):  # DeepSpeed prints as it is imported
        from launchers.jobs.command import typed
        from launchers.pipelines.launch import examine, launch_on_slurm
        from launchers.pipelines.pipeline import model_commands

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
