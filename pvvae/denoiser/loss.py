"""The denoiser's loss. Training, validation, planning and the benchmarks all call it."""

from collections.abc import Callable
from dataclasses import dataclass

import torch
from torch import Tensor

from arch.interface import Text
from arch.ranges import Share, Weight
from pvvae.config import check_ranges
from pvvae.denoiser.rectified_flow import (
    flow_loss,
    interpolate,
    known_times,
    velocity,
)


@dataclass(frozen=True)
class Noised:
    """A batch of latents with its random draws."""

    x: Tensor
    """(B, c, t, h, w) normalised latents."""
    noise: Tensor
    """Like ``x``."""
    time: Tensor
    """(B,)."""
    label: Tensor | None = None
    """(B,) classes, the null label where one was dropped; None without classes."""
    known: Tensor | None = None
    """(B,) leading groups that are given without noise; None if the run gives none."""
    text: Text | None = None
    """Encoded captions, empty where one was dropped; None without text."""


@dataclass(frozen=True, kw_only=True)
class LossConfig:
    """Weights within the flow loss. The defaults are the paper's plain mean squared error."""

    min_time: Share = 0.0
    """Times t below this count (t / ``min_time``)² as much, which makes the loss there that of the
    clean latent. A denoiser that predicts the clean latent needs it."""
    weight_motion: Weight = 0.0
    """Extra weight of the part of the error that changes from group to group."""

    def __post_init__(self) -> None:
        check_ranges(self)


PLAIN = LossConfig()


def denoising_loss(
    denoiser: Callable[..., Tensor],
    batch: Noised,
    config: LossConfig = PLAIN,
    *,
    dtype: torch.dtype = torch.float32,
) -> Tensor:
    """Mean flow loss () over the groups that are not given; the denoiser takes ``dtype``."""
    x, noise, known, time = batch.x, batch.noise, batch.known, batch.time
    if known is not None:
        time = known_times(time, known, groups=x.shape[2])
    given = (batch.label,) if batch.text is None else (batch.label, batch.text)
    predicted = denoiser(interpolate(x, noise, time).to(dtype), time, *given).float()
    losses = flow_loss(predicted, x, noise, known=known)
    if config.weight_motion:
        # The error's variance over groups is its mean square less the square of its mean.
        steady = _mean_over_groups(predicted - velocity(x, noise), known).square().mean((1, 2, 3))
        losses = losses + config.weight_motion * (losses - steady)
    if config.min_time:
        losses = losses * (batch.time / config.min_time).clamp(max=1.0).square()
    return losses.mean()


def _mean_over_groups(error: Tensor, known: Tensor | None) -> Tensor:
    """(B, c, t, h, w) -> (B, c, h, w), without the ``known`` (B,) leading groups."""
    if known is None:
        return error.mean(dim=2)
    generated = torch.arange(error.shape[2], device=error.device) >= known[:, None]
    shares = generated / generated.sum(dim=1, keepdim=True)
    return (error * shares[:, None, :, None, None]).sum(dim=2)
