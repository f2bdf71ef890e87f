"""Given groups for training with ``history``, where the encoder is not causal.

Such an encoder puts the future into the first latents of a whole clip, and a denoiser would learn
to read it there. Sampling has only the first frames, so training must encode them alone too.
"""

from collections.abc import Collection
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Backbone, PeerConfig, Posterior
from pvvae import distributed
from pvvae.autoencoder.tiling import with_tile_key
from pvvae.data.latents.batches import LatentSource
from pvvae.denoiser.rollout import frames_of
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_source import bare_backbone, open_vae


def encode_given_alone(backbone: Backbone, x: Tensor, *, known: int) -> Posterior:
    """The posterior of clips (B, 3, T, H, W), whose first ``known`` groups see no later frames."""
    whole = backbone.encode(x)
    if backbone.causal or not known:
        return whole
    first = backbone.encode(x[:, :, : frames_of(known, backbone)])
    return Posterior(
        torch.cat([first.mean, whole.mean[:, :, known:]], dim=2),
        torch.cat([first.logvar, whole.logvar[:, :, known:]], dim=2),
    )


def like_latents(vae: PredictiveVAE, source: str | PeerConfig, latents: LatentSource) -> Backbone:
    """The backbone of ``vae``, in the tiles in which the latents were encoded."""
    height, width = (cells * vae.backbone.stride.space for cells in latents.scale.shape[2:])
    return with_tile_key(vae, source, latents.tile, frame=(height, width)).backbone


def leaking_backbone(
    latents: LatentSource, *, given: Collection[int] | None = None
) -> Backbone | None:
    """The latents' backbone, on this device, if it leaks later frames into the given groups.

    ``given`` are the numbers of groups that may be given; None is any.

    Raises:
        ConfigError: if the VAE is gone, so that the leak could be neither ruled out nor removed.
    """
    if given and set(given) == {latents.known}:
        return None
    try:
        vae = latents.vae
    except ConfigError:  # no encoder of ours made them
        return None
    try:
        if isinstance(vae, str) and bare_backbone(Path(vae)).causal:
            return None
        backbone = like_latents(open_vae(vae), vae, latents)
    except ConfigError as error:
        raise ConfigError(
            f"history: the given frames need the VAE that made the latents ({error}); put it "
            "back, or extract the latents with known=K and set history_groups=[K]"
        ) from None
    return None if backbone.causal else backbone.to(distributed.device())


@torch.no_grad()
def with_encoded_prefixes(
    backbone: Backbone, z: Tensor, known: Tensor, *, pixels: Tensor | None
) -> Tensor:
    """Re-encode the first ``known`` (B,) groups of ``z`` (B, c, t, h, w) without later frames.

    Args:
        backbone: the network that encoded ``z``.
        z: latents of whole clips, not normalised.
        known: the number of given groups of each clip, on the CPU.
        pixels: the clips (B, 3, T, H, W). Cached latents have none, so they are decoded.
    """
    z = z.clone()
    for i, groups in enumerate(known.tolist()):
        if groups:  # one at a time, so that results do not depend on the batch
            clip = backbone.decode(z[i : i + 1]) if pixels is None else pixels[i : i + 1]
            first = clip[:, :, : frames_of(groups, backbone)].clamp(-1.0, 1.0)
            z[i, :, :groups] = backbone.encode(first.to(z.device)).mean[0]
    return z
