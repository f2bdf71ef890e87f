"""Using the search's result, as the options of a run with ``tune=true`` or as a config file."""

import math
import os
import sys
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import combinations
from pathlib import Path
from typing import Any

import torch
import yaml

from launchers.tuning.group import Group
from launchers.tuning.search import SEARCH_MINUTES, choice_name, measure, pays, table
from pvvae import config as codec
from pvvae.accelerator import refusing_old_driver
from pvvae.config.overrides import dotted
from pvvae.engine.segments import compile_caches
from pvvae.errors import ConfigError
from pvvae.evaluate.timing.speed import processor_name
from pvvae.files import names_in, write_json, write_text
from pvvae.formats import NewerFormatError
from pvvae.plan import FRACTION
from pvvae.plan.cost import training_cost
from pvvae.plan.measured import (
    Measurement,
    device_in,
    in_a_name,
    is_option,
    measured_step,
    read_measurement,
    work_of,
)
from pvvae.plan.plan import Machines, configured_memory
from pvvae.plan.stage import stage_of
from pvvae.plan.trials.synthetic_data import Training
from pvvae.run.processes import lock_folder
from pvvae.training.monitoring.gpus import RESERVED
from stages import decoder_finetune, program

FOLDER = "tuning"
"""The subfolder of a pipeline or a study in which the choices are stored."""
MEMORY = ("engine.activation_checkpointing", "engine.zero_stage", "engine.overlap")


def tuning_sets(
    stage: str, sets: Iterable[Mapping[str, Any]], *, folder: Path, steps: int = 0
) -> dict[str, Any]:
    """Overrides that enable speed tuning for a training stage. Options in ``sets`` stay fixed."""
    if stage not in program.names() or not issubclass(program.config_class(stage), Training):
        return {}
    named = (item for one in sets for item in dotted(one).items())
    keep = sorted({key for key, value in named if is_option(key) and value != "auto"})
    found = {"tuning.folder": str(folder / FOLDER), "tuning.keep": keep, "tuning.steps": steps}
    return {key: value for key, value in found.items() if value}


def tuned(config: object, group: Group) -> dict[str, Any]:
    """The fastest options for a run, as overrides; empty unless its config sets ``tuning``.

    The first run of a stage and a network on a kind of GPU measures, while any others wait. A
    stage that is too short for that, or whose first trial fails, runs as it is configured.

    Raises:
        ConfigError: if the stored choice is damaged, or the NVIDIA driver is too old.
    """
    if not isinstance(config, Training) or config.tuning is None:
        return {}
    with refusing_old_driver():
        name = f"{choice_name(config)}-{in_a_name(processor_name())}"
    folder = Path(config.tuning.folder, name)
    path = folder / "choice.json"
    with lock_folder(folder, patience=math.inf):
        # Another node may have written it.
        if path.name not in names_in(folder) and not _search(config, group, path):
            return {}
    try:
        found = read_measurement(path)
    except NewerFormatError:
        raise
    except ConfigError as error:
        raise ConfigError(f"{error}; delete it to measure again") from None
    sets: dict[str, Any] = {}
    for key, value in found.best.items():
        with suppress(ConfigError):  # it does not go with a key that this run keeps
            if key not in config.tuning.keep:
                _changed(config, sets | {key: value})
                sets[key] = value
    same = (work_of(config), group.size) == (found.work, found.nodes * found.processes)
    fitting = sets if same or not found.on_gpu else _fitting(config, sets, group)
    if left_out := sorted(sets.keys() - fitting.keys()):
        why = f"needs more memory than the run that {path} was measured on"
        _tell(config, f"{why}, so it keeps its own {', '.join(left_out)}")
    return fitting


def _search(config: Training, group: Group, path: Path) -> bool:
    """Search for the fastest options if that saves time. Returns whether a choice was stored."""
    hours = _planned_hours(config, group)
    if hours is not None and not pays(config, hours=hours):
        _tell(config, f"not tuned: its {60 * hours:.0f} minutes are too few for a search to pay")
        return False
    assert config.tuning is not None
    _tell(config, "measuring the fastest options")
    caches = compile_caches(Path(config.tuning.folder), group.environment)
    group = replace(group, environment={**group.environment, **caches})
    try:
        found = measure(config, group, within=path.parent, keep=config.tuning.keep, must_pay=True)
    except ConfigError as error:  # if the fault is the config's, the run says so itself
        _tell(config, f"not tuned: {error}; it starts as configured")
        return False
    write_json(path, found.stored())
    print(table(found), flush=True)
    return True


def _planned_hours(config: Training, group: Group) -> float | None:
    """The run's hours as in the table of jobs; None on CPUs, or if it cannot be planned."""
    device = device_in(processor_name()) if torch.cuda.is_available() else None
    if device is None or not isinstance(getattr(config, "latents", ""), str):
        return None
    machines = Machines(nodes=group.nodes, gpus=group.processes, device=device, fraction=FRACTION)
    with suppress(Exception):  # a network that only runs on real tensors still trains
        measured = measured_step(config, processes=group.size, device=device)
        freeze = isinstance(config, decoder_finetune.Config)
        return training_cost(config, machines, freeze_encoder=freeze, measured=measured).hours
    return None


def _tell(config: Training, line: str) -> None:
    print(f"pvvae: {config.run}: {line}", file=sys.stderr, flush=True)


def _changed(config: Training, sets: Mapping[str, Any]) -> Training:
    plain = codec.apply_values(program.resolved(config), sets)
    changed: Training = program.decode(plain, Path(config.run))[1]
    return changed


def _fitting(config: Training, sets: dict[str, Any], group: Group) -> dict[str, Any]:
    """The largest subset of ``sets`` that fits the GPUs, or else the one with the least memory."""
    keys = [key for key in MEMORY if key in sets]
    if not keys:
        return sets
    freeze = isinstance(config, decoder_finetune.Config)
    room = (1 - RESERVED) * torch.cuda.get_device_properties(0).total_memory
    tried = []
    for left_out in (some for n in range(len(keys) + 1) for some in combinations(keys, n)):
        kept = {key: value for key, value in sets.items() if key not in left_out}
        with suppress(ConfigError):  # these options do not go together
            stage = stage_of(_changed(config, kept), freeze_encoder=freeze, processes=group.size)
            if (memory := configured_memory(stage, processes=group.size)[0]) <= room:
                return kept
            tried.append((memory, kept))
    return min(tried, key=lambda one: one[0])[1] if tried else {}


FILE_HEADER = "# The fastest options"


def measure_into_file(
    path: Path,
    overrides: Sequence[str],
    group: Group,
    *,
    out: Path | None = None,
    minutes: float | None = None,
    quiet: bool = False,
) -> tuple[Measurement, Path]:
    """Benchmark a config, and write one that extends it with the overrides and fastest options.

    Args:
        path: the config's file.
        overrides: ``key.path=value`` words; options among them are not varied.
        group: the processes that a run would have.
        out: the config file to write; by default RUN.tuned.yaml, beside the run folder.
        minutes: the time limit of the search, as in ``measure``.
        quiet: whether to leave the table out.

    Raises:
        ConfigError: if the stage trains nothing or takes no steps, or ``out`` is another file.
    """
    config, sets = program.load(path, overrides)[1], codec.read_overrides(overrides)
    if not isinstance(config, Training):
        raise ConfigError(f"--measure: times training steps, and {path} trains nothing")
    out = out or Path(f"{Path(config.run)}.tuned.yaml")
    if out.resolve() == path.resolve() or out.is_dir() or not _is_ours(out):
        raise ConfigError(f"--out: {out} is there already, and would be lost; name another file")
    try:
        out.parent.mkdir(parents=True, exist_ok=True)
        if not os.access(out.parent, os.W_OK):
            raise PermissionError
    except OSError:
        raise ConfigError(f"--out: {out.parent} cannot be written; name another file") from None
    found = measure(
        config, group, within=out.parent, minutes=minutes or SEARCH_MINUTES, keep=list(sets)
    )
    if "plugins" in sets:  # in a file they would be relative to it
        sets["plugins"] = [str(Path(name).absolute()) for name in config.plugins]
    keys = codec.apply_values({"extends": str(path.absolute())}, sets | found.best)
    machines = f"{found.nodes} x {found.processes} {found.device}"
    write_text(out, f"{FILE_HEADER} on {machines}.\n{yaml.safe_dump(keys, sort_keys=False)}")
    if not quiet:
        print(f"{table(found)}\nWrote {out}", flush=True)
    return found, out


def _is_ours(path: Path) -> bool:
    return not path.exists() or path.read_bytes().startswith(FILE_HEADER.encode())
