"""Commands as typed values, from which pipelines, tables, studies and Slurm jobs are built.

Only this module converts between a command and its command line, so no other code has to join or
split arguments.
"""

import argparse
import contextlib
import os
import shlex
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from launchers import cli
from launchers.jobs.local import check_machines, explain, run_to_end
from launchers.jobs.single import is_single, run_single
from launchers.shipped_configs import as_typed
from pvvae import config as codec
from pvvae.allocation import refuse_copies
from pvvae.config.layers import Change, completed, config_changes, with_origins
from pvvae.config.overrides import dotted, write_override
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.launch import python_module
from pvvae.run.own_code import running
from pvvae.run.progress import log_line
from pvvae.run.resume import is_done
from stages import program


@dataclass(frozen=True, kw_only=True)
class StageCommand:
    """``pvvae train``: a stage's config, what is changed in it, and how many processes run it."""

    config: Path
    sets: Mapping[str, Any] = field(default_factory=dict)
    """Values by ``key.path``, in the order in which they are applied."""
    processes: int | None = None
    """Processes on each machine. None uses as many GPUs as can share a step, or one CPU process."""
    hostfile: Path | None = None
    changes: Sequence[Change] = field(default=(), compare=False, repr=False)
    """The places from which a pipeline or a study took ``sets``."""

    @property
    def all_changes(self) -> list[Change]:
        """Everything that sets a value of the stage, in order."""
        own = completed(self.changes, self.sets, "derived", "by the launcher")
        return [*config_changes(self.config), *own]

    def explained(self) -> str:
        """The resolved config as YAML, with the origin of each value in a comment."""
        plain, changes = program.resolved(self.load()), self.all_changes
        with contextlib.suppress(ConfigError):  # the keys may fit only the run's stored settings
            fresh = dotted(program.resolved(program.load(self.config, self.overrides)[1]))
            kept = {key: value for key, value in dotted(plain).items() if fresh.get(key) != value}
            changes.append(Change("derived", "the run began with it", kept))
        return with_origins(plain, changes)

    @property
    def overrides(self) -> list[str]:
        """The config overrides as ``key.path=value`` arguments."""
        return [write_override(key, value) for key, value in self.sets.items()]

    @property
    def words(self) -> tuple[str, ...]:
        """Words of the command as one would type it, without ``pvvae``."""
        number = [] if self.processes is None else ["--processes", str(self.processes)]
        hosts = [] if self.hostfile is None else ["--hostfile", str(self.hostfile)]
        return ("train", as_typed(self.config), *self.overrides, *number, *hosts)

    def load(self) -> Any:
        """The stage's config.

        Raises:
            ConfigError: for anything wrong with the file or with a change.
        """
        return program.resume(self.config, self.sets).config

    @property
    def done(self) -> bool:
        """Whether its run is finished."""
        config = self.load()
        return is_done(Path(config.run), program.resolved(config))

    def processes_for(self, config: Any) -> int:
        """The local process count: as requested, or the most that can share a step's clips.

        Raises:
            ConfigError: if this machine cannot run that many.
        """
        most = check_machines(processes=self.processes, hostfile=self.hostfile)
        if self.processes is not None or self.hostfile is not None:
            return most
        from pvvae.plan.stage import most_processes

        if 1 < (number := most_processes(config, most)) < most:
            idle = f"{number} of {most} GPUs can share a step of this config"
            print(f"pvvae: {idle}; the others stay idle", file=sys.stderr)
        return number

    @property
    def is_tuned(self) -> bool:
        """Whether its config asks to measure and use the fastest options."""
        return bool(codec.apply_values(codec.read_yaml(self.config), self.sets).get("tuning"))

    def tuned(
        self, *, processes: int, environment: Mapping[str, str] | None = None
    ) -> StageCommand:
        """The command with the options that were chosen for it, which may take minutes to measure.

        Raises:
            ConfigError: if they cannot be measured.
        """
        if not self.is_tuned:
            return self
        if self.hostfile is not None:
            raise ConfigError(
                "tune: measures on this machine or on Slurm; leave it or --hostfile out"
            )
        from launchers.tuning.choice import tuned
        from launchers.tuning.group import Group

        group = Group(processes=processes, environment={**os.environ, **(environment or {})})
        return replace(self, sets={**self.sets, **tuned(self.load(), group)})

    def run(self) -> int:
        """Run or resume the stage, and return its exit status.

        Raises:
            ConfigError: for an invalid config or number of processes.
        """
        refuse_copies(os.environ)
        is_alone = self.hostfile is None and is_single(self.processes)
        if "torch" not in sys.modules and is_alone and not self.is_tuned:
            return run_single(self.config, self.sets, self.overrides)
        with running(self.config, self.sets) as note:
            stage = program.resume(self.config, self.sets)
            config = stage.config
            processes = self.processes_for(config)
            folder = Path(config.run)
            if stage.already_finished():
                print(note, end="\n" * bool(note))
                return 0
            if self.hostfile is None:
                config.check(processes)
            overrides = self.tuned(processes=processes).overrides
        status = run_to_end(
            folder, self.config, overrides, processes=processes, hostfile=self.hostfile
        )
        explain(status, folder)
        return status


@dataclass(frozen=True, kw_only=True)
class ConsoleCommand:
    """Any ``pvvae`` command other than ``train``. It has no run folder."""

    words: tuple[str, ...]
    """The arguments after ``pvvae``."""

    @cached_property
    def arguments(self) -> argparse.Namespace:
        """The command's arguments, parsed by argparse."""
        return cli.parse(self.words)

    @property
    def packs(self) -> bool:
        """Whether it makes shards of the user's videos or images."""
        return self.kind in ("data prepare", "data pack")

    @property
    def kind(self) -> str:
        """The name of the subcommand, such as ``report`` or ``data prepare``."""
        return " ".join(self.words[: 2 if self.words[0] == "data" else 1])

    def run(self) -> int:
        """Run the command in this process, and return its exit status."""
        return cli.main(self.words)

    @property
    def line(self) -> list[str]:
        """The command line that runs it in a new process."""
        return [*python_module("launchers"), *self.words]


Command = StageCommand | ConsoleCommand
Give = Callable[[Command], int]
"""A function that runs a command and returns its exit status."""


def typed(command: Command) -> str:
    """The command as one would type it."""
    return shlex.join(["pvvae", *command.words])


def read_command(words: Sequence[str]) -> Command:
    """Parse the arguments that follow ``pvvae``.

    Raises:
        ConfigError: for an unknown command or option.
    """
    arguments = cli.parse(words)
    if words[0] == "train" and not arguments.dry:
        return StageCommand(
            config=arguments.config,
            sets=codec.read_overrides(arguments.overrides),
            processes=arguments.processes,
            hostfile=arguments.hostfile,
        )
    return ConsoleCommand(words=tuple(words))


def shared_stage(
    stage: str, run: Path, sets: Mapping[str, Any], *, processes: int | None
) -> StageCommand:
    """The command that runs a stage from its config in configs/shared, in the folder ``run``."""
    return StageCommand(
        config=SHIPPED_CONFIGS / "shared" / f"{stage}.yaml",
        sets={"run": str(run), **sets},
        processes=processes,
    )


def give_status(command: Command) -> int:
    """Run a command and return its exit status. A user error prints one line and returns 2."""
    try:
        return command.run()
    except ConfigError as error:
        print(f"pvvae: {error}", file=sys.stderr)
        log_line(f"pvvae: {error}")
        return 2
