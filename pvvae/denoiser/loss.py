"""The denoiser's loss. Training, validation, planning and the benchmarks all call it."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any

import torch
from torch import Tensor, nn

from arch.interface import Denoiser, Network, Text, tapped, widths_of
from arch.ranges import Share, Weight
from pvvae import seeding
from pvvae.config import check_ranges
from pvvae.denoiser.plugins import FeatureTermConfig, LossTermConfig, Prediction
from pvvae.denoiser.rectified_flow import (
    flow_loss,
    interpolate,
    known_times,
    velocity,
)
from pvvae.errors import ConfigError, quoted, said_of
from pvvae.training.monitoring.phases import phase
from pvvae.vae import TERM_PREFIX
from pvvae.vae.plugins.interface import mean_over_clips

FLOW = "flow"
"""The name under which the flow loss is logged."""


@dataclass(frozen=True)
class Noised:
    """A batch of latents with its random draws."""

    x: Tensor
    """(B, c, t, h, w) normalised latents."""
    noise: Tensor
    """Standard normal noise, in the shape of ``x``."""
    time: Tensor
    """The flow time of each clip, (B,), or of each latent frame, (B, t)."""
    label: Tensor | None = None
    """(B,) classes, the null label where one was dropped; None without classes."""
    known: Tensor | None = None
    """(B,) leading groups that are given without noise; None if the run gives none."""
    text: Text | None = None
    """Encoded captions, empty where one was dropped; None without text."""
    pixels: Tensor | None = None
    """The clips (B, 3, T, H, W), if a term needs them."""
    step: int = 0


@dataclass(frozen=True, kw_only=True)
class LossConfig:
    """The flow loss and further terms. The defaults are the paper's plain mean squared error."""

    min_time: Share = 0.0
    """Timestep below which the loss is scaled by (t / ``min_time``)², where t = 0 is clean data; in
    that range it becomes a loss on the clean latent. A denoiser that predicts the clean latent
    needs it, and Latte with ``target: clean`` takes 0.05 if this is 0."""
    weight_motion: Weight = 0.0
    """Extra loss weight on the part of the error that varies between latent frames."""
    weight_flow: Weight = field(default=1.0, metadata={"omit_default": True})
    """Factor on the flow loss; with 0, only ``terms`` are trained. Validation measures the flow
    loss in any case."""
    terms: dict[str, LossTermConfig | None] | None = field(
        default=None, metadata={"omit_default": True}
    )
    """Further losses, under labels of your choice. A null entry removes an inherited one."""

    def __post_init__(self) -> None:
        check_ranges(self)
        for label in self.active_terms:
            if not label.isidentifier():
                raise ConfigError(
                    f"loss.terms: the label {quoted(label)} cannot name a term; use letters, "
                    "digits and underscores"
                )
        if not (self.weight_flow or any(term.weight for term in self.active_terms.values())):
            raise ConfigError(
                "loss.weight_flow: is 0, and loss.terms has no weight, so nothing would be "
                "learned; set one of them"
            )

    @property
    def active_terms(self) -> dict[str, LossTermConfig]:
        """The terms that are not null, sorted so that the order of keys does not matter."""
        return {label: term for label, term in sorted((self.terms or {}).items()) if term}

    @property
    def feature_terms(self) -> dict[str, FeatureTermConfig]:
        """The terms that run inside :class:`DenoiserWithTerms`."""
        return {k: v for k, v in self.active_terms.items() if isinstance(v, FeatureTermConfig)}

    @property
    def pixel_terms(self) -> list[str]:
        """The labels of the terms that need the clips."""
        return [label for label, term in self.active_terms.items() if term.needs_pixels]

    def total(self, losses: Mapping[str, Tensor]) -> Tensor:
        """The scalar weighted sum of the losses from :func:`denoising_losses`."""
        total = losses[FLOW] if self.weight_flow == 1 else self.weight_flow * losses[FLOW]
        for label, term in self.active_terms.items():
            total = total + term.weight * losses[TERM_PREFIX + label]
        return total


PLAIN = LossConfig()


def with_terms(denoiser: Denoiser, config: LossConfig, *, seed: int) -> Network:
    """Wrap a denoiser with its feature losses, if any; ConfigError if one does not fit it."""
    terms = config.feature_terms
    return DenoiserWithTerms(denoiser, terms, seed=seed) if terms else denoiser


class DenoiserWithTerms(Network):
    """A denoiser and the losses on its hidden features, so that one engine trains them all."""

    def __init__(
        self, denoiser: Denoiser, terms: Mapping[str, FeatureTermConfig], *, seed: int
    ) -> None:
        super().__init__()
        # `read_network` finds the denoiser's weights in a checkpoint by this name.
        self.bare_denoiser, self.terms = denoiser, nn.ModuleList()
        self._taps = denoiser.hidden_taps()
        self._blocks: dict[str, Sequence[int]] = {}
        for label, term in terms.items():
            with torch.random.fork_rng(devices=[]), said_of(f"loss.terms.{label}"):
                torch.default_generator.manual_seed(seeding.key(seed, "loss term", label))
                self._blocks[label] = blocks = term.blocks(len(self._taps))
                self.terms.append(term.build_loss(widths_of(self._taps, blocks)))

    @property
    def segments(self) -> tuple[nn.Module, ...]:
        """The denoiser's units of activation checkpointing and compilation."""
        return self.bare_denoiser.segments

    def forward(self, x: Tensor, *inputs: Any) -> Any:
        """The velocity; if a :class:`Noised` follows the inputs, also the losses (B,) by label."""
        if not isinstance(batch := inputs[-1], Noised):
            return self.bare_denoiser(x, *inputs)
        with tapped(self._taps, chain(*self._blocks.values()), x.shape[2:]) as features:
            predicted = self.bare_denoiser(x, *inputs[:-1])
        prediction = _prediction(predicted.float(), batch)
        losses = {}
        for (label, blocks), term in zip(self._blocks.items(), self.terms, strict=True):
            with phase(f"loss.{label}"):
                losses[label] = term(tuple(features[i].to(x.dtype) for i in blocks), prediction)
        return predicted, losses


def denoising_loss(
    denoiser: Callable[..., Tensor],
    batch: Noised,
    config: LossConfig = PLAIN,
    *,
    dtype: torch.dtype = torch.float32,
) -> Tensor:
    """Compute the total scalar training loss, casting the denoiser's input to ``dtype``."""
    return config.total(denoising_losses(denoiser, batch, config, dtype=dtype))


def denoising_losses(
    denoiser: Callable[..., Any], batch: Noised, config: LossConfig, *, dtype: torch.dtype
) -> dict[str, Tensor]:
    """The mean flow loss () over the groups that are not given, and each term's unweighted mean.

    Raises:
        ConfigError: unless each term has one value for each clip.
    """
    x, noise, known, time = batch.x, batch.noise, batch.known, batch.time
    if known is not None:
        time = known_times(time, known, groups=x.shape[2])
    given = (batch.label,) if batch.text is None else (batch.label, batch.text)
    inputs = (interpolate(x, noise, time).to(dtype), time, *given)
    inner: dict[str, Tensor] = {}
    with phase("denoiser"):
        if config.feature_terms:
            output, inner = denoiser(*inputs, batch)
        else:
            output = denoiser(*inputs)
    predicted = output.float()
    with phase("loss.flow"):
        means = {FLOW: _flow_losses(predicted, batch, config).mean()}
    for label, term in config.active_terms.items():
        with phase(f"loss.{label}"):
            loss = inner[label] if label in inner else term.loss(_prediction(predicted, batch))
        means[TERM_PREFIX + label] = mean_over_clips(loss, len(x), where=f"loss.terms.{label}")
    return means


def _flow_losses(predicted: Tensor, batch: Noised, config: LossConfig) -> Tensor:
    x, noise, known = batch.x, batch.noise, batch.known
    scored, by_group = predicted, batch.time.ndim == 2
    if config.min_time and by_group:  # scale each group's error, and so its loss by the square
        share = (batch.time / config.min_time).clamp(max=1.0)[:, None, :, None, None]
        scored = velocity(x, noise).float().lerp(predicted, share)
    losses = flow_loss(scored, x, noise, known=known)
    if config.weight_motion:
        # The error's variance over groups is its mean square less the square of its mean.
        steady = _mean_over_groups(scored - velocity(x, noise), known).square().mean((1, 2, 3))
        losses = losses + config.weight_motion * (losses - steady)
    if config.min_time and not by_group:
        losses = losses * (batch.time / config.min_time).clamp(max=1.0).square()
    return losses


def _prediction(predicted: Tensor, batch: Noised) -> Prediction:
    clips, _, groups = predicted.shape[:3]
    generated = predicted.new_ones(clips, groups)
    if batch.known is not None:
        generated = known_times(generated[:, 0], batch.known, groups=groups)
    return Prediction(
        velocity=predicted,
        x=batch.x.float(),
        noise=batch.noise.float(),
        time=batch.time.float().reshape(clips, 1, -1, 1, 1),
        generated=generated[:, None, :, None, None],
        pixels=batch.pixels,
        step=batch.step,
    )


def _mean_over_groups(error: Tensor, known: Tensor | None) -> Tensor:
    """Average (B, c, t, h, w) over t, leaving out the ``known`` (B,) leading groups."""
    if known is None:
        return error.mean(dim=2)
    generated = torch.arange(error.shape[2], device=error.device) >= known[:, None]
    shares = generated / generated.sum(dim=1, keepdim=True)
    return (error * shares[:, None, :, None, None]).sum(dim=2)
