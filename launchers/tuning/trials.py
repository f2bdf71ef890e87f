"""Trials of one stage, each in processes of its own: what one leaves behind is no measure."""

import json
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from launchers.tuning import worker
from launchers.tuning.group import Group
from pvvae import config as codec
from pvvae.errors import ConfigError, one_line
from pvvae.files import names_in, write_text
from pvvae.run.run import HANG_SECONDS
from pvvae.workflows.plan.trials.synthetic_data import Training, on_made_up_data
from pvvae.workflows.plan.trials.trial import Trial, for_trials
from stages import decoder_finetune

SECONDS = 8.0
"""Of the timed steps. Ours: 30 to 100 steps at the paper's size."""
LEAST_PATIENCE = 30.0
SLOWER = 20
"""A step hangs if it takes that many seconds, and this many times the first trial's slowest."""
COMPILING = ("compile", "attention_backend")


@dataclass(kw_only=True)
class Trials:
    """Takes trials. The first that succeeds is what the others are held against."""

    config: Training
    """As the trials have it, without their options."""
    freeze_encoder: bool
    group: Group
    folder: Path
    """For their files; all nodes see it."""
    seconds: float
    made_up: str
    """Why the data is made up; empty if it is the stage's own."""
    first: Trial | None = None

    def with_sets(self, sets: Mapping[str, Any]) -> Training:
        """The config of a trial.

        Raises:
            ConfigError: if the options cannot be combined.
        """
        plain = codec.apply_values(codec.encode(self.config), sets)
        config: Training = codec.decode(type(self.config), plain)
        return config

    def take(self, sets: Mapping[str, Any]) -> Trial | str:
        """A trial with these options; in words, why it failed."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        config = self.with_sets({**sets, "run": str(folder / "run")})
        patience = config.watch.hang_seconds or HANG_SECONDS
        compiles = config.engine.compile or any(key.endswith(COMPILING) for key in sets)
        if self.first is not None and not compiles:
            patience = min(patience, max(LEAST_PATIENCE, SLOWER * self.first.slowest))
        request = {
            "config": codec.encode(config),
            "freeze_encoder": self.freeze_encoder,
            "seconds": self.seconds,
            "steps": None if self.first is None else self.first.steps,
            "patience": patience,
        }
        write_text(folder / worker.REQUEST, json.dumps(request))
        status = self.group.run(worker.__name__, [str(folder)], log=self.log)
        names = names_in(folder)  # other nodes have written them
        if worker.RESULT in names:
            found = Trial(**json.loads((folder / worker.RESULT).read_text()))
            self.first = self.first or found
            return found
        if worker.HUNG in self.log.read_text(errors="replace"):
            return f"hangs: a step took more than {patience:.0f} s"
        if worker.FAILURE in names and status == 1:
            return (folder / worker.FAILURE).read_text()
        return f"crashes with {f'signal {-status}' if status < 0 else f'status {status}'}"

    @property
    def log(self) -> Path:
        """What the processes of the last trial printed."""
        return self.folder / "trial.log"


@contextmanager
def trials_of(
    config: Training, group: Group, *, within: Path | None = None, seconds: float = SECONDS
) -> Iterator[Trials]:
    """Prepare trials on the stage's own data, or on made-up data if that is not there.

    Args:
        config: of a stage that trains.
        group: its processes.
        within: a folder that all nodes see, for files that are removed afterwards.
        seconds: of the timed steps.

    Raises:
        ConfigError: for a config that these processes cannot run.
    """
    config.check_processes(group.size)
    with tempfile.TemporaryDirectory(prefix=".pvvae-trials-", dir=within) as name:
        folder, made_up = Path(name).absolute(), ""
        prepared = for_trials(config, folder)
        try:
            prepared.check(group.size)
        except ConfigError as error:
            made_up = one_line(error).partition(";")[0]
            prepared = on_made_up_data(prepared, folder, processes=group.size)
        yield Trials(
            config=prepared,
            freeze_encoder=isinstance(config, decoder_finetune.Config),
            group=group,
            folder=folder,
            seconds=seconds,
            made_up=made_up,
        )
