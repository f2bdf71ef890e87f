"""``pvvae debug``: find what is wrong with a network or a loss before a run, or after one."""

import argparse
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Number, Step, Steps
from launchers.arguments import add_command, add_config, add_number, add_overrides, number
from launchers.commands.training.pipeline import stage_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.jobs.command import Command, StageCommand

EXAMPLE = """\
examples:
  pvvae debug mine.yaml
  pvvae debug configs/tiny/cnn/predictive.yaml
  pvvae debug configs/vit/pipeline.yaml videos=DIR size=mini backbone=vit_plus
  pvvae debug configs/vit/pipeline.yaml size=mini --stage latte
  pvvae debug runs/vit/predictive/config.yaml --step 1201

Takes a few steps with the stage's own trainer, on one process and one micro-batch, and leaves no
run behind. Weights, clips or latents that do not exist yet are replaced, and a line says so.

It prints a table of the modules. Times and parameters include a module's children. The output is
the first tensor that a module returns; its MB, its root mean square (RMS) and that of its gradient
are over all calls. The last column is the norm of the parameters' gradient.

It names values that are not finite with their module and line, parameters without a gradient, slow
modules and leaks from future frames, and then overfits one batch. The exit status is 1 if it finds
a problem; a slow module is none.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    debug = add_command(
        commands, "debug", help="examine a network module by module", more=EXAMPLE, run=_debug
    )
    add_config(debug, "a config that trains, a pipeline, or a file with only a network")
    add_overrides(debug)
    debug.add_argument("--stage", help="the stage of a pipeline to examine; default: predictive")
    debug.add_argument(
        "--step",
        type=number(Steps),
        metavar="N",
        help="repeat this step of the config's run, from its newest checkpoint before that step",
    )
    add_number(debug, "--overfit", Step, 100, "the most steps on one batch", note="and 0 skips it")
    debug.add_argument(
        "--depth",
        type=number(Number),
        metavar="N",
        help="levels of modules below each network in the table; default: as many as fit a screen",
    )


def _debug(arguments: argparse.Namespace) -> int:
    from contextlib import nullcontext
    from tempfile import TemporaryDirectory

    from launchers.debugging.examination import debug
    from pvvae.run.folder import is_run
    from pvvae.run.own_code import running

    options = {name: vars(arguments)[name] for name in ("step", "overfit", "depth")}
    with TemporaryDirectory(prefix="pvvae_debug_") as folder:
        command, commands = _chosen_stage(
            arguments.config, arguments.overrides, stage=arguments.stage, folder=Path(folder)
        )
        # Only a run's own step or config is about the code that the run began with.
        is_of_run = arguments.step or is_run(command.config.parent)
        with running(command.config, command.sets) if is_of_run else nullcontext("") as note:
            print(note, end="\n" * bool(note))
            problems = debug(command, commands, folder=Path(folder), **options)
    count = len(problems)
    print(f"\nFound {count or 'no'} problem{'s' * (count != 1)}.")
    return int(count > 0)


def _chosen_stage(
    path: Path, overrides: Sequence[str], *, stage: str | None, folder: Path
) -> tuple[StageCommand, Sequence[Command]]:
    """The command of the stage to debug, and all commands of its pipeline if it has one.

    With ``size=``, a stage's config counts as a line of the pipeline beside it, or of its own.

    Raises:
        ConfigError: for a file, a key or a ``stage`` that does not exist.
    """
    import yaml

    from launchers.jobs.command import StageCommand, typed
    from pvvae import config as codec

    plain, is_sized = codec.read_yaml(path), any(word.startswith("size=") for word in overrides)
    is_pipeline = "commands" in plain
    if stage is not None and not is_pipeline:
        raise ConfigError(f"--stage: {path} is the config of one stage already; leave it out")
    if "backbone" in plain and "stage" not in plain:  # a file as `networks=` takes it
        base = f"configs/{'' if is_sized else 'tiny/'}vit/predictive.yaml"
        stated, path = {"extends": [base, str(path.absolute())], "init": None}, folder / path.name
        path.write_text(yaml.safe_dump(stated))
    if not (is_pipeline or is_sized):
        return StageCommand(config=path, sets=codec.read_overrides(overrides)), ()
    from launchers.pipelines.pipeline import read_pipeline

    def own_line(commands: Sequence[Command]) -> StageCommand | None:
        stages = (one for one in commands if isinstance(one, StageCommand))
        return next((one for one in stages if one.config.resolve() == path.resolve()), None)

    if is_pipeline:
        pipeline = read_pipeline(path, overrides)
        return stage_named(pipeline, stage or "predictive", option="--stage"), pipeline.commands
    file = path.with_name("pipeline.yaml")
    if not (file.is_file() and own_line(read_pipeline(file).commands)):
        line, file = typed(StageCommand(config=path.absolute())), folder / "pipeline.yaml"
        keys = {"folder": str(folder), "result": "", "sized": True, "commands": [line]}
        file.write_text(yaml.safe_dump(keys))
    commands = read_pipeline(file, overrides).commands
    if (command := own_line(commands)) is None:
        raise ConfigError(f"{path}: with these variables, its pipeline leaves this stage out")
    return command, commands
