"""Long and large clips through the paper's VAE: in chunks, in tiles, and exported."""

from collections.abc import Iterator
from functools import partial

import numpy as np
import torch
from numpy.typing import NDArray

from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.shipped_networks import shipped_backbone
from pvvae import distributed
from pvvae.autoencoder.export.graphs import Decode
from pvvae.autoencoder.long_video import Frames, Rebuilder
from pvvae.autoencoder.tiling import Tiling
from pvvae.model import PredictiveVAE
from pvvae.workflows.evaluate.timing.speed import now

LARGE_CLIP_SIZES = {"cuda": ("cnn", 33, 17, 512, 256, 64), "cpu": ("tiny/cnn", 9, 5, 64, 32, 16)}
"""Backbone, frames in all and of a chunk, edge of the picture and of a tile, overlap."""
LEVEL = 1.0
"""Levels, of 255: another order of sums may round a value to its neighbour."""
PROGRAM = 1e-5
"""Relative error of an exported program in fp32. Ours: the same kernels, in another order."""


def large_clips() -> Iterator[Figure]:
    """A stream gives what the whole clip gives, and a program what the network does.

    What tiles cost in seams wants trained weights: `pvvae bench tiles`.
    """
    device = distributed.device()
    name, frames, chunk, edge, tile, overlap = LARGE_CLIP_SIZES[device.type]
    torch.manual_seed(0)
    vae = PredictiveVAE(shipped_backbone(name).build()).eval().to(device)
    clip = np.random.default_rng(0).integers(0, 256, (frames, edge, edge, 3), np.uint8)
    rebuilt = partial(_rebuilt, vae, clip)
    whole, alone = rebuilt(frames, None)
    streamed, _ = rebuilt(chunk, None)
    yield Figure(
        name=f"{chunk} of {frames} frames at a time:", value=_away(streamed, whole), most=LEVEL
    )
    _, cut = rebuilt(frames, Tiling(size=tile, overlap=overlap))
    yield Figure(name="whole pictures:", value=alone, unit="s")
    yield Figure(name=f"tiles of {tile}:", value=cut, unit="s")
    yield Figure(name="exported decoder:", value=_exported(vae, chunk, tile), most=PROGRAM)


def _rebuilt(
    vae: PredictiveVAE, clip: Frames, frames: int, tiling: Tiling | None
) -> tuple[NDArray[np.int64], float]:
    """What becomes of a clip, ``frames`` at a time, and the seconds."""
    began = now()
    chunks = [found for _, found in Rebuilder(vae, frames=frames, tiling=tiling).rebuild(clip)]
    return np.concatenate(chunks).astype(np.int64), now() - began


def _away(one: NDArray[np.int64], other: NDArray[np.int64]) -> float:
    return float(np.abs(one - other).max())


@torch.no_grad()
def _exported(vae: PredictiveVAE, frames: int, edge: int) -> float:
    """Largest error of torch.export's program of the decoder, relative to the largest value."""
    backbone = vae.backbone
    cells = edge // backbone.stride.space
    shape = (1, backbone.latent_channels, backbone.latent_frames(frames), cells, cells)
    z = torch.randn(shape, generator=torch.Generator().manual_seed(0)).to(distributed.device())
    decode = Decode(backbone)
    program = torch.export.export(decode, (z,), strict=False).module()
    right = decode(z)
    return float((program(z) - right).abs().max() / right.abs().max())
