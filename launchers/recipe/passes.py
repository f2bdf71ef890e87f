"""How often each stage passes over its data, and where that makes memorising likely."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae.addresses import is_remote
from pvvae.data.clips import DataConfig
from pvvae.data.latents.clip_timing import overlapping_clips_of
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.schedule import Schedule
from pvvae.data.shards.index import PACKED_INDEX, ShardIndex
from pvvae.data.windows import Windows, count_clips
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.errors import ConfigError
from pvvae.plan.loader import StoredClips
from pvvae.vae.config import VAETrainingConfig
from stages import extract_latents

DENOISER_PASSES = 300
"""Passes above which a denoiser is likely to memorise. Ours: the paper's makes about 120."""
VAE_PASSES = 1000
"""Passes above which a VAE is likely to memorise. Ours: each pass has a new crop and start."""
DRAWN_STEPS = 10_000
"""The number of steps whose buckets are simulated. Longer runs are extrapolated."""


@dataclass(frozen=True, kw_only=True)
class DataUse:
    """The size of a stage's training set, and the number of samples that it draws from it."""

    clips: int
    """The number of distinct clips or frames. Crops and mirror images do not count again."""
    overlapping: int | None = None
    """The number of clips that ``clip_step`` cuts from the same footage, if it is set."""
    drawn: int
    most_passes: int | None = None
    """Above this it is likely to memorise; None if it trains nothing."""

    @property
    def passes(self) -> float:
        """How often it sees each distinct clip."""
        return self.drawn / self.clips

    @property
    def cells(self) -> tuple[str, str]:
        """Clips and passes, for a table. Each overlapping clip counts here."""
        clips = self.overlapping or self.clips
        passes = self.drawn / clips
        return f"{clips:,}", f"{passes:,.0f}" if passes > 9 else f"{passes:.2g}"


def data_use(config: Any, earlier: Mapping[Path, Any]) -> DataUse | None:
    """How much data a stage trains on or encodes. None for other stages, or if it is unknown.

    ``earlier`` has, by absolute folder, the configs of runs and the ``StoredClips`` that are
    expected of preparations. Until those are done, the number of clips is an estimate.
    """
    use = None
    with suppress(ConfigError):  # the check of the inputs says what is wrong with them
        if isinstance(config, VAETrainingConfig):
            use = _of_vae(config, earlier)
        elif isinstance(config, DenoiserTrainingConfig):
            clips, drawn = _learned_clips(config, earlier), config.steps * config.batch
            overlapping = _learned_overlapping(config, earlier)
            use = DataUse(
                clips=min(clips, overlapping or clips),
                overlapping=overlapping,
                drawn=drawn,
                most_passes=DENOISER_PASSES,
            )
        elif isinstance(config, extract_latents.Config):
            clips = encoded_clips(config, config.train, earlier)
            overlapping = _overlapping(config, config.train, earlier)
            drawn = (overlapping or clips) * config.copies
            use = DataUse(clips=clips, overlapping=overlapping, drawn=drawn)
    return use if use and use.clips else None


def memorising_warning(uses: Mapping[str, DataUse | None]) -> str:
    """One line on the runs, by name, that are likely to memorise; empty if none is."""
    excess = [
        (use.passes / use.most_passes, name, use)
        for name, use in uses.items()
        if use and use.most_passes and use.passes > use.most_passes
    ]
    if not excess:
        return ""
    factor, name, use = max(excess, key=lambda one: one[0])
    others = f" ({len(excess)} runs have this risk)" if len(excess) > 1 else ""
    clips = "distinct clips" if use.overlapping else "clips"
    return (
        f"{name}: makes {use.passes:,.0f} passes over {use.clips:,} {clips}, and is likely to "
        f"memorise them{others}; use about {factor * use.clips:,.0f} clips or fewer steps, and "
        "judge by the held-out scores"
    )


def encoded_clips(config: extract_latents.Config, folder: str, earlier: Mapping[Path, Any]) -> int:
    """The number of distinct clips in a folder that are encoded to latents; 0 if unknown."""
    clips = _clips(folder, config.frames, config, earlier, windows=config.windows)
    return min(clips, config.num or clips)


def _of_vae(config: VAETrainingConfig, earlier: Mapping[Path, Any]) -> DataUse:
    data, steps = config.data, min(config.steps, DRAWN_STEPS)
    schedule = Schedule(
        data.buckets,
        micro_batches=data.slots,
        steps=steps,
        num_samples=1,
        seed=config.seed,
        image_ratio=data.image_ratio,
        bucket_per=data.bucket_per or "slot",
    )
    frames = max(bucket.frames for bucket in data.buckets)
    folders = [data.train, *(more.train for more in data.more or ())]
    return DataUse(
        clips=sum(
            _clips(folder, frames, data, earlier) if frames > 1 else _images(folder, data, earlier)
            for folder in folders
        ),
        drawn=schedule.drawn_in(steps) * config.steps // steps,
        most_passes=VAE_PASSES,
    )


def _learned_clips(config: DenoiserTrainingConfig, earlier: Mapping[Path, Any]) -> int:
    latents = config.latents
    if not isinstance(latents, str):
        return _clips(latents.train, latents.frames, latents, earlier)
    making = earlier.get(Path(latents).absolute())
    if isinstance(making, extract_latents.Config):
        return encoded_clips(making, config.subset or making.train, earlier)
    return 0 if config.subset else LatentDataset(Path(latents, "train")).unique


def _overlapping(
    config: extract_latents.Config, folder: str, earlier: Mapping[Path, Any]
) -> int | None:
    stored = _stored(folder, earlier) if config.clip_step else None
    return None if stored is None else config.overlapping_clips(stored)


def _learned_overlapping(config: DenoiserTrainingConfig, earlier: Mapping[Path, Any]) -> int | None:
    if not isinstance(config.latents, str):
        return None
    making = earlier.get(Path(config.latents).absolute())
    if isinstance(making, extract_latents.Config):
        return _overlapping(making, config.subset or making.train, earlier)
    return overlapping_clips_of(Path(config.latents))


def _clips(
    folder: str, frames: int, rate: Any, earlier: Mapping[Path, Any], *, windows: Windows = "all"
) -> int:
    stored = _stored(folder, earlier)
    if isinstance(stored, ShardIndex):
        stride, fps = rate.frame_stride, rate.fps
        return count_clips(stored, frames=frames, stride=stride, fps=fps, windows=windows)
    return stored.count if stored else 0


def _images(folder: str, data: DataConfig, earlier: Mapping[Path, Any]) -> int:
    stored = _stored(folder, earlier)
    if isinstance(stored, ShardIndex):
        every = stored.column("key_every").clip(1) if data.key_frames else 1
        return int((-(-stored.column("frames").clip(1) // every)).sum())
    if stored is None:
        return 0
    return stored.count * stored.frames // (stored.key_every if data.key_frames else 1)


def _stored(folder: str, earlier: Mapping[Path, Any]) -> ShardIndex | StoredClips | None:
    expected = earlier.get(Path(folder).absolute())
    if isinstance(expected, StoredClips) and not Path(folder, PACKED_INDEX).is_file():
        return expected
    return ShardIndex.open(folder) if is_remote(folder) or Path(folder).is_dir() else None
