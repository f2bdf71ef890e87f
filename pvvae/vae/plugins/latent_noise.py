"""Noise on the latents, which the decoder learns to remove (l-DeTok, RAE)."""

from dataclasses import dataclass
from typing import Literal

from arch.interface import LatentFacts
from arch.ranges import Positive
from arch.registry import register
from pvvae.vae.plugins.interface import DecoderInput, Draws, Regularizer, RegularizerConfig

PUBLISHED_SCALE = {"interpolate": 3.0, "add": 0.8}


@register(RegularizerConfig, "latent_noise")
@dataclass(frozen=True, kw_only=True)
class LatentNoiseConfig(RegularizerConfig):
    """Decode noisy latents, with a noise level u ~ U(0, 1) for each clip. Pads stay clean."""

    mode: Literal["interpolate", "add"] = "interpolate"
    """How noise is applied to the latent z, at a uniformly random level u: interpolate gives (1 -
    u) z + u noise, as in l-DeTok, and add gives z + u noise, as in RAE."""
    scale: Positive | None = None
    """Standard deviation of the noise; null is 3.0 to interpolate and 0.8 to add."""

    def build(self, latents: LatentFacts) -> Regularizer:
        return LatentNoise(self)


class LatentNoise(Regularizer):
    def __init__(self, config: LatentNoiseConfig) -> None:
        super().__init__()
        self.adds = config.mode == "add"
        self.scale = config.scale or PUBLISHED_SCALE[config.mode]

    def transform(self, inputs: DecoderInput, draws: Draws) -> DecoderInput:
        z = inputs.z
        level = draws.named("level").uniform(1, 1, 1, 1, device=z.device) * inputs.kept
        noise = self.scale * draws.normal(*z.shape[1:], device=z.device)
        return inputs._replace(z=z + level * (noise if self.adds else noise - z))
