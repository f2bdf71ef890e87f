"""Latents encoded during training: no cache on disk, fresh crops and flips.

This costs a pass through the frozen encoder at every step, whereas extract_latents encodes once.
"""

from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

import torch
from torch import Tensor

from arch.interface import Backbone, PeerConfig, Posterior
from arch.ranges import Count, Positive, Range, Share, TileKey, Workers
from pvvae import distributed
from pvvae.autoencoder.tiling import chosen_tile, with_tile_key
from pvvae.config import check_ranges
from pvvae.config.reading import expected_form, read_object
from pvvae.data.clip_shape import ClipShape
from pvvae.data.clips import DataConfig, TrainingClips
from pvvae.data.held_out import HeldOutClips, say_left_out
from pvvae.data.latents.batches import (
    EXAMINED,
    Demand,
    LatentBatch,
    LatentSource,
    SourceCaptions,
    spread,
)
from pvvae.data.latents.metadata import ChannelStatistics, LatentScale, encoder_digest, keep_tile
from pvvae.data.read_ahead import read_ahead
from pvvae.data.schedule import Bucket
from pvvae.data.scored_clips import Division, for_training
from pvvae.data.validation_clips import ValidationClips, ValidationSplit, clip_id, frames_of
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import Frames
from pvvae.distributed.micro_batches import items_of_sp_group, map_over_sp_groups
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.pretrained.learned_latents import MEASURED
from pvvae.pretrained.vae_source import bare_backbone, check_trained, open_vae

FILE = MEASURED
"""The file in the run folder with the latents' scale, as measured before the first step."""


@dataclass(frozen=True, kw_only=True)
class OnlineConfig(ClipShape):
    """Clips, and the VAE whose frozen encoder makes latents of them."""

    vae: str | PeerConfig
    """Run folder of a VAE stage, or a third-party VAE (peer) with trained weights."""
    train: str
    """Shards of the training clips."""
    held_out: str | None = None
    """Shards of the clips that the validation loss is measured on."""
    frame_stride: Count = 1
    """Keep every n-th frame of a stored clip; 1 keeps all."""
    fps: Positive | None = None
    """Frame rate to resample to, using the videos' timestamps, so that motion has the same speed
    whatever the recording's frame rate; null uses ``frame_stride`` instead."""
    min_scale: Annotated[float, Range(0.0, 1.0, above=True)] = 1.0
    """Smallest side of a random crop, relative to the largest that fits."""
    flip: Share = 0.5
    """Probability of flipping a clip horizontally. The default is Latte's. A clip whose class or
    caption says left or right is never flipped."""
    measured: Count = 10_000
    """Maximum number of clips used to estimate each latent channel's mean and standard deviation
    before the first step. The default is LightningDiT's."""
    workers: Workers = 0
    """Number of data loader workers per training process."""

    def __post_init__(self) -> None:
        check_trained(self.vae)
        check_ranges(self)

    def check(self, demand: Demand) -> None:
        """Check that the clips can be opened, and that a VAE from a run accepts their shape.

        Raises:
            ConfigError: naming key or folder.
        """
        clips = TrainingClips(self.data(demand), steps=demand.steps, seed=demand.seed)
        if demand.text:
            clips.index.require_captions()
        if self.held_out is not None:
            self.division(self.clips_of(self.held_out), demand)
        if isinstance(self.vae, str):
            self.shape_in(Path(self.vae))

    def division(self, held_out: HeldOutClips, demand: Demand) -> Division | None:
        """The held-out samples that a run scores; see :func:`for_training`."""
        return for_training(demand.run, "latents.held_out", held_out.index) if demand.run else None

    def clips_of(self, folder: str, *, limit: int | None = None) -> HeldOutClips:
        """Fixed clips of a folder, without augmentation, at the training frame rate.

        Raises:
            ConfigError: if there are none, or all are too short or too small.
        """
        return self.held_out_clips(
            folder, limit=limit, stride=self.frame_stride, fps=self.fps, partly=True
        )

    def shape_in(self, run: Path) -> tuple[int, int, int, int]:
        """The latent shape (c, t, h, w) under the backbone of ``run``, without loading weights.

        Raises:
            ConfigError: if it does not take the clips, or ``run`` holds no VAE.
        """
        return self.latent_shape(bare_backbone(run))

    def data(self, demand: Demand) -> DataConfig:
        """These clips as the config of training data.

        Raises:
            ConfigError: for invalid values.
        """
        bucket = Bucket(
            frames=self.frames, height=self.height, width=self.width, batch=demand.batch
        )
        return DataConfig(
            train=self.train,
            slots=demand.micro_batches,
            buckets=(bucket,),
            frame_stride=self.frame_stride,
            fps=self.fps,
            min_scale=self.min_scale,
            resize="pillow",  # the pixels from which latents are cached, too
            flip=self.flip,
            workers=self.workers,
        )

    def latent_shape(self, backbone: Backbone) -> tuple[int, int, int, int]:
        """The shape (c, t, h, w) of the latents to which ``backbone`` encodes a clip.

        Raises:
            ConfigError: for a length or a size that it does not take.
        """
        return backbone.latent_channels, *self.grid(backbone, where="latents")


class OnlineLatents(LatentSource):
    """Encodes training clips with a frozen encoder, of which every process has a full copy."""

    def __init__(self, config: OnlineConfig, demand: Demand) -> None:
        """Load the encoder and open the clips. Call :meth:`find_scale` next.

        Raises:
            ConfigError: for clips or a VAE that are missing or do not fit together.
        """
        self._config = config
        vae = open_vae(config.vae)
        self.shape = config.latent_shape(vae.backbone)
        self._clips = TrainingClips(
            config.data(demand), steps=demand.steps, seed=demand.seed, keeps_sides=True
        )
        self._held_out: ValidationClips[Frames] | None = None
        samples = []
        if config.held_out is not None:
            held_out = config.clips_of(config.held_out)
            self.division, own = config.division(held_out, demand), held_out.samples
            self._held_out = ValidationClips(
                frames_of(held_out, workers=config.workers),
                numbers=demand.held_out(self.division, own),
                sp_size=demand.sp_size,
            )
            test = self.division.test if self.division else ()
            self.split = ValidationSplit.without(test, (own[i] for i in self._held_out.numbers))
            samples = [held_out.sample(number) for number in self._held_out.numbers]
        self._ids = [clip_id(sample.key, sample.source) for sample in samples]
        if demand.text:
            index = self._clips.index
            index.require_captions()
            self.captions = SourceCaptions(
                train=[index.caption(i) for i in spread(range(len(index)), EXAMINED)],
                held_out=[sample.caption for sample in samples],
                digest=index.captions_digest,
                mirrored=False,
            )
        self._vae = vae.to(distributed.device())
        self._encoder = vae.backbone
        self.schedule, self.quarantine = self._clips.schedule, self._clips.quarantine
        self.unique = len(self._clips.index)
        self.held_out = 0 if self._held_out is None else len(self._held_out)
        self.classes = tuple(self._clips.index.classes)

    def use_tiles(self, run: Path, tile: TileKey) -> None:
        """Encode in the tiles that ``tile`` comes to, and store them in ``run``; collective."""
        source, frame = self._config.vae, (self._config.height, self._config.width)
        self.tile = keep_tile(run, chosen_tile(self._vae.backbone, source, tile, frame))
        self._encoder = with_tile_key(self._vae, source, self.tile, frame=frame).backbone

    def find_scale(self, run: Path) -> None:
        """Measure the latents' scale, or read the one that ``run`` stored; a collective call."""
        path = run / FILE
        facts: dict[str, Any] | None = distributed.from_main(
            lambda: read_object(path) if path.is_file() else None
        )
        if facts is None:
            facts = self._measured()
            if distributed.is_main():
                write_json(path, facts)
        with expected_form(path):
            self.scale = LatentScale.from_facts(facts)

    @property
    def vae(self) -> str | PeerConfig:
        return self._config.vae

    @property
    def rate(self) -> tuple[int, float | None]:
        return self._config.frame_stride, self._config.fps

    def iterate(
        self,
        start_step: int,
        micro_batches: Sequence[int],
        *,
        rollbacks: int = 0,
        sp_groups: int = 1,
    ) -> Iterator[LatentBatch]:
        for batches in self._clips.iterate(
            start_step, micro_batches, rollbacks=rollbacks, sp_groups=sp_groups
        ):
            for batch in batches:
                labels = batch.labels
                yield LatentBatch(
                    self._encode(batch.x),
                    batch.positions.numpy(),
                    torch.zeros(len(batch.x), dtype=torch.int64) if labels is None else labels,
                    batch.draw.counted,
                    batch.x,
                    batch.captions,
                )

    def held_out_ids(self) -> list[int]:
        return self._ids

    def held_out_mean(self, index: int) -> Tensor:
        assert self._held_out is not None
        return self._encode(to_pixels(self._held_out[index])).mean[0].cpu()

    def preview(self, count: int) -> Tensor:
        return torch.cat([self._encode(x).mean.cpu() for x in self._clips.preview(count)])

    @torch.no_grad()
    def _encode(self, x: Tensor) -> Posterior:
        """Moments (B, c, t, h, w), float32, of pixels (B, 3, T, H, W)."""
        found = self._encoder.encode(x.to(distributed.device()))
        return Posterior(found.mean.float(), found.logvar.float())

    def _measured(self) -> dict[str, Any]:
        """Channel statistics of centred, unmirrored clips, as extract_latents measures them."""
        clips = self._config.clips_of(self._config.train, limit=self._config.measured)
        order = items_of_sp_group(len(clips), sp_size=1)

        def look(index: int) -> ChannelStatistics | str:
            clip = next(ahead)
            if isinstance(clip, ConfigError):
                return str(clip)
            found = self._encode(to_pixels(clip.frames))
            return ChannelStatistics.of(found.mean.cpu(), found.logvar.cpu())

        with closing(read_ahead(clips, order, workers=self._config.workers)) as ahead:
            found = map_over_sp_groups(len(clips), look, sp_size=1)
        say_left_out([part for part in found if isinstance(part, str)], of=len(clips))
        total, *others = (part for part in found if not isinstance(part, str))
        for other in others:  # in the order of the clips: the same to the last bit everywhere
            total = total + other
        return {
            "mean": total.mean.tolist(),
            "std": total.deviation.tolist(),
            "count": total.clips,
            "shape": list(self.shape),
            "classes": list(self.classes),
            "class_clips": list(self._clips.index.class_clips),
            "encoder": encoder_digest(self._encoder.encoder),
        }
