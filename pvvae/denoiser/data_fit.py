"""What a denoiser's run fits to its latents before step 1: channel scales and initial weights."""

from collections.abc import Callable
from dataclasses import replace
from functools import cached_property
from pathlib import Path

import torch
from torch import Tensor

from arch.interface import Backbone, Denoiser
from pvvae import distributed, seeding
from pvvae.data.latents.batches import LatentSource
from pvvae.data.latents.metadata import LatentScale
from pvvae.denoiser.latte_latents import check_decoder
from pvvae.pretrained.generator_files import latents_of
from pvvae.pretrained.learned_latents import latent_record
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.folder import checkpoint_folders
from pvvae.run.inputs import GENERATOR

FIT_CELLS, EFFECT_CELLS = 20_000, 160
"""The numbers of latent cells used to fit initial weights and to measure channel effects. Ours."""
NUDGE = 0.2
"""Deviation of the noise that measures a channel's effect, relative to the channel's own."""
LEAST_EFFECT = 1e-2
"""The floor on a channel's relative effect, so that an unused channel keeps a finite scale."""


class DenoiserFit:
    """Fits channel scales and initial weights on the main process; its methods are collective."""

    def __init__(self, latents: LatentSource, run: Path) -> None:
        self._latents, self._run = latents, run
        self._resumed = distributed.from_main(
            lambda: (run / GENERATOR).is_file() and bool(checkpoint_folders(run / "checkpoints"))
        )

    def weighted_scale(self, exponent: float) -> LatentScale:
        """A normalisation that weights each channel by (its effect on pixels) ** ``exponent``.

        The mean variance stays 1. A resumed run keeps the scale that it began with.
        """
        scale = self._latents.scale

        def deviations() -> tuple[float, ...]:
            if self._resumed:
                return latent_record(self._run).latents.std
            z = self._latents.preview_of_all(clips_with(EFFECT_CELLS, scale))
            weights = channel_effects(self._backbone, z, scale) ** exponent
            return tuple((scale.deviation * weights.square().mean().sqrt() / weights).tolist())

        return replace(latents_of(scale), std=distributed.from_main(deviations)).scale

    def initialise(self, denoiser: Denoiser, *, trained: bool) -> None:
        """Give the denoiser its :func:`fitted_start`, unless a checkpoint will replace it."""
        if not denoiser.starts_from_data or self._resumed:
            return
        scale = self._latents.scale

        def start() -> dict[str, Tensor]:
            z = self._latents.preview(clips_with(FIT_CELLS, scale))
            return fitted_start(denoiser, z, scale, lambda: self._backbone, trained=trained)

        denoiser.load_state_dict(distributed.from_main(start), strict=False)

    @cached_property
    def _backbone(self) -> Backbone:
        source = self._latents.vae
        vae = open_vae(source)
        name = source if isinstance(source, str) else source.name
        check_decoder(vae, self._latents.scale, key="latents", name=name)
        return vae.backbone


def clips_with(cells: int, scale: LatentScale) -> int:
    """The number of clips whose latents together have at least ``cells`` cells."""
    _, t, h, w = scale.shape
    return -(-cells // (t * h * w))


@torch.no_grad()
def fitted_start(
    denoiser: Denoiser,
    z: Tensor,
    scale: LatentScale,
    backbone: Callable[[], Backbone],
    *,
    trained: bool,
) -> dict[str, Tensor]:
    """The weights that a denoiser fits to the latents ``z``, which are not yet normalised.

    One that is ``trained`` already keeps its parameters. Its buffers are fitted again, since they
    belong to one VAE and one scale, and training cannot adapt them. ``backbone`` is opened only if
    the fit decodes.
    """
    found = denoiser.fitted_weights(
        scale.normalize(z), lambda z: _decode(backbone(), scale.denormalize(z))
    )
    kept = dict(denoiser.named_parameters()) if trained else {}
    return {name: value for name, value in found.items() if name not in kept}


@torch.no_grad()
def channel_effects(backbone: Backbone, z: Tensor, scale: LatentScale) -> Tensor:
    """The RMS pixel change (c,) from adding noise to each channel, relative to the largest."""
    noise = torch.randn(z.shape, generator=seeding.torch_generator(0, "channel effects"))
    pixels, effects = _decode(backbone, z), []
    for channel, deviation in enumerate(scale.deviation):
        nudged = z.clone()
        nudged[:, channel] += NUDGE * deviation * noise[:, channel]
        effects.append((_decode(backbone, nudged) - pixels).square().mean().sqrt())
    found = torch.stack(effects)
    return (found / found.max().clamp(min=1e-12)).clamp(min=LEAST_EFFECT)


def _decode(backbone: Backbone, z: Tensor) -> Tensor:
    """Pixels on the CPU, decoded clip by clip."""
    device = distributed.device()
    backbone.to(device)
    return torch.cat([backbone.decode(one[None].to(device)).cpu() for one in z])
