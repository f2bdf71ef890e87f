"""Random clips and latents for timing, so that a bench needs no download."""

from pathlib import Path

import numpy as np
import torch
from numpy.typing import NDArray

from pvvae.data.latents.shards import channel_statistics, shard_path, write_shard, write_statistics
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video

SIZE = 64
"""The default height and width of the clips, in pixels."""
FRAMES = 17
"""The paper's clip (section 4.1)."""
VIDEOS = 8
LATENTS = 256
"""The number of latents. Ours, like ``VIDEOS``: more than a batch, and made in a second."""


def make_shards(folder: Path, *, size: int = SIZE, frames: int = FRAMES, first: int = 0) -> Path:
    """Pack videos of sliding noise, reusing any that exist, and return the folder of shards.

    The videos have consecutive seeds from ``first``.
    """
    for number in range(VIDEOS):
        path = folder / "videos" / f"{number}.mp4"
        path.parent.mkdir(parents=True, exist_ok=True)
        if not path.exists():  # else those packed already would count as changed
            write_video(path, _sliding(first + number, size, frames), fps=25)
    pack(folder / "videos", folder / "shards", short_side=size, shards=2, frames=frames)
    return folder / "shards"


def make_latents(folder: Path, *, shape: tuple[int, int, int, int], classes: int) -> Path:
    """A run folder as extract_latents leaves it, with latents (c, t, h, w) that are noise."""
    train = folder / "train"
    generator = torch.Generator().manual_seed(0)
    mean = torch.randn((LATENTS, *shape), generator=generator)
    labels = torch.arange(LATENTS) % classes
    write_shard(shard_path(train, 0), mean=mean, logvar=torch.full_like(mean, -2.0), labels=labels)
    names = [str(label) for label in range(classes)]
    write_statistics(train, channel_statistics(train), classes=names)
    return folder


def _sliding(seed: int, size: int, frames: int) -> NDArray[np.uint8]:
    """Frames (T, H, W, 3) of coarse noise that moves one pixel to the right in each."""
    coarse = np.random.default_rng(seed).integers(0, 255, (8, 8, 3))
    picture = np.kron(coarse, np.ones((-(-size // 8), -(-size // 8), 1)))[:size, :size]
    return np.stack([np.roll(picture, i, axis=1) for i in range(2 * frames)]).astype(np.uint8)
