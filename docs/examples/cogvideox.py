"""CogVideoX's VAE from diffusers as a backbone, at any width and with random weights."""

from dataclasses import dataclass

from diffusers import AutoencoderKLCogVideoX

from arch.interface import Backbone, BackboneConfig, Posterior, Stride
from arch.registry import register


@register(BackboneConfig, "diffusers_cogvideox")
@dataclass(frozen=True, kw_only=True)
class CogVideoXConfig(BackboneConfig):
    widths: tuple[int, int, int, int]
    blocks: int
    norm_groups: int

    def build(self):
        return CogVideoX(self)


class CogVideoX(Backbone):
    stride = Stride(time=4, space=8)
    causal = False  # its convolutions are, but its group norms average over time

    def __init__(self, config):
        super().__init__()
        self.latent_channels = config.latent_channels
        vae = AutoencoderKLCogVideoX(
            latent_channels=config.latent_channels,
            block_out_channels=config.widths,
            layers_per_block=config.blocks,
            norm_num_groups=config.norm_groups,
        )
        self.encoder, self.decoder = vae.encoder, vae.decoder

    def encode(self, x, observed=None):
        if observed is not None:
            return self.encode_each(x, observed)
        return Posterior.from_moments(self.encoder(x)[0])

    def decode(self, z):
        if z.shape[2] % 2:
            return self.decoder(z)[0]
        # Only with an odd number of latent frames does the first become a single frame.
        return self.decoder(z[:, :, [*range(z.shape[2]), -1]])[0][:, :, :-4]
