"""Cache latents for a denoiser: every clip's posterior, and per-channel statistics."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path
from typing import Annotated, Any

import numpy as np
import torch

from arch.ranges import Count, Range, Share, TileKey, Workers
from pvvae import distributed
from pvvae.autoencoder.tiling import chosen_tile, with_tile_key
from pvvae.data.clip_shape import ClipRate
from pvvae.data.held_out import HeldOutClip, HeldOutClips, held_out_clips
from pvvae.data.latents.batches import keep_sides
from pvvae.data.latents.captions import begin_mirroring, keep_captions
from pvvae.data.latents.clip_timing import first_windows_note, keep_clip_count, keep_rate
from pvvae.data.latents.metadata import encoder_digest, keep_tile, open_shard
from pvvae.data.latents.shards import channel_statistics, shard_path, write_shard, write_statistics
from pvvae.data.mirroring import is_sided
from pvvae.data.prepare.recorded_shots import recorded_shots
from pvvae.data.random_crops import RandomCrops
from pvvae.data.read_ahead import read_ahead
from pvvae.data.shards.foreign_index import FOREIGN_INDEX
from pvvae.data.shards.index import RECORDS, ShardIndex
from pvvae.data.validation_clips import clip_id
from pvvae.data.video.pixels import to_pixels
from pvvae.data.windows import Windows, count_clips, long_enough
from pvvae.denoiser.given_latents import encode_given_alone
from pvvae.engine import KernelFlags
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.plan.loader import StoredClips
from pvvae.pretrained.vae_source import EncodedClips
from pvvae.run.folder import is_begun
from pvvae.run.interface import HELD_OUT, TRAIN, Input, Interface
from pvvae.run.items import ResumableItems
from pvvae.run.progress import say
from pvvae.run.quarantine import MOST_UNUSABLE, Quarantine, Unusable
from pvvae.run.run import Run


@Interface(
    inputs={"vae": Input("encoder"), "train": TRAIN, "held_out": HELD_OUT},
    output="latents",
    clip_section="",
)
@dataclass(frozen=True, kw_only=True)
class Config(ClipRate, EncodedClips):
    """Each clip is cropped and encoded. Mean and log-variance are stored, for sampling later."""

    train: str
    """Shards of the denoiser's training clips."""
    held_out: str | None = None
    """Shards of its validation and test clips."""
    windows: Windows = "all"
    """Whether to encode all consecutive clips of each stored video (all), or only one, as before
    pvvae 0.5 (first)."""
    clip_step: Count | None = field(default=None, metadata={"omit_default": True})
    """Stored frames from the start of one training clip to the start of the next, so that clips
    overlap; null takes consecutive clips. Held-out clips never overlap."""
    flips: bool = False
    """Also encode a mirrored copy of each training clip. This replaces Latte's random flips, which
    cannot be applied to cached latents, and doubles the disk space. A clip whose class or caption
    says left or right is copied unmirrored, so that it is drawn as often as the others."""
    num: Count | None = None
    """Maximum number of clips per folder, before ``flips`` or ``crops`` multiply them; null takes
    all. They are taken evenly from the folder's videos."""
    crops: Count | None = None
    """Random crops of each training clip, half mirrored with ``flips``; a held-out clip gets one.
    null takes the centre, or one random crop with ``camera_motion``."""
    min_scale: Annotated[float, Range(0.0, 1.0, above=True)] = 0.7
    """Smallest side of a random crop, relative to the largest that fits."""
    camera_motion: Share = 0.0
    """Share of the crops that pan and zoom at a constant speed, as with ``data.camera_motion``."""
    known: Count | None = None
    """Number of leading latent frames to encode without seeing later frames, for a denoiser that is
    conditioned on that many. With an encoder that is not causal, ``history`` otherwise runs the VAE
    at every step."""
    clips_per_shard: Count = 512
    """Clips per file of latents. The default gives 170 MB a file at the paper's size. A killed run
    repeats at most one file per process."""
    batch: Count = 4
    """Clips encoded at once."""
    tile: TileKey = "auto"
    """Encode in tiles of this many pixels, which saves memory and changes the latents. ``trained``
    takes the size of a Transformer's training crops, and ``windows`` attends in windows of that
    size instead. ``auto`` is ``trained`` where that helps, and null encodes whole frames. The
    choice is stored with the latents."""
    workers: Workers | None = None
    """Video decoding workers per process; null decodes in the process itself."""
    max_unusable: Share | None = None
    """Fraction of the clips that may be damaged or missing before the run fails; one clip is always
    allowed. Such clips get no latents. null is 1%, as in training."""
    tf32: bool = True
    """On a GPU, run float32 products and convolutions in TF32, which is as exact as the float16
    that is stored."""

    def check(self, processes: int) -> None:
        self.check_rate()
        if self.clip_step and self.windows == "first":
            raise ConfigError(
                "clip_step: needs all clips of each video, but windows=first takes only one; set "
                "windows=all"
            )
        super().check(processes)
        for shards in (self.train, self.held_out):
            if shards is not None:
                self.clips_in(shards)
        self.check_losses()

    def check_losses(self) -> None:
        """Refuse a new run whose latents would lack the classes or most of the footage."""
        if not is_begun(Path(self.run)):
            index = ShardIndex.open(self.train, cut=True)
            index.require_labels()
            if self.windows == "all" and (self.num is None or self.num > len(index)):
                index.require_lengths()

    @property
    def copies(self) -> int:
        """The number of latents stored for each training clip, counting crops or flips."""
        return self.crops or (1 if self.camera_motion else 1 + self.flips)

    def clips_in(self, shards: str, *, step: int | None = None) -> HeldOutClips:
        """The clips of a folder that are encoded, before any are cropped or mirrored.

        They are consecutive, or start every ``step`` frames.
        """
        return held_out_clips(
            shards,
            frames=self.frames,
            height=self.height,
            width=self.width,
            limit=self.num,
            stride=self.frame_stride,
            fps=self.fps,
            partly=True,
            windows=self.windows,
            step=step,
            find_shots=recorded_shots,
        )

    def overlapping_clips(self, stored: ShardIndex | StoredClips) -> int:
        """The number of training clips that ``clip_step`` gives, before crops and flips.

        It is an estimate for videos that are not prepared yet.
        """
        assert self.clip_step is not None
        if isinstance(stored, StoredClips):
            span = (self.frames - 1) * self.frame_stride + 1
            clips = stored.overlapping(span=span, step=self.clip_step)
        else:
            usable = long_enough(stored, frames=self.frames, stride=self.frame_stride, fps=self.fps)
            chosen, _ = recorded_shots(stored).clips(
                np.flatnonzero(usable),
                step=self.clip_step,
                frames=self.frames,
                stride=self.frame_stride,
                fps=self.fps,
            )
            clips = len(chosen)
        return min(clips, self.num or clips)

    def preview(self, count: int) -> Iterator[HeldOutClip]:
        """Up to ``count`` of the training clips as they are encoded, with their crops and flips."""
        split = _LatentSplit("train", self.train, self)
        spread = range(0, len(split), -(-len(split) // count))
        return split.read(spread, workers=0, quarantine=Quarantine(len(split)))


class _LatentSplit:
    """The clips of one split, and the folder for their latents."""

    def __init__(self, name: str, shards: str, config: Config) -> None:
        self.name, self.folder = name, Path(config.run) / name
        training = name == "train"
        self.clips = config.clips_in(shards, step=config.clip_step if training else None)
        self.unique = len(self.clips)
        """The number of clips that the footage holds without overlap."""
        if training and config.clip_step:
            self.unique = min(self.unique, _consecutive(self.clips, config))
        if not training and self.unique > self.clips.num_samples:
            self.clips.shuffle()  # validation takes the first, which would be of a few videos
        unknown = int((self.clips.index.column("frames") == 0).sum())
        if unknown and config.windows == "all":
            say(
                f"{shards}: {unknown} videos of unknown length give only their first clip; remove "
                f"{FOREIGN_INDEX} there, and run `pvvae data list {shards} --headers`"
            )
        self.mirrored = config.flips and training
        if config.crops or config.camera_motion:
            self.clips = RandomCrops(
                self.clips,
                per_clip=(config.crops or 1) if training else 1,
                min_scale=config.min_scale,
                camera_motion=config.camera_motion,
                flips=self.mirrored,
                seed=config.seed if training else 0,
            )
            self.mirrored = False

    def __len__(self) -> int:
        """Number of latents. Mirrored copies come after all the originals."""
        return len(self.clips) * (2 if self.mirrored else 1)

    def read(
        self, indices: range, *, workers: int, quarantine: Quarantine
    ) -> Iterator[HeldOutClip]:
        """Yield the clips for the latents ``indices``, skipping those that cannot be read."""
        turns, places = zip(*(divmod(i, len(self.clips)) for i in indices), strict=True)
        found = read_ahead(self.clips, places, workers=workers)
        for latent, turn, place, clip in zip(indices, turns, places, found, strict=True):
            if isinstance(clip, ConfigError):
                quarantine.add([self._unusable(place, latent, str(clip))])
            elif turn and not is_sided(self.clips.index, self.clips.sample(place)):
                yield replace(clip, frames=clip.frames[:, :, ::-1].copy())
            else:
                yield clip

    def _unusable(self, place: int, latent: int, reason: str) -> Unusable:
        sample, index = self.clips.damaged_sample(place, reason), self.clips.index
        shard = f"{index.where}/{index.shards[sample.shard].name}"
        return Unusable(key=sample.key, shard=shard, reason=reason, position=latent, instead="")

    def shards(self, size: int) -> list[_Shard]:
        """Divide the split into shards of ``size`` clips."""
        starts = range(0, len(self), size)
        return [
            _Shard(self, number, range(start, min(start + size, len(self))))
            for number, start in enumerate(starts)
        ]


def _consecutive(clips: HeldOutClips, config: Config) -> int:
    return count_clips(
        clips.index, frames=config.frames, stride=config.frame_stride, fps=config.fps
    )


def _overlap_note(split: _LatentSplit, config: Config) -> str:
    """Say how many clips ``clip_step`` gives, and what keeps it from giving more."""
    index, clips = split.clips.index, len(split) // config.copies
    note = (
        f"clip_step: {index.where} gives {clips:,} clips, from footage that holds "
        f"{_consecutive(split.clips, config):,} without overlap"
    )
    if clips == config.num:
        return f"{note}. That is the limit of num; set extract_latents.num=null to encode all"
    is_in_pieces = len(np.unique(index.column("source"))) < len(index)
    if is_in_pieces and len(split.clips.shots or ()) == len(index) == clips:
        return (
            f"{note}. Its stored clips cannot be joined; prepare the videos without --stride, and "
            f"keep their {RECORDS}"
        )
    return note


@dataclass(frozen=True)
class _Shard:
    split: _LatentSplit
    number: int
    indices: range

    @property
    def path(self) -> Path:
        return shard_path(self.split.folder, self.number)


def run(config: Config) -> None:
    """Encode the shards that are still missing, into RUN/train and RUN/held_out."""
    with Run(config, stage="extract_latents") as record:
        if distributed.is_main() and (note := first_windows_note([record.folder])):
            say(note)
        if record.finished:
            return
        config.check_losses()
        frame = config.height, config.width
        vae = config.opened_vae()
        tile = keep_tile(record.folder, chosen_tile(vae.backbone, config.vae, config.tile, frame))
        vae = with_tile_key(vae, config.vae, tile, frame=frame)
        if config.known is not None and config.known >= (groups := config.grid(vae.backbone)[0]):
            raise ConfigError(
                f"known: a clip has {groups} groups, so at most {groups - 1} can be given"
            )
        folders = {"train": config.train, "held_out": config.held_out}
        splits = [
            _LatentSplit(name, path, config) for name, path in folders.items() if path is not None
        ]
        if config.clip_step:
            keep_clip_count(record.folder, len(splits[0]) // config.copies, shards=config.train)
            say(_overlap_note(splits[0], config))
        share = MOST_UNUSABLE if config.max_unusable is None else config.max_unusable
        quarantine = Quarantine(
            sum(split.clips.num_samples for split in splits),
            gone=sum(split.clips.index.clips_in(split.clips.index.cut) for split in splits),
            bound="max_unusable",
        )
        quarantine.restart(share=share)
        parts = [shard for split in splits for shard in split.shards(config.clips_per_shard)]
        distributed.from_main(lambda: _look_again(quarantine, record, parts, share))
        if config.flips:
            distributed.from_main(lambda: _begin_mirroring(record, parts))
        shards = ResumableItems(
            record,
            parts,
            kept=lambda shard: shard.path.exists(),
            clips=lambda shard: len(shard.indices),
            turned=lambda: _settle(quarantine, record, share),
        )
        with KernelFlags(tf32=config.tf32).applied():
            for shard in shards:
                _encode_shard(vae, shard, config, quarantine, shards.part)
        encoder = encoder_digest(vae.backbone.encoder)
        lines = [_summarise(split, encoder) for split in splits]
        keep_rate(record.folder, splits[0].clips.index)
        record.write_metrics(lines)
        record.finish({str(line["split"]): line["clips"] for line in lines})


def _begin_mirroring(record: Run, parts: Sequence[_Shard]) -> None:
    if not any(part.path.exists() for part in parts):
        begin_mirroring(record.folder, parts[0].split.clips.index)


def _look_again(quarantine: Quarantine, record: Run, parts: Sequence[_Shard], share: float) -> None:
    """Delete incomplete shards if the last attempt failed with too many unusable clips.

    The data may have been repaired since.
    """
    if not quarantine.is_overrun(record.folder, share=share):
        return
    for part in parts:
        if part.path.exists() and len(open_shard(part.path)[1]) < len(part.indices):
            part.path.unlink()
    record.rewind(-1)  # clears the quarantine; last, so that a killed run repeats all this


def _settle(quarantine: Quarantine, record: Run, share: float) -> None:
    """Record the unusable clips, and fail if there are too many."""
    quarantine.settle(record.folder, 0, share=share)


@torch.inference_mode()
def _encode_shard(
    vae: PredictiveVAE,
    shard: _Shard,
    config: Config,
    quarantine: Quarantine,
    part: Callable[[float], None],
) -> None:
    """Encode and write one shard; ``part`` is called with the fraction done."""
    # Keeps the shapes right if none of the shard's clips can be read.
    nothing = torch.empty(0, vae.backbone.latent_channels, *config.grid(vae.backbone))
    means, logvars = [nothing], [nothing]
    labels: list[int] = []
    ids: list[int] = []
    indices = shard.indices
    clips = shard.split.read(indices, workers=config.workers or 0, quarantine=quarantine)
    while chosen := list(islice(clips, config.batch)):
        x = torch.cat([to_pixels(clip.frames) for clip in chosen]).to(distributed.device())
        posterior = encode_given_alone(vae.backbone, x, known=config.known or 0)
        means.append(posterior.mean.cpu())
        logvars.append(posterior.logvar.cpu())
        labels += [-1 if clip.label is None else clip.label for clip in chosen]
        ids += [clip_id(clip.key, clip.source) for clip in chosen]
        part(len(labels) / len(indices))
    write_shard(
        shard.path,
        mean=torch.cat(means),
        logvar=torch.cat(logvars),
        labels=torch.tensor(labels, dtype=torch.int64),
        clips=ids,
    )


def _summarise(split: _LatentSplit, encoder: str) -> dict[str, Any]:
    """Write the split's channel statistics, and return its line for metrics.jsonl."""
    statistics = distributed.from_main(lambda: channel_statistics(split.folder))
    if not statistics.clips:
        raise ConfigError(f"{split.clips.index.where}: none of its clips can be read")
    if distributed.is_main():
        write_statistics(
            split.folder,
            statistics,
            classes=split.clips.classes,
            encoder=encoder,
            unique=-(-statistics.clips * split.unique // len(split)),
        )
        keep_captions(split.folder, split.clips.index)
        if split.name == "held_out":
            keep_sides(split.folder, split.clips.index)
    return {
        "step": 0,
        "kind": "latents",
        "split": split.name,
        "clips": statistics.clips,
        "mean": statistics.mean.mean().item(),
        "deviation": statistics.deviation.mean().item(),
        "times": {},
    }
