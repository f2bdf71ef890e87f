"""Given groups for training with ``history``, where the encoder is not causal.

Such an encoder puts the future into the first latents of a whole clip, and a denoiser would learn
to read it there. Sampling has only the first frames, so training must encode them alone too.
"""

from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Backbone
from pvvae import distributed
from pvvae.denoiser.latent_source import LatentSource
from pvvae.denoiser.rollout import frames_of
from pvvae.errors import ConfigError
from pvvae.pretrained.vae_source import bare_backbone, open_vae
from pvvae.run.progress_bar import say


def leaking_backbone(latents: LatentSource) -> Backbone | None:
    """The network that made the latents, on this device, if its encoder sees later frames."""
    try:
        vae = latents.vae
        if isinstance(vae, str) and bare_backbone(Path(vae)).causal:
            return None
        backbone = open_vae(vae).backbone
    except ConfigError as error:
        say(f"history: assuming a causal encoder, since the VAE cannot be opened ({error})")
        return None
    if backbone.causal:
        return None
    say("history: the encoder is not causal, so given frames are encoded again at every step")
    return backbone.to(distributed.device())


@torch.no_grad()
def with_encoded_prefixes(
    backbone: Backbone, z: Tensor, known: Tensor, *, pixels: Tensor | None
) -> Tensor:
    """``z`` (B, c, t, h, w), its first ``known`` (B,) groups encoded from their frames alone.

    Args:
        backbone: made ``z``.
        z: latents of whole clips, not normalised.
        known: on the CPU.
        pixels: the clips (B, 3, T, H, W). Cached latents have none, so they are decoded.
    """
    z = z.clone()
    for i, groups in enumerate(known.tolist()):
        if groups:  # one at a time, so that results do not depend on the batch
            clip = backbone.decode(z[i : i + 1]) if pixels is None else pixels[i : i + 1]
            first = clip[:, :, : frames_of(groups, backbone)].clamp(-1.0, 1.0)
            z[i, :, :groups] = backbone.encode(first.to(z.device)).mean[0]
    return z
