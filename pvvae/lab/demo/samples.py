"""Clips sampled by a denoiser, for the demo page."""

from collections.abc import Sequence
from dataclasses import replace

import torch

from pvvae import config as codec
from pvvae import distributed
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import frames_of
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.lab.demo.cast import Sampler

SAMPLES, STEPS = 10, 20
"""Ours: two of each class, and Euler steps for a denoiser that recommends no number."""
GUIDANCE = 2.0
"""Ours: by classes (Ho and Salimans 2022). Without it a fifth of the CNN's samples are empty."""
KNOWN = 2
"""Groups of frames that a continuation is given."""


def generated(sampler: Sampler, *, samples: int = SAMPLES) -> list[tuple[str, Frames]]:
    """(class, frames (T, H, W, 3)) of each sample, all classes in turn."""
    denoiser, scale = sampler.denoiser, sampler.scale
    made = []
    kinds = scale.learned if denoiser.num_classes else (0,)
    count = max(samples // len(kinds), 1)
    for kind in kinds:
        generation = _generation(sampler, kind)
        block = range(kind * count, (kind + 1) * count)
        with torch.inference_mode():
            clips = to_uint8(generation.begin(block, done=lambda _: None)())
        label = scale.classes[kind] if denoiser.num_classes and scale.classes else ""
        made += [(label, clip) for clip in clips]
    return made


def continued(sampler: Sampler, clips: Sequence[Frames]) -> list[Frames]:
    """Each clip with generated frames after its first ``KNOWN`` groups."""
    seen = frames_of(KNOWN, sampler.vae.backbone)
    first = torch.cat([to_pixels(clip[:seen]) for clip in clips])
    cells = (side // sampler.vae.backbone.stride.space for side in first.shape[3:])
    generation = _generation(sampler, sampler.denoiser.num_classes)
    made = replace(generation, shape=(*generation.shape[:2], next(cells), next(cells))).roll_out(
        range(len(clips)), first, frames=len(clips[0]), known=KNOWN, done=lambda _: None
    )
    return list(to_uint8(made))


def _generation(sampler: Sampler, kind: int) -> Generation:
    denoiser = sampler.denoiser.to(distributed.device())
    defaults = {"steps": STEPS, "time_shift": sampler.time_shift}
    settings = codec.decode(SamplerConfig, {**defaults, **sampler.recommended})
    return Generation(
        denoiser=denoiser,
        dtype=torch.float32,
        backbone=sampler.vae.backbone,
        scale=sampler.scale,
        shape=sampler.scale.shape,
        sampler=replace(settings, guidance=GUIDANCE if denoiser.num_classes else 1.0),
        labels=Labels(seed=0, choices=[kind] if denoiser.num_classes else []),
        seed=0,
        device=distributed.device(),
    )
