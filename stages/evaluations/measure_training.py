"""TSpeed and TMem of Table 1: speed and memory of Latte's training step, frozen encoder included.

We infer that the paper's step includes the encoder, so the step without it is measured too. See
:mod:`pvvae.evaluate.timing.latte_steps`.
"""

from collections.abc import Callable, Mapping
from copy import deepcopy
from dataclasses import dataclass, replace
from statistics import fmean

import torch

from arch.interface import DenoiserConfig
from pvvae import distributed
from pvvae.engine import EngineConfig
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import said_of
from pvvae.evaluate.stage import finish_with_results
from pvvae.evaluate.timing.latte_steps import (
    LatteSteps,
    PeakMemory,
    cached,
    encoded,
    noise_like_latents,
)
from pvvae.evaluate.timing.rounds import Load, interleaved, spread, timed
from pvvae.evaluate.timing.speed import SPEED_INPUTS, Rounds, SpeedConfig, now
from pvvae.run.interface import Interface
from pvvae.run.progress import progress
from pvvae.run.run import Run

FIRST_STEPS = 2
"""Steps before memory is measured, since the first one allocates the optimizer's state."""


@Interface(inputs=SPEED_INPUTS, output="training_speed", hardware="one_process")
@dataclass(frozen=True, kw_only=True)
class Config(SpeedConfig):
    """A denoiser with its optimizer and engine, and the VAE whose latents it is trained on."""

    denoiser: DenoiserConfig
    """Sizes of the denoiser; its channels are replaced by those of the VAE's latents."""
    optimizer: OptimizerConfig = OptimizerConfig(lr=1e-4, schedule="constant", warmup=0)
    """Optimizer, as in stage latte; its values do not affect speed."""
    engine: EngineConfig = EngineConfig(zero_stage=1, ema_decay=0.9999)
    """Engine, as in stage latte; its precision is replaced by this config's."""

    def __post_init__(self) -> None:
        super().__post_init__()
        with said_of("engine"):
            _ = self.whole_engine

    @property
    def whole_engine(self) -> EngineConfig:
        """The engine's settings with this config's precision."""
        return replace(self.engine, precision=self.precision)


def run(config: Config) -> None:
    """Measure, and write RUN/results.json: speed and memory (bytes) under ``times``.

    ``tspeed`` and ``tmem`` include encoding; ``tspeed_cached`` and ``tmem_cached`` use cached
    latents. The whole VAE is kept in memory, as in code that encodes during training. The two kinds
    of step are timed alternately.
    """
    config.check(distributed.world_size())
    with Run(config, stage="measure_training") as record:
        if record.finished:
            return
        device, memory = distributed.device(), PeakMemory(distributed.device())
        backbone, parameters = config.build()
        like = noise_like_latents(backbone, config.shape, device=device, dtype=config.dtype)
        with memory.counted():
            steps = LatteSteps(
                config.denoiser,
                like=like,
                engine=config.whole_engine,
                optimizer=config.optimizer,
            )
        ways: dict[str, Callable[[], None]] = {"cached": lambda: steps.step(cached(like))}
        peaks = {"cached": _peak(memory, ways["cached"])}
        with memory.counted():
            backbone = deepcopy(backbone).to(device, config.dtype)  # a copy is made, so it counts
            x = torch.rand(config.shape, device=device).to(config.dtype) * 2 - 1
        ways["whole"] = lambda: steps.step(encoded(backbone, x))
        peaks["whole"] = _peak(memory, ways["whole"])
        load = Load()
        laps = _in_turn(ways, config.turns)
        seconds = {name: fmean(values) for name, values in laps.items()}
        times = {
            "tspeed": 1.0 / seconds["whole"],
            "tmem": peaks["whole"],
            "tspeed_cached": 1.0 / seconds["cached"],
            "tmem_cached": peaks["cached"],
            **load.facts(),
            **spread("tspeed", laps["whole"]),
            **spread("tspeed_cached", laps["cached"]),
        }
        found = config.results(
            "tspeed",
            latent=backbone.latent_config,
            parameters={"parameters": parameters, "denoiser_parameters": steps.parameters},
            times=times,
        )
        finish_with_results(record, found, kind="training_speed", done={"rounds": config.rounds})


def _peak(memory: PeakMemory, work: Callable[[], None]) -> int:
    with memory.counted():
        for _ in range(FIRST_STEPS):
            work()
    return memory.peak(work)


def _in_turn(ways: Mapping[str, Callable[[], None]], rounds: Rounds) -> dict[str, list[float]]:
    """Seconds of every step of each variant. Each round runs every variant once."""
    timers = {name: timed(step, clock=now) for name, step in ways.items()}
    with progress("steps", rounds.warmup + rounds.timed) as bar:
        return interleaved(
            timers, warmup=rounds.warmup, rounds=rounds.timed, after_round=bar.update
        )
