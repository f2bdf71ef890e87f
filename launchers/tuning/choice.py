"""``tune=true``: the options that a run starts with, measured once and then kept."""

import math
import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch

from launchers.tuning.group import Group
from launchers.tuning.search import measure, table
from pvvae import config as codec
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError
from pvvae.evaluation.timing.speed import processor_name
from pvvae.files import names_in, write_json
from pvvae.planning.measured import (
    Measurement,
    in_a_name,
    is_option,
    network_of,
    read_measurement,
    work_of,
)
from pvvae.planning.plan import configured_memory
from pvvae.planning.stage import stage_of
from pvvae.planning.synthetic_data import Training
from pvvae.run.process_lifetime import lock_folder
from pvvae.training.monitoring.flops import RESERVED
from stages import decoder_finetune, program

FOLDER = "tuning"
"""In the folder of a pipeline or a study."""
MEMORY = ("engine.activation_checkpointing", "engine.zero_stage", "engine.overlap")


def tuning_sets(stage: str, sets: Iterable[Mapping[str, Any]], *, folder: Path) -> dict[str, Any]:
    """Overrides that have a stage tuned, if it trains. Options that ``sets`` name are kept."""
    if stage not in program.names() or not issubclass(program.config_class(stage), Training):
        return {}
    named = (item for one in sets for item in dotted(one).items())
    keep = sorted({key for key, value in named if is_option(key) and value != "auto"})
    return {"tuning.folder": str(folder / FOLDER)} | ({"tuning.keep": keep} if keep else {})


def tuned(config: object, group: Group) -> dict[str, Any]:
    """The overrides that a run starts with; none unless it has the key ``tuning``.

    The first run of a stage and a network on a kind of GPU measures, while any others wait.

    Raises:
        ConfigError: if the config takes no steps, or the stored choice is damaged.
    """
    if not isinstance(config, Training) or config.tuning is None:
        return {}
    name = f"{program.resolved(config)['stage']}-{network_of(config)}-{in_a_name(processor_name())}"
    folder = Path(config.tuning.folder, name)
    path = folder / "choice.json"
    with lock_folder(folder, patience=math.inf):
        if path.name not in names_in(folder):  # another node may have written it
            print(
                f"pvvae: {config.run}: measuring the fastest options", file=sys.stderr, flush=True
            )
            found = measure(config, group, within=folder, keep=config.tuning.keep)
            write_json(path, codec.encode(found))
            print(table(found), flush=True)
    try:
        found = read_measurement(path)
    except ConfigError as error:
        raise ConfigError(f"{error}; delete it to measure again") from None
    sets: dict[str, Any] = {}
    for key, value in found.best.items():
        with suppress(ConfigError):  # it does not go with a key that this run keeps
            if key not in config.tuning.keep:
                _changed(config, sets | {key: value})
                sets[key] = value
    if not _fits(_changed(config, sets), found, group):
        print(
            f"pvvae: {config.run}: needs more memory than the run that {path} was measured on, "
            "so it keeps its own recomputation and ZeRO stage",
            file=sys.stderr,
        )
        return {key: value for key, value in sets.items() if key not in MEMORY}
    return sets


def _changed(config: Training, sets: Mapping[str, Any]) -> Training:
    plain = codec.apply_values(program.resolved(config), sets)
    changed: Training = program.decode(plain, Path(config.run))[1]
    return changed


def _fits(config: Training, found: Measurement, group: Group) -> bool:
    """Whether the GPUs hold a run that differs from the measured one, by the plan."""
    same = (work_of(config), group.size) == (found.work, found.nodes * found.processes)
    if same or not found.on_gpu or not found.best.keys() & set(MEMORY):
        return True
    freeze = isinstance(config, decoder_finetune.Config)
    stage = stage_of(config, freeze_encoder=freeze, processes=group.size)
    room = (1 - RESERVED) * torch.cuda.get_device_properties(0).total_memory
    return bool(configured_memory(stage, processes=group.size)[0] <= room)
