"""A stage without its earlier stages and its data, for dry runs and measurements."""

from collections.abc import Sequence
from dataclasses import fields, replace
from pathlib import Path
from typing import Any

import numpy as np
import torch

from arch.interface import PeerConfig
from pvvae.data.latents.shards import channel_statistics, shard_path, write_shard, write_statistics
from pvvae.data.prepare.pack import pack
from pvvae.data.schedule import Bucket
from pvvae.data.video.video import write_video
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.denoiser.validation import SampleFVDConfig
from pvvae.plan.denoiser_rehearsal import latent_bucket
from pvvae.run.tracking import TrackingConfig
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.validation import HeldOutConfig

Training = VAETrainingConfig | DenoiserTrainingConfig


def from_scratch(config: object, folder: Path) -> Training:
    """A stage's training from fresh weights, without validation, with the GAN from step 0."""
    kind = VAETrainingConfig if isinstance(config, VAETrainingConfig) else DenoiserTrainingConfig
    keys: dict[str, Any] = {field.name: vars(config)[field.name] for field in fields(kind)}
    keys |= dict.fromkeys(("init", "branch", "validation", "tuning"))
    keys |= {"run": str(folder / "run"), "tracking": TrackingConfig()}
    if not isinstance(config, VAETrainingConfig):
        keys["early"] = SampleFVDConfig()
        return kind(**keys)
    keys["data"] = replace(config.data, held_out=None)
    keys["held_out"] = replace(config.held_out, metrics=HeldOutConfig.metrics)
    keys["objective"] = replace(config.objective, gan_start=0, discriminator_warmup=0)
    return kind(**keys)


def on_made_up_data(
    config: Training, folder: Path, *, processes: int, grid: tuple[int, int, int] | None = None
) -> Training:
    """The config on random clips or latents, written into ``folder``; see ``stage_of``."""
    if isinstance(config, VAETrainingConfig):
        data, teacher = config.data, config.teacher
        clips = made_up_clips(folder, data.buckets, stride=data.frame_stride, processes=processes)
        return replace(
            config,
            data=replace(data, train=str(clips), workers=0),
            teacher=teacher.untrained() if isinstance(teacher, PeerConfig) else teacher,
        )
    shape = latent_bucket(config, grid=grid)
    latents = made_up_latents(
        folder / "latents",
        (shape.frames, shape.height, shape.width),
        channels=config.denoiser.latent_channels,
        classes=config.denoiser.num_classes,
    )
    return replace(config, latents=str(latents), subset=None, text=None)


def made_up_clips(folder: Path, buckets: Sequence[Bucket], *, stride: int, processes: int) -> Path:
    """Write one shard for each process, of still clips long and large enough for every bucket.

    Args:
        folder: the output folder.
        buckets: the shapes that the clips must cover.
        stride: frames between two that a bucket takes.
        processes: number of processes, each of which needs a shard.

    Returns:
        The folder of shards.
    """
    frames = max((bucket.frames - 1) * stride + 1 for bucket in buckets)
    height, width = max(b.height for b in buckets), max(b.width for b in buckets)
    picture = np.random.default_rng(0).integers(0, 255, (height, width, 3), dtype=np.uint8)
    (folder / "videos").mkdir()
    for number in range(processes):
        write_video(folder / f"videos/{number}.mp4", [picture] * frames, fps=25)
    pack(
        folder / "videos",
        folder / "clips",
        frames=frames,
        short_side=min(height, width),
        shards=processes,
    )
    return folder / "clips"


def made_up_latents(folder: Path, grid: Sequence[int], *, channels: int, classes: int) -> Path:
    """A finished folder of latents (c, t, h, w), two of each class.

    Args:
        folder: the output folder.
        grid: t, h and w.
        channels: the number of latent channels, c.
        classes: number of class labels, 0 for none.
    """
    number = 2 * max(classes, 1)
    noise = torch.randn(number, channels, *grid, generator=torch.Generator().manual_seed(0))
    labels = torch.arange(number) % classes if classes else torch.full((number,), -1)
    path = shard_path(folder / "train", 0)
    path.parent.mkdir(parents=True)
    write_shard(path, mean=noise, logvar=torch.zeros_like(noise), labels=labels)
    names = [f"class {i}" for i in range(classes)]
    write_statistics(folder / "train", channel_statistics(folder / "train"), classes=names)
    return folder
