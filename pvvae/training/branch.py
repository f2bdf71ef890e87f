"""Branches: a run that continues from a checkpoint of another one, its trunk, to another length.

A branch starts from a step up to which both runs have the same learning rates, so its losses and
weights are those of one uninterrupted run with its own config.
"""

import os
import shutil
from pathlib import Path
from typing import Protocol

from pvvae import config as codec
from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable, write_bytes, write_text
from pvvae.run import checkpoints
from pvvae.run.folder import (
    QUARANTINE,
    checkpoint_folders,
    lines_until,
    read_config,
    step_of_folder,
)
from pvvae.run.inputs import GENERATOR
from pvvae.run.progress_bar import say
from pvvae.run.resume import check_same_as_trunk
from pvvae.training.loop import LoopConfig

FITTED = ("baseline/*", "latents.json", GENERATOR, "clips/*_start.npy")
"""Files that a run makes before its first step, and that a branch need not make again."""


class Branching(Protocol):
    """What a branch needs of a training stage's config."""

    @property
    def run(self) -> str: ...
    @property
    def branch(self) -> str | None: ...
    @property
    def steps(self) -> int: ...
    @property
    def loop(self) -> LoopConfig: ...

    def rates(self, step: int) -> tuple[float, ...]:
        """The learning rate of each network that learns at ``step``."""


def shared_steps(one: Branching, other: Branching) -> int:
    """The number of first steps in which two configs have the same learning rates."""
    both = min(one.steps, other.steps)
    return next((step for step in range(both) if one.rates(step) != other.rates(step)), both)


def branch_point(config: Branching, *, stage: str | None = None) -> Path | None:
    """The trunk's checkpoint that a run starts from; None if it has no trunk or has started.

    Raises:
        ConfigError: if the trunk has other settings or data, or no checkpoint that is early enough.
    """
    if config.branch is None or checkpoint_folders(Path(config.run) / "checkpoints"):
        return None
    trunk = Path(config.branch)
    try:
        if trunk.resolve() == Path(config.run).resolve():
            raise ConfigError(f"{trunk} is this run's own folder; give the branch another run=...")
        if config.loop.patience is not None:
            raise ConfigError("cannot stop early; set loop.patience=null")
        stored = read_config(trunk)
        its_stage = stored.pop("stage", None)
        check_same_as_trunk(trunk, {"stage": stage or its_stage, **codec.encode(config)}, config)
        shared = shared_steps(config, codec.decode(type(config), stored, f"{trunk}/config.yaml"))
        # The last step is always the branch's own, since it ends with a validation.
        return _newest(trunk, until=min(shared, config.steps - 1))
    except ConfigError as error:
        raise ConfigError(f"branch: {error}") from None


def _newest(trunk: Path, *, until: int) -> Path:
    folders = checkpoint_folders(trunk / "checkpoints")
    usable = [path for path in folders if step_of_folder(path) <= until]
    if not usable:
        steps = ", ".join(str(step_of_folder(path)) for path in folders) or "none"
        raise ConfigError(
            f"needs a checkpoint of {trunk} up to step {until}, after which the two runs differ, "
            f"but it has those of steps {steps}; choose more steps, or train it with "
            f"optimizer.schedule=constant (likewise a discriminator) and loop.keep_steps=[...]"
        )
    return usable[-1]


def start_branch(config: Branching, *, stage: str) -> None:
    """Give a new branch its trunk's checkpoint and log, from which it then resumes; collective.

    Raises:
        ConfigError: as :func:`branch_point`, or if that checkpoint is damaged.
    """

    def start() -> None:
        if (source := branch_point(config, stage=stage)) is None:
            return
        trunk, run, step = source.parents[1], Path(config.run), step_of_folder(source)
        checkpoints.at_step(source.parent, step)  # verifies it
        for path in (path for pattern in FITTED for path in trunk.glob(pattern)):
            write_bytes(run / path.relative_to(trunk), path.read_bytes())
        for name in ("metrics.jsonl", QUARANTINE):
            if (trunk / name).exists():
                write_text(run / name, lines_until(trunk / name, step))
        _link(source, run / "checkpoints")  # last, since it marks the branch as started
        say(f"{run}: branches from step {step} of {trunk}")

    distributed.from_main(start)


def _link(checkpoint: Path, folder: Path) -> None:
    """Put a checkpoint into ``folder``. Its files never change, so hard links can share them."""
    partial = folder / f".{checkpoint.name}.partial"
    shutil.rmtree(partial, ignore_errors=True)
    try:
        for path in (path for path in checkpoint.rglob("*") if path.is_file()):
            target = partial / path.relative_to(checkpoint)
            target.parent.mkdir(parents=True, exist_ok=True)
            try:
                os.link(path, target)
            except OSError:  # another file system, or another user's files
                shutil.copyfile(path, target)
        os.replace(partial, folder / checkpoint.name)
    except OSError as error:
        shutil.rmtree(partial, ignore_errors=True)
        raise_if_unwritable(error, folder)
        raise
