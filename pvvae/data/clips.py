"""Training clips: their config, and each step's batches as pixels in [-1, 1] on the device."""

from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from copy import copy
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice
from typing import Annotated

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from arch.ranges import Count, Positive, Range, Share, Workers
from pvvae import distributed, seeding
from pvvae.config import check_ranges
from pvvae.data.held_out import HeldOutClips
from pvvae.data.loader import Augmentation, Batches, ClipReader, StoredBatch
from pvvae.data.random_crops import RandomCrops
from pvvae.data.schedule import (
    MOST_BUCKETS,
    Bucket,
    BucketPer,
    FittingSamples,
    MicroBatchDraw,
    Mixture,
    MoreData,
    Samples,
    Schedule,
    serving,
)
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.crops import Resize
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.run.quarantine import Quarantine, Unusable

# --- Copying batches to the device


class SentClips:
    """Clips that are copied to the device as uint8. On a GPU, the copy overlaps computation."""

    def __init__(self, clips: Frames, device: torch.device) -> None:
        """Start copying ``clips`` (B, T, H, W, 3). The caller may reuse their memory at once."""
        stored, self._arrival = torch.from_numpy(clips), None
        if device.type != "cuda":
            self._bytes = stored.clone()
            return
        copying = _copying(device)
        with torch.cuda.stream(copying):
            self._bytes = stored.pin_memory().to(device, non_blocking=True)
            self._arrival = copying.record_event()

    def arrived(self) -> Tensor:
        """The clips on the device. Later work on the current stream waits for their copy."""
        if self._arrival is not None:
            computing = torch.cuda.current_stream(self._bytes.device)
            computing.wait_event(self._arrival)  # not for the stream: the next are on it already
            self._bytes.record_stream(computing)  # until then no other copy gets their memory
        return self._bytes

    def pixels(self) -> Tensor:
        """The clips as float32 (B, 3, T, H, W) in [-1, 1], made on the device."""
        return to_pixels(self.arrived())


@lru_cache
def _copying(device: torch.device) -> torch.cuda.Stream:
    """The CUDA stream for all copies. There is only one, since each stream caches memory."""
    return torch.cuda.Stream(device)  # type: ignore[no-untyped-call]


def one_ahead[T](items: Iterable[T]) -> Iterator[T]:
    """Yield each item only after the next one has been fetched.

    An error in fetching an item is raised after all earlier items have been yielded.
    """
    waiting: deque[T] = deque()
    try:
        for item in items:
            waiting.append(item)
            if len(waiting) > 1:
                yield waiting.popleft()
    except Exception:
        yield from waiting
        raise
    yield from waiting


# --- Training clips


@dataclass(frozen=True, kw_only=True)
class DataConfig:
    """The training data, its clip shapes and its augmentation."""

    train: str
    """Folder of shards."""
    more: tuple[MoreData, ...] | None = None
    """Additional data sets to mix in by weight: other videos, or images for the image buckets."""
    weight: Positive = field(default=1.0, metadata={"omit_default": True})
    """Sampling weight of ``train`` beside the data sets of ``more``."""
    held_out: str | None = None
    """Folder of shards that training never sees."""
    slots: Count
    """Number of micro-batches per training step, divided among the processes; the paper's 16 GPUs
    correspond to 16."""
    buckets: tuple[Bucket, ...]
    """Resolution buckets: the clip shapes and micro-batch sizes from which each micro-batch is
    drawn."""
    image_ratio: Share = 0.0
    """Probability that a step trains on images, if there are both image and video buckets. From a
    video an image bucket takes one random frame."""
    key_frames: bool = False
    """Whether image buckets sample only key frames from videos, which avoids decoding any other
    frames. In prepared videos, one frame in eight is a key frame."""
    bucket_per: BucketPer | None = None
    """Whether a bucket is drawn for each micro-batch (slot, or null) or once for the whole step
    (step). The paper's processes each draw their own (section 3.2). With one bucket per step, no
    process waits for another whose clips cost more."""
    frame_stride: Count = 1
    """Keep every n-th frame of a stored clip; 1 keeps all."""
    fps: Positive | None = None
    """Frame rate to resample to, using the videos' timestamps, so that motion has the same speed
    whatever the recording's frame rate; null uses ``frame_stride`` instead. Videos of a lower rate
    are left out."""
    min_scale: Annotated[float, Range(0.0, 1.0, above=True)] = 1.0
    """Smallest side of a random crop, relative to the largest crop that fits; 1 randomises only the
    crop's position, not its scale. A crop is never smaller than the bucket's size. Our default is
    1, which matches the scale used in evaluation."""
    resize: Resize | None = None
    """How video frames are downscaled to the bucket's size: with FFmpeg before they become RGB
    where that gives the same crop (null), always so, with the crop's edges rounded to even pixels
    (swscale), or with Pillow after conversion to RGB, as in evaluation (pillow). In a run that
    began before version 0.7, null means pillow."""
    flip: Share = 0.5
    """Probability of flipping a clip horizontally. The default is Latte's."""
    camera_motion: Share | None = None
    """Probability that a clip's crop pans and zooms, for videos from a fixed camera; null is 0."""
    held_out_camera_motion: Share | None = None
    """Probability that a validation clip gets a synthetic pan and zoom, which makes the validation
    clips fixed random crops; null is 0."""
    workers: Workers = 0
    """Number of data loader workers per training process; 0 decodes in the training process."""

    def __post_init__(self) -> None:
        check_ranges(self)
        if not 1 <= len(self.buckets) <= MOST_BUCKETS:
            raise ValueError(
                f"buckets must have 1 to {MOST_BUCKETS} entries, got {len(self.buckets)}"
            )
        if self.fps is not None and self.frame_stride != 1:
            raise ValueError("fps takes frames by their times; leave out frame_stride")

    def with_camera_motion(self, held_out: HeldOutClips | None) -> HeldOutClips | None:
        """Validation clips under ``held_out_camera_motion``, which is the same in every run."""
        if held_out is None or not self.held_out_camera_motion:
            return held_out
        return RandomCrops(
            held_out,
            per_clip=1,
            min_scale=self.min_scale,
            camera_motion=self.held_out_camera_motion,
            flips=False,
            seed=0,
        )


@dataclass(frozen=True)
class ClipBatch:
    """One micro-batch of one step."""

    x: Tensor
    """(B, 3, T, H, W) float32 in [-1, 1], on the device of this process."""
    positions: Tensor
    """(B,) int64 positions among all clips of the run. Each seeds its clip's random draws."""
    labels: Tensor | None
    """(B,) int64, if the samples have classes."""
    keys: tuple[str, ...]
    draw: MicroBatchDraw
    """The micro-batch's bucket and positions, as drawn by the schedule."""
    captions: tuple[str, ...] = ()
    sources: tuple[int, ...] = ()
    """The data set of each clip: 0 is ``train``, and those of ``more`` follow."""


def drawn_caption(captions: Sequence[str], *, seed: int, position: int) -> str:
    """One of a clip's captions, chosen by the seed and the clip's position in the run."""
    if len(captions) <= 1:
        return captions[0] if captions else ""
    generator = seeding.numpy_generator(seed, "caption", position)
    return captions[int(generator.integers(len(captions)))]


class TrainingClips:
    """All batches of a run; each is a function of (seed, step, micro-batch), on every process."""

    def __init__(
        self,
        config: DataConfig,
        *,
        steps: int,
        seed: int,
        mixed: bool = True,
        keeps_sides: bool = False,
        planar: bool = True,
    ) -> None:
        """Open the shards and draw the schedule; ``mixed`` is as in :class:`Schedule`.

        With ``keeps_sides``, a clip whose class or caption names left or right is never flipped.
        Without ``planar``, videos give exactly the pixels that they gave before version 0.7.

        Raises:
            ConfigError: if shards are missing, or all samples of a folder are known to be too
                short, too slow or too small for a bucket.
        """
        self.config = config
        folders = (MoreData(train=config.train, weight=config.weight), *(config.more or ()))
        self.samples = Samples([ShardIndex.open(folder.train, cut=True) for folder in folders])
        self.index = self.samples.indexes[0]
        """Samples of ``config.train``."""
        self._fitting = FittingSamples(self.samples, seed=seed)
        for i, bucket in enumerate(config.buckets):
            for folder in serving(folders, bucket):
                self._look(i, folder)
        self.schedule = Schedule(
            config.buckets,
            micro_batches=config.slots,
            steps=steps,
            num_samples=len(self.samples),
            seed=seed,
            image_ratio=config.image_ratio,
            bucket_per=config.bucket_per or "slot",
            mixed=mixed,
        )
        self._mixtures = {
            bucket.is_image: self._mixture(folders, bucket, seed)
            for bucket in (config.buckets if config.more else ())
        }
        gone = sum(index.clips_in(index.cut) for index in self.samples.indexes)
        self.quarantine = Quarantine(len(self.samples), gone=gone)
        """The unusable clips, which others have replaced."""
        self._reader = ClipReader(
            self._fitting,
            seed=seed,
            stride=config.frame_stride,
            fps=config.fps,
            min_scale=config.min_scale,
            flip=config.flip,
            resize=config.resize or "pillow",
            camera_motion=config.camera_motion or 0.0,
            key_frames=config.key_frames,
            keeps_sides=keeps_sides,
            planar=planar and config.resize != "pillow",
        )

    def _look(self, i: int, folder: int) -> None:
        """Find the clips of a folder that bucket ``i`` can take."""
        config = self.config
        try:
            self._fitting.look(
                config.buckets[i], folder, stride=config.frame_stride, fps=config.fps
            )
        except ConfigError as error:
            if len(config.buckets) == 1:
                raise
            raise ConfigError(f"{error}, or leave out data.buckets[{i}]") from None

    def _mixture(self, folders: Sequence[MoreData], bucket: Bucket, seed: int) -> Mixture:
        """The mixture of data sets for buckets of this one's kind, image or video."""
        chosen = serving(folders, bucket)
        numbers = [self.samples.numbers(folder) for folder in chosen]
        return Mixture(numbers, [folders[folder].weight for folder in chosen], seed=seed)

    def _choose(self, draw: MicroBatchDraw) -> NDArray[np.int64]:
        """The scheduled samples, with substitutes for those that do not fit the bucket."""
        if not self._mixtures:
            ids = self.schedule.sample_ids(draw.positions)
        else:
            places = draw.positions - draw.step_position + draw.kind_position
            ids = self._mixtures[draw.bucket.is_image].sample_ids(places)
        return self._fitting.replaced(ids, draw)

    def batch(self, step: int, micro_batch: int) -> ClipBatch:
        """The batch of ``micro_batch`` in ``step``.

        Raises:
            ConfigError: naming a damaged or unfit sample, if no other can take its place.
        """
        stored = Batches(self.schedule, self._reader, self._choose, [micro_batch]).read(step)
        return self._batch(stored, SentClips(stored.clips, distributed.device()))

    def explained(self, step: int, micro_batch: int) -> tuple[StoredBatch, list[Augmentation]]:
        """The clips of :meth:`batch` in uint8, with the augmentation of each."""
        stored = Batches(self.schedule, self._reader, self._choose, [micro_batch]).read(step)
        return stored, [
            self._reader.augmentation(found.sample, position, stored.draw.bucket)
            for found, position in zip(stored.found, stored.draw.positions.tolist(), strict=True)
        ]

    def preview(self, count: int) -> Iterator[Tensor]:
        """Batches (B, 3, T, H, W) on the CPU, of ``count`` clips in all, drawn as training draws.

        They do not depend on the run's batching or length, and add nothing to the quarantine.
        """
        other = copy(self)
        other.schedule = Schedule(
            self.config.buckets,
            micro_batches=1,
            steps=count,
            num_samples=len(self.samples),
            seed=0,
            image_ratio=self.config.image_ratio,
        )
        batches = Batches(other.schedule, self._reader, other._choose, [0])
        with closing(batches.read_ahead(0, workers=self.config.workers)) as stored:
            while count > 0:
                x = to_pixels(next(stored).clips[:count])
                count -= len(x)
                yield x

    def iterate(
        self,
        start_step: int,
        micro_batches: Sequence[int],
        *,
        rollbacks: int = 0,
        sp_groups: int = 1,
    ) -> Iterator[list[ClipBatch]]:
        """Yield the batches numbered ``micro_batches`` for each step from ``start_step`` on.

        ``rollbacks`` and ``sp_groups`` are as in ``Schedule.draw``. A sample that is damaged, or
        too short or too small for its bucket, is replaced and added to :attr:`quarantine`. With
        ``config.workers``, batches are prefetched. The next batch is copied to the device while a
        step computes. The workers exit when the iterator is closed or this process dies. A worker
        that dies or hangs is replaced.

        Raises:
            ConfigError: if a sample cannot be used, nor any that would take its place.
        """
        batches = Batches(
            self.schedule,
            self._reader,
            self._choose,
            micro_batches,
            rollbacks=rollbacks,
            sp_groups=sp_groups,
        )
        stored = batches.read_ahead(start_step * len(micro_batches), workers=self.config.workers)
        device = distributed.device()
        with closing(stored):
            # Each batch is copied at once, because the workers reuse its buffer.
            sent = one_ahead((batch, SentClips(batch.clips, device)) for batch in stored)
            for _ in range(start_step, self.schedule.steps):
                yield [self._batch(*batch) for batch in islice(sent, len(micro_batches))]

    def _batch(self, stored: StoredBatch, clips: SentClips) -> ClipBatch:
        """Build a step's batch. Unusable clips are recorded now, and not when prefetched."""
        ids = [found.sample for found in stored.found]
        found_at = [self.samples.at(i) for i in ids]
        samples = [index.sample(number) for index, number in found_at]
        keys = tuple(sample.key for sample in samples)
        labels = None
        if self.index.classes and not self.config.more:
            labels = torch.from_numpy(self.index.column("label")[np.array(ids)])
        for position, found, key in zip(stored.draw.positions, stored.found, keys, strict=True):
            for i, reason in found.unusable:
                self.quarantine.add(
                    [self._unusable(i, reason, position=int(position), instead=key)]
                )
        return ClipBatch(
            x=clips.pixels(),
            positions=torch.from_numpy(stored.draw.positions),
            labels=labels,
            keys=keys,
            draw=stored.draw,
            sources=tuple(map(self.samples.folder_of, ids)) if self.config.more else (),
            captions=tuple(
                drawn_caption(sample.captions, seed=self.schedule.seed, position=position)
                for sample, position in zip(samples, stored.draw.positions.tolist(), strict=True)
            ),
        )

    def _unusable(self, i: int, reason: str, *, position: int, instead: str) -> Unusable:
        index, number = self.samples.at(i)
        sample = index.sample(number)
        shard = index.shards[sample.shard].name
        return Unusable(
            key=sample.key,
            shard=f"{index.where}/{shard}" if self.config.more else shard,
            reason=reason,
            position=position,
            instead=instead,
        )
