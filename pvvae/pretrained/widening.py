"""Starting from a slightly different VAE: one with fewer latent channels, or with another head."""

from pathlib import Path

import torch
from torch import Tensor

from arch.interface import BackboneConfig
from pvvae import config as codec
from pvvae.errors import ConfigError, said_of
from pvvae.model import PredictiveVAE
from pvvae.pretrained.runs import require_same, vae_config


def is_narrower(source: Path, backbone: BackboneConfig) -> bool:
    """Whether ``source`` holds ``backbone`` with fewer latent channels.

    Raises:
        ConfigError: if it has fewer, but differs in more than that.
    """
    try:
        found = vae_config(source)[0]
    except ConfigError:  # the ordinary ways of loading take it, or say what is wrong with it
        return False
    if found.name != backbone.name or found.latent_channels >= backbone.latent_channels:
        return False
    with said_of(f"init: {source}"):
        wanted = backbone.narrowed(found)
    require_same(source, "backbone", codec.encode(found), codec.encode(wanted.portable()))
    return True


def is_variant(source: Path, backbone: BackboneConfig, *, same_latents: bool) -> bool:
    """Whether ``source`` holds another network, from which ``backbone`` can start all the same."""
    try:
        found = vae_config(source)[0]
    except ConfigError:  # as in is_narrower
        return False
    return found != backbone.portable() and backbone.can_start_from(
        found, same_latents=same_latents
    )


@torch.no_grad()
def widen(vae: PredictiveVAE, narrow: PredictiveVAE) -> None:
    """Copy ``narrow`` into the first latent channels of ``vae``.

    Old outputs get zero weights on new inputs. New outputs keep their fresh weights, so the new
    channels carry a signal that the decoder can learn to use.
    """
    old, new = narrow.backbone.latent_channels, vae.backbone.latent_channels
    first = torch.arange(old)
    places = {(old, new): first, (2 * old, 2 * new): torch.cat([first, new + first])}

    def place(name: str, before: int, after: int) -> Tensor:
        if before > old and after - before == new - old:  # latents, then other inputs
            return torch.cat([first, torch.arange(new, after)])
        if before != after and (before, after) not in places:
            raise ConfigError(f"init: {name} cannot be widened; set latent_channels to {old}")
        return places.get((before, after), torch.arange(before))

    weights = narrow.state_dict()
    for name, target in vae.state_dict().items():
        value = weights.get(name, target)  # the source may have no pad
        if value.shape == target.shape:
            target.copy_(value)
            continue
        for axis in range(1, value.ndim):
            shape = (*value.shape[:axis], target.shape[axis], *value.shape[axis + 1 :])
            index = place(name, value.shape[axis], target.shape[axis])
            value = value.new_zeros(shape).index_copy_(axis, index, value)
        target[place(name, len(value), len(target))] = value
