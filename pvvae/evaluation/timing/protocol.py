"""The protocol of a speed measurement, printed beside every table of speeds."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

import torch

from arch.interface import Backbone, PeerConfig
from arch.ranges import Count, Number
from pvvae.config import check_ranges
from pvvae.data.clip_shape import ClipShape
from pvvae.errors import ConfigError
from pvvae.evaluation.timing.speed import Rounds, device_name
from pvvae.metrics.results import Results, Value
from pvvae.pretrained.vae_source import fresh_vae
from pvvae.run.interface import UNRECORDED
from pvvae.run.run import RunConfig

SPEED_INPUTS = {"vae": UNRECORDED, "vae.weights": UNRECORDED}
"""Speed depends on the network, but not on its weights."""


@dataclass(frozen=True, kw_only=True)
class SpeedConfig(ClipShape, RunConfig):
    """One network on one batch in one process; weights are fresh, since speed does not know them.

    The defaults are section 4.1's: clips of 17 x 256 x 256, a batch of 4, 100 rounds after 50.
    """

    vae: str | PeerConfig
    """Run folder of a VAE stage, or a peer; neither needs weights."""
    batch: Count = 4
    """Clips at a time."""
    warmup: Number = 50
    """Number of untimed warm-up iterations."""
    rounds: Count = 100
    """Rounds that are timed."""
    precision: Literal["fp32", "bf16"] = "bf16"
    """Compute precision. The paper names none; bf16, ours, as everybody trains and samples on
    GPUs."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def check(self, processes: int) -> None:
        if processes != 1:
            raise ConfigError(
                f"speed is measured with one process, got {processes}; give --processes 1"
            )

    @property
    def turns(self) -> Rounds:
        """How often everything is done."""
        return Rounds(warmup=self.warmup, timed=self.rounds)

    @property
    def shape(self) -> tuple[int, ...]:
        """(B, 3, T, H, W)."""
        return (self.batch, 3, self.frames, self.height, self.width)

    @property
    def dtype(self) -> torch.dtype:
        """What networks compute in."""
        return torch.bfloat16 if self.precision == "bf16" else torch.float32

    def build(self) -> "tuple[Backbone, int]":
        """The backbone, on the CPU in fp32, and the parameters of its VAE.

        Raises:
            ConfigError: if it does not load, or does not take the clips.
        """
        vae = fresh_vae(self.vae)
        self.grid(vae.backbone)
        return vae.backbone, sum(p.numel() for p in vae.parameters())

    def results(
        self, speed: str, *, latent: str, parameters: Mapping[str, int], times: Mapping[str, float]
    ) -> Results:
        """What results.json says.

        Args:
            speed: name of the metric.
            latent: the latents, as ``Backbone.latent_config`` has it.
            parameters: number of each network's, by the name that it has among the metrics.
            times: speed, memory (bytes) and the machine's load.
        """
        return Results(
            metrics={name: Value(value=number) for name, number in parameters.items()},
            protocol=self.protocol(speed),
            counts={"clips": self.batch},
            seeds={"clips": self.seed},
            facts={"latent": latent},
            times=times,
        )

    def protocol(self, speed: str) -> dict[str, Any]:
        """What results.json says of how a metric of this name was timed."""
        how = {
            "batch": self.batch,
            "precision": self.precision,
            "device": device_name(),
            "warmup": self.warmup,
            "rounds": self.rounds,
        }
        return {"size": self.size, speed: how}
