"""Health of the latent space: KL by channel, and size of first and later groups."""

from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from arch.interface import Posterior
from pvvae import distributed
from pvvae.config.reading import expected_form, read_object
from pvvae.files import is_file

MOMENTS = "latent_moments.json"
"""The checkpoint file that holds each process's latent moments since the last log line."""
ACTIVE = 0.01
"""Mean KL (nats) of a channel's elements above which it counts as used. Ours: the number that
Burda et al. (2016) put on the variance of a unit's mean; a channel below it carries
next to nothing."""


def latent_moments(
    posterior: Posterior, observed: Tensor | None = None, *, kept: Tensor | None = None
) -> Tensor:
    """Sums (c + 7,) over a batch's observed elements; they add up over batches and processes.

    The first c are each channel's KL, and the next is the number of elements per channel. Then come
    the count, sum of means and sum of second moments of first groups, and the same of later ones.

    Args:
        posterior: moments (B, c, t, h, w).
        observed: (B,) number of leading groups that were observed; None means all.
        kept: (B, 1, t, h, w), 1 at the cells that count; it replaces ``observed``.
    """
    mean, logvar = posterior.mean.detach().double(), posterior.logvar.detach().double()
    if kept is not None:
        seen = kept > 0
    elif observed is not None:
        groups = torch.arange(mean.shape[2], device=mean.device)
        seen = (groups < observed[:, None])[:, None, :, None, None]  # (B, 1, t, 1, 1)
    else:
        seen = torch.ones_like(mean[:, :1, :, :1, :1], dtype=torch.bool)
    second = mean.square() + logvar.exp()
    kl = 0.5 * (second - 1.0 - logvar)

    # Dropped groups may hold anything, so they are replaced instead of multiplied by zero.
    values = torch.stack([kl, torch.ones_like(mean), mean, second])
    sums = torch.where(seen, values, 0.0).sum(dim=(1, 4, 5))  # (4, c, t)
    channels, groups_of = sums[:2].sum(2), sums[1:].sum(1)
    return torch.cat([channels[0], channels[1, :1], groups_of[:, 0], groups_of[:, 1:].sum(1)])


def latent_health(
    moments: Tensor, *, channels: int | None = None, has_kl: bool = True
) -> dict[str, float | list[float]]:
    """The logged statistics of :func:`latent_moments`, summed over one or more whole steps.

    ``kl_channel`` is the mean KL of an element of each channel, ``channels_active`` how many are
    above 0.01; ``latent_mean_…`` and ``latent_std_…`` are of sampled latents, before any
    normalisation: a diffusion model meets first groups and later ones with one scale.

    If counts of codes follow the moments of the ``channels``, ``code_usage`` is the share of codes
    that occurred, and ``code_perplexity`` the exponential of their entropy.
    """
    channels = channels or len(moments) - 7
    moments, codes = moments[: channels + 7], moments[channels + 7 :]
    kl, count, rest = moments[:channels], moments[channels], moments[channels + 1 :]
    per_channel = (kl / count).tolist()
    found: dict[str, float | list[float]] = {}
    if has_kl:
        found["kl_channel"] = per_channel
        found["channels_active"] = sum(value > ACTIVE for value in per_channel)
    if len(codes):
        found["code_usage"] = int(codes.count_nonzero()) / len(codes)
        found["code_perplexity"] = float(torch.special.entr(codes / codes.sum()).sum().exp())
    for name, (elements, first, second) in zip(
        ("first", "later"), rest.view(2, 3).tolist(), strict=True
    ):
        if elements:  # images have no later groups
            mean = first / elements
            found[f"latent_mean_{name}"] = mean
            found[f"latent_std_{name}"] = max(0.0, second / elements - mean**2) ** 0.5
    return found


def moments_state(moments: Tensor | None) -> dict[str, Any]:
    """Gather the moments not yet logged, as checkpoint data by file name; a collective call."""
    if moments is None:
        return {}
    return {MOMENTS: {"ranks": distributed.gather_objects(moments.tolist())}}


def load_moments(folder: Path) -> Tensor | None:
    """This process's share of a checkpoint's moments, however many processes saved them."""
    path = folder / MOMENTS
    if not is_file(path):
        return None
    with expected_form(path):
        ranks = torch.tensor(read_object(path)["ranks"], dtype=torch.float64)
    return ranks[distributed.rank() :: distributed.world_size()].sum(0).to(distributed.device())
