"""Clips of several lengths and resolutions in one row of tokens, with each attention kernel."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

import torch
from torch import Tensor

from arch.layers.attention import Call
from arch.vit import ViT, ViTConfig
from launchers.doctor.machine.attention import REFERENCE
from launchers.lab.gpu_checks.attention_kernels import usable_kernels
from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.in_turn import median_seconds
from launchers.lab.gpu_checks.rounding import DTYPES, within_rounding
from launchers.lab.gpu_checks.shipped_networks import fresh, shipped_backbone
from pvvae import distributed

SIZES = {
    "cuda": ("vit", ((17, 256, 256), (17, 384, 384), (1, 512, 512))),
    "cpu": ("tiny/vit", ((9, 64, 64), (9, 96, 96), (1, 128, 128))),
}
"""Backbone, and frames, height and width of each clip."""
MOST_PACKED_TIME = 1.0
"""Times the seconds of the other way. Ours: packing is there to be faster."""


@torch.inference_mode()
def packed() -> Iterator[Figure]:
    """Latents as of each clip by itself, and the time beside that and beside padding."""
    device = distributed.device()
    name, sizes = SIZES[device.type]
    config, dtype = shipped_backbone(name), DTYPES[device.type]
    assert isinstance(config, ViTConfig)
    config = replace(config, decoder_blocks=1)  # the encoder is what is asked about
    clips = _clips(sizes)
    exact = _one_by_one(fresh(config).double(), [clip.double() for clip in clips])
    clips = [clip.to(dtype) for clip in clips]
    call = Call.on(device, dtype, config.width // config.heads, learns=False)
    for kernel, computes in usable_kernels(device.type):
        if computes.obstacle(call) is None:
            network = fresh(replace(config, attention_backend=kernel)).to(dtype)
            usual = _one_by_one(network, clips)
            yield within_rounding(kernel, _packed(network, clips), usual=usual, exact=exact)
            yield from _speed(kernel, network, clips)


def _speed(kernel: str, network: ViT, clips: Sequence[Tensor]) -> Iterator[Figure]:
    """Seconds of one row, over those of the clips alone and of a batch of the largest."""
    largest = [max(sizes) for sizes in zip(*(clip.shape for clip in clips), strict=True)]
    padded = clips[0].new_zeros(len(clips), *largest[1:])
    seconds = median_seconds(
        {
            "packed": partial(_packed, network, clips),
            "one by one": partial(_one_by_one, network, clips),
            "padded": partial(network.encode, padded),
        }
    )
    for other in ("one by one", "padded"):
        # Torch's own kernel takes packed clips one after the other, so nothing is promised of it.
        most = None if kernel == REFERENCE and other == "one by one" else MOST_PACKED_TIME
        ratio = seconds["packed"] / seconds[other]
        yield Figure(name=f"{kernel}, times the seconds of {other}:", value=ratio, most=most)


def _clips(sizes: Sequence[tuple[int, int, int]]) -> list[Tensor]:
    """Noise (1, 3, T, H, W) of each size."""
    generator = torch.Generator().manual_seed(0)
    clips = [torch.rand(1, 3, *size, generator=generator) * 2.0 - 1.0 for size in sizes]
    return [clip.to(distributed.device()) for clip in clips]


def _one_by_one(network: ViT, clips: Sequence[Tensor]) -> list[Tensor]:
    return [network.encode(clip).mean for clip in clips]


def _packed(network: ViT, clips: Sequence[Tensor]) -> list[Tensor]:
    return [posterior.mean for posterior in network.encode_packed(clips)]
