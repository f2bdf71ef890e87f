"""A second decoder, which rebuilds the clip from noised latents and is discarded after training."""

from dataclasses import dataclass

import torch
from torch import Tensor

from arch.interface import LatentFacts
from arch.ranges import Share
from arch.registry import register
from arch.vit import Decoder, ViTConfig
from pvvae.vae.losses import squared_error, temporal_difference
from pvvae.vae.plugins import Draws, Encoded, LatentLossConfig, Regularizer, RegularizerConfig


@register(RegularizerConfig, "second_decoder")
@dataclass(frozen=True, kw_only=True)
class SecondDecoderConfig(LatentLossConfig):
    """The errors of pixels and of their changes, from latents noised as in flow matching."""

    max_time: Share = 0.8
    """The share of noise is uniform between 0 and this."""

    def build(self, latents: LatentFacts) -> Regularizer:
        return SecondDecoder(latents, max_time=self.max_time)


class SecondDecoder(Regularizer):
    """It also predicts the dropped groups, so it needs ``objective.drop: sample``."""

    def __init__(self, latents: LatentFacts, *, max_time: float) -> None:
        super().__init__()
        self.max_time = max_time
        time, space = latents.stride
        network = ViTConfig(
            latent_channels=latents.channels,
            patch=(time, space, space),
            width=64,
            heads=2,
            mlp_ratio=2,
            encoder_blocks=1,
            decoder_blocks=2,
            rope_base=10,
            attention="full",
            window=None,
            attention_backend="auto",
        )
        self.decoder = Decoder(network)

    def loss(self, encoded: Encoded, draws: Draws) -> Tensor:
        z, kept = encoded.z, encoded.kept
        # The noise follows each channel's scale, or the encoder would escape it by growing.
        power = z.square().sum((2, 3, 4), keepdim=True) / kept.sum((2, 3, 4), keepdim=True)
        noise = torch.sqrt(power + 1e-8) * draws.normal(*z.shape[1:], device=z.device)
        time = self.max_time * draws.named("time").uniform(1, 1, 1, 1, device=z.device)
        recon = self.decoder(kept * ((1 - time) * z + time * noise))
        return squared_error(recon, encoded.x) + temporal_difference(recon, encoded.x)
