"""Branches: a run that continues from a checkpoint of another one, its trunk, to another length.

A branch starts from a step up to which both runs have the same learning rates, so its losses and
weights are those of one uninterrupted run with its own config.
"""

import os
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol, runtime_checkable

import yaml

from pvvae import config as codec
from pvvae import distributed
from pvvae.errors import ConfigError, prefixed
from pvvae.files import is_file, raise_if_unwritable, write_bytes, write_json, write_text
from pvvae.run import checkpoints
from pvvae.run.completeness import missing_part
from pvvae.run.data_seen import DATA_SEEN
from pvvae.run.declarations import NEW_DATA_STEP, PROVENANCE, read_provenance
from pvvae.run.fingerprints import INPUTS
from pvvae.run.folder import (
    INHERITED,
    QUARANTINE,
    checkpoint_folders,
    lines_until,
    newest_step,
    read_config,
    step_of_folder,
)
from pvvae.run.inputs import GENERATOR
from pvvae.run.progress import say
from pvvae.run.resume import (
    EXTENSIBLE,
    WEIGHTS_ONLY,
    check_same_as_trunk,
    other_data,
    schedules_other_than,
)
from pvvae.training.loop import LoopConfig

FITTED = ("baseline/*", "latents.json", GENERATOR, "clips/*_start.npy")
"""Files that a run makes before its first step, and that a branch need not make again."""


@runtime_checkable
class Branching(Protocol):
    """The parts of a training config that are needed to branch from another run's checkpoint."""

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
    with prefixed("branch"):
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


def _newest(trunk: Path, *, until: int) -> Path:
    folders = checkpoint_folders(trunk / "checkpoints")
    usable = [path for path in folders if step_of_folder(path) <= until]
    if any((path / WEIGHTS_ONLY).exists() for path in usable[-1:] or folders):
        raise ConfigError(f"the optimizer state of {trunk} is gone; set init={trunk} instead")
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
        checkpoints.at_step(source.parent, step := step_of_folder(source))  # verifies it
        run, known = Path(config.run), read_provenance(source.parents[1])
        has_other_data = other_data(source.parents[1], {"stage": stage, **codec.encode(config)})
        if since := step if has_other_data else min(step, known.get(NEW_DATA_STEP, 0)):
            write_json(run / PROVENANCE, read_provenance(run) | {NEW_DATA_STEP: since})
        _take_over(source.parents[1], run, step=step, files=FITTED)

    distributed.from_main(start)


def longer_from(config: Branching) -> int:
    """The checkpoint step from which the run in ``config.run`` can be extended to more ``steps``.

    Raises:
        ConfigError: with the reason, as a part of a sentence, if there is no such step.
    """
    run = Path(config.run)
    stored = {key: value for key, value in read_config(run).items() if key != "stage"}
    if config.loop.patience is not None:
        raise ConfigError("a run with loop.patience needs constant learning rates to go on")
    if any(run.glob(f"checkpoints/*/{WEIGHTS_ONLY}")):
        raise ConfigError("its optimizer state is gone")
    shorter = codec.decode(type(config), stored, f"{run}/config.yaml")
    shared = shared_steps(config, shorter)
    whole = (path for path in checkpoint_folders(run / "checkpoints") if not missing_part(path))
    step = max((step for step in map(step_of_folder, whole) if step <= shared), default=0)
    # A cosine shares only its warm-up, unless it is that of a discriminator which joins late. To
    # repeat most of a run is to train it again, which needs the user's consent.
    if (names := schedules_other_than(stored, *EXTENSIBLE)) and 2 * step < newest_step(run):
        keys = " and ".join(f"{name}.schedule" for name in names)
        raise ConfigError(f"under cosine ({keys}), unlike cooldown, steps sets all learning rates")
    if step:
        return step
    raise ConfigError(f"it has no checkpoint up to step {shared}, after which its rates differ")


def replace_by_longer(trunk: Path, run: Path, *, step: int, steps: int) -> None:
    """Set up ``run`` to extend its earlier, shorter run, which has been moved to ``trunk``. The
    folder then looks like that of a run of ``steps`` steps that was interrupted at ``step``."""
    stored = read_config(trunk) | {"steps": steps}
    write_text(run / "config.yaml", yaml.safe_dump(stored, sort_keys=False))
    # data.json says how the run crops its videos, which must not change halfway.
    files = (PROVENANCE, INPUTS, DATA_SEEN, INHERITED, "data.json", *FITTED)
    _take_over(trunk, run, step=step, files=files)
    for path in checkpoint_folders(trunk / "checkpoints"):
        if step_of_folder(path) < step:
            _link(path, run / "checkpoints")


def _take_over(trunk: Path, run: Path, *, step: int, files: Sequence[str]) -> None:
    """Give a run some files of its trunk, and the trunk's log and checkpoint of ``step``."""
    for path in (path for pattern in files for path in trunk.glob(pattern)):
        write_bytes(run / path.relative_to(trunk), path.read_bytes())
    for name in ("metrics.jsonl", QUARANTINE):
        if is_file(trunk / name):
            write_text(run / name, lines_until(trunk / name, step))
    # This comes last, since it marks the branch as started.
    _link(trunk / "checkpoints" / f"step_{step:08d}", run / "checkpoints")
    say(f"{run}: branches from step {step} of {trunk}")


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
