"""How much of the time for decoding samples overlaps with denoising."""

from collections.abc import Callable, Iterator

import torch
from torch import Tensor

from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.shipped_networks import shipped_backbone, shipped_denoiser
from pvvae import distributed
from pvvae.data.latents.metadata import LatentScale
from pvvae.data.video.pixels import to_uint8
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.sampling import Generation, Labels
from pvvae.run.items import BackgroundWorker
from pvvae.workflows.evaluate.timing.speed import now

DECODING_SIZES = {"cuda": ("cnn", "latte", 16, 16, 100), "cpu": ("tiny/cnn", "tiny/latte", 2, 4, 2)}
"""Backbone, denoiser, samples at once, latent cells of an edge, steps: the paper's, or tiny."""
GROUPS = 5
"""Latent frames of 17 frames at a stride of four."""
BLOCKS = 3


def hidden_decoding() -> Iterator[Figure]:
    """Denoising and decoding by themselves, then as the stage ``generate`` does both."""
    generation, batch = _generation()
    blocks = [range(i * batch, (i + 1) * batch) for i in range(BLOCKS)]
    _write(generation.begin(blocks[0], done=_ignore))  # the first one loads libraries
    began = now()
    decoders = [generation.begin(block, done=_ignore) for block in blocks]
    denoised = now()
    for decode in decoders:
        _write(decode)
    decoded = now()
    background = BackgroundWorker()
    for block in blocks:
        decode = generation.begin(block, done=_ignore)
        background.submit(lambda decode=decode: _write(decode))  # type: ignore[misc]
    background.settle()
    both = now() - decoded
    alone, decoding = denoised - began, decoded - denoised
    yield Figure(name=f"{BLOCKS} x {batch} samples, denoising:", value=alone, unit="s")
    yield Figure(name="decoding:", value=decoding, unit="s")
    yield Figure(name="one behind the other:", value=both, unit="s")
    yield Figure(name="of decoding, hidden:", value=hidden(alone, decoding, both))


def hidden(denoising: float, decoding: float, both: float) -> float:
    """Share of decoding that took no time of its own; the last block's has nothing to hide behind.

    Below 0 where each slows the other down, as on a CPU that one of them fills.
    """
    return (denoising + decoding - both) / decoding


def _generation() -> tuple[Generation, int]:
    """Fresh networks, which do not matter for speed, and how many samples are made at once."""
    device = distributed.device()
    backbone_name, latte, batch, cells, steps = DECODING_SIZES[device.type]
    backbone, denoiser = shipped_backbone(backbone_name).build(), shipped_denoiser(latte).build()
    channels = backbone.latent_channels
    shape = (channels, GROUPS, cells, cells)
    ones = [1.0] * channels
    generation = Generation(
        denoiser=denoiser.eval().to(device),
        dtype=torch.float32,
        backbone=backbone.eval().to(device),
        scale=LatentScale(mean=ones, deviation=ones, shape=shape, classes=(), encoder=""),
        shape=shape,
        sampler=SamplerConfig(steps=steps),
        labels=Labels(seed=0, choices=()),
        seed=0,
        device=device,
    )
    return generation, batch


def _write(decode: Callable[[], Tensor]) -> None:
    """To the bytes that are written."""
    with torch.inference_mode():
        to_uint8(decode())


def _ignore(share: float) -> None:
    """Take no note of the progress."""
