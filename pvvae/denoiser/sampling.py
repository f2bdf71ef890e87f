"""Sampling videos: draw each sample's noise and class, run the denoiser, and decode.

Sample i depends only on (seed, i), so any number of processes makes the same samples. A different
batch size changes only the rounding.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import groupby

import torch
from torch import Tensor

from arch.interface import Backbone, Denoiser
from pvvae import seeding
from pvvae.data.latent_scale import LatentScale
from pvvae.denoiser.rectified_flow import OnStep, SamplerConfig, continuing, guided, sample
from pvvae.denoiser.rollout import roll_out

Done = Callable[[float], None]
"""Called with the fraction of a batch that is done, from 0 to 1."""


@dataclass(frozen=True, kw_only=True)
class Labels:
    """The class of every sample."""

    seed: int
    choices: Sequence[int]
    """Classes to draw from; empty if the data have none."""
    given: Sequence[int] | None = None
    """The class of each sample, if they are fixed instead of drawn."""

    def of(self, index: int) -> int:
        """The class of sample ``index``; 0 if there are no classes."""
        if self.given is not None:
            return self.given[index]
        generator = seeding.numpy_generator(self.seed, "label", index)
        drawn = int(generator.integers(max(len(self.choices), 1)))
        return self.choices[drawn] if self.choices else 0


@dataclass(frozen=True, kw_only=True)
class Generation:
    """A denoiser and a VAE on one device, with the settings that all samples share."""

    denoiser: Denoiser
    dtype: torch.dtype
    """The denoiser's compute precision; the sampler's state is float32."""
    backbone: Backbone
    scale: LatentScale
    """Normalisation of the latents that the denoiser was trained on."""
    shape: tuple[int, int, int, int]
    """(c, t, h, w) of one window of latents."""
    sampler: SamplerConfig
    labels: Labels
    seed: int
    device: torch.device

    def begin(self, block: range, *, done: Done) -> Callable[[], Tensor]:
        """Denoise ``block``, and return a function that decodes it to (B, 3, T, H, W)."""
        z = self.latents(block, None, 0, done=done)
        return lambda: self.backbone.decode(self.scale.denormalize(z))

    def roll_out(
        self, block: range, first: Tensor | None, *, frames: int, known: int, done: Done
    ) -> Tensor:
        """Videos (B, 3, frames, H, W), window by window, by ``roll_out``."""
        with torch.inference_mode():
            return roll_out(
                self.backbone,
                self.scale,
                lambda given, window: self.latents(block, given, window, done=done),
                frames=frames,
                known=known,
                first=None if first is None else first.to(self.device),
            )

    def videos(
        self, block: range, firsts: Sequence[Tensor] | None, *, frames: int, known: int, done: Done
    ) -> Callable[[], Tensor]:
        """Generate in one window if ``known`` is 0, else window by window.

        Returns a function that gives the pixels (B, 3, T, H, W); a rollout has already decoded
        them. ``firsts`` holds the given frames (1, 3, T, H, W) of each sample, and their T may
        differ.
        """
        if not known:
            return self.begin(block, done=done)
        if firsts is None:
            video = self.roll_out(block, None, frames=frames, known=known, done=done)
            return lambda: video
        videos = []
        for _, alike in groupby(zip(block, firsts, strict=True), key=lambda one: one[1].shape):
            numbers, given = zip(*alike, strict=True)
            part = range(numbers[0], numbers[-1] + 1)
            videos.append(
                self.roll_out(part, torch.cat(given), frames=frames, known=known, done=done)
            )
        return lambda: torch.cat(videos)

    def latents(self, block: range, known: Tensor | None, window: int, *, done: Done) -> Tensor:
        """Normalised latents (B, c, t, h, w) of a window of the samples in ``block``.

        Args:
            block: indices of the samples.
            known: (B, c, k, h, w) given leading groups.
            window: index of the window; each has its own noise.
            done: called after every step.
        """
        noise = torch.stack([self._noise(i, window) for i in block]).to(self.device)
        label = None
        if self.denoiser.num_classes:
            label = torch.tensor([self.labels.of(i) for i in block], device=self.device)
        velocity = guided(
            self._velocity if known is None else continuing(self._velocity, known),
            label=label,
            null_label=self.denoiser.num_classes,
            config=self.sampler,
        )
        on_step: OnStep = lambda step, _: done(step / self.sampler.steps)  # noqa: E731
        with torch.inference_mode():
            z = sample(velocity, noise, self.sampler, on_step=on_step)
        return z if known is None else torch.cat([known, z[:, :, known.shape[2] :]], dim=2)

    def _noise(self, index: int, window: int) -> Tensor:
        place = [window] if window else []
        generator = seeding.torch_generator(self.seed, "sample", index, *place)
        return torch.randn(self.shape, generator=generator)

    def _velocity(self, x: Tensor, time: Tensor, label: Tensor | None) -> Tensor:
        velocity: Tensor = self.denoiser(x.to(self.dtype), time, label)
        return velocity.clone()  # a compiled denoiser may reuse its output buffer
