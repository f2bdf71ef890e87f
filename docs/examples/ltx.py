"""LTX-Video's VAE from diffusers as a backbone, at any width and with random weights."""

from dataclasses import dataclass

from diffusers import AutoencoderKLLTXVideo

from arch.interface import Backbone, BackboneConfig, Posterior, Stride
from arch.registry import register


@register(BackboneConfig, "diffusers_ltx")
@dataclass(frozen=True, kw_only=True)
class LTXConfig(BackboneConfig):
    widths: tuple[int, int, int]
    blocks: int

    def build(self):
        return LTX(self)


class LTX(Backbone):
    stride = Stride(time=4, space=16)  # patches of 4 x 4 pixels, and two halvings
    causal = True  # only the encoder has to be

    def __init__(self, config):
        super().__init__()
        self.latent_channels = config.latent_channels
        blocks, halvings = (config.blocks,) * 4, (True, True, False)
        vae = AutoencoderKLLTXVideo(
            latent_channels=config.latent_channels,
            block_out_channels=config.widths,
            decoder_block_out_channels=config.widths,
            layers_per_block=blocks,
            decoder_layers_per_block=blocks,
            spatio_temporal_scaling=halvings,
            decoder_spatio_temporal_scaling=halvings,
        )
        self.encoder, self.decoder = vae.encoder, vae.decoder

    @property
    def segments(self):
        return (*self.encoder.down_blocks, *self.decoder.up_blocks)

    def encode(self, x, observed=None):
        return Posterior.from_moments(self.encoder(x))

    def decode(self, z):
        return self.decoder(z)
