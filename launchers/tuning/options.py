"""The options that leave the method unchanged, and which values of each are worth a trial."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import torch
from torch import nn

from arch.layers.attention import Call
from arch.layers.attention.kernels import KERNELS, choose
from launchers.tuning.group import Group
from pvvae import distributed
from pvvae.engine import LEVELS
from pvvae.vae.config import VAETrainingConfig
from pvvae.workflows.plan.measured import options_of
from pvvae.workflows.plan.trials.synthetic_data import Training

HEAD = 64
"""A head size that every kernel takes; the trial shows whether it takes the network's."""


@dataclass(frozen=True)
class Option:
    """Alternatives to what a config has, of which at most one is kept."""

    candidates: list[dict[str, Any]]
    always: bool = False
    """Whether it is tried even if the time is up."""
    of_loader: bool = False
    """Whether it can only shorten the wait for data."""


def options_for(config: Training, group: Group) -> Iterator[Option]:
    """In the order of trying. Compiling comes late, since every later trial pays for it."""
    engine, values, on_gpu = config.engine, options_of(config), torch.cuda.is_available()
    with torch.device("meta"):
        network = (
            config.backbone if isinstance(config, VAETrainingConfig) else config.denoiser
        ).build()
    fewer = LEVELS[: LEVELS.index(engine.activation_checkpointing)]
    yield Option([{"engine.activation_checkpointing": level} for level in fewer])
    stages: list[dict[str, Any]] = [{"engine.zero_stage": zero} for zero in (0, 1, 2)]
    if group.size > 1:  # ZeRO 3 sends the most, and gains only by hiding it
        stages.append({"engine.zero_stage": 3, "engine.overlap": True})
    yield Option(stages)
    if group.size > 1:
        yield Option([{"engine.overlap": not engine.overlap}])
    if on_gpu and network.segments:  # on a CPU it takes minutes, and bypasses our kernels
        yield Option([{"engine.compile": not engine.compile}], always=True)
    if any(isinstance(module, nn.Conv3d) for module in network.modules()):
        yield Option([{"engine.memory_format": None if engine.memory_format else "channels_first"}])
    for key, value in values.items():
        if key.endswith("attention_backend") and on_gpu:
            yield Option([{key: name} for name in _other_kernels(value, config)])
    for key, value in values.items():
        if key.endswith("workers"):
            spare = distributed.visible_cores() // group.processes - 1
            more = sorted({min(max(2 * value, 2), spare), min(max(4 * value, 8), spare)})
            yield Option([{key: n} for n in more if n > value], always=True, of_loader=True)


def _other_kernels(backend: Any, config: Training) -> list[str]:
    dtype = torch.bfloat16 if config.engine.precision == "bf16" else torch.float32
    call = Call.on(distributed.device(), dtype, HEAD, learns=True)
    used = choose(backend, call)[0]
    return [name for name, one in KERNELS.items() if name != used and one.obstacle(call) is None]
