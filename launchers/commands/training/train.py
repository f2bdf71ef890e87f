"""``pvvae train``: one stage, from its config."""

import argparse
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Count
from launchers.arguments import GOES_ON, add_command, add_config, add_overrides, number
from launchers.outputs import discard_results
from pvvae.config.deepspeed_file import add_deepspeed_options
from pvvae.run.declarations import interface_of

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.jobs.command import StageCommand

EXAMPLE = """\
examples:
  pvvae data prepare VIDEOS data/mine
  pvvae train configs/lapped/cpu/cnn.yaml --processes 2
  pvvae train configs/cnn/predictive.yaml --hostfile hosts run=runs/mine optimizer.lr=1e-4
  pvvae train configs/cnn/predictive.yaml --dry

key.path=value changes a key of the config; values are YAML. To continue an interrupted run, run the
same command again. A hostfile has one line for each machine: its name and slots=N, the number of
processes.
"""

VAE = ("pvvae reconstruct IN.mp4 OUT.mp4 --run {run}", "pvvae predict IN.mp4 OUT.mp4 --run {run}")
NEXT = {
    "image_vae": VAE[:1],
    "video_vae": VAE,
    "decoder": VAE,
    "latents": ("pvvae train LATTE.yaml latents={run}",),
    "denoiser": ("pvvae sample --run {run}",),
}
"""The commands to suggest after a run, by the kind of output that it produced."""
PAGE = "pvvae report {runs}"


def add(commands: Commands) -> None:
    """Declare the command."""
    train = add_command(
        commands,
        "train",
        help="run one stage from its config",
        more=EXAMPLE,
        run=_train,
        interrupted=GOES_ON,
    )
    add_config(train, "the config to run")
    add_overrides(train)
    add_deepspeed_options(train)
    train.add_argument(
        "--processes",
        type=number(Count),
        metavar="N",
        help="processes on this machine; default: one per GPU, on as many GPUs as can share a "
        "step's batch equally, or 1",
    )
    train.add_argument(
        "--hostfile",
        type=Path,
        metavar="FILE",
        help="list of the machines to run on; default: this one",
    )
    train.add_argument(
        "--dry", action="store_true", help="print the resolved config and the command; run nothing"
    )
    train.add_argument(
        "--overwrite",
        action="store_true",
        help="discard the run's latents, samples or scores and make them anew; not for training",
    )


def _train(arguments: argparse.Namespace) -> int:
    from launchers.jobs.command import StageCommand
    from pvvae import config as codec
    from stages import program

    command = StageCommand(
        config=arguments.config,
        sets=codec.read_overrides(arguments.overrides),
        processes=arguments.processes,
        hostfile=arguments.hostfile,
    )
    if arguments.dry:
        return _show(command)
    if arguments.overwrite:
        config = command.load()
        plain = program.resolved(config)
        if not interface_of(plain).trains:  # a training run is refused in any case
            config.check(command.processes_for(config))  # before anything is removed
        discard_results(Path(config.run), stage=plain["stage"])
    status = command.run()
    if status == 0:
        _close(program.run_folder(command.config, command.sets))
    return status


def _close(run: Path) -> None:
    """Print the summary box, with the run's last metrics and the commands that use it."""
    if not sys.stdout.isatty():
        return
    from launchers.closing import closing
    from launchers.status.runs import describe

    stage, _, steps, _, metrics = describe(run)
    done = "clips" if steps.endswith("clips") else "steps"
    uses = NEXT.get(interface_of({"stage": stage}, run).output, ())
    closing(
        f"{run}: {stage}, finished",
        [f"{steps.split('/')[0]} {done}" if steps else "", *metrics.split("  ")],
        then=[command.format(run=run, runs=run.parent) for command in (*uses, PAGE)],
    )


def _show(command: StageCommand) -> int:
    import yaml

    from launchers.jobs.local import shown, stage_command
    from stages import program

    config = command.load()
    plain, processes = program.resolved(config), command.processes_for(config)
    line = stage_command(
        command.config, command.overrides, processes=processes, hostfile=command.hostfile
    )
    print(yaml.safe_dump(plain, sort_keys=False), end="")
    print(f"# {shown(line)}")
    return 0
