"""Clips that a training config needs: how long, how large, and at what rate they are packed."""

from dataclasses import dataclass
from math import ceil
from pathlib import Path

from pvvae.errors import ConfigError
from pvvae.vae.config import VAETrainingConfig
from stages import program


@dataclass(frozen=True, kw_only=True)
class NeededClips:
    """The length, size and frame rate at which clips must be prepared."""

    frames: int
    short_side: int
    fps: float | None
    """The highest frame rate to keep; None keeps all frames."""


def needed_clips(path: Path, *, fps: float | None = None) -> NeededClips:
    """The minimum clip length and size to prepare, so that they cover every bucket of a config.

    Args:
        path: the config's file.
        fps: a frame rate to use instead of the config's. The clips last at least as long.

    Raises:
        ConfigError: if it trains on no clips.
    """
    _, config = program.load(path, [])
    if not isinstance(config, VAETrainingConfig):
        raise ConfigError(f"{path}: has no buckets of clips; name a config that trains a VAE")
    data = config.data
    frames = max(bucket.span(data.frame_stride) for bucket in data.buckets)
    if fps and data.fps:
        frames = ceil((frames - 1) * max(fps / data.fps, 1)) + 1
    return NeededClips(
        frames=frames,
        short_side=max(min(bucket.height, bucket.width) for bucket in data.buckets),
        fps=fps or data.fps,
    )
